"""A Slurm cluster of two machines, which are this one, for test_slurm.py."""

import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time

PROGRAMS = ("munged", "slurmctld", "slurmd", "sbatch")

CONFIGURATION = """
ClusterName=consim
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={port}
SlurmUser=root
AuthType=auth/munge
AuthInfo=socket={folder}/munge.socket
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/%n
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/%n.pid
SlurmctldLogFile={folder}/slurmctld.log
SlurmdLogFile={folder}/%n.log
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
SwitchType=switch/none
MpiDefault=none
ReturnToService=2
NodeName=one,two NodeHostname={host} NodeAddr=127.0.0.1 Port={first},{second} CPUs=2 RealMemory=2000
PartitionName=main Nodes=ALL Default=YES MaxTime=INFINITE State=UP
"""


def problem():
    """Why there can't be a cluster here."""
    if os.getuid() != 0 or not all(shutil.which(program) for program in PROGRAMS):
        return "needs Slurm and munge, and root"
    try:
        with tempfile.TemporaryDirectory() as folder:
            SlurmCluster(folder).stop()
    except TimeoutError as error:
        return f"Slurm doesn't start here: {error}"
    return None


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


class SlurmCluster:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        (self.folder / "state").mkdir()
        port, first, second = free_ports(3)
        configuration = self.folder / "slurm.conf"
        configuration.write_text(CONFIGURATION.format(folder=folder, host=socket.gethostname(), port=port, first=first, second=second))
        self.environment = {**os.environ, "SLURM_CONF": str(configuration)}
        key = self.folder / "munge.key"
        key.write_bytes(os.urandom(1024))
        key.chmod(0o400)
        files = [f"--{name}={folder}/munge.{ending}" for name, ending in
                 (("key-file", "key"), ("socket", "socket"), ("pid-file", "pid"), ("log-file", "log"), ("seed-file", "seed"))]
        self.daemons = []
        try:
            self.start(["munged", "--force", "--foreground", *files])
            self.wait_for((self.folder / "munge.socket").exists, 20)
            for command in (["slurmctld", "-D"], ["slurmd", "-D", "-N", "one"], ["slurmd", "-D", "-N", "two"]):
                self.start(command)
            self.wait_for(lambda: self.say("sinfo", "--noheader", "--format=%D %t").strip() == "2 idle", 20)
        except TimeoutError:
            self.stop()
            raise

    def start(self, command):
        self.daemons.append(subprocess.Popen(command, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

    def wait_for(self, condition, seconds=60):
        """Returns what `condition` gives as soon as that is true."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if found := condition():
                return found
            time.sleep(0.1)
        log = self.folder / "slurmctld.log"
        raise TimeoutError(log.read_text()[-2000:] if log.exists() else "munged doesn't start")

    def say(self, *command):
        return subprocess.run(command, env=self.environment, capture_output=True, text=True, check=False).stdout

    def has_ended(self, job):
        """Whether the job has left the queue. A busy controller that doesn't answer is no sign of that."""
        states = self.say("squeue", "--noheader", "--states=all", "--format=%T", f"--jobs={job}").split()
        return bool(states) and set(states) <= {"COMPLETED", "FAILED", "CANCELLED"}

    def tasks_on(self, machine):
        """How many programs srun has started there."""
        return (self.folder / f"{machine}.log").read_text().count("launch task")

    def stop(self):
        for daemon in reversed(self.daemons):
            daemon.terminate()
            daemon.wait()
