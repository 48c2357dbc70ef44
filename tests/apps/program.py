"""Runs the consim program and compares result files; shared by the program's tests."""

import os
import pathlib
import re
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest

try:
    import h5py
    import numpy
except ImportError:
    raise unittest.SkipTest("needs python3-h5py of Debian (/usr/bin/python3)")

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from growing_file import open_growing  # noqa: E402

PROGRAM = os.environ["CONSIM_PROGRAM"]
SCENARIOS = pathlib.Path(os.environ["CONSIM_SOURCE_DIR"]) / "scenarios"

# Scales the time after which a process counts as hung, as the sanitizers' presets scale CTest's default limit of 600 s.
SLOWDOWN = float(os.environ.get("CONSIM_TEST_TIMEOUT", "600")) / 600

# For tests that don't apply to the command that pip installs.
FROM_PIP = "CONSIM_FROM_PIP" in os.environ
native_only = unittest.skipIf(FROM_PIP, "tests the native build")

# What a result file may differ in between two runs of one scenario (docs/result-file.md).
UNLIKE = {"created", "host", "threads", "host_seconds", "input_files", "directory"}

QUADRATIC = """
schema = 1
name = "quadratic"
[topology]
family = "ring"
nodes = 8
[cluster]
step_time = "1 ms"
jitter = { kind = "lognormal", sigma = 0.2 }
[workload]
dataset = "quadratic"
dimension = 3000
heterogeneity = 1.0
steps_per_epoch = 50
[optimizer]
momentum = 0.5
learning_rate = 0.05
[run]
epochs = 40
record_every_steps = 3
checkpoint_every_epochs = 3
evaluate_every_epochs = 2
"""

# With a checkpoint at the end of each of its ten epochs. Threads share the numbers in pieces of 1024 (sim/learning/operations/column_kernels.h).
INTERRUPTED = (QUADRATIC.replace("epochs = 40", "epochs = 10").replace("checkpoint_every_epochs = 3", "checkpoint_every_epochs = 1")
               .replace("dimension = 3000", "dimension = 1100"))

# The first rename() of a run names its result, the others checkpoints. So INTERRUPTED begins again from the ends of epochs 2, 5
# and 7, the first and the last time with the rows of a lost epoch in its file.
INTERRUPTIONS = (("rename before 4 KILL", -signal.SIGKILL), ("rename after 4 TERM", 128 + signal.SIGTERM),
                 ("rename before 4 KILL", -signal.SIGKILL))

PICTURES = """
schema = 1
name = "pictures"
[topology]
family = "ring"
nodes = 4
[cluster]
jitter = { kind = "lognormal", sigma = 0.2 }
[workload]
dataset = "synthetic_images"
train_samples = 512
test_samples = 100
height = 12
width = 12
model = { name = "resnet8", width = 4 }
batch_size = 8
[optimizer]
momentum = 0.9
nesterov = true
learning_rate = 0.05
[run]
epochs = 6
checkpoint_every_epochs = 1
record_every_steps = 5
gradient_samples = 200
"""


# How often batches are killed before they may end. `./dev stress` kills them more often.
KILLS = int(os.environ.get("CONSIM_KILLS", "3"))

# Six nodes with steps and messages of known length.
TIMED_STEPS = 20
TIMED = f"""
schema = 1
[topology]
family = "ring"
nodes = 6
[cluster]
step_time = "10 ms"
message_size = "1 MB"
network = {{ latency = "2 ms", bandwidth = "1 GB/s" }}
[workload]
dataset = "quadratic"
heterogeneity = 1.0
initial = 1.0
[run]
steps = {TIMED_STEPS}
evaluate_every_epochs = 1
[output]
models = "all"
"""


def consim(*arguments, limit=500, **options):
    """The finished process of `consim ARGUMENTS`, with its texts."""
    command = [PROGRAM, *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=limit * SLOWDOWN, **options)


def with_moment(moment):
    """The environment in which the program gets a signal at a certain call of a function (moment.cpp)."""
    # The sanitizer's own library wants to be the first.
    sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return os.environ | {"LD_PRELOAD": os.environ["CONSIM_MOMENT_LIBRARY"], "CONSIM_MOMENT": moment, "ASAN_OPTIONS": sanitizer}


def start(*arguments, ignored=(), **options):
    """A process of `consim ARGUMENTS` that ignores these signals when it begins, and no others."""
    def set_signals():
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGUSR1):
            signal.signal(number, signal.SIG_IGN if number in ignored else signal.SIG_DFL)

    command = [PROGRAM, *map(str, arguments)]
    return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=set_signals, **options)


def contents(path):
    """All datasets and attributes of a result but those that may differ, as comparable bytes."""
    found = {}

    def attributes(name, item):
        for key, value in item.attrs.items():
            if key in UNLIKE and name == "/" or key in ("REFERENCE_LIST", "DIMENSION_LIST"):
                continue
            empty = isinstance(value, h5py.Empty)
            found[f"{name}@{key}"] = "empty" if empty else numpy.asarray(value).tobytes()

    def visit(name, item):
        attributes(name, item)
        if isinstance(item, h5py.Dataset):
            found[name] = item[()].tobytes() if item.dtype.kind != "O" else str(item[()])

    with h5py.File(path, "r") as file:
        attributes("/", file)
        file.visititems(visit)
    for name in ("scenario", "scenario@checksum", "notes"):  # they hold paths
        found.pop(name, None)
    return found


def live_steps(output):
    """The recorded steps of a run under way, as far as all columns have them: one may read in the middle of a flush."""
    with open_growing(output) as file:
        columns = [file["steps"][name] for name in file["steps"]]
        return file["steps/step"][:min(len(column) for column in columns)]


# The changelog's upgrade steps for the scenario files that users wrote. What a program stored stays as it is.
UPGRADE_STEPS = {
    "f06fbfa": {"controlled.toml": (', collective = "ring" }', ' }\n[cluster.network]\ncollective = "ring"')},
    "checkpoints-ddd03a7": {"outages.toml": ("lasting =", "duration =")},
}


def unpack_released(revision, folder):
    """The new folder FOLDER/REVISION with what a released program stored, described in tests/released/README.md."""
    with tarfile.open(SCENARIOS.parent / "tests" / "released" / f"{revision}.tar.xz") as archive:
        archive.extractall(folder)
    for name, (former, now) in UPGRADE_STEPS.get(revision, {}).items():
        file = pathlib.Path(folder) / revision / name
        assert former in file.read_text(), file
        file.write_text(file.read_text().replace(former, now))
    return pathlib.Path(folder) / revision


def with_checksum(content):
    """A checkpoint of this content, with the checksum of sim/record/checkpoint_file.h."""
    mask, value = 2**64 - 1, 0x243F6A8885A308D3
    tail = content[len(content) // 8 * 8:]
    words = [int.from_bytes(content[at:at + 8], "little") for at in range(0, len(content) // 8 * 8, 8)]
    for word in [*words, int.from_bytes(tail, "little") ^ len(tail) << 56]:
        value = ((value << 27 & mask | value >> 37) ^ word) * 0x9E3779B97F4A7C15 & mask
        value ^= value >> 32
    return content + value.to_bytes(8, "little")


class ProgramTest(unittest.TestCase):
    """A test with a folder of its own."""

    def setUp(self):
        self.folder_keeper = tempfile.TemporaryDirectory()
        self.addCleanup(self.folder_keeper.cleanup)
        self.folder = pathlib.Path(self.folder_keeper.name)
        os.environ["XDG_CACHE_HOME"] = str(self.folder / "cache")
        os.environ["XDG_DATA_HOME"] = str(self.folder / "share")  # not the user's own data sets

    @classmethod
    def shared_folder(cls):
        """A folder for all tests of the class."""
        keeper = tempfile.TemporaryDirectory()
        cls.addClassCleanup(keeper.cleanup)
        return pathlib.Path(keeper.name)

    def scenario(self, text):
        path = self.folder / "scenario.toml"
        path.write_text(text)
        return path

    def write_translations(self, words, test_every):
        """Files like those of Multi30k: sentences of four of these words, and their translations."""
        lines = [" ".join((a, b, c, d)) for a in words for b in words for c in words for d in words]
        for split, chosen in (("train", lines[::2]), ("test_2016_flickr", lines[1::test_every])):
            translated = [" ".join(words[word] for word in line.split()) for line in chosen]
            (self.folder / f"{split}.en").write_text("\n".join(chosen))
            (self.folder / f"{split}.de").write_text("\n".join(translated))

    def run_ok(self, *arguments):
        done = consim(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr + done.stdout)
        return done

    def run_page(self, page, script, until=None):
        """Runs a page's last example before the heading `until`, saved as `script` and own.toml, and returns its output."""
        text = (SCENARIOS.parent / "docs" / page).read_text()
        if until:
            text = text[: text.index(f"\n## {until}\n")]
        blocks = dict(re.findall(r"```(\w+)\n(.*?)```", text, re.S))
        (self.folder / script).write_text(blocks["python"])
        (self.folder / "own.toml").write_text(blocks["toml"])
        commands = blocks["sh"].replace("python3", sys.executable).replace("consim", PROGRAM)
        done = subprocess.run(["sh", "-e", "-c", commands], cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def stopped(self, *words, signal_name="TERM"):
        """`consim run WORDS` up to its first checkpoint, where it gets a signal."""
        process = start("run", *words, env=with_moment(f"rename after 2 {signal_name}"))
        number = getattr(signal, f"SIG{signal_name}")
        self.assertEqual(process.wait(500), -number if number == signal.SIGKILL else 128 + number)

    def refused(self, *arguments, says=()):
        """Wrong input: exit code 2, nothing on stdout, these words on stderr."""
        done = consim(*arguments)
        self.assertEqual(done.returncode, 2, f"{arguments}: {done.stderr}{done.stdout}")
        self.assertEqual(done.stdout, "")
        for text in says:
            self.assertIn(text, done.stderr)
        return done.stderr

    def assert_resumes_with_the_same_bits(self, name, *words):
        """The run NAME.h5 with one thread is compared with one that is interrupted, each time with another number of threads."""
        whole, output = self.folder / f"{name}.h5", self.folder / f"{name}-interrupted.h5"
        self.run_ok("run", *words, "-o", whole, "--threads", 1)
        for threads, (moment, code) in enumerate(INTERRUPTIONS, 2):
            process = start("run", *words, "-o", output, "--resume", "--threads", str(threads), env=with_moment(moment))
            self.assertEqual(process.wait(500), code, moment)
        self.assertNotIn("starts over", self.run_ok("run", *words, "-o", output, "--resume", "--threads", 1).stderr)
        self.assertFalse(output.with_name(output.name + ".checkpoint").exists())
        self.assert_same_result(whole, output)

    def assert_same_result(self, first, second):
        a, b = contents(first), contents(second)
        self.assertEqual(sorted(a), sorted(b))
        self.assertEqual([name for name in a if a[name] != b[name]], [])


def wait_for(condition, process, limit=120.0):
    """Polls until the condition holds or the process has ended; true if it held first."""
    end = time.monotonic() + limit * SLOWDOWN
    while time.monotonic() < end and process.poll() is None:
        if condition():
            return True
        time.sleep(0.002)
    return False


def kill(process):
    process.send_signal(signal.SIGKILL)
    process.wait()


class ComparisonTest(ProgramTest):
    """Has results/FAMILY-SEED.h5 of a ring and a star, each with several seeds."""

    EPOCHS, SEEDS = 4, (1, 2)

    @classmethod
    def setUpClass(cls):
        folder = cls.shared_folder()
        (folder / "scenario.toml").write_text(QUADRATIC)
        cls.results = folder / "results"
        for family in ("ring", "star"):
            for seed in cls.SEEDS:
                done = consim("run", folder / "scenario.toml", "--quiet", "--set", f"run.epochs={cls.EPOCHS}",
                              "--set", f"topology.family={family}", "--set", f"seed={seed}",
                              "-o", cls.results / f"{family}-{seed}.h5")
                assert done.returncode == 0, done.stderr
