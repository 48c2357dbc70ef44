"""A disk that can be filled: a small one in memory, in a namespace of this process alone.

`python3 small_disk.py ARGUMENT...` runs Python with these arguments in the namespace.
"""

import contextlib
import os
import subprocess
import sys

NAMESPACE = ["unshare", "--user", "--map-root-user", "--mount"]
MOUNT = ["mount", "-t", "tmpfs"]


def enter_namespace(*arguments):
    """Begins this program again in a namespace, with these arguments; returns where there can be none."""
    with contextlib.suppress(OSError, subprocess.CalledProcessError):
        subprocess.run([*NAMESPACE, *MOUNT, "tmpfs", "/mnt"], check=True, capture_output=True)
        os.execvp(NAMESPACE[0], [*NAMESPACE, sys.executable, "-B", *arguments])


@contextlib.contextmanager
def small_disk(folder, megabytes=96):
    """Requires the namespace."""
    subprocess.run([*MOUNT, "-o", f"size={megabytes}m", "tmpfs", folder], check=True)
    try:
        yield SmallDisk(folder)
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


class SmallDisk:
    def __init__(self, folder):
        self.filler = folder / "filler"

    @contextlib.contextmanager
    def full(self, left):
        """Has about so many bytes left, and all room again afterwards."""
        with self.filler.open("wb", buffering=0) as file:
            with contextlib.suppress(OSError):
                while file.write(bytes(1 << 20)):
                    pass
            file.truncate(max(0, file.tell() - left))
        try:
            yield
        finally:
            self.filler.unlink()


if __name__ == "__main__":
    enter_namespace(*sys.argv[1:])
    print("skipped: no namespace with a disk of its own", file=sys.stderr)
    sys.exit(77)
