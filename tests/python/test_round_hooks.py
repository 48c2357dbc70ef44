"""A model's round hooks run between the update and the message, with every algorithm."""

import copy
import itertools
import os
import pathlib
import subprocess
import tempfile
import types
import unittest
import warnings

import torch
import torch.nn.functional as F
from federation import Average, vector, with_vector
from federation import run as run_clients
from schema_cases import changed
from torch import nn

import consim

torch.manual_seed(0)
NODES, STEPS, RATE, BOUND = 4, 6, 0.1, 0.02
SHARDS = [(torch.randn(8, 4) + node, torch.randint(3, (8,))) for node in range(NODES)]  # each is one batch
PLAIN = nn.Linear(4, 3)
START = vector(PLAIN)
RING = sum(torch.eye(NODES).roll(shift, 0) for shift in (-1, 0, 1)) / 3
LAZY = (torch.eye(NODES) + RING) / 2
SCENARIO = {
    "topology": {"family": "ring", "nodes": NODES, "mixing": "lazy_metropolis"},
    "cluster": {"step_time": "1 ms"},
    "workload": {"batch_size": 8},
    "optimizer": {"learning_rate": RATE},
    "run": {"steps": STEPS},
    "output": {"models": "all"},
}
TOLERANCE = 5e-6  # float32 rounding over six steps on values below 1; an unclipped step moves them by about 0.1
LOSSLESS = {"kind": "top_k", "fraction": 1.0}
COMPLETE = {"topology": {"family": "complete", "nodes": NODES}}
PERIODIC = "local_sgd gossip_pga slowmo fedavg diloco gasloc noloco sparseloco streaming_diloco dpa".split()
NEEDS = {"relaysgd": {"topology": {"family": "path", "nodes": NODES}}, "demo": COMPLETE, "sparseloco": COMPLETE}
VARIANTS = [
    *(
        {"kind": kind, "order": order}
        for kind in ("dsgd", "sgp")
        for order in ("combine_then_adapt", "combine_then_compute")
    ),
    {"kind": "gradient_tracking", "form": "adapt_then_combine"},
    {"kind": "gradient_tracking", "form": "dsgt"},
    {"kind": "allreduce", "average": "gradients"},
    {"kind": "allreduce", "average": "parameters"},
    {"kind": "dpa"},
    {"kind": "streaming_diloco", "period": 2, "fragments": 2, "delay": 1},
]


def run(algorithm=None, keys=None, **arguments):
    keys = {**({"algorithm": algorithm, **NEEDS.get(algorithm.get("kind"), {})} if algorithm else {}), **(keys or {})}
    task = {"loss": F.cross_entropy, "train": SHARDS, "test": SHARDS[0], "threads": 1, "progress": False}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(SCENARIO, keys), **{**task, **arguments})


def sends_gradients(algorithm):
    return algorithm["kind"] in ("demo", "allreduce") and algorithm.get("average") != "parameters"


def nodes_of(result):
    return torch.stack(
        [torch.cat([result.state_dict(node)[key].flatten() for key in ("weight", "bias")]) for node in range(NODES)]
    )


def notes_of(result):
    return "\n".join(one for one in result.notes if "on_round" in one)


class Hooked(nn.Linear):
    """Replaces the round's update by `change(update)`, and counts its calls."""

    def __init__(self, change):
        super().__init__(4, 3)
        self.load_state_dict(PLAIN.state_dict())
        self.change = change
        self.register_buffer("calls", torch.zeros(2))

    def on_round_start(self, context):
        self.received = vector(self)
        self.calls[0] += 1

    def on_round_end(self, context):
        self.calls[1] += 1
        if self.change:
            x = self.received + self.change(vector(self) - self.received)
            self.weight.copy_(x[:12].view(3, 4))
            self.bias.copy_(x[12:])


def clip(update):
    return update * (BOUND / update.norm(dim=-1, keepdim=True)).clamp(max=1)


def gradients(x):
    models = [with_vector(PLAIN, row) for row in x]
    losses = [F.cross_entropy(model(inputs), targets) for model, (inputs, targets) in zip(models, SHARDS)]
    parts = [torch.autograd.grad(loss, list(model.parameters())) for model, loss in zip(models, losses)]
    return torch.stack([nn.utils.parameters_to_vector(one) for one in parts])


def local(x, steps=1):
    """Returns the nodes' models after a round with a clipped update."""
    moved = x
    for _ in range(steps):
        moved = moved - RATE * gradients(moved)
    return x + clip(moved - x)


# Each takes a round, from the models and a state that starts at zero.
def d2(x, correction):
    stepped = local(x)
    x = LAZY @ (stepped + correction)
    return x, x - stepped


def gasloc(x, last):
    outer = x - 0.7 * (x - local(x, 2))
    return LAZY @ outer + 0.5 * (outer - START - last), outer - START


def tracking(x, rest):
    now = gradients(x)
    tracker = LAZY @ (rest + now)
    return LAZY @ (x + clip(-RATE * tracker)), tracker - now


def pseudo_gradients(x, _):
    return x - 0.7 * (x - local(x, 2)).mean(0), 0


def loop(one_round, rounds):
    x, state = START.repeat(NODES, 1), 0
    for _ in range(rounds):
        x, state = one_round(x, state)
    return x


OUTER = {"period": 2, "outer_learning_rate": 0.7}
LOOPS = [
    ({"kind": "dsgd"}, lambda x, _: (LAZY @ local(x), 0)),
    ({"kind": "dsgd", "order": "combine_then_compute"}, lambda x, _: (local(LAZY @ x), 0)),
    ({"kind": "dsgd", "order": "combine_then_adapt"}, lambda x, _: (x + clip(LAZY @ x - RATE * gradients(x) - x), 0)),
    ({"kind": "choco", "compression": LOSSLESS, "consensus_step": 1.0}, lambda x, _: (LAZY @ local(x), 0)),
    ({"kind": "d2"}, d2),
    ({"kind": "gasloc", **OUTER, "outer_momentum": 0.5}, gasloc),
    ({"kind": "gradient_tracking", "form": "adapt_then_combine"}, tracking),
    ({"kind": "sparseloco", **OUTER, "compression": LOSSLESS}, pseudo_gradients),
]


class Delta(consim.Rule):
    """Forms its message in adapt."""

    variables, period = {"anchor": "node", "sent": "node"}, 2

    def exchanges(self, first, periodic):
        return [consim.Exchange([self.sent], exact=True)] if periodic else []

    def on_round_start(self, step, out):
        out.combine(self.anchor, self.x)

    def adapt(self, step, out):
        self._update(step, out)
        if step.periodic:
            out.combine(self.sent, self.anchor, (self.x, -1))

    def _update(self, step, out):
        out.apply()

    def mixed(self, step, exchange, out):
        out.combine(self.x, self.anchor, (self.sent, -0.7))


class DeltaWithoutOptimizer(Delta):
    def _update(self, step, out):
        out.combine(self.x, self.x, (self.gradient, -step.learning_rate))


class DeltaAtRoundEnd(Delta):
    def adapt(self, step, out):
        out.apply()

    def on_round_end(self, step, out):
        out.combine(self.sent, self.anchor, (self.x, -1))


class MeanGradient(consim.Rule):
    variables = ("sent",)

    def exchanges(self, first, periodic):
        return [consim.Exchange([self.sent], exact=True)]

    def adapt(self, step, out):
        out.combine(self.sent, self.gradient)

    def mixed(self, step, exchange, out):
        out.apply(self.sent)


class SummedGradients(Delta):
    """Its message doesn't depend on x, which it overwrites."""

    def adapt(self, step, out):
        out.combine(self.sent, (self.sent, min(step.round_step, 1)), (self.gradient, step.learning_rate))
        out.apply()


class EveryAlgorithm(unittest.TestCase):
    def algorithms(self):
        listed = subprocess.check_output([os.environ["CONSIM_PROGRAM"], "list", "algorithms"], text=True)
        kinds = {line.split()[0] for line in listed.splitlines()} - {"library", "given"}
        self.assertGreater(len(kinds), 30)
        return [{"kind": kind, **({"period": 3} if kind in PERIODIC else {})} for kind in sorted(kinds)] + VARIANTS

    def hooked(self, algorithm, model):
        """Returns None if the algorithm is rejected for being asynchronous."""
        try:
            return run(algorithm, model=model)
        except consim.InputError as error:
            self.assertIn("is asynchronous, so it has no rounds for the model's on_round_start", str(error))
            return None

    def test_a_hook_that_discards_the_update_leaves_the_model_unchanged(self):
        rejected = set()
        for algorithm in itertools.filterfalse(sends_gradients, self.algorithms()):
            with self.subTest(algorithm):
                if (result := self.hooked(algorithm, Hooked(torch.zeros_like))) is None:
                    rejected.add(algorithm["kind"])
                else:
                    torch.testing.assert_close(nodes_of(result), START.repeat(NODES, 1), rtol=0, atol=TOLERANCE)
        self.assertEqual(rejected, {"ad_psgd", "swift", "gossip_learning", "divshare", "decoupled_diloco"})

    def test_hooks_that_only_read_run_once_per_round_and_change_nothing(self):
        for algorithm in self.algorithms():
            with self.subTest(algorithm):
                if (result := self.hooked(algorithm, Hooked(None))) is not None:
                    period = algorithm.get("period", 2 if algorithm["kind"] == "power_gossip" else 1)
                    self.assertEqual(result.state_dict()["calls"].tolist(), [STEPS // period] * 2)
                    expected = nodes_of(run(algorithm, model=PLAIN))
                    torch.testing.assert_close(nodes_of(result), expected, rtol=0, atol=TOLERANCE)
                    self.assertEqual(notes_of(result), "")

    def test_what_either_hook_of_one_node_adds_reaches_the_others_or_is_rejected(self):
        def push(self, context):
            self.bias[0] += 4.0 * (context.node == 0)

        lossless = {"compression": LOSSLESS}
        whole = {"choco": lossless, "deepsqueeze": lossless, "streaming_diloco": {"fragments": 1}}
        for algorithm in self.algorithms():
            if algorithm["kind"] == "robust_dsgd":  # its purpose is to ignore such a node
                continue
            for name in ("on_round_start", "on_round_end"):
                model = copy.deepcopy(PLAIN)
                setattr(model, name, types.MethodType(push, model))
                keys = whole.get(algorithm["kind"], {})
                is_local = sends_gradients(algorithm)
                with self.subTest(algorithm, hook=name):
                    if is_local and name == "on_round_end":
                        self.assertRaisesRegex(consim.InputError, "stay on each node", run, algorithm, model=model)
                        continue
                    if (result := self.hooked({**algorithm, **keys}, model)) is None:
                        continue
                    moved = (nodes_of(result) - START)[:, 12]  # training alone moves it by less than 0.3
                    self.assertGreater(moved[0], 0.5)
                    if not is_local:
                        self.assertGreater(moved[1], 0.5)


class Clipping(unittest.TestCase):
    def assert_loop(self, result, one_round, period):
        torch.testing.assert_close(nodes_of(result), loop(one_round, STEPS // period), rtol=0, atol=TOLERANCE)

    def test_built_in_algorithms_equal_their_loops(self):
        for algorithm, one_round in LOOPS:
            with self.subTest(algorithm):
                self.assert_loop(run(algorithm, model=Hooked(clip)), one_round, algorithm.get("period", 1))

    def test_custom_rules_equal_their_loops(self):
        for rule in (Delta, DeltaWithoutOptimizer, DeltaAtRoundEnd):
            with self.subTest(rule.__name__):
                self.assert_loop(result := run(model=Hooked(clip), rule=rule), pseudo_gradients, 2)
                self.assertEqual(notes_of(result), "")

    def test_a_change_that_no_message_has_is_rejected(self):
        self.assertRaisesRegex(consim.InputError, "stay on each node", run, model=Hooked(clip), rule=MeanGradient)
        self.assertEqual(notes_of(run(model=Hooked(None), rule=MeanGradient)), "")

    def test_a_client_with_few_samples_clips_before_it_forms_its_message(self):
        class Clipped(nn.Sequential):
            def on_round_start(self, context):
                self.received = vector(self)

            def on_round_end(self, context):
                nn.utils.vector_to_parameters(self.received + clip(vector(self) - self.received), self.parameters())

        class Whole(Delta):
            def mixed(self, step, exchange, out):
                out.combine(self.x, self.anchor, (self.sent, -1))

        model = Clipped(copy.deepcopy(PLAIN))
        found, expected = (run_clients(model=model, rule=rule).state_dict() for rule in (Whole, Average))
        torch.testing.assert_close(found, expected, rtol=0, atol=TOLERANCE)

    def test_only_a_hook_whose_changes_are_overwritten_is_rejected(self):
        with self.assertRaisesRegex(consim.InputError, "on_round_end changes the parameters, but the rule overwrites"):
            run(model=Hooked(clip), rule=SummedGradients)
        self.assertEqual(notes_of(run(model=Hooked(None), rule=SummedGradients)), "")

    def test_a_rules_own_hook_is_rejected_if_its_change_is_overwritten(self):
        class Late(Delta):
            def on_round_end(self, step, out):
                out.combine(self.x, (self.x, 0.5), (self.anchor, 0.5))

        class Timely(Late):
            def on_round_end(self, step, out):
                super().on_round_end(step, out)
                out.combine(self.sent, self.anchor, (self.x, -1))

        with self.assertRaisesRegex(consim.InputError, "on_round_end: changes x, which isn't sent"):
            run(model=PLAIN, rule=Late)
        expected = nodes_of(run(model=Hooked(lambda update: update / 2), rule=Delta))
        torch.testing.assert_close(nodes_of(run(model=PLAIN, rule=Timely)), expected, rtol=0, atol=TOLERANCE)

    def test_noise_is_the_same_for_any_workers_and_after_resuming(self):
        class Stop(consim.Callback):
            def on_step(self, row):
                if row["step"] == 4:
                    raise KeyboardInterrupt

        model, keys = Hooked(noisy), {"cluster.step_time": ["1 ms", "3 ms"] * 2, "run.checkpoint_every_steps": 1}
        for algorithm in ({"kind": "gt_nsgdm"}, {"kind": "sparseloco", "period": 3}):
            with self.subTest(algorithm), tempfile.TemporaryDirectory() as folder:
                expected = nodes_of(run(algorithm, keys, model=model))
                arguments = {"model": model, "output": f"{folder}/result.h5", "resume": True}
                with self.assertRaises(KeyboardInterrupt):
                    run(algorithm, keys, callbacks=[Stop()], **arguments)
                self.assertTrue(os.path.exists(f"{folder}/result.h5.checkpoint"))
                self.assertTrue(nodes_of(run(algorithm, keys, **arguments, threads=None, processes=2)).equal(expected))


def noisy(update):
    return update + 0.01 * torch.randn_like(update)


class ShortRounds(unittest.TestCase):
    def test_the_last_step_ends_its_round(self):
        x = START.repeat(NODES, 1)
        for steps in (3, 3, 1):
            x = x - 0.7 * (x - local(x, steps)).mean(0)
        diloco = {"kind": "diloco", **OUTER, "period": 3, "outer_momentum": 0.0}
        sparse = {"kind": "sparseloco", **OUTER, "period": 3, "compression": LOSSLESS}
        for algorithm in (diloco, sparse):
            result = run(algorithm, {"run.steps": 7}, model=Hooked(clip))
            torch.testing.assert_close(nodes_of(result), x, atol=TOLERANCE, rtol=0)
            self.assertEqual(result.state_dict(0)["calls"].tolist(), [3, 3])
            self.assertEqual(notes_of(result), "")

    def test_a_budget_completes_a_round_whose_length_the_hooks_know(self):
        stop = {"run.stop_when.simulated_time": "1 ms"}
        result = run({"kind": "fedavg", "period": 2}, stop, model=Hooked(clip))
        expected = local(START.repeat(NODES, 1), 2).mean(0).expand(NODES, -1)
        torch.testing.assert_close(nodes_of(result), expected, atol=TOLERANCE, rtol=0)


class Notes(unittest.TestCase):
    FEDAVG = {"kind": "fedavg", "period": 2}

    def test_a_hook_that_is_assigned_to_a_model_is_called_on_each_copy(self):
        def count(self, context):
            self.rounds += 1

        model = copy.deepcopy(PLAIN)
        model.register_buffer("rounds", torch.zeros(()))
        model.on_round_end = types.MethodType(count, model)
        result = run(self.FEDAVG, model=model)
        self.assertEqual((result.state_dict()["rounds"], model.rounds), (3, 0))
        model.on_round_begin = model.on_round_end
        self.assertRaisesRegex(consim.InputError, "did you mean on_round_start", run, self.FEDAVG, model=model)

    def test_trial_calls_leave_no_trace(self):
        kept = []

        class InFile(nn.Linear):
            def on_round_end(self, context):
                self._store(context.client)

            def _store(self, client):
                torch.save(self.state_dict(), f"{self.folder}/{len(os.listdir(self.folder))}-{client}.pt")

        class InMemory(nn.Linear):
            def on_round_start(self, context):
                kept.append(context.client)

        with tempfile.TemporaryDirectory() as InFile.folder:
            self.assertEqual(notes_of(run(self.FEDAVG, model=InFile(4, 3))), "")
            self.assertEqual(len(os.listdir(InFile.folder)), 3 * NODES)  # three rounds
        run(self.FEDAVG, model=InMemory(4, 3))
        self.assertEqual(sorted(kept), sorted(3 * [*range(NODES)]))

    def test_the_context_marks_trial_steps(self):
        def log(folder, name, context):
            if not context.is_trial:
                with open(f"{folder}/{name}{context.node}", "a") as file:
                    file.write(f"{context.step} ")

        class Logging(nn.Linear):
            def on_round_start(self, context):
                log(folder, "start", context)

            def on_round_end(self, context):
                log(folder, "end", context)

        def loss(outputs, targets, context):
            if torch.is_grad_enabled():
                log(folder, "step", context)
            return F.cross_entropy(outputs, targets)

        with tempfile.TemporaryDirectory() as folder:
            result = run(self.FEDAVG, {"cluster": {}}, model=Logging(4, 3), loss=loss)
            found = [pathlib.Path(folder, f"{name}0").read_text() for name in ("start", "end", "step")]
        self.assertEqual(found, ["0 2 4 ", "1 3 5 ", "0 1 2 3 4 5 "])
        self.assertEqual(notes_of(result), "")


class Masks(unittest.TestCase):
    def cleared(self, state, dtype, first_round, **algorithm):
        class Masked(nn.Linear):
            def on_round_end(self, context):
                if context.round >= first_round:
                    self.mask[context.client] = 0

        model = Masked(4, 3)
        model.register_buffer("mask", torch.ones(4, dtype=dtype))
        cluster = {"clients": 4, "participants": [[0, 1], [2, 3]], "client_state": state}
        keys = {"topology": {"family": "complete", "nodes": 2}, "cluster": cluster}
        result = run({"kind": "fedavg", "period": 1, **algorithm}, keys, model=model)
        return [(result.state_dict(client=k)["mask"] == 0).nonzero().flatten().tolist() for k in range(4)]

    def test_a_buffer_that_is_not_float32_follows_its_client(self):
        for dtype, first_round in ((torch.bool, 2), (torch.bool, 0), (torch.int64, 2), (torch.float16, 0)):
            for state, algorithm in (
                ({"tensors": ["mask"]}, {}),
                ({"tensors": ["mask"]}, {"average_buffers": False}),
                ({}, {"average_buffers": False}),
            ):
                with self.subTest(dtype=dtype, first_round=first_round, **state, **algorithm):
                    self.assertEqual(self.cleared(state, dtype, first_round, **algorithm), [[0], [1], [2], [3]])

    def test_listing_it_while_attributes_stay_on_the_node_names_the_missing_key(self):
        with self.assertRaisesRegex(consim.InputError, "isn't float32 also needs cluster.client_state.attributes"):
            self.cleared({"tensors": ["mask"], "owner": "node"}, torch.bool, 2, average_buffers=False)


if __name__ == "__main__":
    unittest.main()
