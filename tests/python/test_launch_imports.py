"""A sweep of a script notices changes of the user's modules that the script has imported, and of no others."""

import importlib
import pathlib
import sys

import pytest
from environment import CAN_LAUNCH

import consim

pytestmark = [
    pytest.mark.skipif(not CAN_LAUNCH, reason="needs a current PyTorch"),
    pytest.mark.filterwarnings("ignore"),
]

FILES = {
    "scripts/train.py": """
import os, sys, torch.distributed as dist, consim, early
from parts import layer
sys.path.append(os.path.join(sys.path[0], "..", "library"))
import shared
dist.init_process_group("gloo")
import late
consim.log(value=early.VALUE * layer.VALUE + shared.VALUE + late.VALUE)
consim.end_step()
""",
    "scripts/early.py": "VALUE = 1",
    "scripts/late.py": "VALUE = 1",
    "scripts/parts/layer.py": "VALUE = 1",
    "library/plots.py": "VALUE = 1",
    "library/shared.py": "VALUE = 1",
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    for name, text in FILES.items():
        (tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "project" / name).write_text(text)
    monkeypatch.chdir(tmp_path / "project")


def value(**options):
    scenario = {"topology": {"nodes": 2}, "cluster": {"step_time": "1 ms"}, "script": {"path": "scripts/train.py"}}
    (result,) = consim.sweep(scenario, axes={"seed": [1]}, output_dir="out", **options).results.values()
    return result.evaluations["value"].iloc[-1]


def test_an_edited_module_is_named_also_after_a_move(tmp_path, monkeypatch):
    assert value() == 3
    for folder in ("project", "moved"):
        monkeypatch.chdir((tmp_path / "project").rename(tmp_path / folder))
        for name in ("scripts/early.py", "scripts/late.py", "library/shared.py"):
            pathlib.Path(name).write_text("VALUE = 10")
            pytest.raises(consim.InputError, value).match(f"script.imports.*{folder}/{name}")
            pathlib.Path(name).write_text(FILES[name])
        assert value() == 3
    pathlib.Path("scripts/late.py").write_text("VALUE = 10")
    assert value(overwrite=True) == 12


def test_the_callers_modules_neither_count_nor_replace_the_files(monkeypatch):
    for folder in ("scripts", "library"):
        monkeypatch.syspath_prepend(folder)
    for name in ("plots", "early", "shared", "parts", "parts.layer"):
        importlib.import_module(name).VALUE = 100
        monkeypatch.setitem(sys.modules, name, sys.modules.pop(name))  # removes it after the test
    assert value() == 3
    written = pathlib.Path("out/seed=1.h5").stat().st_mtime_ns
    pathlib.Path("library/plots.py").write_text("VALUE = 10")
    assert (value(), pathlib.Path("out/seed=1.h5").stat().st_mtime_ns) == (3, written)
