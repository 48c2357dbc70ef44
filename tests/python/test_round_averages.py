"""Compressed and robust exact averages, against plain loops that also count time and bytes.

The loops train in double precision, and a message of m bytes takes LATENCY + m microseconds.
"""

import collections
import functools
import math
import os
import subprocess
import warnings

import pytest
import torch
import torch.nn.functional as F
from environment import DEVICE
from interruption import Crash
from schema_cases import changed
from torch import nn

import consim

NODES, STEPS, PERIOD, RATE, DIMENSION = 5, 12, 3, 0.1, 40
STEP_TIME, LATENCY = 1000, 700  # microseconds
SCENARIO = {
    "topology": {"family": "complete", "nodes": NODES},
    "cluster": {
        "step_time": f"{STEP_TIME} us",
        "network": {"sharing": "none", "latency": f"{LATENCY} us", "bandwidth": "1 MB/s", "collective": "ring"},
    },
    "optimizer": {"learning_rate": RATE},
    "run": {"steps": STEPS},
    "output": {"models": "all"},
}
COHORTS = [[0, 1, 2, 3, 4], [6, 4, 0, 5, 2], [1, 3, 6, 2, 5], [4, 0, 3, 6, 1]]  # clients return on other nodes
SAMPLED = {"cluster.clients": 7, "cluster.participants": COHORTS}
SERVER = {"cluster.network.server_bandwidth": "2.5 MB/s"}  # 0.5 MB/s for each node
FLIPPED = {"cluster.attackers": {"kind": "sign_flipping", "nodes": [3], "scale": 2.0}}
TIMING_ONLY = {"run.timing_only": True, "output.models": None}
INT8, TOP_K = {"kind": "int8", "block_size": 4}, {"kind": "top_k", "fraction": 0.2}
FEEDBACK = {"compression": TOP_K, "error_feedback": True}


def simulate(keys, **arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(SCENARIO, keys), **{"threads": 1, "progress": False, **arguments})


class Quadratic:
    """The gradient is x minus a random target. Only the targets and the initial parameters come from consim."""

    sizes, element_bytes = [DIMENSION], 8
    tolerance = 1e-12  # double precision, for 12 steps on values of about 1

    def run(self, keys, **arguments):
        workload = {"dataset": "quadratic", "dimension": DIMENSION, "heterogeneity": 1.0, "initial": 1.0}
        return simulate({"workload": workload, **keys}, **arguments)

    @functools.cache  # noqa: B019, since there is one instance
    def _observed(self, is_sampled):
        seen = {}

        def record(step, gradient, x):
            seen[step.client, step.number] = x.clone(), x - gradient

        class Observer(consim.Rule):
            period = PERIOD

            def exchanges(self, first, periodic):
                return [consim.Exchange(exact=True)] * periodic

            def adapt(self, step, out):
                out.call(record, reads=[self.gradient], writes=[self.x])

        self.run(SAMPLED if is_sampled else {}, rule=Observer)
        return seen

    def start(self):
        return torch.stack([self._observed(False)[node, 0][0] for node in range(NODES)])

    def gradient(self, x, client, step, is_sampled=False):
        return x - self._observed(is_sampled)[client, step][1]


class Perceptron:
    """A two-layer model, which each node trains on its whole shard."""

    sizes, element_bytes = [15, 5, 25, 5], 4
    tolerance = 1e-5  # single precision, for 12 steps on values of about 1; an 8-bit rounding error is about 1e-3

    def __init__(self):
        generator = torch.Generator().manual_seed(0)
        self.initial = torch.randn(sum(self.sizes), generator=generator) / 2
        self.shards = [tuple(torch.randn(4, size, generator=generator) for size in (3, 5)) for _ in range(NODES)]

    def run(self, keys, **arguments):
        model = nn.Sequential(nn.Linear(3, 5), nn.Tanh(), nn.Linear(5, 5))
        nn.utils.vector_to_parameters(self.initial.clone(), model.parameters())
        task = {"model": model, "loss": F.mse_loss, "train": self.shards, "test": self.shards[0]}
        return simulate({"workload.batch_size": 4, **keys}, **{**task, **arguments})

    def start(self):
        return self.initial.double().repeat(NODES, 1)

    def gradient(self, x, client, step, is_sampled=False):
        x = x.detach().requires_grad_()
        (w1, b1, w2, b2), (inputs, targets) = x.split(self.sizes), self.shards[client]
        outputs = torch.tanh(inputs.double() @ w1.view(5, 3).T + b1) @ w2.view(5, 5).T + b2
        return torch.autograd.grad(F.mse_loss(outputs, targets.double()), x)[0]


QUADRATIC, PERCEPTRON = Quadratic(), Perceptron()


def parameters_of(result):
    states = [result.state_dict(node=node) for node in range(NODES)]
    rows = [[one.flatten() for name, one in state.items() if name != "optimum"] for state in states]
    return torch.stack([torch.cat(row) for row in rows]).double()


def cost_of(result):
    """Returns the microseconds and the bytes of a run."""
    last = result.steps.iloc[-1]
    return round(last.simulated_time * 1e6, 3), last.bytes_sent


class Loop:
    """The nodes' parameters and optimizers, and the time and the bytes so far."""

    def __init__(self, task, optimizer=torch.optim.SGD, has_server=False, is_sampled=False, charges_opening=True):
        self.charges_opening = charges_opening  # only FedAvg's first average is a download
        self.task, self.has_server, self.is_sampled = task, has_server, is_sampled
        self.x, self.time, self.bytes = task.start(), 0, 0
        self.dense = sum(task.sizes) * task.element_bytes
        self.rows = list(self.x)
        self.optimizers = [optimizer([row], lr=RATE) for row in self.rows]

    def clients(self, step):
        return COHORTS[step // PERIOD] if self.is_sampled else range(NODES)

    def gradients(self, step):
        self.time += STEP_TIME
        pairs = zip(self.x, self.clients(step))
        return torch.stack([self.task.gradient(x, client, step, self.is_sampled) for x, client in pairs])

    def apply(self, gradients):
        for row, gradient, optimizer in zip(self.rows, gradients, self.optimizers):
            row.grad = gradient.clone()
            optimizer.step()

    def ring(self, size):
        """Charges an all-gather or an all-to-all of `size` bytes in equal blocks."""
        block = math.ceil(size / NODES)
        self.time += (NODES - 1) * (LATENCY + block)
        self.bytes += NODES * (NODES - 1) * block

    def server(self, upload, reply):
        self.time += 2 * LATENCY + 2 * (upload + reply)
        self.bytes += NODES * (upload + reply)

    def all_reduce(self, size):
        if self.has_server:
            return self.server(size, size)
        self.ring(size)
        self.ring(size)

    def gather(self, size):
        if self.has_server:
            return self.server(size, self.dense if self.is_sampled else min(self.dense, NODES * size))
        self.ring(NODES * size)

    def assert_equals(self, result, nodes=range(NODES)):
        found, nodes = parameters_of(result), list(nodes)
        torch.testing.assert_close(found[nodes], self.x[nodes], rtol=0, atol=self.task.tolerance)
        assert cost_of(result) == (self.time, self.bytes)


def int8(v, element_bytes):
    blocks = v.split(INT8["block_size"])
    scales = [block.abs().max().clamp(min=1e-300) / 127 for block in blocks]
    return torch.cat([(one / a).round() * a for one, a in zip(blocks, scales)]), len(v) + len(blocks) * element_bytes


def bfloat16(v, element_bytes):
    mantissa, exponent = torch.frexp(v)
    return (mantissa * 256).round() / 256 * 2.0 ** exponent.double(), 2 * len(v)


def top_k(v, element_bytes):
    kept = v.abs().topk(round(TOP_K["fraction"] * len(v))).indices
    return torch.zeros_like(v).index_copy(0, kept, v[kept]), len(kept) * (element_bytes + 4)


def sign(v, element_bytes):
    return v.abs().mean() * v.sign(), math.ceil(len(v) / 8) + 4


COMPRESSORS = {"int8": int8, "bfloat16": bfloat16, "top_k": top_k, "sign": sign}
AGGREGATORS = {
    "trimmed_mean": lambda rows: rows.sort(0).values[1:-1].mean(0),
    "median": lambda rows: rows.median(0).values,
    "clipping": lambda rows: (rows * (0.5 / rows.norm(dim=1, keepdim=True)).clamp(max=1)).mean(0),
}


def kind_of(setting):
    return setting["kind"] if isinstance(setting, dict) else setting


class Average:
    """Takes the exact averages of a loop as the keys of `[algorithm]` say, and charges them."""

    def __init__(self, loop, compression=None, error_feedback=False, aggregation=None, sizes=None):
        self.loop, self.error_feedback, self.sizes = loop, error_feedback, sizes or loop.task.sizes
        self.compressor, self.aggregator = COMPRESSORS.get(kind_of(compression)), AGGREGATORS.get(kind_of(aggregation))
        self.residuals = collections.defaultdict(float)

    def compress(self, v):
        if not self.compressor:
            return v, len(v) * self.loop.task.element_bytes
        values, sizes = zip(*(self.compressor(one, self.loop.task.element_bytes) for one in v.split(self.sizes)))
        return torch.cat(values), sum(sizes)

    def opening(self, rows):
        if self.loop.charges_opening:
            (self.loop.gather if self.aggregator else self.loop.all_reduce)(self.loop.dense)
        return rows.median(0).values if self.aggregator else rows.mean(0)

    def __call__(self, updates, clients=range(NODES)):
        messages = []
        for client, update in zip(clients, updates):
            message, size = self.compress(update + self.residuals[client])
            if self.error_feedback:
                self.residuals[client] += update - message
            messages.append(message)
        messages = torch.stack(messages)
        if self.aggregator or self.compressor in (top_k, sign) or self.loop.is_sampled:
            self.loop.gather(size)
            return self.aggregator(messages) if self.aggregator else messages.mean(0)
        self.loop.all_reduce(size)  # on a ring, it takes as long as an all-to-all and an all-gather
        return self.compress(messages.mean(0))[0]


def rounds(loop, how, outer=None, is_attacked=False):
    """Runs FedAvg, or DiLoCo with the keyword arguments `outer` of its outer optimizer."""

    def sent(step):
        factors = [-2.0 if is_attacked and client == 3 else 1.0 for client in loop.clients(step)]
        return loop.x * torch.tensor(factors)[:, None]

    average = Average(loop, **how)
    loop.x[:] = common = average.opening(loop.x)
    optimizer = torch.optim.SGD([common], **outer or {"lr": 1.0})
    for step in range(STEPS):
        loop.apply(loop.gradients(step))
        if (step + 1) % PERIOD == 0:
            common.grad = -average(sent(step) - common, loop.clients(step))
            optimizer.step()
            loop.x[:] = common
    return loop


NESTEROV = {"lr": 0.7, "momentum": 0.9, "nesterov": True}
FEDAVG, DILOCO = {"kind": "fedavg", "period": PERIOD}, {"kind": "diloco", "period": PERIOD}
STREAMING = {"kind": "streaming_diloco", "period": PERIOD, "fragments": 2}
WAYS = {
    "int8": {"compression": INT8},
    "int8 with feedback": {"compression": INT8, "error_feedback": True},
    "bfloat16": {"compression": "bfloat16"},
    "top_k": {"compression": TOP_K},
    "top_k with feedback": FEEDBACK,
    "sign with feedback": {"compression": "sign", "error_feedback": True},
    "trimmed_mean": {"aggregation": {"kind": "trimmed_mean", "trimmed": 1}},
    "median": {"aggregation": "median"},
    "clipping": {"aggregation": {"kind": "clipping", "radius": 0.5}},
    "median of int8": {"compression": INT8, "aggregation": "median"},
}


@pytest.mark.parametrize("kind, compression", [("diloco", "int8"), ("fedavg", {"kind": "quantized", "levels": 127})])
def test_eight_bits_more_than_halve_the_time_on_a_slow_network_and_barely_change_the_loss(kind, compression):
    keys = {"workload.dimension": 5000, "run.steps": 40, "algorithm": {"kind": kind, "period": 4}}
    plain, result = QUADRATIC.run(keys), QUADRATIC.run({**keys, "algorithm.compression": compression})
    assert result.simulated_seconds < plain.simulated_seconds / 2
    found, expected = (one.evaluations.train_loss.iloc[-1] for one in (result, plain))
    assert found != expected
    assert found == pytest.approx(expected, rel=0.02)  # most of the loss is due to the nodes' different optima


@pytest.mark.parametrize(
    "way, has_server", [*((way, False) for way in WAYS), ("int8", True), ("sign with feedback", True)]
)
def test_diloco_equals_a_loop_in_parameters_time_and_bytes(way, has_server):
    result = QUADRATIC.run({"algorithm": {**DILOCO, **WAYS[way]}, **(SERVER if has_server else {})})
    rounds(Loop(QUADRATIC, has_server=has_server, charges_opening=False), WAYS[way], NESTEROV).assert_equals(result)


@pytest.mark.parametrize("way", ["int8", "top_k with feedback"])
def test_diloco_with_adamw_equals_a_loop_for_a_model_of_several_tensors_on_both_backends(way):
    keys = {"algorithm": {**DILOCO, **WAYS[way]}, "optimizer.kind": "adamw", "optimizer.epsilon": 1e-3}
    adamw = functools.partial(torch.optim.AdamW, eps=1e-3)
    loop = rounds(Loop(PERCEPTRON, adamw, charges_opening=False), WAYS[way], NESTEROV)
    for arguments in ({"backend": "host"}, DEVICE):
        loop.assert_equals(PERCEPTRON.run(keys, **arguments))


@pytest.mark.parametrize(
    "way, has_server", [("trimmed_mean", False), ("trimmed_mean", True), ("clipping", False), ("median of int8", True)]
)
def test_fedavg_with_a_byzantine_node_equals_a_loop(way, has_server):
    result = QUADRATIC.run({"algorithm": {**FEDAVG, **WAYS[way]}, **FLIPPED, **(SERVER if has_server else {})})
    rounds(Loop(QUADRATIC, has_server=has_server), WAYS[way], is_attacked=True).assert_equals(result, [0, 1, 2, 4])


@pytest.mark.parametrize("way", ["int8 with feedback", "top_k with feedback", "trimmed_mean"])
def test_sampled_clients_keep_their_residuals_and_receive_the_dense_model(way):
    result = QUADRATIC.run({"algorithm": {**FEDAVG, **WAYS[way]}, **SAMPLED, **SERVER, **FLIPPED})
    rounds(Loop(QUADRATIC, has_server=True, is_sampled=True), WAYS[way], is_attacked=True).assert_equals(result)


class Periodic(consim.Rule):
    period = PERIOD

    def exchanges(self, first, periodic):
        return [consim.Exchange(exact=True)] * periodic


class Scheduled(consim.Rule):
    def exchanges_at(self, step):
        return [consim.Exchange(exact=True)] * (step.done % PERIOD == 0)


@pytest.mark.parametrize("rule, way", [(None, "int8"), (Periodic, "clipping"), (Scheduled, "top_k with feedback")])
def test_local_sgd_and_custom_rules_equal_the_loop_of_fedavg(rule, way):
    algorithm = {} if rule else {"kind": "local_sgd", "exact": True, "period": PERIOD}
    result = QUADRATIC.run({"algorithm": {**algorithm, **WAYS[way]}}, rule=rule)
    rounds(Loop(QUADRATIC, charges_opening=False), WAYS[way]).assert_equals(result)


@pytest.mark.parametrize("way", ["bfloat16", "top_k with feedback", "median"])
def test_allreduce_compresses_or_aggregates_the_gradients(way):
    loop = Loop(QUADRATIC, functools.partial(torch.optim.SGD, momentum=0.5), charges_opening=False)
    average = Average(loop, **WAYS[way])
    loop.x[:] = average.opening(loop.x)
    for step in range(STEPS):
        loop.apply([average(loop.gradients(step))] * NODES)
    loop.assert_equals(QUADRATIC.run({"algorithm": {"kind": "allreduce", **WAYS[way]}, "optimizer.momentum": 0.5}))


@pytest.mark.parametrize("collective", ["gloo", "nccl"])
def test_buckets_of_eight_bits_take_about_as_long_as_their_bytes_on_the_link(collective):
    network = {"cluster.network.collective": collective, "cluster.message_size": "1 GB", "run.steps": 1}
    keys = {"algorithm": {"kind": "allreduce", "compression": "int8"}, "cluster.network.sharing": "nic"}
    microseconds, sent = cost_of(PERCEPTRON.run({**keys, **network, **TIMING_ONLY}))
    assert 1 <= microseconds / (sent / NODES) < 1.4  # a byte takes 1 µs; gloo's all-to-all has a second round


@pytest.mark.parametrize("collective", ["gloo", "nccl"])
def test_buckets_of_bfloat16_overlap_with_the_backward_pass_like_buckets_of_half_the_size(collective):
    def cost(size, bucket, **how):
        network = {"cluster.network.collective": collective, "cluster.network.bucket": f"{bucket} B"}
        keys = {"algorithm": {"kind": "allreduce", **how}, "cluster.message_size": f"{size} B", **network}
        return cost_of(PERCEPTRON.run({**keys, "cluster.step_time": "1 s", **TIMING_ONLY}))

    overlapped = cost(400_000, 100_000, compression="bfloat16")
    assert overlapped == cost(200_000, 50_000)
    assert overlapped[0] < cost(400_000, 0, compression="bfloat16")[0]


@pytest.mark.parametrize("way, delay", [("int8 with feedback", 0), ("top_k with feedback", 2), ("clipping", 2)])
def test_streaming_diloco_treats_each_fragment_separately(way, delay):
    loop, half, pending = Loop(QUADRATIC, charges_opening=False), DIMENSION // 2, {}
    averages = [Average(loop, **WAYS[way], sizes=[half]) for _ in range(2)]
    loop.x[:] = anchor = averages[0].opening(loop.x)
    momentum, kept = torch.zeros_like(anchor), 0.5 if delay else 0
    for step in range(STEPS):
        loop.apply(loop.gradients(step))
        if (step + 1) % PERIOD == 0:
            number, now = step // PERIOD % 2, loop.time
            part = slice(number * half, (number + 1) * half)
            change = averages[number]((anchor - loop.x)[:, part])
            pending[min(step + delay, STEPS - 1)], loop.time = (part, change, loop.time), now
        if step in pending:
            part, change, end = pending[step]
            loop.time = max(loop.time, end)
            momentum[part] = 0.9 * momentum[part] + change
            anchor[part] -= 0.7 * (change + 0.9 * momentum[part])
            loop.x[:, part] = kept * loop.x[:, part] + (1 - kept) * anchor[part]
    loop.assert_equals(QUADRATIC.run({"algorithm": {**STREAMING, "delay": delay, **WAYS[way]}}))


def test_a_custom_rule_compresses_a_delayed_fragment_of_its_own_variable():
    class Halves(Periodic):
        variables = ("sent",)

        def exchanges(self, first, periodic):
            return [consim.Exchange([self.sent], exact=True, fragments=2, delay=1)] * periodic

        def on_round_end(self, step, out):
            out.zero(self.sent)
            out.combine(self.sent, self.x, fragment=(step.round % 2, 2))

        def mixed(self, step, exchange, out):
            out.combine(self.x, self.sent, fragment=(step.round % 2, 2))

    loop, pending = Loop(QUADRATIC), {}
    halves = [(half, Average(loop, **FEEDBACK, sizes=[half.shape[1]])) for half in loop.x.chunk(2, dim=1)]
    for step in range(STEPS):
        loop.apply(loop.gradients(step))
        if (step + 1) % PERIOD == 0:
            half, average = halves[step // PERIOD % 2]
            pending[min(step + 1, STEPS - 1)] = half, average(half)
        if step in pending:
            torch.Tensor.copy_(*pending[step])
    loop.time -= 3 * STEP_TIME  # each average but the last overlaps with a step
    loop.assert_equals(QUADRATIC.run({"algorithm": FEEDBACK}, rule=Halves))


@pytest.mark.parametrize("way", ["top_k with feedback", "clipping"])
def test_private_parameters_are_neither_compressed_nor_charged(way):
    loop, shared = Loop(PERCEPTRON), slice(20)
    loop.dense = 20 * PERCEPTRON.element_bytes
    average = Average(loop, **WAYS[way], sizes=PERCEPTRON.sizes[:2])
    common = average.opening(loop.x[:, shared])
    for step in range(STEPS):
        loop.apply(loop.gradients(step))
        if (step + 1) % PERIOD == 0:
            loop.x[:, shared] = common = common + average(loop.x[:, shared] - common)
    keys = {"algorithm": {**FEDAVG, **WAYS[way]}, "cluster.client_state.tensors": ["2.*"]}
    loop.assert_equals(PERCEPTRON.run(keys))


def test_buffers_get_the_plain_mean():
    model = nn.Sequential(nn.BatchNorm1d(3), nn.Linear(3, 5))  # its statistics depend only on the data
    means = torch.stack([inputs.mean(0) for inputs, _ in PERCEPTRON.shards])
    result = PERCEPTRON.run({"algorithm": {**FEDAVG, **WAYS["median of int8"]}}, model=model)
    found = result.state_dict(node=1)["0.running_mean"]
    torch.testing.assert_close(found, means.mean(0) * (1 - 0.9**STEPS), rtol=0, atol=PERCEPTRON.tolerance)


def test_stochastic_quantization_is_unbiased():
    keys = {"workload.dimension": 2000, "run.steps": PERIOD}
    start = parameters_of(QUADRATIC.run({**keys, "algorithm": FEDAVG, "optimizer.learning_rate": 0.0}))[0]
    exact, found = (
        parameters_of(QUADRATIC.run({**keys, "algorithm": {**FEDAVG, **how}}))[0] - start
        for how in ({}, {"compression": {"kind": "quantized", "levels": 32}})
    )
    # The standard error of this slope is about 0.02. The contractive variant shrinks it to 0.4 in each pass.
    assert float(found @ exact / (exact @ exact)) == pytest.approx(1, abs=0.1)


@functools.cache
def algorithms():
    listed = subprocess.check_output([os.environ["CONSIM_PROGRAM"], "list", "algorithms"], text=True)
    return sorted({line.split()[0] for line in listed.splitlines()} - {"library", "given"})


ACCEPTING = {
    "allreduce": {},
    "local_sgd": {"period": PERIOD, "exact": True},
    **{kind: {"period": PERIOD} for kind in ("gossip_pga", "slowmo", "fedavg", "diloco")},
    "streaming_diloco": STREAMING,
}
WITH_OWN_KEY = {"compression": {"choco", "deepsqueeze", "demo", "sparseloco"}, "aggregation": {"robust_dsgd"}}


def assert_each_has_an_effect(kind, settings):
    losses = set()
    for how in settings:
        keys = {"topology.family": "ring", "workload.dimension": 400}
        result = QUADRATIC.run({"algorithm": {"kind": kind, **ACCEPTING[kind], **how}, **keys})
        assert result.status == "complete" and not any(key in note for key in how for note in result.notes)
        losses.add(result.evaluations.train_loss.iloc[-1])
    assert len(losses) == len(settings)


@pytest.mark.parametrize("kind", ACCEPTING)
def test_each_key_has_an_effect_on_each_algorithm_that_accepts_it(kind):
    assert kind in algorithms()
    assert_each_has_an_effect(kind, [{}, WAYS["top_k"], FEEDBACK, WAYS["median"]])


def test_the_compressors_without_a_loop_have_an_effect():
    kinds = "none", "quantized", "random_k", "chunked_top_k", "dct_top_k"
    assert_each_has_an_effect("diloco", [{"compression": kind} for kind in kinds])


def test_none_is_the_default():
    explicit = {**DILOCO, "compression": "none", "aggregation": "none", "error_feedback": False}
    assert_identical(QUADRATIC.run({"algorithm": explicit}), QUADRATIC.run({"algorithm": DILOCO}))


@pytest.mark.parametrize("key, value", [("compression", "sign"), ("aggregation", "median"), ("error_feedback", True)])
def test_all_other_algorithms_reject_the_keys(key, value):
    others = set(algorithms()) - set(ACCEPTING) - WITH_OWN_KEY.get(key, set())
    assert len(others) > 20
    for kind in sorted(others):
        with pytest.raises(consim.InputError, match=f"algorithm.{key}"):
            QUADRATIC.run({"algorithm": {"kind": kind, key: value}})


@pytest.mark.parametrize("how", [{"compression": "int8"}, {"aggregation": "median"}, FEEDBACK], ids=str)
def test_gossip_and_protocols_reject_the_keys(how):
    class Computes(consim.Protocol):
        def on_idle(self, node, out):
            out.compute()

    for algorithm, rule in (({"kind": "local_sgd"}, None), ({}, consim.Rule), ({}, Computes)):
        with pytest.raises(consim.InputError, match=next(iter(how))):
            QUADRATIC.run({"algorithm": {**algorithm, **how}}, rule=rule)


def test_error_feedback_needs_a_compressor():
    with pytest.raises(consim.InputError, match="error_feedback.*without compression"):
        QUADRATIC.run({"algorithm": {**DILOCO, "error_feedback": True}})


def test_a_rule_that_keeps_its_models_apart_cannot_compress_their_change():
    class Apart(Periodic):
        def mixed(self, step, exchange, out):
            out.combine(self.x, (self.x, 1 - 0.1 * step.node))

    assert QUADRATIC.run({}, rule=Apart).status == "complete"
    with pytest.raises(consim.InputError, match="compression"):
        QUADRATIC.run({"algorithm.compression": "int8"}, rule=Apart)


def test_a_rule_that_skips_the_exchanges_of_its_first_step_can_compress():
    class Skips(Periodic):
        def skip_exchanges(self, step):
            return step.number == 0  # in which it has none of its own

    found = parameters_of(QUADRATIC.run({"algorithm": FEEDBACK}, rule=Skips))
    torch.testing.assert_close(found, rounds(Loop(QUADRATIC), FEEDBACK).x, rtol=0, atol=QUADRATIC.tolerance)


UNEVEN = {"cluster.step_time": ["1 ms", "1.3 ms", "1 ms", "9 ms", "2.1 ms"]}
CHURN = {"cluster.members": {"kind": "scheduled", "list": [{"node": 1, "from": 4}, {"node": 2, "until": 8}]}}
RANDOM = {"compression": {"kind": "random_k", "fraction": 0.5}, "error_feedback": True}
PHASES = [
    {"until": 0.34, "algorithm": {**DILOCO, **FEEDBACK}},
    {"until": 0.5, "algorithm": {"kind": "dsgd"}},
    {"algorithm": {**FEDAVG, **WAYS["median of int8"], "error_feedback": True}},
]
COMBINATIONS = {
    "quorum": {"algorithm": {**DILOCO, "compression": "quantized", "error_feedback": True, "quorum": 0.6}, **UNEVEN},
    "churn": {"algorithm": {**DILOCO, **RANDOM}, **CHURN, **UNEVEN},
    "phases": {"phase": PHASES, **UNEVEN},
    "delay": {"algorithm": {**STREAMING, "delay": 4, **WAYS["int8 with feedback"]}, **UNEVEN},
    "clients": {"algorithm": {**FEDAVG, **FEEDBACK, **WAYS["clipping"]}, **SAMPLED, **SERVER, **FLIPPED},
}


def assert_identical(found, expected):
    assert found.summary["trajectory_hash"] == expected.summary["trajectory_hash"]
    assert found.steps.train_loss.equals(expected.steps.train_loss)
    assert cost_of(found) == cost_of(expected)
    torch.testing.assert_close(found.state_dict(), expected.state_dict(), rtol=0, atol=0)


def assert_reproducible(task, keys, folder, **arguments):
    """Compares a run with a timing-only run, with one on three threads, and with one that is resumed three times."""
    expected = task.run(keys, **arguments)
    assert cost_of(task.run({**keys, **TIMING_ONLY}, **arguments)) == cost_of(expected)
    assert_identical(task.run(keys, **arguments, threads=3), expected)
    keys, arguments = (
        {**keys, "run.checkpoint_every_steps": 1},
        {**arguments, "output": folder / "a.h5", "resume": True},
    )
    for step in (4, 8, 12):  # each follows another step of a round
        with pytest.raises(ConnectionError):
            task.run(keys, **arguments, callbacks=[Crash(step)])
    watcher = Crash(None)
    assert_identical(task.run(keys, **arguments, callbacks=[watcher]), expected)
    assert watcher.seen[0] > STEPS / 2, "it didn't resume from a checkpoint"


@pytest.mark.parametrize("name", COMBINATIONS)
def test_threads_and_interruptions_change_no_bit_and_a_timing_only_run_has_the_same_cost(name, tmp_path):
    assert_reproducible(QUADRATIC, COMBINATIONS[name], tmp_path)


def test_a_stored_result_is_timed_again_without_its_model():
    keys = {"algorithm": {**DILOCO, **FEEDBACK}, "cluster.step_time": ["1 ms", "1 ms", "1 ms", "90 ms", "1 ms"]}
    result = PERCEPTRON.run(keys)
    explanation = consim.open_result(result.path).explain(what_if=True)
    assert explanation.parts.nanoseconds.sum() == round(result.simulated_seconds * 1e9)
    found = explanation.what_if.set_index("change").seconds["node 3 as fast as the fastest"]
    assert round(found * 1e6, 3) == rounds(Loop(PERCEPTRON, charges_opening=False), FEEDBACK).time


@pytest.mark.parametrize("name", ["phases", "delay"])
def test_the_device_backend_gives_the_values_of_the_host(name):
    host, device = (PERCEPTRON.run(COMBINATIONS[name], **one) for one in ({"backend": "host"}, DEVICE))
    torch.testing.assert_close(device.state_dict(), host.state_dict(), rtol=0, atol=PERCEPTRON.tolerance)
    assert cost_of(device) == cost_of(host)
