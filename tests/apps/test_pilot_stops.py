"""Pilots that are stopped, killed, or left by something else: gone on with, begun anew, or refused."""

import json
import signal
import unittest

import program
from test_pilot import LONG, PHASES, QUICK, PilotTest

# With a checkpoint at the end of each of its eight epochs.
SHORT = QUICK.replace("checkpoint_every_epochs = 3", "checkpoint_every_epochs = 1") + PHASES
FIRST_PILOT = "rename after 2 TERM"  # its first checkpoint; the first rename() names its result


class Stops(PilotTest):
    def test_killed_and_stopped_anywhere_with_the_same_bits_in_the_end(self):
        scenario, output = self.scenario(SHORT), self.folder / "x.h5"
        hand = self.by_hand(scenario)
        ends = {"KILL": -signal.SIGKILL, "TERM": 128 + signal.SIGTERM, "HUP": 128 + signal.SIGHUP}
        # Twice in the first pilot, three times in the second one, then in the run. Each result and each checkpoint is a rename().
        for moment in ("before 1 KILL", "before 2 KILL", "after 4 TERM", "before 5 KILL", "after 3 HUP", "after 6 KILL"):
            process = program.start("run", scenario, "-o", output, "--resume", env=program.with_moment(f"rename {moment}"))
            self.assertEqual(process.wait(), ends[moment.split()[-1]], moment)
        self.assertTrue(output.exists())
        self.run_ok("run", scenario, "-o", output, "--resume")
        self.assert_same_result(output, hand)
        self.assertEqual([name for name in self.left() if name.endswith("checkpoint")], [])

    def test_a_stopped_pilot_is_told_and_goes_on(self):
        scenario, output = self.scenario(SHORT), self.folder / "x.h5"
        done = program.consim("run", scenario, "-o", output, "--json", "--overwrite", env=program.with_moment(FIRST_PILOT))
        self.assertEqual(done.returncode, 128 + signal.SIGTERM, done.stderr)
        answer = json.loads(done.stdout)
        self.assertEqual((answer["status"], answer["pilot"]), ("interrupted", 0))
        self.assertIn("consim: to continue, run the same command again", done.stderr)
        self.assertFalse(output.exists())
        done = self.run_ok("run", scenario, "-o", output, "--json", "--overwrite")
        self.assertFalse(json.loads(done.stdout)["pilots"][0]["reused"])
        self.assertNotIn("starts over", done.stderr)

    def stop_in_first_pilot(self, *words):
        self.stopped(*words)
        return self.folder / "x.pilot-0.h5.checkpoint"

    def test_a_stopped_pilot_that_cannot_go_on_starts_over(self):
        scenario, output = self.scenario(SHORT), self.folder / "x.h5"
        alone = self.folder / "alone.h5"
        self.run_ok("run", scenario, "-o", alone)
        words = (scenario, "-o", output)

        def changed_version(checkpoint):
            found = bytearray(checkpoint.read_bytes())
            found[8:12] = (1).to_bytes(4, "little")
            checkpoint.write_bytes(found)

        def gone_result(checkpoint):
            checkpoint.with_suffix("").unlink()

        def other_name(checkpoint):
            checkpoint.unlink()
            self.stop_in_first_pilot(*words, "--set=name=other")

        for change, note in ((changed_version, "x.pilot-0.h5.checkpoint (byte 8): is of format version 1"),
                             (gone_result, "x.pilot-0.h5: is missing"),
                             (other_name, "x.pilot-0.h5: name: is \"other-pilot-0\" in this file")):
            checkpoint = self.stop_in_first_pilot(*words)
            change(checkpoint)
            done = self.run_ok("run", *words)
            self.assertIn(f"consim: it starts over: {self.folder}/{note}", done.stderr)
            self.assert_same_result(output, alone)
            for path in self.folder.glob("x.*"):
                path.unlink()

    def test_a_stopped_pilot_of_something_else_is_refused(self):
        scenario, output = self.scenario(SHORT), self.folder / "x.h5"
        checkpoint = self.stop_in_first_pilot(scenario, "-o", output)
        pilot = checkpoint.with_suffix("")
        before = pilot.read_bytes(), checkpoint.read_bytes()
        self.refused("run", scenario, "--set=seed=2", "-o", output,
                     says=["its seed is 1, not 2", f"remove {pilot} and its checkpoint, or choose another"])
        self.assertEqual((pilot.read_bytes(), checkpoint.read_bytes()), before)

    def test_a_damaged_checkpoint_of_a_pilot_is_told_and_not_replaced(self):
        scenario, output = self.scenario(SHORT), self.folder / "x.h5"
        checkpoint = self.stop_in_first_pilot(scenario, "-o", output)
        whole = checkpoint.read_bytes()
        damaged = whole[:-1] + bytes([whole[-1] ^ 1])
        checkpoint.write_bytes(damaged)
        self.refused("run", scenario, "-o", output, says=[checkpoint.name])
        self.assertEqual(checkpoint.read_bytes(), damaged)
        checkpoint.write_bytes(whole)
        self.assertNotIn("starts over", self.run_ok("run", scenario, "-o", output).stderr)

    def test_a_batch_that_is_stopped_in_a_pilot(self):
        self.scenario(LONG + PHASES)
        sweep, out = self.folder / "sweep.toml", self.folder / "out"
        sweep.write_text('base = "scenario.toml"\n[axes]\nseed = [1]\n')
        command = [program.PROGRAM, "batch", str(sweep), "--output-dir", str(out), "--json"]
        process = program.subprocess.Popen(command, stdout=program.subprocess.PIPE, stderr=program.subprocess.PIPE, text=True)
        program.wait_for(lambda: list(out.glob("*.pilot-0.h5.checkpoint")), process)
        process.send_signal(signal.SIGTERM)
        stdout, stderr = process.communicate(timeout=300 * program.SLOWDOWN)
        self.assertEqual([point["status"] for point in json.loads(stdout)["points"]], ["interrupted"], stderr)
        self.assertEqual([path.name for path in out.glob("*.h5")], ["seed=1.pilot-0.h5"])
        plan = json.loads(self.run_ok("batch", sweep, "--output-dir", out, "--json", "--dry-run").stdout)["points"]
        self.assertEqual([(point["status"], point["action"]) for point in plan], [("interrupted", "resume")])
        answer = json.loads(self.run_ok("batch", sweep, "--output-dir", out, "--json").stdout)
        # The run begins from its pilot's checkpoint, which this batch has trained itself.
        self.assertEqual((answer["complete"], answer["saved_seconds"]), (1, 0))


if __name__ == "__main__":
    unittest.main()
