"""`consim profile` against the simulated time of a run."""

import json
import re
import unittest

import program
from program import consim
import h5py

ONE_STEP = ("topology.nodes=1", "cluster.jitter={ kind = \"none\" }", "run={ steps = 1, evaluate_local_models = \"never\" }")


def milliseconds(text, name):
    return float(re.search(rf"^{name} +([0-9.]+) ms", text, re.MULTILINE)[1])


class Profile(program.ProgramTest):
    def profile(self, *arguments):
        return self.run_ok("profile", *arguments).stdout

    def test_a_step_takes_as_long_as_in_a_run(self):
        scenario, output = self.scenario(program.PICTURES), self.folder / "a.h5"
        changes = [word for change in ONE_STEP for word in ("--set", change)]
        self.run_ok("run", scenario, "-o", output, "--quiet", *changes)
        text = self.profile(scenario, *changes)
        with h5py.File(output) as file:
            seconds = file.attrs["simulated_seconds"]
        self.assertAlmostEqual(milliseconds(text, "step"), 1000 * seconds, delta=0.0051)  # two digits after the point
        self.assertEqual(milliseconds(text, "step"), max(milliseconds(text, "host"), milliseconds(text, "device")))
        self.assertEqual(text, self.profile(output))

    def test_layers_add_up(self):
        lines = [line.split() for line in self.profile("--model", "resnet8", "--batch", "4").split("\n\n")[0].splitlines()]
        names = [line[0] for line in lines]
        self.assertEqual(names[:4], ["layer", "conv1", "bn1", "layer1.0.conv1"])
        self.assertEqual(names[-3:], ["fc", "optimizer", "all"])
        self.assertEqual(sum(int(line[4]) for line in lines[1:-1]), int(lines[-1][4]))  # kernels

    def test_networks_for_imagenet_have_its_pictures(self):
        """torchvision's resnet50 has 25,557,032 parameters."""
        shown = consim("topology", "ring:n=4", "--model", "resnet50", "--json")
        self.assertEqual(json.loads(shown.stdout)["cost"]["message_bytes"], 4 * 25_557_032)
        self.assertIn("224 × 224 pixels with 1000 classes", shown.stderr)
        shown = consim("topology", "ring:n=4", "--model", "resnet20", "--json")
        self.assertEqual(json.loads(shown.stdout)["cost"]["message_bytes"], 4 * 272_474)

    def test_an_optimizer_with_kernels_for_each_tensor_takes_the_host_longer(self):
        together, each = (milliseconds(self.profile("--model", "resnet8", "--set", f"optimizer.foreach={value}"), "host")
                          for value in ("true", "false"))
        self.assertGreater(each, together)

    def test_wrong_input_is_refused(self):
        scenario = self.scenario(program.PICTURES)
        for words, says in (([], "expected a scenario file or --model"),
                            ([scenario, "--model", "mlp"], "given together with --model"),
                            ([scenario, "--pixels", "64"], "--pixels: can't be used with a scenario"),
                            ([scenario, "--device", "v101"], 'no profile "v101"'),
                            (["--model", "resnet"], "--model: found"),
                            (["--model", "gpt"], "--model: "),
                            (["--model", "mlp", "--device", "v101"], "--device: "),
                            (["--model", "mlp", "--set", "optimizer.speed=1"], "speed: unknown key")):
            self.refused("profile", *words, says=[says])


if __name__ == "__main__":
    unittest.main()
