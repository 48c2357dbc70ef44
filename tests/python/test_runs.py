"""consim.run with networks, data and losses of one's own."""

import contextlib
import multiprocessing
import os
import pathlib
import signal
import tempfile
import threading
import time
import unittest

import h5py
import torch
import torch.nn.functional as F
from environment import forks
from torch import nn

import consim

NODES, SHARD = 4, 16
RING = {
    "topology": {"family": "ring", "nodes": NODES},
    "cluster": {"step_time": "1 ms"},
    "workload": {"batch_size": 4},
    "optimizer": {"learning_rate": 0.1},
    "run": {"epochs": 5},
}


def samples(count=NODES * SHARD, seed=0):
    chance = torch.Generator().manual_seed(seed)
    inputs = torch.randn(count, 6, generator=chance)
    return inputs, inputs[:, :3].argmax(1)


def network(*more):
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(6, 8), *more, nn.Tanh(), nn.Linear(8, 3))


def train(scenario=RING, model=None, **options):
    options = {"loss": F.cross_entropy, "train": samples(), "test": samples(40, seed=1), **options}
    return consim.run(scenario, model=model or network(), **options)


class Recording(torch.utils.data.Dataset):
    """Remembers the order in which its samples were asked for."""

    def __init__(self, inputs, targets):
        self.inputs, self.targets, self.asked = inputs, targets, []

    def __len__(self):
        return len(self.inputs)

    def __getitem__(self, i):
        self.asked.append(i)
        return self.inputs[i], self.targets[i]


class Runs(unittest.TestCase):
    def test_examples_have_names(self):
        """As for the program: nothing of it is on the disk."""
        self.assertEqual(consim.run("quickstart", set={"run.timing_only": True}).status, "complete")
        with self.assertRaisesRegex(consim.InputError, 'or one of the examples .*did you mean "quickstart"'):
            consim.run("quickstrt")

    def test_training_is_that_of_a_plain_loop(self):
        """X ← W (X − ηG). Each mini-batch is a node's whole shard, so that the order of samples doesn't matter."""
        steps, rate = 30, 0.1
        whole = {
            "workload": {"batch_size": SHARD, "partition": {"kind": "iid", "reshuffled": False}},
            "run": {"steps": steps},
        }
        inputs, targets = samples()
        data = Recording(inputs, targets)
        result = train({**RING, **whole}, train=data, threads=1)
        asked = data.asked[-steps * NODES * SHARD :]  # one node after another
        shards = [sorted(asked[i * SHARD : (i + 1) * SHARD]) for i in range(NODES)]
        self.assertEqual(sorted(sum(shards, [])), list(range(NODES * SHARD)))
        nodes = [network().double() for _ in range(NODES)]
        mixing = torch.zeros(NODES, NODES, dtype=torch.float64)
        for i in range(NODES):
            mixing[i, [i - 1, i, (i + 1) % NODES]] = 1 / 3
        for _ in range(steps):
            for node, own in zip(nodes, shards):
                F.cross_entropy(node(inputs[own].double()), targets[own]).backward()
            with torch.no_grad():
                for same in zip(*(node.parameters() for node in nodes)):
                    moved = torch.stack([p - rate * p.grad for p in same])
                    for p, mixed in zip(same, torch.einsum("ij,j...->i...", mixing, moved)):
                        p.copy_(mixed)
                        p.grad = None
        found = result.state_dict()
        for name, _ in nodes[0].named_parameters():
            expected = sum(dict(node.named_parameters())[name] for node in nodes).detach() / NODES
            # 30 steps, each with some roundings of float32 numbers of size 1.
            self.assertLess(float((found[name] - expected).abs().max()), 2e-6)

    def test_threads_and_processes_change_no_bit(self):
        for model in (network, lambda: network(nn.Dropout(0.3))):
            hashes = {
                train(model=model(), **workers).summary["trajectory_hash"]
                for workers in ({"threads": 1}, {"threads": 3}, {"processes": 1}, {"processes": 2})
            }
            self.assertEqual(len(hashes), 1)

    def test_random_generators_stay_as_they_are(self):
        torch.manual_seed(5)
        threads, expected = torch.get_num_threads(), torch.rand(3)
        model = network(nn.Dropout(0.3))
        torch.manual_seed(5)
        train(model=model, threads=1)
        self.assertTrue(torch.equal(torch.rand(3), expected))
        self.assertEqual(torch.get_num_threads(), threads)

    def test_a_dataset_makes_its_samples_itself(self):
        of_items, of_tensors = train(train=Recording(*samples())), train()
        self.assertTrue(
            all(torch.equal(a, b) for a, b in zip(of_items.state_dict().values(), of_tensors.state_dict().values()))
        )

    def test_an_interrupted_run_resumes_with_the_same_bits(self):
        longer = {**RING, "run": {"epochs": 400}}
        with tempfile.TemporaryDirectory() as folder:
            output = pathlib.Path(folder) / "ring.h5"
            timer = threading.Timer(0.4, os.kill, (os.getpid(), signal.SIGINT))
            timer.start()
            with self.assertRaises(KeyboardInterrupt):
                train(longer, output=output)
            self.assertEqual(consim.open_result(output).status, "interrupted")
            resumed = train(longer, output=output, resume=True)
        self.assertEqual(resumed.summary["trajectory_hash"], train(longer).summary["trajectory_hash"])

    def test_a_signal_that_the_program_uses_itself_stops_no_run(self):
        came = []
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, lambda *_: came.append(1)))
        timer = threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGUSR1))
        timer.start()
        self.assertEqual(train({**RING, "run": {"epochs": 200}}).status, "complete")
        timer.join()
        self.assertEqual(came, [1])

    @forks
    def test_a_killed_run_resumes_with_the_same_bits(self):
        """With dropout, whose random numbers come from processes."""
        longer = {**RING, "run": {"epochs": 200, "checkpoint_every_epochs": 1}}
        model = network(nn.Dropout(0.3))
        with tempfile.TemporaryDirectory() as folder:
            output = pathlib.Path(folder) / "ring.h5"
            process = multiprocessing.get_context("fork").Process(
                target=train, args=(longer, model), kwargs={"output": output, "threads": 2}
            )
            process.start()
            while not output.with_name("ring.h5.checkpoint").exists():
                self.assertTrue(process.is_alive())
                time.sleep(0.01)
            process.kill()
            process.join()
            self.assertEqual(consim.open_result(output).status, "killed")
            resumed = train(longer, model, output=output, resume=True, threads=2)
            whole = train(longer, model, threads=1)
            self.assertEqual(resumed.attributes["trajectory_hash"], whole.attributes["trajectory_hash"])

    def test_an_empty_output_means_a_temporary_file(self):
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
            result = consim.run("quadratic-ring", set={"run.steps": 10}, output="")
            self.assertEqual((os.listdir(), len(result.steps)), ([], 1))

    def test_a_result_that_is_open_can_be_replaced(self):
        """As when a cell of a notebook runs again."""
        with tempfile.TemporaryDirectory() as folder:
            output = pathlib.Path(folder) / "ring.h5"
            train(output=output)
            with h5py.File(output) as file:
                with self.assertRaisesRegex(consim.InputError, "already exists; overwrite=True replaces it"):
                    train(output=output)
                replaced = train(output=output, overwrite=True, set={"seed": 2})
                self.assertEqual((file.attrs["seed"], replaced.attributes["seed"]), (1, 2))

    def test_errors_of_the_network_arrive_as_they_are(self):
        class Broken(nn.Module):
            def __init__(self):
                super().__init__()
                self.linear = nn.Linear(6, 3)

            def forward(self, x):
                if not torch.is_grad_enabled():
                    raise RuntimeError("out of ideas")
                return self.linear(x)

        with tempfile.TemporaryDirectory() as folder:
            for workers in ({"threads": 2}, {"processes": 2}):
                output = pathlib.Path(folder) / f"{list(workers)[0]}.h5"
                with self.assertRaisesRegex(RuntimeError, "out of ideas"):
                    train(model=Broken(), output=output, **workers)
                self.assertEqual(consim.open_result(output).attributes["reason"], "RuntimeError: out of ideas")

    @forks
    def test_a_killed_process_is_told(self):
        class Deadly(nn.Linear):
            def forward(self, x):
                if os.getpid() != parent:
                    os.kill(os.getpid(), signal.SIGKILL)
                return super().forward(x)

        parent = os.getpid()
        with self.assertRaisesRegex(RuntimeError, "worker process ended with exit code -9"):
            train(model=Deadly(6, 3), processes=2)

    def test_wrong_input_is_told_by_its_key(self):
        def refused(text, **options):
            with self.assertRaises(consim.InputError) as caught:
                train(**options)
            self.assertIn(text, str(caught.exception))

        refused('set: topology.famly: unknown key with family = "ring"', set={"topology.famly": "star"})
        refused("workload.batch_size: a batch of 40 is larger than a node's shard", set={"workload.batch_size": 40})
        refused('workload.precision: "tf32" needs a GPU', set={"workload.precision": "tf32"})
        refused("loss: missing", loss=None)
        refused("expected float32", model=network().double())
        refused("train: found 64 inputs, but 3 targets", train=(samples()[0], [0, 1, 2]))
        refused("test: found Tensor; expected a pair", test=samples()[0])
        refused('loss: found reduction = "sum"', loss=nn.CrossEntropyLoss(reduction="sum"))
        refused("loss: found 'cross_entropy'; expected a function", loss="cross_entropy")

    def test_a_run_that_diverges_warns(self):
        steep = {
            **RING,
            "workload": {"dataset": "quadratic"},
            "optimizer": {"learning_rate": 1e6},
            "run": {"steps": 100},
        }
        with self.assertWarnsRegex(UserWarning, "the run diverged after"):
            result = consim.run(steep)
        self.assertEqual(result.status, "diverged")

    def test_a_run_that_fails_warns(self):
        endless = {"cluster.step_time": "1000 h", "run": {"steps": 2000, "timing_only": True}}
        with self.assertWarnsRegex(UserWarning, "the run failed after .*146 years"):
            consim.run("quadratic-ring", set=endless)


if __name__ == "__main__":
    unittest.main()
