"""The protocols describe every name that the engine looks up in the package's objects."""

import pathlib
import pickle
import re
import unittest

import consim
from consim import _engine, _protocol_state, protocol, rule
from consim._task import protocols

ENGINE = pathlib.Path(__file__).resolve().parents[2] / "python/engine"
OF_LIBRARIES = {
    "MappingProxyType",
    "copy_",
    "from_numpy",
    "partial",
    "pop",
    "reshape",
    "set_device",
    "signal",
    "tolist",
}
OF_MODULES = {"Call", "InputError", "Outbox", "Rule", "checked", "columns", "execute", "make_task", "mention", "warn"}


def members(kind):
    return {*dir(kind), *getattr(kind, "__annotations__", ())}


class Boundary(unittest.TestCase):
    def test_each_lookup_is_described(self):
        described = [one for one in vars(protocols).values() if getattr(one, "__module__", "") == protocols.__name__]
        known = {*OF_LIBRARIES, *OF_MODULES, *dir(rule), *dir(_protocol_state)}
        known = known.union(*map(members, [*described, rule.Rule, rule.Exchange, protocol.Protocol]))
        found = {
            name
            for file in [*ENGINE.glob("*.h"), *ENGINE.glob("*.cpp")]
            for name in re.findall(r'\battr\("(?!__)(\w+)"\)(?! =)', file.read_text(encoding="utf-8"))
        }
        self.assertIn("make_worker", found)
        self.assertEqual(found - known, set())

    def test_a_summary_survives_pickling(self):
        expected = consim.run("quadratic-ring", set={"run.steps": 3})
        request = _engine.RunRequest(*_engine.named_text("quadratic-ring"), {"run.steps": 3})
        options = _engine.RunOptions(expected.path, overwrite=True)
        found = pickle.loads(pickle.dumps(_engine.ResolvedRun(request).execute(options, _engine.Notes(print))))
        self.assertEqual((found["status"], found["steps"], found["output"]), ("complete", 3, expected.path))
        self.assertEqual(found["trajectory_hash"], expected.summary["trajectory_hash"])


if __name__ == "__main__":
    unittest.main()
