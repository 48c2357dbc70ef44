"""Each node has a real model and a real optimizer: in training, in evaluations, and after a checkpoint."""

import collections
import copy
import functools
import os
import pickle
import tempfile
import threading
import unittest
import warnings
from unittest import mock

import idioms
import reference
import torch
from environment import PROCESSES, current
from interruption import resumed
from torch import nn
from torch.nn import functional as F

import consim
from consim._state.archive import Archive, Vocabulary
from consim._state.replicas import Replicas
from consim._task import training

NODES, STEPS = 3, 8
TOLERANCE = 2e-5  # as in test_reference.py
SCENARIO = {
    "topology": {"family": "complete", "nodes": NODES},
    "workload": {"batch_size": 8},
    "run": {"steps": STEPS, "evaluate_every_steps": 2, "evaluate_local_models": "always"},
}
X = torch.randn(NODES, 8, 8, generator=torch.Generator().manual_seed(0))
Y = X[..., :3].argmax(-1)
DATA = {"train": list(zip(X, Y)), "test": (X[0], Y[0])}  # each node's batch is all of its data


def make():
    torch.manual_seed(0)
    model = nn.ModuleDict({"student": nn.Linear(8, 3), "teacher": nn.Linear(8, 3).requires_grad_(False)})
    model.register_buffer("mask", torch.ones(3, 8))
    return model


def distill(model, batch):
    size, logits = model.student.weight.detach().abs(), model.student(batch[0])
    if model.training:
        model.mask.mul_(0.5).add_(0.5 * (size > size.mean()))
    return F.cross_entropy(logits, batch[1]) + F.mse_loss(logits, model.teacher(batch[0]))


def sgd(model):
    return torch.optim.SGD(model.parameters(), 0.1, 0.5)


def run(**arguments):
    return consim.run(SCENARIO, **{"model": make(), "step": distill, "threads": 1, **DATA, **arguments})


def plain_loop(make, step, optimizer):
    models = [make() for _ in range(NODES)]
    trained = [[one for one in model.parameters() if one.requires_grad] for model in models]
    optimizers = [optimizer(model) for model in models]
    for _ in range(STEPS):
        for model, own, batch in zip(models, optimizers, DATA["train"]):
            own.zero_grad(set_to_none=True)
            step(model, batch).backward()
            own.step()
        for same in zip(*trained):
            mean = torch.stack(same).mean(0).detach()
            for one in same:
                one.data.copy_(mean)
    return models


def assert_same_bits(case, results):
    for other in results[1:]:
        case.assertEqual(other.summary["trajectory_hash"], results[0].summary["trajectory_hash"])
        case.assertTrue(other.evaluations.equals(results[0].evaluations))
        torch.testing.assert_close(other.state_dict(), results[0].state_dict(), rtol=0, atol=0)


class Hooked(torch.optim.SGD):
    """Scales by a statistic of the layer's inputs, as K-FAC does, and insists on zero_grad(), as Opacus does."""

    def __init__(self, layer):
        super().__init__(layer.parameters(), 0.1)
        self.power, self.is_used = 1, False
        layer.register_forward_pre_hook(self.see)

    def see(self, layer, inputs):
        self.power = 0.5 * self.power + inputs[0].square().mean(0)

    def zero_grad(self, set_to_none=True):
        self.is_used = False
        super().zero_grad(set_to_none)

    def step(self):
        assert not self.is_used
        self.is_used = True
        self.param_groups[0]["params"][0].grad.div_(self.power)
        super().step()


class Optimizers(unittest.TestCase):
    def compare(self, optimizer, make=make, step=distill):
        model = make()
        task = {"model": model, "step": step, "optimizer": optimizer}
        results = [run(**task, **workers) for workers in ({}, {"threads": 2}, PROCESSES)]
        assert_same_bits(self, [*results, resumed(self, SCENARIO, **task, **DATA, crash=7)])
        expected = reference.averaged(plain_loop(make, step, optimizer))
        torch.testing.assert_close(results[0].state_dict(), expected, rtol=0, atol=TOLERANCE, check_dtype=False)
        torch.testing.assert_close(model.state_dict(), make().state_dict(), rtol=0, atol=0)
        self.assertFalse(any(one._forward_pre_hooks for one in model.modules()))

    @current
    def test_a_step_hook_with_a_counter_updates_the_teacher_and_a_buffer(self):
        def optimizer(model):
            count, own = 0, sgd(model)

            def after(*_):
                nonlocal count
                count += 1
                model.student.weight.data.mul_(model.mask.sqrt_())
                if count % 4 == 0:
                    model.teacher.load_state_dict(model.student.state_dict())

            own.register_step_post_hook(after)
            return own

        self.compare(optimizer)

    @current
    def test_a_hook_writes_late_through_its_views_of_a_large_teacher(self):
        def large():
            model = make()
            model.teacher = nn.Sequential(nn.Linear(8, 4096), nn.Linear(4096, 3)).requires_grad_(False)
            return model

        def optimizer(model):
            own, views, calls = sgd(model), model.teacher.state_dict(), []
            own.register_step_post_hook(lambda *_: calls.append(0) or (len(calls) > 3 and views["0.weight"].mul_(0.5)))
            return own

        self.compare(optimizer, large)

    def test_a_buffer_and_an_attribute_become_views_of_a_parameter(self):
        def with_view():
            model = make()
            model.view = torch.zeros(3, 8)
            model.register_buffer("mask", model.mask, persistent=False)
            return model

        def step(model, batch):
            loss = F.cross_entropy(model.student(batch[0]) + batch[0] @ (model.view + model.mask).T, batch[1])
            model.view, model.mask.data = model.student.weight.detach(), model.student.weight.data
            return loss

        self.compare(sgd, with_view, step)
        model = make()
        model.view = 0
        with self.assertWarnsRegex(UserWarning, "makes mask a view of a parameter"):
            run(model=model, step=step)

    def test_a_step_clips_a_parameter_through_a_numpy_view(self):
        def step(model, batch):
            if not hasattr(model, "array"):
                model.array = model.student.weight.detach().numpy()[1:, ::2]
            model.array.clip(-0.1, 0.1, out=model.array)
            return distill(model, batch)

        self.compare(sgd, make, step)

    def test_a_step_changes_only_the_keys_or_the_order_of_a_dict(self):
        def with_tables():
            model = make()
            model.last, model.turns = {1: True}, dict.fromkeys("abc")
            return model

        def step(model, batch):
            number, letter = next(iter(model.last)), next(iter(model.turns))
            model.last[number + 1], model.turns[letter] = model.last.pop(number), model.turns.pop(letter)
            return distill(model, batch) / (number + "abc".index(letter))

        self.compare(sgd, with_tables, step)

    def test_it_adapts_its_own_rate_under_the_scenarios_schedule(self):
        rates = []

        class Halving(torch.optim.SGD):
            def step(self):
                rates.append(self.param_groups[0]["lr"])
                self.param_groups[0]["lr"] /= 2

        schedule = {"optimizer.learning_rate": {"peak": 1, "decay_at": [0.5], "decay_factor": 0.25}}
        run(optimizer=lambda model, lr: Halving(model.parameters(), lr), set=schedule)
        self.assertEqual(rates[-1], 0.25 / 2 ** (STEPS - 1))

    def test_the_function_freezes_a_layer(self):
        self.compare(lambda model: [model.student.weight.requires_grad_(False), sgd(model)][1])

    def test_it_hooks_a_layer(self):
        self.compare(lambda model: Hooked(model.student))
        fresh = {"algorithm": {"kind": "fedavg", "period": 2, "optimizer_state": "fresh"}}
        with self.assertRaisesRegex(consim.InputError, "hooks to the model, which would pile up"):
            run(optimizer=lambda model: Hooked(model.student), set=fresh)

    def test_gradients_are_sparse_if_it_takes_them(self):
        def table(sparse=True):
            torch.manual_seed(0)
            return nn.Embedding(16, 3, sparse=sparse)

        def step(model, batch):
            return F.cross_entropy(model(batch[0].argmax(1)), batch[1])

        # The large eps keeps Adam from amplifying rounding errors.
        self.compare(lambda model: torch.optim.SparseAdam(model.parameters(), 0.01, eps=1e-3), table, step)
        found, expected = (run(model=table(flag), step=step, optimizer=torch.optim.Adam) for flag in (True, False))
        torch.testing.assert_close(found.state_dict(), expected.state_dict())

    def test_it_trains_the_parameters_of_the_loss(self):
        case = idioms.build("loss_with_parameters")
        loss, task = case.loss, {"model": case.model, "step": None, "loss": case.loss}
        found = run(**task, optimizer=lambda model: torch.optim.SGD([*model.parameters(), *loss.parameters()], 0.1))
        expected = run(**task, set={"optimizer.learning_rate": 0.1})
        torch.testing.assert_close(found.loss_state_dict(), expected.loss_state_dict())

    @current
    def test_a_node_leaves_the_fast_paths_when_its_optimizer_changes_the_model(self):
        def optimizer(model):
            own, calls = sgd(model), []
            own.register_step_post_hook(lambda *_: calls.append(0) or model[0].requires_grad_(len(calls) < 4))
            return own

        for activation, backend in ((nn.ReLU(), "host"), (nn.Tanh(), "device")):
            model = nn.Sequential(nn.Linear(8, 16), activation, nn.Linear(16, 3))
            task = {"model": model, "step": None, "loss": F.cross_entropy, "optimizer": optimizer}
            found, expected = run(**task, backend=backend), run(**task, kernels=False)
            torch.testing.assert_close(found.state_dict(), expected.state_dict())


class Attributes(unittest.TestCase):
    LATE = ["anchor", "live_view", "copied_teacher", "replay", "prototypes", "parameter_attribute", "late_hooks"]
    LATE += ["iterated", "inner_optimizer", "precise_counters", "target_network"]

    def test_state_of_any_shape_resumes(self):
        for more in ([], ["penalty_in_loss"]):
            with self.subTest(more), warnings.catch_warnings():
                warnings.simplefilter("error", UserWarning)
                case = idioms.build(*self.LATE, *more)
                task = {"model": case.model, "step": None, "loss": case.loss, "set": {"optimizer.clip_norm": 0.1}}
                assert_same_bits(self, [run(**task), resumed(self, SCENARIO, **task, **DATA, crash=7)])

    @current
    def test_an_averaged_model_that_a_step_creates_resumes(self):
        def step(model, batch, context):
            if model.training and context.step == 1:
                average = torch.optim.swa_utils.get_ema_multi_avg_fn(0.7)
                model.ema = torch.optim.swa_utils.AveragedModel(model.student, multi_avg_fn=average)
                model.ema.requires_grad_(False)
            if context.step < 2:
                return distill(model, batch)
            model.ema.update_parameters(model.student)
            return distill(model, batch) + F.mse_loss(model.student(batch[0]), model.ema(batch[0]))

        assert_same_bits(self, [run(step=step), resumed(self, SCENARIO, model=make(), step=step, **DATA)])

    def test_nodes_that_release_their_parameters_train_alike(self):
        build = functools.partial(idioms.build, "live_view", "anchor", "inner_optimizer")
        with mock.patch.object(training, "_KEPT_BYTES", 0):
            reference.compare(build, reference.Setup(steps=7), TOLERANCE)

    def test_a_row_is_reused_only_after_its_last_view_is_gone(self):
        def step(model, batch, context):
            loss = distill(model, batch) * (1 + getattr(model, "view", torch.zeros(1)).sum())
            model.view = model.student.bias.detach()
            if (context.step + (context.node or 0)) % 2:
                model.student.bias.data = model.student.bias.data.clone()  # the view keeps the old values
            return loss

        with mock.patch.object(training, "_KEPT_BYTES", 0), mock.patch("consim._state.parameters.LARGE_ROW", 1):
            reusing = run(step=step)
        assert_same_bits(self, [run(step=step), reusing])

    def test_the_averaged_model_has_means_where_shapes_agree_and_else_the_first_nodes(self):
        def step(model, batch, context):
            if model.training and context.step == 3:
                node = context.node
                model.state = {"level": float(node), "center": torch.full([2], 2.0 * node), "count": 7 + node}
                model.ragged, model.teacher.bias.data[0] = torch.ones(1 + node), node
                model.partial = 4.0 if node == 1 else model.partial
            if not model.training and context.step == 4:
                state = model.state
                values = state["level"], state["center"][0], state["count"], len(model.ragged), model.partial
                seen[context.node] = [float(one) for one in values]
            return distill(model, batch)

        model, seen = make(), {}
        model.partial = 1.0
        result = run(model=model, step=step, set={"output.models": "all"})
        self.assertEqual(seen, {None: [1, 2, 7, 1, 2], 0: [0, 0, 7, 1, 1], 1: [1, 2, 8, 2, 4], 2: [2, 4, 9, 3, 1]})
        stored = consim.open_result(result.path)
        self.assertEqual([float(stored.state_dict(node)["teacher.bias"][0]) for node in (None, 0, 2)], [1, 0, 2])

    def test_a_run_with_a_late_tensor_is_extended_and_continued(self):
        case = idioms.build("target_network")
        task = {"model": case.model, "step": None, "loss": case.loss}
        with tempfile.TemporaryDirectory() as folder:
            for steps in (4, STEPS):
                keys = {"output.extendable": True, "run.steps": steps}
                extended = run(**task, set=keys, output=f"{folder}/run.h5", resume=True)
            torch.testing.assert_close(extended.state_dict(), run(**task).state_dict(), rtol=0, atol=0)
            continued = run(**task, set={"workload.start_from": str(extended.path)})
            self.assertAlmostEqual(continued.evaluations.test_loss[0], extended.evaluations.test_loss.iloc[-1], 6)

    def test_late_tensors_go_into_a_new_file_so_that_a_kill_leaves_the_old_one_whole(self):
        case = idioms.build("target_network")
        with tempfile.TemporaryDirectory() as folder:
            path, old = f"{folder}/run.h5", f"{folder}/old.h5"
            link = [lambda row: None if row["step"] else os.link(path, old)]
            result = run(model=case.model, step=None, loss=case.loss, output=path, callbacks=link)
            before = consim.open_result(old)
            self.assertLess(before.model_shapes().keys(), result.model_shapes().keys())
            self.assertTrue(before.evaluations.equals(result.evaluations))

    def test_evaluations_and_estimates_change_no_node(self):
        case = idioms.build("stateful", "running_maximum", "memory_bank")
        task = {"model": case.model, "step": None, "loss": case.loss}
        quiet = run(**task, set={"run.evaluate_every_steps": STEPS, "run.estimates": "never"})
        busy = run(**task, set={"run.estimates": "always", "run.gradient_samples": 8})
        self.assertTrue(busy.steps.train_loss.equals(quiet.steps.train_loss))

    def test_an_evaluation_that_replaces_a_parameters_memory_does_not_affect_the_next(self):
        case = idioms.build("max_norm")
        result = run(model=case.model, step=None, loss=case.loss, set={"optimizer.learning_rate": 0.3})
        case.model.load_state_dict(result.state_dict())
        expected = case.loss(case.model(X[0]), Y[0]).item()
        self.assertAlmostEqual(result.evaluations.test_loss.iloc[-1], expected, delta=TOLERANCE)

    def test_a_step_that_first_draws_late_is_repeated_from_its_earlier_state(self):
        def step(model, batch, context):
            if model.training and context.step >= 4:
                model.noise = getattr(model, "noise", 1) + torch.rand(())
            return distill(model, batch) * getattr(model, "noise", 1)

        assert_same_bits(self, [run(step=step, optimizer=sgd, threads=threads) for threads in (1, 3)])

    def test_a_step_that_overflows_is_repeated_from_its_earlier_state(self):
        class Scaled(training.Precision):
            def __init__(self, *arguments):
                super().__init__(*arguments)
                self.loss_scales = [float("inf"), 4.0]  # as for float16; a power of two rounds nothing

        def step(model, batch):
            model.seen = [*getattr(model, "seen", []), 1]
            return distill(model, batch) / len(model.seen)

        for optimizer in (sgd, lambda model: Hooked(model.student)):
            with mock.patch.object(training, "Precision", Scaled):
                repeated = run(step=step, optimizer=optimizer)
            assert_same_bits(self, [run(step=step, optimizer=optimizer), repeated])

    def test_average_buffers_leaves_a_running_attribute_alone(self):
        seen = {}

        def step(model, batch, context):
            if model.training:
                seen[context.step, context.node] = model.total.item() * model.total.requires_grad
                model.total = (model.total.detach() + context.node + 1).requires_grad_()
            return F.cross_entropy(model(batch[0]), batch[1])

        model = nn.Linear(8, 3)
        model.total = torch.zeros(())
        run(model=model, step=step, set={"algorithm": {"kind": "fedavg", "period": 2, "average_buffers": True}})
        self.assertEqual([[seen[at, node] for node in range(NODES)] for at in (2, 3)], [[2, 4, 6], [3, 6, 9]])

    def test_the_batches_of_an_evaluation_share_a_copy(self):
        case, counts = idioms.build("anchor", "keeps_activations"), []
        for size in (1, 8):
            with mock.patch.object(Replicas, "make", autospec=True, side_effect=Replicas.make) as made:
                run(model=case.model, step=None, loss=case.loss, set={"run.evaluation_batch_size": size})
            counts.append(made.call_count)
        self.assertEqual(*counts)

    def test_state_outside_the_nodes_is_named(self):
        def step(model, batch, context):
            anchors[context.node] = model.student.weight.detach().clone()
            return distill(model, batch)

        anchors, model = {}, make()
        self.assertWarnsRegex(UserWarning, "changes anchors, .* checkpoints lack it", run, step=step)
        with self.assertWarnsRegex(UserWarning, "changes alpha in the model that you passed"):
            run(model=model, callbacks=[lambda row: setattr(model, "alpha", row["step"])])

    def test_a_view_that_copies_lose_is_rejected(self):
        model = make()
        model.first_row = model.student.weight.detach()[0]
        with self.assertRaisesRegex(consim.InputError, "first_row is a view of a parameter"):
            run(model=model)

    def test_what_cannot_be_saved_is_named(self):
        def step(model, batch):
            model.lock = threading.Lock()
            return distill(model, batch)

        with self.assertWarnsRegex(UserWarning, "lock can't be saved"):
            result = resumed(self, SCENARIO, model=make(), step=step, **DATA)
        self.assertIn("the checkpoint lacks lock", " ".join(result.notes))

    def test_a_checkpoint_cannot_name_foreign_code(self):
        archive = Archive(Vocabulary([]), {}, {}, torch.device("cpu"))
        self.assertEqual(archive.loads(archive.dumps(collections.deque([1]))), collections.deque([1]))
        words = ["os:getcwd", "subprocess:Popen", "torch.nn.modules.module:torch.load", f"{__name__}:threading.Thread"]
        references = [pickle.dumps(("word", one), 2)[:-1] + pickle.BINPERSID + pickle.STOP for one in words]
        for stream in [pickle.dumps(os.getcwd), *references]:
            self.assertRaisesRegex(consim.InputError, "which this program doesn't use", archive.loads, stream)


def penalized(model, batch, context):
    return distill(model, batch) + context.params["mu"] * model.student.weight.square().sum()


class Declarations(unittest.TestCase):
    def test_a_sweep_varies_stores_and_compares_params(self):
        def sweep(values, lr=0.1):
            own = {"params": {"mu": 9.0, "lr": lr}, "axes": {"params.mu": values}, "output_dir": folder, "resume": True}
            return consim.sweep(SCENARIO, model=make, step=penalized, optimizer=optimizer, **own, **DATA, threads=1)

        def optimizer(model, context):
            return torch.optim.SGD(model.parameters(), context.params["lr"], 0.5)

        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.simplefilter("error", UserWarning)
            sweep([0.0])
            done = sweep([0.0, 0.5])
            self.assertEqual(list(done.table("test_loss")), ["params.mu", "test_loss", "status"])
            for mu, result in zip([0.0, 0.5], done.results.values()):
                step = functools.partial(penalized, context=consim.Context({"mu": mu}))
                expected = reference.averaged(plain_loop(make, step, sgd))
                torch.testing.assert_close(result.state_dict(), expected, rtol=0, atol=TOLERANCE, check_dtype=False)
            self.assertRaisesRegex(consim.InputError, "params.lr", sweep, [0.5], lr=0.2)

    def test_a_model_and_a_rule_are_tuned(self):
        class Shrinking(consim.Rule):
            def __init__(self, context):
                self.factor = context.params["factor"]

            def adapt(self, step, out):
                out.apply()
                out.combine(self.x, (self.x, self.factor))

        def model(context):
            return nn.Sequential(nn.Linear(8, context.params["width"]), nn.Linear(context.params["width"], 3))

        tune = {"axes": {"params.factor": [0.0, 1.0, 0.1]}, "seeds": [9], "lowest": "train_loss"}
        with tempfile.TemporaryDirectory() as folder:
            task = {"model": model, "loss": F.cross_entropy, "rule": Shrinking, "threads": 1, **DATA}
            task["set"] = {"optimizer.learning_rate": 0.3, "run.steps": 20}
            done = consim.sweep(SCENARIO, axes={"params.width": [2, 5]}, tune=tune, output_dir=folder, **task)
            self.assertEqual([len(one.state_dict()["0.bias"]) for one in done.results.values()], [2, 5])
        self.assertEqual([one["params.factor"] for one in done.tuned.values()], [1.0, 1.0])

    def test_the_context_names_the_client_of_the_batch(self):
        def step(model, batch, context):
            if model.training:
                seen[context.node, context.step] = context.client, int(batch[0][0, 0])
            return distill(model, batch)

        seen, keys = {}, {"cluster.clients": 7, "algorithm": {"kind": "fedavg", "period": 2}}
        run(step=step, train=[[(torch.full([8], float(k)), 0)] * 8 for k in range(7)], set=keys)
        self.assertEqual(set(seen), {(node, step) for node in range(NODES) for step in range(STEPS)})
        self.assertTrue(all(client == data for client, data in seen.values()), seen)
        self.assertGreater(len(set(seen.values())), NODES)

    def test_a_list_of_inputs_and_targets_is_not_the_data_of_two_nodes(self):
        pair = X.flatten(0, 1), Y.flatten()
        assert_same_bits(self, [run(train=train, set={"topology.nodes": 2}) for train in (pair, list(pair))])

    def test_mistakes_are_named(self):
        with self.assertWarnsRegex(UserWarning, "^params.nu has no effect"):
            run(step=penalized, params={"mu": 1, "nu": [1, 2]}, **PROCESSES)
        with self.assertWarnsRegex(UserWarning, "params has no effect"):
            consim.run("quadratic-ring", params={"mu": 1}, set={"run.steps": 1})
        self.assertRaisesRegex(KeyError, "params has no 'mu'", run, step=penalized)
        self.assertRaisesRegex(consim.InputError, "params.mu", run, params={"mu": {"a": 1}})
        self.assertRaisesRegex(consim.InputError, "context.node", run, model=lambda context: context.node)

    def test_a_callback_gets_the_evaluated_model(self):
        def keep(row, model):
            self.assertAlmostEqual(distill(model, DATA["test"]).item(), row["test_loss"], delta=TOLERANCE)
            states.append(copy.deepcopy(model.state_dict()))
            model.student.weight.data.zero_()

        for workers in ({}, PROCESSES):
            states = []
            assert_same_bits(self, [result := run(callbacks=[keep], **workers), run()])
            torch.testing.assert_close([states[0], states[-1]], [make().state_dict(), result.state_dict()])

    def test_a_callback_may_change_a_setting_only_with_one_worker(self):
        def step(model, batch):
            return settings["weight"] * distill(model, batch)

        def anneal(row):
            settings["weight"] = float(row["step"] < 4)

        settings = {"weight": 1.0}
        self.assertEqual((run(step=step, callbacks=[anneal]).steps.train_loss > 0).sum(), 4)
        self.assertEqual((run(step=step, callbacks=[anneal], threads=2).steps.train_loss > 0).sum(), 4)
        with self.assertRaisesRegex(consim.InputError, "changes settings.weight"):
            run(step=step, callbacks=[anneal], threads=2, processes=False)


if __name__ == "__main__":
    unittest.main()
