"""One scenario, run undisturbed and with interruptions: both must leave the same."""

import collections
import contextlib
import filecmp
import functools
import random
import shutil
import signal
import subprocess
import tempfile
import time

import files
import program
from actions import ACTIONS
from interruption import draw_interruption, let_run, start, wait_until
from random_scenario import FEATURES, random_scenario

INTERRUPTIONS = 25  # of a scenario; a run that ends before the last one is compared, and begins anew


class Failure(Exception):
    """What should not have happened."""


@functools.cache
def has_torch():
    """Whether the program can train on pictures; it tells where it can't."""
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(program.PICTURES)
        file.flush()
        return "LibTorch" not in program.consim("validate", file.name).stderr


class Case:
    """All is drawn from the seed before anything runs."""

    def __init__(self, seed, folder, disk):
        draw = random.Random(seed)
        self.seed, self.folder, self.disk = seed, folder, disk
        self.scenario = folder / "scenario.toml"
        feature = list(FEATURES)[seed // 3 % len(FEATURES)] if seed % 3 == 0 else None
        text = random_scenario(draw, has_torch(), feature)
        if seed % 4 == 1:  # as for a large model
            needs_all = "control =" in text or 'estimates = "always"' in text
            measure = "" if needs_all or seed % 8 == 1 else 'measure = "recorded"\n'
            text = text.replace("[run]\n", f'[run]\nscratch = "{folder / "scratch"}"\n{measure}')
        self.scenario.write_text(text)
        kinds = [kind for kind in ACTIONS if disk or "disk" not in kind]
        self.plan = [draw_interruption(draw, kinds) for _ in range(INTERRUPTIONS)]
        self.whole, self.older = folder / "undisturbed" / "run.h5", folder / "older" / "run.h5"
        self.output = folder / "disk" / "interrupted" / "run.h5"
        self.saved_rows = 0  # of /steps, by the last checkpoint
        self.complete = False  # it has been seen, and is to stay so
        self.counts = collections.Counter()
        self.log = (folder / "log.txt").open("w", encoding="utf-8")

    def run(self, report):
        """Calls report(failure) for each one, and begins anew after it."""
        steps = [self.measure, *[functools.partial(self.interrupt, planned) for planned in self.plan], self.end]
        for step in steps:
            try:
                with time_limit(300):
                    step()
            except (Failure, OSError) as failure:
                self.counts["failures"] += 1
                report(failure)
                self.begin_anew()
                if step == self.measure:
                    break
        self.log.close()

    def begin_anew(self):
        shutil.rmtree(self.output.parent, ignore_errors=True)
        self.saved_rows, self.complete = 0, False

    def end(self):
        self.consim(*self.next_words(threads=2))
        self.compare()

    def measure(self):
        """The undisturbed run, the same with more threads, and a stopped one of another seed."""
        begin = time.monotonic()
        self.consim(*self.words(self.whole, 1))
        self.duration = time.monotonic() - begin
        self.consim(*self.words(self.output, 2))
        self.compare()
        other = subprocess.Popen([program.PROGRAM, *self.words(self.older, 2), "--set", "seed=0"], stderr=self.log)
        let_run(other, self.duration / 2)
        other.terminate()
        other.wait()

    def words(self, output, threads):
        return ["run", str(self.scenario), "-o", str(output), "--threads", str(threads), "--quiet"]

    def next_words(self, threads, over_older=False):
        """The run begins or resumes. Where an older one has left its files, untouched, it begins in their place."""
        begins = not self.output.parent.exists()
        if begins and over_older and self.older.exists():
            # Pilots of another run aren't replaced by --overwrite, but refused.
            shutil.copytree(self.older.parent, self.output.parent, ignore=shutil.ignore_patterns("*.pilot-*"))
        words = self.words(self.output, threads)
        if self.has_older():
            return [*words, "--overwrite"]
        return words if begins else [*words, "--resume"]

    def has_older(self):
        """Whether the result is still an older run's."""
        return self.output.exists() and self.older.exists() and filecmp.cmp(self.output, self.older, shallow=False)

    def consim(self, *words):
        done = subprocess.run([program.PROGRAM, *words], stdout=subprocess.DEVNULL, stderr=self.log)
        self.check(done.returncode, {0}, *words)

    def check(self, code, allowed, *what):
        """The exit code is one of those that may be."""
        print(code, *what, file=self.log, flush=True)
        if code not in allowed:
            raise Failure(f"exit code {code} instead of {sorted(allowed)}: {' '.join(map(str, what))}")

    def interrupt(self, planned):
        words = self.next_words(planned.threads, planned.over_older)
        process = start(planned, words, self.log)
        try:
            wait_until(planned, self.duration, process)
            self.counts[planned.kind] += process.poll() is None
            self.counts["resumptions"] += "--resume" in words
            self.read(planned.visitor)
            if planned.delay:
                process.send_signal(signal.SIGCONT)
                time.sleep(planned.delay)
            allowed = ACTIONS[planned.kind](self, process, planned)
            self.check(process.wait(), allowed | {0}, planned, *words)
        finally:
            process.kill()
            process.wait()
        if process.returncode == 0:
            self.compare()
            return
        self.check_progress(process.returncode)
        if planned.visitor == "repair" and self.output.exists():
            self.consim("repair", str(self.output))

    def read(self, visitor):
        """The result of a run at work."""
        if not self.output.exists():
            return
        if visitor == "info":
            self.consim("info", str(self.output))
        if visitor == "h5py":
            files.progress(self.output)

    def resume_beside(self, threads):
        """Whether another run beside the first came to the end; it is refused while the first one writes."""
        words = [*self.words(self.output, threads), "--resume"]
        too_early = self.has_older()
        done = program.consim(*words)
        print(done.stderr, file=self.log)
        self.check(done.returncode, {0, 2}, *words, "beside it")
        if done.returncode == 2 and "is being written by another run" not in done.stderr and not too_early:
            raise Failure(f"a second run was refused: {done.stderr}")
        self.complete |= done.returncode == 0
        return self.complete

    def check_progress(self, code):
        """A run that wasn't killed has closed its file and tells its end. No row is lost that a checkpoint counts on.

        The checkpoint of a stopped run lacks at most one row, that of the step that isn't measured yet.
        """
        if not self.output.exists() or self.has_older():
            status, rows, saved = "absent", 0, 0
        else:
            checkpoint = self.output.with_name("run.h5.checkpoint")
            saved = files.saved_rows(checkpoint) if checkpoint.exists() else 0
            status, rows = files.progress(self.output, closed=code > 2)
        state = f"{status} with {rows} rows, {saved} of them in the checkpoint, {self.saved_rows} in the one before"
        print(state, file=self.log)
        told = {3: "failed"}.get(code, "interrupted" if code > 128 else status)
        if status not in (told, "absent") or (code > 128 and saved < rows - 1):
            raise Failure(f"after exit code {code}: {state}")
        if status != "complete" and (self.complete or not self.saved_rows <= saved <= rows):
            raise Failure(f"rows were lost: {state}")
        self.saved_rows, self.complete = saved, status == "complete"

    def compare(self):
        """The run has ended, and leaves what the undisturbed one does."""
        if different := files.differences(self.whole.parent, self.output.parent):
            raise Failure("differs from the undisturbed run: " + "; ".join(different[:10]))
        self.begin_anew()
        self.counts["compared"] += 1


@contextlib.contextmanager
def time_limit(seconds):
    """Whatever hangs is a failure."""
    def fail(*_):
        raise Failure(f"no end after {seconds:.0f} s")

    signal.signal(signal.SIGALRM, fail)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
