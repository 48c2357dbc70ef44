"""`./dev release` in a small repository with the tree's own files, where another script stands in for ./dev package."""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

TOP = pathlib.Path(__file__).resolve().parents[2]
PLACES = ["CHANGELOG.md", "CITATION.cff", "CMakeLists.txt", "packaging/recipe.yaml", "sim/algorithms/any_rule.h"]
CHANGES = "### Added\n\n- A ring of rings.\n"

# The version is above all that the changelog will have.
PACKAGE = """#!/bin/sh
[ "$*" = package ] || exit 9
mkdir -p dist
for name in consim-99.1.0-cp312-abi3-linux.whl consim_99.1.0_amd64.deb consim-99.0.0-cp312-abi3-linux.whl; do
  echo "$name" >"dist/$name"
done
"""


# Of git, the tests know only this repository.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
ENVIRONMENT |= {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1"}


class Release(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(tempfile.mkdtemp(prefix="consim-release-"))
        self.addCleanup(shutil.rmtree, self.tree)
        for name in (*PLACES, "packaging/release", ".gitignore"):
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TOP / name, self.tree / name)
        self.edit("CMakeLists.txt", r"(set\(CONSIM_VERSION) [^)]+", r"\1 99.0.0.dev0")
        self.edit("CHANGELOG.md", r"(?s)(## \[Unreleased\]\n).*?(?=\n## |$)", rf"\1\n{CHANGES}")
        self.git("init", "-q")
        self.git("config", "user.name", "someone")
        self.git("config", "user.email", "someone@example.org")
        self.set_package(PACKAGE)

    def run_here(self, *command):
        return subprocess.run(command, cwd=self.tree, env=ENVIRONMENT, capture_output=True, text=True)

    def git(self, *words):
        done = self.run_here("git", *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def edit(self, name, pattern, text):
        path = self.tree / name
        new, count = re.subn(pattern, text, path.read_text(), count=1)
        self.assertEqual(count, 1, f"{name} has no {pattern}")
        path.write_text(new)

    def set_package(self, script):
        (self.tree / "dev").write_text(script)
        (self.tree / "dev").chmod(0o755)
        self.commit()

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "-q", "-m", "a change")

    def release(self, *words):
        return self.run_here("packaging/release", *words)

    def state(self):
        return self.git("rev-parse", "HEAD"), self.git("tag"), self.git("status", "--porcelain")

    def assert_refuses(self, says, *words):
        before = self.state()
        done = self.release(*words)
        self.assertEqual(done.returncode, 2, done)
        self.assertIn(says, done.stderr)
        self.assertEqual(self.state(), before)

    def test_version_and_date_change_in_their_places_and_nothing_else(self):
        before = {name: (self.tree / name).read_text() for name in PLACES}
        done = self.release("99.1.0")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("git push --follow-tags", done.stdout)

        self.assertEqual(self.git("diff", "--name-only", "HEAD~", "HEAD").split(), PLACES)
        after = {name: (self.tree / name).read_text() for name in PLACES}
        day = re.search(r"\n## \[99\.1\.0\] - (\d{4}-\d\d-\d\d)\n", after["CHANGELOG.md"])[1]
        expected = {
            "CHANGELOG.md": before["CHANGELOG.md"].replace(CHANGES, f"## [99.1.0] - {day}\n\n{CHANGES}"),
            "CITATION.cff": re.sub(
                "(?m)^date-released: .*",
                f"date-released: {day}",
                re.sub("(?m)^version: .*", "version: 99.1.0", before["CITATION.cff"]),
            ),
            "CMakeLists.txt": before["CMakeLists.txt"].replace("VERSION 99.0.0.dev0)", "VERSION 99.1.0)"),
            "packaging/recipe.yaml": re.sub(r"version: \d\S+", "version: 99.1.0", before["packaging/recipe.yaml"]),
            PLACES[4]: re.sub(r'"\S+ with rule interface', '"99.1.0 with rule interface', before[PLACES[4]]),
        }
        self.assertEqual(after, expected)
        self.assertEqual(self.git("status", "--porcelain"), "")
        self.assertEqual(self.git("rev-parse", "v99.1.0^{commit}"), self.git("rev-parse", "HEAD"))
        self.assertEqual(self.git("cat-file", "-t", "v99.1.0"), "tag")  # --follow-tags sends no others

    def test_notes_and_checksums_are_those_of_the_version(self):
        self.assertEqual(self.release("99.1.0").returncode, 0)
        self.assertEqual((self.tree / "dist" / "NOTES.md").read_text(), CHANGES)
        names = ["consim-99.1.0-cp312-abi3-linux.whl", "consim_99.1.0_amd64.deb"]
        sums = [f"{hashlib.sha256((name + chr(10)).encode()).hexdigest()}  {name}" for name in names]
        self.assertCountEqual((self.tree / "dist" / "SHA256SUMS").read_text().splitlines(), sums)

    def test_wrong_versions_are_refused(self):
        for version in ("", "99.1", "v99.1.0", "99.1.0-rc1", "99.01.0", "99.1.0 99.2.0", "99.1.0\n"):
            with self.subTest(version):
                self.assert_refuses("./dev release X.Y.Z", *version.split(" ") if version else [])
        self.assert_refuses("98.10.0 isn't newer than 99.0.0", "98.10.0")
        # A development version comes before its release.
        self.assertEqual(self.release("99.0.0").returncode, 0)
        self.edit("CHANGELOG.md", "Unreleased]\n", f"Unreleased]\n\n{CHANGES}")
        self.commit()
        self.assert_refuses("99.0.0 isn't newer than 99.0.0", "99.0.0")

    def test_uncommitted_changes_and_an_empty_changelog_are_refused(self):
        (self.tree / "new.txt").touch()
        self.assert_refuses("new.txt", "99.1.0")
        (self.tree / "new.txt").unlink()
        self.edit("CHANGELOG.md", "- A ring of rings.\n", "")
        self.assert_refuses("CHANGELOG.md", "99.1.0")
        self.commit()
        self.assert_refuses("nothing under [Unreleased]", "99.1.0")

    def test_a_tag_that_exists_stays(self):
        self.git("tag", "v99.1.0")
        self.assert_refuses("a tag v99.1.0 already", "99.1.0")

    def test_without_packages_the_tree_is_as_before(self):
        for script in ("exit 1", "exit 0", "kill -TERM $PPID"):
            with self.subTest(script):
                self.set_package(f"#!/bin/sh\n{script}\n")
                self.assert_refuses("99.1.0 isn't released; the tree is as before", "99.1.0")

    def test_without_a_commit_the_tree_is_as_before(self):
        hook = self.tree / ".git" / "hooks" / "pre-commit"
        hook.parent.mkdir(exist_ok=True)
        hook.write_text("#!/bin/sh\nexit 1\n")
        hook.chmod(0o755)
        self.assert_refuses("99.1.0 isn't released; the tree is as before", "99.1.0")

    def test_changes_that_are_made_meanwhile_stay(self):
        self.set_package("#!/bin/sh\necho more >>.gitignore\nexit 1\n")
        head, tags, _ = self.state()
        self.assertEqual(self.release("99.1.0").returncode, 2)
        self.assertEqual(self.state(), (head, tags, "M .gitignore"))
        self.git("checkout", ".gitignore")
        self.set_package("#!/bin/sh\necho more >>.gitignore\ngit commit -qam more\nexit 1\n")
        self.assertIn("take back the commit", self.release("99.1.0").stderr)
        self.assertEqual(self.git("log", "-2", "--format=%s"), "more\nVersion 99.1.0")


class Version(unittest.TestCase):
    def find(self, name, pattern):
        return re.search(pattern, (TOP / name).read_text())[1]

    def setUp(self):
        self.built = self.find("CMakeLists.txt", r"set\(CONSIM_VERSION (\S+)\)")
        self.released = self.find("CHANGELOG.md", r"(?m)^## \[(\d\S+)\]")

    def test_the_recipe_has_the_built_version_and_the_citation_the_last_release(self):
        self.assertEqual(self.find("packaging/recipe.yaml", r"(?m)^  version: (\d\S+)"), self.built)
        self.assertEqual(self.find("CITATION.cff", r"(?m)^version: (\S+)"), self.released)

    def test_unreleased_changes_have_a_later_development_version(self):
        if self.find("CHANGELOG.md", r"(?s)## \[Unreleased\]\n(.*?)\n## ").strip():
            self.assertRegex(self.built, r"^\d+\.\d+\.\d+\.dev0$")
            built, released = ([int(n) for n in version.split(".")[:3]] for version in (self.built, self.released))
            self.assertGreater(built, released)
        else:
            self.assertEqual(self.built, self.released)


if __name__ == "__main__":
    unittest.main()
