"""Labels of LaTeX tables print as the user wrote them."""

import subprocess
import sys
import unicodedata
import unittest

import consim


def escaped(label):
    result = consim.run("quadratic-ring", set={"name": "one", "run.steps": 1})
    words = [sys.executable, "-m", "consim", "table", result.path, "--format", "latex", "--label", f"one={label}"]
    return subprocess.check_output(words, encoding="utf-8").split("\\midrule\n")[1].split(" & ")[0]


class Labels(unittest.TestCase):
    def test_greek_letters_become_the_commands_of_their_unicode_names(self):
        letters = [letter for letter in map(chr, range(0x3B1, 0x3CA)) if "OMICRON" not in unicodedata.name(letter)]
        names = [unicodedata.name(letter).split()[-1].lower().replace("lamda", "lambda") for letter in letters]
        self.assertEqual(escaped("".join(letters)).replace("var", ""), "".join(f"$\\{name}$" for name in names))
        self.assertTrue(escaped("".join(letters).upper()).isascii())

    def test_symbols_are_translated_and_markup_stays_text(self):
        self.assertEqual(escaped("Ξ² ≈ β₁"), r"$\Xi$$^2$ $\approx$ $\beta$$_1$")
        self.assertEqual(escaped(r"*$\alpha$ --lr"), r"{}*\$\textbackslash{}alpha\$ -{}-lr")


if __name__ == "__main__":
    unittest.main()
