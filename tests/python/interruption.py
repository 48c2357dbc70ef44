"""Interrupts a run after one of its checkpoints, and resumes it."""

import os
import tempfile

import consim


class Crash(consim.Callback):
    """Fails in a step, which leaves the result ahead of its checkpoint, as a killed process does."""

    def __init__(self, step):
        self.step, self.seen = step, []

    def on_step(self, row):
        self.seen.append(row["step"])
        if row["step"] == self.step:
            raise ConnectionError


def resumed(case, scenario, /, *, crash=5, callbacks=(), **arguments):
    """Returns the result of a run that has resumed from its checkpoint two steps before `crash`."""
    folder = tempfile.TemporaryDirectory()
    case.addCleanup(folder.cleanup)
    keys = {**arguments.pop("set", {}), "run.checkpoint_every_steps": crash - 2}
    arguments.update(output=os.path.join(folder.name, "result.h5"), set=keys)
    with case.assertRaises(ConnectionError):
        consim.run(scenario, **arguments, callbacks=[*callbacks, Crash(crash)], threads=2)
    watcher = Crash(None)
    result = consim.run(scenario, **arguments, callbacks=[*callbacks, watcher], resume=True, threads=1)
    case.assertEqual(watcher.seen[0], crash - 1, "it didn't resume from the checkpoint")
    return result
