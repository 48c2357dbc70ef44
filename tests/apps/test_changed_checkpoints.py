"""Checkpoints with changed content and a right checksum lead no run beyond its memory.

    CONSIM_CHANGES=1000 CONSIM_SEED=2 ctest --preset release -R changed_checkpoints

changes so many, by turns of the kinds of runs below. What fails is kept, with the command that shows it.
"""

import collections
import os
import random
import shutil
import subprocess
import sys
import tempfile
import unittest

import program

NUMBER, SEED = int(os.environ.get("CONSIM_CHANGES", "34")), int(os.environ.get("CONSIM_SEED", "1"))

# Few parameters, so that most of a state is the rest. The checkpoint comes near the end.
SMALL = """
schema = 1
name = "small"
[topology]
family = "ring"
nodes = 6
[cluster]
step_time = "1 ms"
[workload]
dataset = "quadratic"
dimension = 5
heterogeneity = 1.0
initial = 1.0
steps_per_epoch = 1000
[optimizer]
learning_rate = 0.05
[run]
epochs = 6
checkpoint_every_epochs = 4
record_every_steps = 100
"""

JITTER = ["cluster.jitter={ kind = 'lognormal', sigma = 0.5 }"]
CONTROL = "algorithm.control={{ kind = 'target', distance = 0.3, estimator = {} }}"
KINDS = {
    "synchronous": [],
    "asynchronous": [*JITTER, "cluster.network.sharing=none"],
    "flows": [*JITTER, "cluster.network.sharing=flows", "cluster.network.fabric={ kind = 'fat_tree', hosts_per_switch = 2 }",
              "cluster.outages={ kind = 'random', every = '10 s', duration = '1 s' }", "cluster.message_size=1 MB",
              "cluster.network.loss={ probability = 0.1, timeout = '1 ms' }"],
    "traced": [*JITTER, "output.trace=true", "cluster.outages={ kind = 'random', every = '10 s', duration = '1 s' }"],
    "stragglers": [*JITTER, "cluster.stragglers={ kind = 'slowdown', fraction = 0.3, factor = 3 }", "algorithm.gossip_rounds=3"],
    "ahead": [*JITTER, "algorithm.order=combine_then_adapt", "algorithm.gossip_rounds=2", "optimizer.momentum=0.9"],
    "allreduce": [*JITTER, "algorithm.kind=allreduce"],
    "oracle": [*JITTER, CONTROL.format("'oracle'"), "run.estimates=always"],
    "theta": [*JITTER, CONTROL.format("{ kind = 'theta', every = 2 }"), "optimizer.momentum=0.5"],
    "sketch": [*JITTER, CONTROL.format("{ kind = 'sketch', rows = 16 }"), "algorithm.order=combine_then_adapt",
               "topology={ family = 'random_matching', nodes = 6 }"],
    "phases": [*JITTER, "phase=[{ until = 0.3, algorithm = { kind = 'allreduce' } }, { until = 0.99, topology = "
               "{ family = 'random_matching', nodes = 6 } }, { topology = { family = 'star', nodes = 6 } }]"],
    "estimates": [*JITTER, "run.estimates=always", "run.record_every_steps=1", "run.evaluate_every_epochs=1",
                  "workload.steps_per_epoch=20", "run.epochs=50", "run.checkpoint_every_epochs=20"],
    "swift": [*JITTER, "algorithm.kind=swift"],
    "edges": [*JITTER, "algorithm.kind=power_gossip"],
    "trackers": [*JITTER, "algorithm.kind=gradient_tracking", "optimizer={ kind = 'adam' }"],
    "timing": [*JITTER, "run.timing_only=true", "algorithm.gossip_rounds=2", "run.epochs=30",
               "run.checkpoint_every_epochs=20"],
    "branch": [*JITTER, "run.record_every_steps=2000", "phase=[{ until = 0.7 }, {}]"],
}


def state_begins(content):
    """Behind the header and the texts, see sim/record/checkpoint_file.h."""
    number = lambda at: int.from_bytes(content[at:at + 8], "little")
    place = 24
    for _ in range(2 * number(16)):
        place += 8 + number(place)
    return place


def changed(content, chance):
    """Mostly in the state, one bit or, at times, a whole number that looks like another one."""
    content = bytearray(content[:-8])
    first = 0 if chance.random() < 0.05 else state_begins(content)
    place = chance.randrange(first, len(content))
    if chance.random() < 0.7:
        content[place] ^= 1 << chance.randrange(8)
    else:
        place = place // 4 * 4
        size = min(4, len(content) - place)
        content[place:place + size] = chance.choice((-1, 0, 1, 2, 5, 6, 7, 1000)).to_bytes(4, "little", signed=True)[:size]
    return program.with_checksum(bytes(content)), place


class ChangedCheckpoints(program.ProgramTest):
    def interrupted(self, name, words):
        """A run that a signal has stopped, or one with a checkpoint before a phase; and the words that go on."""
        folder = self.folder / name
        folder.mkdir()
        output = folder / "run.h5"
        words = [self.scenario(SMALL), *(f"--set={word}" for word in words)]
        if name == "branch":
            self.run_ok("run", *words, "-o", output, "--keep-phase", 1)
            return output.with_name("run.h5.phase-1.checkpoint"), [*words, "-o", folder / "other.h5", "--branch-from", output]
        words += ["-o", output]
        self.stopped(*words)
        return output.with_name("run.h5.checkpoint"), [*words, "--resume"]

    def test_each_run_ends_by_itself(self):
        chance, ends = random.Random(SEED), collections.Counter()
        stopped = {name: self.interrupted(name, words) for name, words in KINDS.items()}
        whole = {}
        for name, (checkpoint, _) in stopped.items():
            whole[name] = {path: path.read_bytes() for path in checkpoint.parent.iterdir()}
        for turn in range(NUMBER):
            name = list(KINDS)[turn % len(KINDS)]
            checkpoint, words = stopped[name]
            for path in checkpoint.parent.iterdir():
                path.unlink()
            for path, content in whole[name].items():
                path.write_bytes(content)
            content, place = changed(whole[name][checkpoint], chance)
            checkpoint.write_bytes(content)
            try:
                done = program.consim("run", *words, limit=60)
                end, text = done.returncode, done.stderr
            except subprocess.TimeoutExpired:
                end, text = "endless", ""
            ends[name, end] += 1
            found = "Sanitizer" in text or "runtime error:" in text
            if end in (0, 3) or end in (1, 2) and text.strip() and not found:
                continue
            kept = tempfile.mkdtemp(prefix="consim-checkpoint-")
            for path, before in whole[name].items():
                (program.pathlib.Path(kept) / path.name).write_bytes(content if path == checkpoint else before)
            shutil.copy(self.folder / "scenario.toml", kept)
            with self.subTest(turn, name=name, place=place, kept=kept):
                self.fail(f"{end}: {text}")
        print(dict(ends), file=sys.stderr)


if __name__ == "__main__":
    unittest.main()
