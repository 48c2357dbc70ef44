"""Packaging metadata decides which code is the user's, and results of the former rule, by the path, stay valid."""

import importlib
import os
import pathlib
import sys
import tempfile
import unittest
import warnings
import zipfile
from unittest import mock

import torch
from interruption import Crash
from torch.nn import functional as F

import consim
from consim._state import installed
from consim.launcher import callers

SCENARIO = {"topology": {"family": "ring", "nodes": 3}, "workload": {"batch_size": 4}, "run": {"steps": 6}}
DATA = torch.linspace(-1, 1, 72).reshape(24, 3), torch.arange(24) % 2
RECORD = {"zoo-1.dist-info/RECORD": "zoo/__init__.py,sha256=x,1\n../../bin/zoo,,\n"}
EDITABLE = {"zoo-1.dist-info/direct_url.json": '{"url": "file:///zoo", "dir_info": {"editable": true}}'}
TOP_LEVEL = {"zoo-1.dist-info/top_level.txt": "zoo\n"}
ZOO = """
import collections, torch, consim
loaded = []

class Registry(collections.OrderedDict):
    def items(self):
        loaded.append("all architectures")
        return []

REGISTRY, SCALES = Registry(), [{"scale": 1.0}, {"scale": 0.5}]

class Average:
    def __init__(self):
        self.value, self.count = torch.zeros(2), 0

class Model(torch.nn.Linear):
    def __init__(self):
        super().__init__(3, 2)
        self.average, self.options = Average(), {"scale": 1.0}

    def forward(self, x):
        outputs = super().forward(x)
        if self.training:
            self.average.value = self.average.value / 2 + outputs.detach().mean(0)
            self.average.count += 1
            self.options = SCALES[self.average.count % 2]
        return self.options["scale"] * outputs - self.average.value / (1 + self.average.count)

    @classmethod
    def from_name(cls, name):
        return REGISTRY[name]
"""


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def write(self, folder, files):
        for name, text in files.items():
            (self.folder / folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / folder / name).write_text(text)
        return self.folder / folder

    def imported(self, root):
        """Imports zoo from a folder that afterwards isn't in sys.path."""
        self.addCleanup(sys.modules.pop, "zoo", None)
        sys.modules.pop("zoo", None)
        with mock.patch.object(sys, "path", [str(root), *sys.path]):
            return importlib.import_module("zoo")


class Files(Case):
    def test_the_metadata_decides(self):
        for folder, metadata, expected in [
            ("target", RECORD, True),
            ("site-packages", {}, True),
            ("dist-packages", {"zoo.egg-info/PKG-INFO": ""}, True),
            ("without record", {**TOP_LEVEL, "zoo-1.dist-info/INSTALLER": "conda"}, True),
            ("setup.py install", {"zoo.egg-info/installed-files.txt": "../zoo/__init__.py\nPKG-INFO"}, True),
            ("beside damaged", {**RECORD, "a-1.dist-info/direct_url.json": "[", "b.egg-info": ""}, True),
            ("plain", {}, False),
            ("my-packages", {}, False),
            ("editable", {**RECORD, **EDITABLE}, False),
            ("project", {"zoo.egg-info/SOURCES.txt": "zoo/__init__.py", "zoo.egg-info/top_level.txt": "zoo"}, False),
            ("prepared metadata", TOP_LEVEL, False),
            ("beside a dependency", {"other-1.dist-info/RECORD": "other/__init__.py,,"}, False),
        ]:
            with self.subTest(folder):
                file = str(self.write(folder, {"zoo/__init__.py": "", **metadata}) / "zoo/__init__.py")
                found = installed.is_library_file(file), callers._is_own(file, "zoo")
                self.assertEqual(found, (expected, not expected))

    def test_a_folder_whose_name_extends_that_of_consim_is_the_users(self):
        self.assertTrue(installed.is_library_file(consim.__file__))
        self.assertFalse(installed.is_library_file(consim.__path__[0] + "_experiments/train.py"))

    def test_a_later_installation_is_found(self):
        root = self.write("work", {"train.py": ""})
        self.assertFalse(installed.is_library_file(str(root / "train.py")))
        self.write("work", {"zoo/__init__.py": "", **RECORD})
        os.utime(root, (1, 1))  # the clock of a file system may be coarse
        self.assertTrue(installed.is_library_file(str(root / "zoo/__init__.py")))

    def test_symbolic_links(self):
        store, project = self.write("store", {"zoo/__init__.py": "", **RECORD}), self.write("own", {"zoo/a.py": ""})
        for folder, metadata, target, file, expected in [
            ("link to a library", {}, store, "__init__.py", True),
            ("site-packages", {}, project, "a.py", False),
            ("moved/site-packages", {"zoo-1.dist-info/RECORD": "zoo/a.py,,"}, project, "a.py", True),
        ]:
            with self.subTest(folder):
                link = self.write(folder, {"other.py": "", **metadata}) / "zoo"
                link.symlink_to(target / "zoo")
                self.assertEqual(installed.is_library_file(str(link / file)), expected)

    def test_a_namespace_package_is_a_library_unless_the_user_adds_to_it(self):
        root = self.write("target", {"zoo/a/b.py": "", "zoo-1.dist-info/RECORD": "zoo/a/b.py,,"})
        own = self.write("own", {"zoo/c.py": ""})
        for roots, expected in [([root], True), ([root, own], False)]:
            module = mock.Mock(spec=[], __path__=[str(one / "zoo") for one in roots])
            self.assertEqual(installed.is_library_module(module), expected)

    def test_a_zipped_package_is_a_library(self):
        with zipfile.ZipFile(self.folder / "bundle.zip", "w") as archive:
            for name, content in {"zoo/__init__.py": "", **RECORD}.items():
                archive.writestr(zipfile.ZipInfo(name), content)
        self.assertTrue(installed.is_library_module(self.imported(self.folder / "bundle.zip")))


class Runs(Case):
    def task(self, folder, metadata, text=ZOO):
        self.zoo = self.imported(self.write(folder, {"zoo/__init__.py": text, **metadata}))
        torch.manual_seed(0)
        return {"model": self.zoo.Model(), "loss": F.cross_entropy, "train": DATA, "test": DATA, "threads": 1}

    def run_to(self, name, task, **arguments):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            keys = {"run.checkpoint_every_steps": 3}
            return consim.run(SCENARIO, **task, output=self.folder / name, set=keys, **arguments)

    def test_a_run_leaves_the_registry_of_an_installed_package_alone(self):
        self.run_to("a.h5", self.task("target", RECORD))
        self.run_to("a.h5", self.task("target", RECORD), resume=True)
        self.assertEqual(self.zoo.loaded, [])

    def test_an_edit_is_found_in_the_source_of_the_users_code_and_in_the_steps_of_an_installed_package(self):
        edited = ZOO.replace("value / 2", "value / 3")
        for folder, metadata, cause in [("my-packages", {}, "source of the model"), ("target", RECORD, "repeating")]:
            self.run_to(f"{folder}.h5", self.task(folder, metadata))
            with self.assertRaisesRegex(consim.InputError, cause):
                self.run_to(f"{folder}.h5", self.task(folder, metadata, edited), resume=True)

    def test_a_checkpoint_of_the_former_rule_resumes(self):
        for folder, metadata in {"target": RECORD, "my-packages": {}}.items():
            with self.subTest(folder):
                with installed.rules.using(former=True):
                    expected = self.run_to(f"{folder}-whole.h5", self.task(folder, metadata))
                    with self.assertRaises(ConnectionError):
                        self.run_to(f"{folder}.h5", self.task(folder, metadata), callbacks=[Crash(5)])
                watcher = Crash(None)
                result = self.run_to(f"{folder}.h5", self.task(folder, metadata), callbacks=[watcher], resume=True)
                self.assertEqual(watcher.seen[0], 4)
                torch.testing.assert_close(result.state_dict(), expected.state_dict(), rtol=0, atol=0)
                self.assertFalse(installed.rules.is_former)


if __name__ == "__main__":
    unittest.main()
