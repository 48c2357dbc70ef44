"""The probe and `consim calibrate`, on simulated clusters whose values are known, and docs/tutorial-cluster.md."""

import json
import os
import pathlib
import re
import runpy
import subprocess
import sys

import pytest
import torch
from environment import launches

import consim

pytestmark = pytest.mark.filterwarnings("ignore::consim.ConsimWarning")
TOP = pathlib.Path(__file__).resolve().parents[2]
PAYLOAD = 1448 / 1514  # of a TCP packet


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def probing(backend):
    if backend == "nccl":
        torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    torch.distributed.init_process_group(backend)
    runpy.run_path("probe.py")["measure"]()


def probed(network, backend="gloo"):
    subprocess.run([os.environ["CONSIM_PROGRAM"], "init", "probe.py"], check=True)
    consim.launch(probing, {"topology": {"nodes": 4}, "cluster": {"network": network}}, args=(backend,))
    found = consim.calibrate("probe.json")
    print(found.toml, found.measurements)
    assert found.measurements.difference.abs().max() < 0.1  # the probe's rates have errors of a few percent
    return found.scenario["cluster"]["network"]


def number(text):
    return float(text.split()[0])


@launches
@pytest.mark.parametrize("backend, cools", [("gloo", True), ("gloo", False), ("nccl", True)])
def test_it_recovers_uniform_links_and_what_happens_to_idle_connections(backend, cools):
    found = probed({"latency": "40 ms", "bandwidth": "30 Mbit/s", "tcp": {"slow_start_after_idle": cools}}, backend)
    assert (found["collective"], found["tcp"].get("slow_start_after_idle", True)) == (backend, cools)
    # A ping adds its 4 bytes' packet, and a throughput the error of subtracting its start from a transfer of a second.
    assert number(found["latency"]) == pytest.approx(40, rel=0.01)
    assert number(found["bandwidth"]) == pytest.approx(30 * PAYLOAD, rel=0.05)


@launches
def test_it_recovers_two_regions_and_a_slow_upload():
    fabric = {"kind": "regions", "latency": [[1, 20], [20, 1]], "latency_unit": "ms"}
    found = probed({"bandwidth": "40 Mbit/s", "fabric": fabric, "upload": ["40 Mbit/s"] * 3 + ["10 Mbit/s"]})
    assert found["fabric"]["latency"][0] == pytest.approx([0, 1, 20, 20], abs=0.1)
    # Three transfers share an upload, and don't end together.
    assert list(map(number, found["upload"])) == pytest.approx([40 * PAYLOAD] * 3 + [10 * PAYLOAD], rel=0.1)


def test_a_pair_that_was_not_measured_is_like_the_peer_at_its_distance():
    ranks = range(8)
    latency = [[(i != j) * (1e-3 if i // 4 == j // 4 else 0.03) for j in ranks] for i in ranks]
    rates = [[((i - j) % 8 in (1, 4, 7)) * (1e8 if i // 4 == j // 4 else 1e6) for j in ranks] for i in ranks]
    found = {"probe": 1, "backend": "gloo", "latency": latency, "rate_alone": rates, "rate_together": rates}
    pathlib.Path("probe.json").write_text(json.dumps({**found, "checks": [["allreduce", 1000, 0, 1.0]]}))
    bandwidths = consim.calibrate("probe.json").scenario["cluster"]["network"]["fabric"]["bandwidth"]
    assert bandwidths[1] == [800] * 4 + [8] * 4


@pytest.mark.parametrize("text", ["", "[]", "topology.nodes = 4", json.dumps({"probe": 1, "latency": [[0]]})])
def test_another_file_is_rejected(text):
    pathlib.Path("probe.json").write_text(text)
    with pytest.raises(consim.InputError, match="isn't the output of the probe"):
        consim.calibrate("probe.json")


@launches
def test_the_tutorial_runs_on_one_machine():
    page = (TOP / "docs/tutorial-cluster.md").read_text(encoding="utf-8").replace('"steps": 120', '"steps": 20')
    page = page.replace("resume=True", "resume=True, lengths=[1], rates=[0.2], seeds=2")
    for name, text in zip(
        ("task", "measure", "choose", "fastest"), re.findall(r"(?s)```python\n(.*?)```", page), strict=True
    ):
        pathlib.Path(f"{name}.py").write_text(text)
    local = "-m torch.distributed.run --local-addr=127.0.0.1 --nproc-per-node=4 --rdzv-backend c10d --rdzv-endpoint"
    starts = {"consim": "-m consim", "python": "", r"torchrun .* HOST": f"{local} 127.0.0.1:0"}
    output = ""
    for line in "".join(re.findall(r"(?s)```sh\n(.*?)```", page)).splitlines():
        for start, words in starts.items():
            line = re.sub(f"^{start}", words, line)
        output += subprocess.run([sys.executable, *line.split()], check=True, stdout=subprocess.PIPE, text=True).stdout
    print(output)
    assert ": consim export measured/recommended.toml --pytorch method.py\n" in output
    launched, real = (float(one) for one in re.findall(r"(\S+) % after", output))
    assert min(launched, real) > 50  # chance is 10 %


@launches
def test_the_readme_leads_from_a_cluster_to_a_training():
    page = (TOP / "README.md").read_text(encoding="utf-8")
    for name, text in zip(("task", "choose", "loop"), re.findall(r"(?s)```python\n(.*?)```", page), strict=False):
        pathlib.Path(f"{name}.py").write_text(text)
    chosen = subprocess.run([sys.executable, "choose.py"], check=True, capture_output=True, text=True)
    assert "Warning" not in chosen.stderr
    # The runner-up is only 14 % slower, so another CPU's rounding can make it the winner.
    assert re.search(r"(?m)^streaming-diloco .* (winner|tie|behind)$", chosen.stdout)
    found = (re.search(rf"{words} (\S+) s", chosen.stdout)[1] for words in ("steps and", "gets there after"))
    for seconds, shown in zip(found, re.findall(r"needs (\S+) s\b", page), strict=True):
        # PyTorch's rounding differs between CPUs. That can move a run to the next length, which is 25 % longer.
        assert float(seconds) == pytest.approx(float(shown), rel=0.3)
    options = re.search(r"(?m)^torchrun ([^#]*)", page)[1].split()
    torchrun = [sys.executable, "-m", "torch.distributed.run", "--local-addr=127.0.0.1"]
    trained = subprocess.run([*torchrun, *options], check=True, stdout=subprocess.PIPE, text=True).stdout
    accuracy = float(re.search(r"tensor\((.*?)\)", trained)[1])
    # Seeds differ by half a point, and the loop samples with replacement.
    assert 100 * accuracy == pytest.approx(int(re.search(r"to reach about (\d+) %", page)[1]), abs=2)
