"""`consim export --pytorch`: its files under the real torchrun and under `consim launch`, against consim.run."""

import os
import runpy
import subprocess
import sys

import numpy
import pytest
import torch
import torch.nn.functional as F
from environment import launches
from launched import exported
from launching import PROGRAMS

import consim

pytestmark = pytest.mark.filterwarnings("ignore::consim.ConsimWarning")

RING = {"family": "ring", "nodes": exported.RANKS}
BASE = {"topology": RING, "workload": {"batch_size": exported.SAMPLES}, "run": {"steps": 23}}
DDP = {"kind": "allreduce"}
LOCAL = {"kind": "local_sgd", "exact": True, "period": 4}
DILOCO = {"kind": "diloco", "period": 4, "outer_momentum": 0.5}
STREAMING = {"kind": "streaming_diloco", "period": 2, "delay": 2, "outer_momentum": 0.5}
SPARSE = {"kind": "sparseloco", "period": 6, "outer_learning_rate": 0.7}
SMALL_CHUNKS = {**SPARSE, "compression": {"fraction": 0.25, "chunk": 256}}
COMPLETE = {"topology": {**RING, "family": "complete"}}
ONE_PEER = {"topology": {**RING, "family": "one_peer_exponential"}}
STOP = {"run.evaluate_every_steps": 5, "run.stop_when.steps": 15}


def in_phases(*algorithms):
    return {"phase": [{"until": (i + 1) / len(algorithms), "algorithm": one} for i, one in enumerate(algorithms)]}


METHODS = {
    "ddp": {"algorithm": DDP, "optimizer.clip_norm": 0.3},
    "accumulation": {"algorithm": DDP, "workload.micro_batch_size": 2},
    "gossip": {"algorithm": {"kind": "dsgd", "order": "combine_then_adapt"}, **ONE_PEER},
    "path": {"algorithm": {"kind": "dsgd", "gossip_rounds": 2}, "topology": {**RING, "family": "path"}},
    "mixed_first": {"algorithm": {"kind": "dsgd", "order": "combine_then_compute"}, **ONE_PEER},
    "local": {"algorithm": LOCAL, "optimizer.clip_norm": 0.3, **STOP},
    "local_with_norm": {"algorithm": LOCAL},
    "diloco_with_norm": {"algorithm": DILOCO},
    "two_of_a_kind": {
        "phase": [
            {"until": 0.2, "algorithm": DDP},
            {"until": 0.4, "algorithm": DDP, **ONE_PEER},
            {"until": 0.7, "algorithm": {**DILOCO, "outer_momentum": 0}},
            {"algorithm": DILOCO},
        ]
    },
    "outer_state_that_ends": in_phases(DILOCO, LOCAL, DILOCO),
    "post_local": in_phases(DDP, LOCAL),
    "diloco": {"algorithm": DILOCO},
    "streaming": {"algorithm": STREAMING},
    "streaming_that_stops": {"algorithm": {**STREAMING, "delay": 5, "local_weight": 0.2}, **STOP},
    "phases": in_phases({"kind": "dsgd"}, LOCAL, {**DILOCO, "outer_nesterov": False}, STREAMING, DDP) | ONE_PEER,
    "sparse": {"algorithm": SPARSE, **COMPLETE},
    "sparse_with_zeros": in_phases(SMALL_CHUNKS, LOCAL, SMALL_CHUNKS) | COMPLETE,
    "local_int8": in_phases(DDP, {**LOCAL, "compression": "int8"}),
    "diloco_int8": {"algorithm": {**DILOCO, "compression": "int8"}},
    "streaming_int8": {"algorithm": {**STREAMING, "compression": {"kind": "int8", "block_size": 128}}},
}
OPTIMIZERS = {
    "sgd": {"momentum": 0.9, "weight_decay": 0.01, "learning_rate": {"peak": 0.03, "decay_at": [0.5]}},
    # With the usual ε, Adam would amplify the rounding of gradients that are almost 0.
    "adamw": {
        "kind": "adamw",
        "epsilon": 1e-3,
        "decay_norms_and_biases": False,
        "learning_rate": {"peak": 0.01, "warmup_epochs": 3.5, "schedule": "cosine"},
    },
}


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def simulated(name, scenario, keys, **code):
    """Runs the method, and exports it under this name."""
    shards = [exported.shard(rank, name) for rank in range(exported.RANKS)]
    task = {"model": exported.model_of(name), "loss": F.cross_entropy, "train": shards, "test": shards[0]}
    result = consim.run(scenario, set=keys, **task, **code, threads=1, progress=False)
    consim.export(result, pytorch=f"{name}.py")
    return result


@launches
def test_every_method_ends_with_the_model_of_the_simulation_under_torchrun_also_after_loading():
    expected = {
        f"{method}_{name}": simulated(f"{method}_{name}", {**BASE, "optimizer": optimizer}, keys).state_dict()
        for method, keys in METHODS.items()
        for name, optimizer in OPTIMIZERS.items()
    }
    own = {"algorithm": DILOCO, "optimizer.learning_rate": OPTIMIZERS["adamw"]["learning_rate"]}
    expected["own"] = simulated("own", BASE, own, optimizer=exported.optimizer_of).state_dict()
    expected["own_scheduler"] = simulated(
        "own_scheduler",
        BASE,
        {"algorithm": LOCAL, "optimizer.learning_rate": 0.01},
        optimizer=exported.optimizer_of,
        scheduler=lambda optimizer, context: exported.scheduler_of(optimizer, context.total_steps),
    ).state_dict()
    torchrun = ["torch.distributed.run", "--local-addr=127.0.0.1", f"--nproc-per-node={exported.RANKS}"]
    torchrun += ["--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0", PROGRAMS / "exported.py", "gloo"]
    subprocess.run([sys.executable, "-m", *torchrun, *expected], env={**os.environ, "PYTHONPATH": ""}, check=True)
    errors = {}
    for name, model in expected.items():
        ends, *others = (torch.load(f"{name}-{rank}.pt") for rank in range(exported.RANKS))
        torch.testing.assert_close(others, [ends] * len(others), rtol=0, atol=0, msg=name)
        errors[name] = max(
            (end[key] - model[key]).abs().max().item() for end in ends for key in end if "num_" not in key
        )
    print(errors)
    # Parameters of up to 1 are rounded in 23 steps. With 8 bits, that can move a value across the border between two
    # codes, which are 1/127 of a round's largest update of about 0.1 apart.
    # SparseLoCo has such borders too, so its cases have few rounds, in which no value crosses one.
    assert {name: error for name, error in errors.items() if error > (2e-3 if "int8" in name else 3e-6)} == {}


@launches
@pytest.mark.parametrize("backend", ["gloo", "nccl"])
@pytest.mark.parametrize(
    "method", ["ddp", "gossip", "post_local", "diloco_int8", "streaming", "streaming_int8", "sparse"]
)
def test_under_launch_a_method_takes_the_time_and_the_traffic_of_its_scenario(method, backend):
    network = {"bandwidth": "50 Mbit/s", "latency": "1 ms", "collective": backend}
    cluster = {"cluster": {"step_time": "50 ms", "network": network}}
    name = f"wide_{method}"
    result = simulated(
        name, {**BASE, **cluster, "optimizer": {"learning_rate": 1e-3}}, {**METHODS[method], "run.steps": 64}
    )
    seconds = consim.table([result], "simulated_time_with_average").simulated_time_with_average.iloc[0]
    scenario = {"topology": {"nodes": exported.RANKS}, **cluster}
    launched = consim.launch(PROGRAMS / "exported.py", scenario, args=[backend, name])
    model_bytes = sum(4 * one.numel() for one in exported.model_of(name).parameters())
    is_apart = seconds > result.simulated_seconds
    sent = result.steps.bytes_sent.iloc[-1] + (exported.RANKS - 1) * model_bytes * (1 + 2 * is_apart)  # and a broadcast
    print(torch.load(f"{name}-0.pt") / seconds, launched.steps.bytes_sent.iloc[-1] / sent)
    assert torch.load(f"{name}-0.pt") == pytest.approx(seconds, rel=0.05)
    assert launched.steps.bytes_sent.iloc[-1] == pytest.approx(sent, rel=0.05)


def exported_keys(keys):
    with open("scenario.toml", "w") as file:
        file.write(consim._engine.toml({**BASE, "workload": {"dataset": "digits", "model": "mlp"}, **keys}))
    consim.export("scenario.toml", pytorch="method.py", overwrite=True)
    return runpy.run_path("method.py")["METHOD"]


def test_a_long_schedule_becomes_a_short_polyline_that_has_its_rates():
    steps, rate = 100_000, {"peak": 0.5, "warmup_steps": 1000, "schedule": "cosine"}
    knots = exported_keys({"run": {"steps": steps}, "optimizer": {"learning_rate": rate}})["rates"]
    t = numpy.arange(steps)
    exact = numpy.where(t < 1000, 0.5 * t / 1000, 0.25 * (1 + numpy.cos(numpy.pi * (t - 1000) / (steps - 1000))))
    assert len(knots) < 3000
    # The polyline keeps within 1e-7 of the peak, and the rest is for rounding.
    numpy.testing.assert_allclose(numpy.interp(t, *zip(*knots, strict=True)), exact, rtol=0, atol=0.51e-7)


@pytest.mark.parametrize(
    "keys, named",
    [
        ({"algorithm": {"kind": "gradient_tracking"}}, "algorithm.kind: gradient_tracking"),
        (in_phases(DDP, {"kind": "fedavg"}), "phase.1.algorithm.kind: fedavg"),
        ({"algorithm": {**LOCAL, "exact": False}}, "algorithm.exact"),
        ({"algorithm": {**DILOCO, "compression": "sign"}}, "algorithm.compression"),
        ({"algorithm": {**DDP, "compression": "int8"}}, "algorithm.compression"),
        ({"algorithm": {**DILOCO, "optimizer_state": "fresh"}}, "algorithm.optimizer_state"),
        ({"algorithm": {**SPARSE, "compression": "sign"}, **COMPLETE}, "algorithm.compression"),
        ({"algorithm": {**SPARSE, "average_over": "nodes"}, **COMPLETE}, "algorithm.average_over"),
        ({"algorithm": {**LOCAL, "quorum": 0.5}}, "algorithm.quorum"),
        ({"algorithm": {"kind": "dsgd", "control": {"kind": "target", "distance": 1}}}, "algorithm.control"),
        ({"topology": {**RING, "family": "random_matching", "nodes": 4}}, "topology: a graph that is resampled"),
        ({"cluster": {"clients": 6}, "algorithm": LOCAL}, "cluster.clients"),
        ({"optimizer": {"kind": "muon"}}, "optimizer.kind: muon"),
        ({"run": {"stop_when": {"test_accuracy": 0.9}}}, "run.stop_when.test_accuracy"),
        ({"phase": [{"until": 0.5}, {"optimizer": {"momentum": 0.5}}]}, "phase.1.optimizer.momentum"),
    ],
)
def test_what_the_file_cannot_do_is_rejected_by_name(keys, named):
    with pytest.raises(consim.InputError, match=f"{named}.* can't be exported"):
        exported_keys(keys)
    assert not os.path.exists("method.py")
