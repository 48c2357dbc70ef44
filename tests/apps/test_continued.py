"""Runs that revision ddd03a7 was stopped in are continued, and end with its own numbers.

One for each algorithm, and for what else a checkpoint can hold. If a hash here differs, stored results can't be
compared with new ones: raise the version in base/numerics_version.h and say in run/resume/numerics.cpp what is
different.
"""

import json
import unittest

import program


class Continued(program.ProgramTest):
    def test_each_ends_with_its_own_hash(self):
        stored = program.unpack_released("checkpoints-ddd03a7", self.folder)
        hashes = json.loads((stored / "hashes.json").read_text())
        self.assertGreater(len(hashes), 35)
        for name, reached in hashes.items():
            with self.subTest(name):
                done = self.run_ok("run", stored / f"{name}.toml", "-o", stored / f"{name}.h5", "--resume", "--json")
                self.assertEqual(json.loads(done.stdout)["trajectory_hash"], reached)
                self.assertIn("is from consim 0.1.0 (ddd03a7", done.stderr)
                # Synchronous gossip continues with the times that it began with, which a new run wouldn't have.
                what = dict.fromkeys(("allreduce", "diloco"), "may round differently")
                what |= dict.fromkeys(("ad_psgd", "swift", "gossip_learning"), "numerics version is 17")  # their bytes
                what = what.get(name, "start it over for the corrected times")
                self.assertIn(what, done.stderr)
                with program.h5py.File(stored / f"{name}.h5") as file:
                    self.assertIn(b"from step", file.attrs["continued_by"])

    def test_events_without_kinds_are_migrated(self):
        stored = program.unpack_released("checkpoints-6de78700", self.folder)
        hashes = json.loads((stored / "hashes.json").read_text())
        self.assertEqual(len(hashes), 10)
        # These have lossy collectives, which take longer since numerics version 13. The hashes are from that version.
        corrected = {"clients": "e254cd1ca9934e7a", "clients-flows": "56cdc23a9de63347"}
        corrected |= {"delayed-clients": "ce282c794bc316e6", "decoupled": "4b4cf0b957b5195d"}
        corrected |= {"quorum": "e266296715de5b6e"}  # from version 17 on, its 18th step also ends a round of 5
        for name, reached in (hashes | corrected).items():
            with self.subTest(name):
                done = self.run_ok("run", stored / f"{name}.toml", "-o", stored / f"{name}.h5", "--resume", "--json")
                self.assertIn("computes different results", done.stderr)  # the others gossip or count queued bytes
                self.assertNotIn("starts over", done.stderr)
                self.assertEqual(json.loads(done.stdout)["trajectory_hash"], reached)


if __name__ == "__main__":
    unittest.main()
