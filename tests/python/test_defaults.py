"""With default keys, a name means the published method, and one library times everything."""

import copy
import warnings

import pytest
import torch
import torch.nn.functional as F
from torch import nn

import consim

# The models are float32 with values near 1, and the runs have a few dozen smooth steps.
CLOSE = {"atol": 2e-5, "rtol": 1e-4}


def shards_of(*sizes):
    """Returns non-IID shards."""
    random = torch.Generator().manual_seed(0)
    inputs = [torch.randn(size, 4, generator=random) + i / 2 for i, size in enumerate(sizes)]
    return [(x, (x[:, 0] > i / 2).long() + i % 2) for i, x in enumerate(inputs)]


def with_batch_norm():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(4, 6, bias=False), nn.BatchNorm1d(6), nn.Tanh(), nn.Linear(6, 3))


def train(model, shards, nodes=None, **tables):
    """Trains on whole shards, so that a plain loop sees the same batches. Any note is an error."""
    size = max(len(y) for _, y in shards)
    scenario = {"topology": {"family": "complete", "nodes": nodes or len(shards)}, "workload": {"batch_size": size}}
    with warnings.catch_warnings():
        warnings.simplefilter("error", UserWarning)
        result = consim.run({**scenario, **tables}, model=model, loss=F.cross_entropy, train=shards, test=shards[0])
    assert not result.notes
    return result


def assert_has_state(result, expected):
    found = result.state_dict()
    for name, value in expected.items():
        if value.is_floating_point() and "num_batches" not in name:
            torch.testing.assert_close(found[name], value.detach(), **CLOSE, msg=name)


def timed(algorithm, steps=1, nodes=8, **cluster):
    scenario = {
        "topology": {"family": "ring", "nodes": nodes},
        "cluster": {"step_time": "300 ms", "message_size": "100 MiB", **cluster},
        "workload": {"dataset": "quadratic"},
        "algorithm": algorithm,
        "run": {"steps": steps, "timing_only": True},
    }
    return consim.run(scenario).simulated_seconds


@pytest.mark.parametrize("kind", ["allreduce", "dsgd", "diloco"])
def test_nccl_times_all_messages(kind):
    seconds = {name: timed({"kind": kind}, network={"collective": name}) for name in ("nccl", "ring")}
    assert timed({"kind": kind}) == seconds["nccl"] != seconds["ring"]


def test_an_all_reduce_of_gradients_hides_three_of_four_buckets_behind_the_backward_pass():
    network = {"collective": "ring", "latency": "0 s", "bandwidth": "10 GB/s"}
    one_bucket = 2 * 7 / 8 * (25 << 20) / 1e10
    # Durations are rounded to nanoseconds.
    assert timed({"kind": "allreduce"}, network=network) == pytest.approx(0.3 + one_bucket, abs=1e-7)
    assert timed({"kind": "dsgd"}, network=network) == timed({"kind": "dsgd"}, network={**network, "bucket": "0 B"})


def test_buckets_are_not_the_default_where_their_latencies_cost_more():
    wide = {"collective": "ring", "latency": "50 ms", "bandwidth": "10 GB/s"}
    seconds = [timed({"kind": "allreduce"}, network={**wide, "bucket": size}) for size in ("auto", "0 B", "25 MiB")]
    assert seconds[0] == seconds[1] < seconds[2]


@pytest.mark.parametrize("first_half_only", [False, True])
def test_allreduce_is_ddp_with_adam_and_clipping(first_half_only):
    shards, model = shards_of(8, 8, 8), with_batch_norm()
    plain = copy.deepcopy(model)
    optimizer = torch.optim.Adam(plain.parameters(), 0.05, weight_decay=0.01)
    for _ in range(10):
        optimizer.zero_grad()
        for x, y in shards:
            (F.cross_entropy(plain(x), y) / len(shards)).backward()
        nn.utils.clip_grad_norm_(plain.parameters(), 0.1)
        optimizer.step()
    tables = {"algorithm": {"kind": "allreduce"}, "run": {"steps": 10}}
    if first_half_only:
        phases = [{"until": 0.5, "algorithm": {"kind": "allreduce"}}, {"algorithm": {"kind": "dsgd"}}]
        tables = {"phase": phases, "run": {"steps": 20, "end_after_phase": 0}}
    keys = {"kind": "adam", "learning_rate": 0.05, "weight_decay": 0.01, "clip_norm": 0.1}
    assert_has_state(train(model, shards, optimizer=keys, **tables), dict(plain.named_parameters()))


LATE = {"members": {"kind": "scheduled", "list": [{"node": 3, "from": 6}]}}
AFTER_GOSSIP = [{"until": 0.3, "algorithm": {"kind": "dsgd"}}, {"algorithm": {"kind": "allreduce"}}]


@pytest.mark.parametrize("tables", [{"phase": AFTER_GOSSIP}, {"algorithm": {"kind": "allreduce"}, "cluster": LATE}])
@pytest.mark.parametrize("optimizer", [{"kind": "adam"}, {"momentum": 0.9}])
def test_nodes_that_were_apart_stay_together_under_ddp(tables, optimizer):
    scenario = {
        "topology": {"family": "ring", "nodes": 6},
        "workload": {"dataset": "quadratic", "heterogeneity": 3.0},
        "optimizer": {"learning_rate": 0.05, **optimizer},
        "run": {"steps": 20},
    }
    distances = consim.run({**scenario, **tables}).steps.consensus_distance
    assert distances.iloc[7:].max() < 1e-13  # the rounding of a mean of equal rows


def federated_average(model, shards, rounds, period, optimizers):
    """Returns the server's state. `optimizers` keeps each client's optimizer, or is None for new ones."""
    state = copy.deepcopy(model.state_dict())
    models = [copy.deepcopy(model) for _ in shards]
    for clients in rounds:
        total, samples = dict.fromkeys(state, 0), sum(len(shards[client][1]) for client in clients)
        for client in clients:
            local, (x, y) = models[client], shards[client]
            local.load_state_dict(state)
            optimizer = torch.optim.SGD(local.parameters(), 0.1, momentum=0.9)
            optimizer = optimizer if optimizers is None else optimizers.setdefault(client, optimizer)
            for _ in range(period):
                optimizer.zero_grad()
                F.cross_entropy(local(x), y).backward()
                optimizer.step()
            total = {name: total[name] + one * len(y) / samples for name, one in local.state_dict().items()}
        state = total
    return state


MOMENTUM = {"learning_rate": 0.1, "momentum": 0.9}
ROUNDS = [[0, 1], [2, 0], [1, 3], [3, 2]]


def test_fedavg_weights_by_samples_renews_optimizers_and_averages_buffers():
    shards, model = shards_of(32, 8, 16, 4), with_batch_norm()
    tables = {"algorithm": {"kind": "fedavg", "period": 3}, "cluster": {"clients": 4, "participants": ROUNDS}}
    result = train(model, shards, 2, optimizer=MOMENTUM, run={"rounds": 4}, **tables)
    assert_has_state(result, federated_average(model, shards, ROUNDS, 3, None))


@pytest.mark.parametrize(
    "algorithm",
    [{"kind": "local_sgd", "period": 3, "exact": True}, {"kind": "local_sgd", "period": 3}, {"kind": "dsgd"}],
)
def test_a_sampled_client_has_its_own_optimizer_and_the_averaged_buffers(algorithm):
    shards, model = shards_of(8, 8, 8, 8), with_batch_norm()
    tables = {"algorithm": algorithm, "cluster": {"clients": 4, "participants": ROUNDS}, "run": {"rounds": 4}}
    expected = federated_average(model, shards, ROUNDS, algorithm.get("period", 1), {})
    assert_has_state(train(model, shards, 2, optimizer=MOMENTUM, **tables), expected)


class Warmup(nn.Linear):
    """Scales its logits by the number of steps that its client has taken."""

    def __init__(self):
        torch.manual_seed(0)
        super().__init__(4, 3)
        self.calls = 0

    def forward(self, x):
        self.calls += self.training
        return super().forward(x) * (1 + self.calls / 4)


def test_attributes_follow_their_clients_or_the_run_is_rejected():
    shards = shards_of(8, 8, 8, 8)
    tables = {"cluster": {"clients": 4, "participants": ROUNDS}, "optimizer": MOMENTUM, "run": {"rounds": 4}}
    result = train(Warmup(), shards, 2, algorithm={"kind": "fedavg", "period": 2}, **tables)
    assert_has_state(result, federated_average(Warmup(), shards, ROUNDS, 2, None))
    with pytest.raises(consim.InputError, match="inherit the model's attributes calls"):
        train(Warmup(), shards, 2, algorithm={"kind": "fedavg", "period": 2, "quorum": 0.5}, **tables)


def test_buffers_that_cannot_be_averaged_are_not_inherited():
    tables = {"algorithm": {"kind": "streaming_diloco", "period": 2}, "run": {"steps": 4}}
    with pytest.raises(consim.InputError, match="inherit the buffer 1.running_mean"):
        train(with_batch_norm(), shards_of(8, 8, 8, 8), 2, cluster={"clients": 4}, **tables)


class HeadFirst(nn.Module):
    def __init__(self):
        torch.manual_seed(0)
        super().__init__()
        self.last, self.table, self.inner = nn.Linear(6, 3), nn.Embedding(5, 6), nn.Linear(6, 6)

    def forward(self, tokens):
        return self.last(self.inner(self.table(tokens).mean(1)).tanh())


@pytest.mark.parametrize(
    ("table", "keys", "key", "layers"),
    [
        ("optimizer", {"kind": "muon"}, "adamw_for", ["table", "last"]),
        ("algorithm", {"kind": "decoupled_diloco", "period": 2, "fragments": 1}, "plain_average_for", ["table"]),
    ],
)
def test_embeddings_and_the_output_layer_are_found_by_what_the_model_does(table, keys, key, layers):
    shards = [((x.abs() * 2).long() % 5, y) for x, y in shards_of(8, 8, 8, 8)]
    default, named, none = (
        train(HeadFirst(), shards, run={"steps": 8}, **{table: {**keys, **more}}).state_dict()
        for more in ({}, {key: layers}, {key: []})
    )
    torch.testing.assert_close(default, named, atol=0, rtol=0)
    assert not torch.equal(default["table.weight"], none["table.weight"])


def test_muon_rejects_a_model_whose_only_matrix_would_go_to_adamw():
    shards = shards_of(8, 8, 8, 8)
    with pytest.raises(consim.InputError, match="has no other matrix"):
        train(nn.Linear(shards[0][0].shape[1], 3), shards, run={"steps": 2}, optimizer={"kind": "muon"})
