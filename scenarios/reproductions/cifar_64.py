"""Runs cifar_64.toml with the `consim` command on the PATH, which may be the native build or pip's."""

import json
import pathlib
import shutil
import subprocess
from typing import Any

from comparison import Row

SCENARIO = pathlib.Path(__file__).with_suffix(".toml")
PARTITIONS = {
    "iid": '{ kind = "iid", reshuffled = false }',
    "dirichlet": '{ kind = "dirichlet_by_class", alpha = 0.1, balanced = false }',
}


def rows(name: str, published: tuple[str, str], keys: dict[str, Any]) -> list[Row]:
    """Returns a row for each partition. The values of `keys` are those of `--set`."""
    pairs = zip(PARTITIONS.items(), published)
    return [Row(f"{name},{data}", value, {**keys, "workload.partition": how}) for (data, how), value in pairs]


def measure(row: Row, seed: int, folder: pathlib.Path) -> float:
    """Returns the mean test accuracy of the nodes' own models, in percent."""
    if not shutil.which("consim"):
        raise SystemExit("consim isn't on the PATH; see docs/install.md")
    settings = [f"--set={key}={value}" for key, value in {**row.keys, "name": row.name, "seed": seed}.items()]
    command = ["consim", "run", str(SCENARIO), *settings, "-o", str(folder / f"seed={seed}.h5"), "--resume", "--json"]
    done = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    if done.returncode != 0:
        raise SystemExit(f"the run of {row.name} with seed {seed} ended with exit code {done.returncode}")
    return 100 * float(json.loads(done.stdout)["local_test_accuracy_mean"])
