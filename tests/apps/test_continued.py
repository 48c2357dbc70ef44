"""Runs that revisions ddd03a7 and 6de78700 were stopped in are resumed, and end with those revisions' numbers.

There is one for each algorithm, and for what else a checkpoint can hold. If a value here differs, stored results
can't be compared with new ones: raise the version in base/numerics_version.h and say in run/resume/numerics.cpp what
is different.
"""

import json
import pathlib
import unittest

import program
from program import h5py, numpy

LAST_STEPS = json.loads((pathlib.Path(__file__).resolve().parents[1] / "released/last-steps.json").read_text())


class Continued(program.ProgramTest):
    def resume_all(self, archive, same_times, corrected=None):
        """Only the runs in `same_times` keep their hash: it covers the times, and synchronous gossip has other ones."""
        stored = program.unpack_released(archive, self.folder)
        hashes = json.loads((stored / "hashes.json").read_text()) | (corrected or {})
        self.assertEqual(list(hashes), list(LAST_STEPS[archive]))
        for name, reached in hashes.items():
            with self.subTest(name):
                done = self.run_ok("run", stored / f"{name}.toml", "-o", stored / f"{name}.h5", "--resume", "--json")
                self.assertRegex(done.stderr, "is from consim 0.1.0 .*may compute different results: its numerics")
                self.assertNotIn("starts over", done.stderr)
                if name in same_times:
                    self.assertEqual(json.loads(done.stdout)["trajectory_hash"], reached)
                with h5py.File(stored / f"{name}.h5") as file:
                    self.assertEqual(file.attrs["status"], b"complete")
                    self.assertIn(b"from step", file.attrs["continued_by"])
                    last = [file["steps"][column][-1] for column in ("train_loss", "consensus_distance")]
                    loss, distance = LAST_STEPS[archive][name]
                    self.assertEqual(last[0], loss)
                    # The distance is summed in the order in which the nodes end the step, which depends on the clock.
                    numpy.testing.assert_allclose(last[1], distance, rtol=1e-13)
                    self.assertTrue((numpy.diff(file["steps/simulated_time"]) >= 0).all())

    def test_each_ends_with_its_own_values(self):
        self.resume_all("checkpoints-ddd03a7", {"allreduce", "diloco", "ad_psgd", "swift", "gossip_learning"})

    def test_events_without_kinds_are_migrated(self):
        # These have lossy collectives, which take longer since numerics version 13. The hashes are from that version.
        corrected = {"clients": "e254cd1ca9934e7a", "clients-flows": "56cdc23a9de63347"}
        corrected |= {"delayed-clients": "ce282c794bc316e6", "decoupled": "4b4cf0b957b5195d"}
        corrected |= {"quorum": "e266296715de5b6e"}  # from version 17 on, its 18th step also ends a round of 5
        self.resume_all("checkpoints-6de78700", {*corrected, "replies", "replies-flows"}, corrected)


if __name__ == "__main__":
    unittest.main()
