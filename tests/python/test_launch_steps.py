"""What `consim.launch` records of a step: against distances and losses that the programs compute themselves."""

import copy
import math
import tempfile
import time
import unittest
import unittest.mock

import torch
import torch.distributed as dist
from environment import launches
from launching import CLUSTER, STEP, distance, launch, train
from numpy.testing import assert_allclose
from torch import nn

import consim

EXACT = 1e-9  # both sides sum the same float32 values in float64


def flat(model):
    return nn.utils.parameters_to_vector(model.parameters()).detach().clone()


def distances(result):
    """Returns the distance in each step, if the ranks have returned their parameters after each step."""
    return [distance(list(models)) for models in zip(*result.summary["return_values"])]


def notes(result):
    return result.attributes.get("script_notes", "")


def average(model):
    for one in model.parameters():
        dist.all_reduce(one.data.div_(dist.get_world_size()))


class Reverting(nn.Linear):
    """Goes back to its own weights inside the next training forward pass."""

    own = None

    def forward(self, x):
        if self.own is not None and torch.is_grad_enabled():
            nn.utils.vector_to_parameters(self.own, self.parameters())
            self.own = None
        return super().forward(x)


class SumOverRanks(torch.autograd.Function):
    @staticmethod
    def forward(context, x):
        dist.all_reduce(total := x.clone())
        return total

    @staticmethod
    def backward(context, gradient):
        return gradient


def pipeline(rank, declare=False):
    """Ranks 0 and 1 form one pipeline of two stages, and ranks 2 and 3 another."""
    stage, history = nn.Linear(3, 3), []
    optimizer = torch.optim.SGD(stage.parameters(), 0.1)
    if declare:
        consim.declare(stage, replicas=[rank % 2, rank % 2 + 2])
    for _ in range(2):
        x = torch.randn(2, 3)
        if rank % 2:
            dist.recv(x, rank - 1)
            stage(x.requires_grad_()).square().mean().backward()
            dist.send(x.grad, rank - 1)
        else:
            dist.send((y := stage(x)).detach(), rank + 1)
            dist.recv(gradient := torch.empty(2, 3), rank + 1)
            y.backward(gradient)
        optimizer.step()
        history.append(flat(stage))
    return history


def descend(rate):
    dist.init_process_group()
    weight = torch.ones(1, requires_grad=True)
    weight.square().sum().backward()
    torch.optim.SGD([weight], rate).step()
    consim.log(weight=weight)


@launches
class Inferred(unittest.TestCase):
    def test_weights_that_only_an_evaluation_reads_are_not_measured(self):
        def body(rank, restores):
            def evaluate(model):
                history.append(flat(model))
                average(model)
                with torch.no_grad():
                    model(torch.ones(4))
                model.own = history[-1].clone()
                if restores:
                    model(torch.ones(4))

            history = []
            train(Reverting(4, 2), 3, evaluate)
            return history

        result = launch(lambda rank: body(rank, True), nodes=2)
        assert_allclose(result.steps.consensus_distance, distances(result), rtol=EXACT)
        result = launch(lambda rank: body(rank, False), nodes=2)
        assert_allclose(result.steps.consensus_distance, [*distances(result)[:2], math.nan], rtol=EXACT)
        self.assertIn("may be those of an evaluation", notes(result))

    def test_an_average_that_only_the_last_evaluation_reads_is_not_measured(self):
        def body(rank):
            def evaluate(model):
                history.append(flat(model))
                if len(history) == 3:
                    average(model)
                with torch.no_grad():
                    model(torch.ones(4))
                nn.utils.vector_to_parameters(history[-1].clone(), model.parameters())

            history = []
            train(nn.Linear(4, 2), 3, evaluate)
            return history

        result = launch(body, nodes=2)
        assert_allclose(result.steps.consensus_distance, [*distances(result)[:2], math.nan], rtol=EXACT)
        self.assertIn("may be those of an evaluation", notes(result))

    def test_an_averaging_after_an_evaluation_belongs_to_its_step(self):
        def evaluate(model):
            with torch.no_grad():
                model(torch.ones(4))

        plain, evaluated = (
            launch(lambda rank, after=after: train(nn.Linear(4, 2), 3, after), nodes=2).steps
            for after in (average, lambda model: (evaluate(model), average(model)))
        )
        for column in ("bytes_sent", "simulated_time", "consensus_distance"):
            self.assertEqual(list(evaluated[column]), list(plain[column]))

    def test_frozen_and_empty_parameters_do_not_count(self):
        def body(rank):
            model, history = nn.Sequential(nn.Linear(4, 4).requires_grad_(False), nn.Linear(4, 2)), []
            model.placeholder = nn.Parameter(torch.empty(0))
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for _ in range(2):
                model(torch.ones(4)).square().sum().backward()
                optimizer.step()
                history.append(flat(model[1]))
            return history

        result = launch(body, nodes=2)
        assert_allclose(result.steps.consensus_distance, distances(result), rtol=EXACT)

    def test_neither_mixing_after_the_forward_pass_nor_an_attack_in_an_evaluation_counts(self):
        def body(rank):
            model, history, losses = nn.Linear(4, 2), [], []
            for _ in range(3):
                losses.append(model.train()(torch.randn(4)).square().sum())
                average(model)
                losses[-1].backward()
                torch.optim.SGD(model.parameters(), 0.1).step()
                history.append(flat(model))
                average(model)
                torch.autograd.grad(model.eval()(x := torch.ones(4, requires_grad=True)).sum(), x)
                nn.utils.vector_to_parameters(history[-1].clone(), model.parameters())
            consim.log(last=losses[-1])
            return history

        result = launch(body, nodes=2)
        assert_allclose(result.steps.consensus_distance, distances(result), rtol=EXACT)
        assert_allclose(result.steps.train_loss.iloc[-1], result.evaluations["last"].iloc[-1], rtol=EXACT)

    def test_losses_are_recorded_without_their_scale(self):
        def body(rank):
            weight = nn.Parameter(torch.ones(1))
            for scaler in (torch.amp.GradScaler("cuda"), dist.fsdp.sharded_grad_scaler.ShardedGradScaler()):
                for loss in scaler.scale([weight.sum(), 2 * weight.sum()]):
                    loss.backward()
                scaler.step(torch.optim.SGD([weight], 0))

        self.assertEqual(list(launch(body, nodes=1).steps.train_loss), [3, 3])

    def test_an_optimizer_may_own_a_part_of_the_model_and_return_it(self):
        def body(rank):
            torch.manual_seed(0)
            model = nn.Linear(8, 4, bias=False)
            part = nn.Parameter(model.weight.detach().chunk(2)[rank].clone())
            optimizer = torch.optim.SGD([part], 0.1)
            for _ in range(3):
                model(torch.randn(4, 8) + rank).square().mean().backward()
                part.grad, optimizer.param_groups[0]["params"] = model.weight.grad.chunk(2)[rank], [part]
                optimizer.step()
                optimizer.param_groups[0]["params"] = []
                dist.all_gather(list(model.weight.data.chunk(2)), part.data)
            return flat(model).double().norm().item()

        result = launch(body, nodes=2)
        self.assertEqual(list(result.steps.consensus_distance), [0] * 3)
        assert_allclose(result.steps.parameter_norm.iloc[-1], result.summary["return_values"][0], rtol=EXACT)

    def test_parts_of_one_model_are_not_replicas(self):
        def tensor_parallel(rank, has_one_seed=False):
            torch.manual_seed(0 if has_one_seed else rank)
            layer = nn.Linear(3, 3)
            SumOverRanks.apply(layer(torch.ones(3) + rank)).sum().backward()
            torch.optim.SGD(layer.parameters(), 0.1).step()

        for cause, body in {"pipeline": pipeline, "tensor parallelism": tensor_parallel}.items():
            result = launch(body, nodes=2)
            self.assertTrue(result.steps.consensus_distance.isna().all())
            self.assertIn(cause, notes(result))
        self.assertIn("parts of one model", notes(launch(lambda rank: tensor_parallel(rank, True), nodes=2)))

    def test_parameters_that_are_replaced_by_new_tensors_are_followed(self):
        def assigned(model, state):
            model.load_state_dict(state, assign=True)
            return model

        def copied(model, state):
            (model := copy.deepcopy(model)).load_state_dict(state)
            return model

        def body(rank, replace):
            torch.manual_seed(0)
            model, teacher, history = nn.Sequential(nn.Linear(3, 3), nn.Linear(3, 3)), nn.Linear(3, 3), []
            for step in range(4):
                x = torch.full([2, 3], rank + 1.0)
                optimizer = torch.optim.SGD(list(model.parameters())[::-1], 0.1)
                optimizer.zero_grad()
                (teacher(x).detach() - model(x)).square().mean().backward()
                optimizer.step()
                if step % 2 or step == rank:  # also on one rank alone
                    model = replace(model, {name: one / 2 for name, one in model.state_dict().items()})
                history.append(flat(model))
            return history

        for replace in (assigned, copied):
            with self.subTest(replace.__name__):
                result = launch(lambda rank: body(rank, replace), nodes=2)  # noqa: B023
                assert_allclose(result.steps.consensus_distance, [*distances(result)[:3], math.nan], EXACT)
                self.assertIn("replaces its parameters by new tensors", notes(result))

    def test_gradients_that_begin_no_step_get_a_note(self):
        result = launch(lambda rank: torch.func.grad(torch.sum)(torch.ones(2)), nodes=1)
        self.assertIn("gradients from torch.func", notes(result))

    def test_a_sharded_model_can_diverge(self):
        def body(rank):
            from torch.distributed.fsdp import fully_shard

            model = fully_shard(nn.Linear(8, 2).cuda())
            model(torch.full([4, 8], torch.nan)).sum().backward()
            torch.optim.SGD(model.parameters(), 0.1).step()

        self.assertEqual(launch(body, nodes=2).status, "diverged")

    def test_the_last_step_ends_like_the_others(self):
        def uneven(rank):
            with (model := nn.parallel.DistributedDataParallel(nn.Linear(2, 2))).join():
                train(model, 2 + 2 * rank)

        def sleeping(rank):
            train(nn.Linear(2, 2), 3, lambda model: time.sleep(1))
            time.sleep(7)

        steps = launch(uneven, nodes=2, cluster={"step_time": "1 s"}).steps
        assert_allclose(steps.consensus_distance, [0, 0, math.nan, 0])
        assert_allclose(steps.simulated_time, steps.step, atol=0.01)  # the rest is communication
        result = launch(sleeping, nodes=2)
        assert_allclose(result.steps.simulated_time, (STEP + 1) * result.steps.step)
        assert_allclose(result.simulated_seconds, 3 * (STEP + 1) + 7)

    def test_a_skipped_update_ends_its_step(self):
        def body(rank):
            model, scaler = nn.Linear(1, 1), torch.amp.GradScaler()
            optimizer = torch.optim.SGD(model.parameters(), 0.1)
            for x in (1e38, 1.0):
                optimizer.zero_grad()
                scaler.scale(model(torch.tensor([x]).cuda()).sum()).backward()
                scaler.step(optimizer)
                scaler.update()
            return scaler.get_scale()

        result = launch(body, nodes=1)
        self.assertEqual((list(result.steps.step), result.summary["return_values"]), ([1, 2], [2.0**15]))

    def test_an_error_in_measuring_is_a_note(self):
        with unittest.mock.patch("consim.launcher.sketch.summary", side_effect=ValueError("no way")):
            result = launch(lambda rank: train(nn.Linear(2, 2), 2), nodes=2)
        self.assertEqual((result.status, list(result.steps.consensus_distance.isna())), ("complete", [True, True]))
        self.assertIn("ValueError: no way", notes(result))


@launches
class Declared(unittest.TestCase):
    def test_the_distances_of_the_stages_of_a_pipeline_add_up(self):
        result = launch(lambda rank: pipeline(rank, declare=True))
        whole = [[torch.cat(step[:2]), torch.cat(step[2:])] for step in zip(*result.summary["return_values"])]
        assert_allclose(result.steps.consensus_distance, list(map(distance, whole)), rtol=EXACT)

    def test_replicas_of_shards_have_the_distance_of_the_whole_models(self):
        def body(rank):
            from torch.distributed.fsdp import fully_shard

            mesh = dist.init_device_mesh("cuda", (2, 2), mesh_dim_names=("replica", "shard"))
            model = fully_shard(nn.Sequential(nn.Linear(4, 3)).cuda(), mesh=mesh["shard"])
            consim.declare(model, replicas=mesh["replica"].get_group(), manual_steps=True)
            optimizer, history = torch.optim.SGD(shards := list(model.parameters()), 0.1), []
            for _ in range(2):
                model(torch.randn(2, 4)).square().sum().backward()
                optimizer.step()
                history.append(torch.cat([one.full_tensor().detach().flatten() for one in shards]))
                with torch.no_grad():
                    model(torch.ones(2, 4))  # which leaves its parameters whole
                consim.end_step()
            return history

        result = launch(body)
        assert_allclose(result.steps.consensus_distance, distances(result), rtol=EXACT)

    def test_a_parameter_that_tensor_parallelism_replicates_counts_once(self):
        def body(rank, has_norm):
            from torch.distributed.tensor import parallel

            mesh = dist.init_device_mesh("cuda", (2, 2), mesh_dim_names=("replica", "tensor"))
            model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4), nn.LayerNorm(4, elementwise_affine=has_norm)).cuda()
            plan = {"0": parallel.ColwiseParallel(), "1": parallel.RowwiseParallel()}
            parallel.parallelize_module(model, mesh["tensor"], plan)
            consim.declare(model, replicas=mesh["replica"].get_group())
            model(torch.ones(2, 4))[:, 0].sum().backward()
            torch.optim.SGD(model.parameters(), 0.1, foreach=False).step()
            return [torch.cat([one.full_tensor().detach().flatten() for one in model[:2].parameters()])]

        result = launch(lambda rank: body(rank, False))
        assert_allclose(result.steps.consensus_distance, distances(result), rtol=EXACT)
        self.assertNotIn("once in each group", notes(result))
        self.assertIn("once in each group", notes(launch(lambda rank: body(rank, True))))

    def test_shards_are_not_replicas_unless_they_are_declared(self):
        def body(rank):
            consim.declare(model := dist.fsdp.fully_shard(nn.Linear(4, 2).cuda()))
            model(torch.ones(2, 4)).square().sum().backward()
            torch.optim.SGD(model.parameters(), 0.1).step()

        result = launch(body, nodes=2)
        self.assertEqual(list(result.steps.consensus_distance.isna()), [True])
        self.assertIn("replicas=", notes(result))

    def test_a_step_may_have_two_updates(self):
        def body(rank):
            models, history = nn.ModuleList([nn.Linear(2, 2), nn.Linear(2, 2)]), []
            consim.declare(models, manual_steps=True)
            for step in range(3):
                for model in models:
                    train(model, 1)
                consim.end_step(loss=step + rank)
                history.append(flat(models))
                average(models)
            return history

        result = launch(body, nodes=2, cluster={"step_time": "1 s"})
        self.assertEqual(list(result.steps.train_loss), [0.5, 1.5, 2.5])
        assert_allclose(result.steps.simulated_time, [1, 2, 3], atol=0.01)  # the rest is communication
        assert_allclose(result.steps.consensus_distance, distances(result), rtol=EXACT)

    def test_a_loss_that_is_divided_by_all_samples_has_a_note_until_it_is_declared(self):
        def body(rank, declares):
            model = nn.Linear(8, 1, bias=False)
            dist.all_reduce(count := torch.tensor(5.0))
            total = (model(torch.zeros(5, 8)) - 1).square().sum()
            (total / count).backward()
            dist.all_reduce(model.weight.grad)
            torch.optim.SGD(model.parameters(), 0.1).step()
            if declares:
                consim.end_step(total / 5)

        inferred, declared = (launch(lambda rank, one=one: body(rank, one), nodes=2) for one in (False, True))
        self.assertIn("train_loss", notes(inferred))
        self.assertEqual((list(declared.steps.train_loss), notes(declared)), ([1], ""))

    def test_a_custom_function_may_have_the_name_of_a_built_in_node(self):
        class Div(torch.autograd.Function):
            forward = staticmethod(lambda _, x: x / 5)
            backward = staticmethod(lambda _, gradient: gradient / 5)

        def body(rank):
            model = nn.Linear(8, 1, bias=False)
            dist.all_reduce(torch.tensor(5.0))
            Div.apply((model(torch.zeros(5, 8)) - 1).square().sum()).backward()
            torch.optim.SGD(model.parameters(), 0.1).step()

        self.assertEqual(list(launch(body, nodes=1).steps.train_loss), [1])

    def test_mistakes_are_named(self):
        def body(rank):
            found = []
            train(nn.Linear(2, 2), 2)
            for call in (consim.end_step, lambda: consim.declare(replicas=[1]), lambda: consim.declare("model")):
                try:
                    call()
                except consim.InputError as error:
                    found.append(str(error))
            return found

        found = launch(body, nodes=1).summary["return_values"][0]
        for message, cause in zip(found, ["manual_steps=True", "includes rank 0", "found str"], strict=True):
            self.assertIn(cause, message)
        self.assertEqual((consim.declare("anything"), consim.end_step()), (None, None))  # outside the simulator

    def test_a_sweep_launches_a_function_and_notices_another(self):
        def sweep(program):
            scenario, axes = {"topology": {"nodes": 2}, "cluster": CLUSTER}, {"script.options.rate": [0.125, 0.25]}
            return consim.sweep(scenario, axes=axes, program=program, output_dir=folder, resume=True)

        folder = self.enterContext(tempfile.TemporaryDirectory())
        for _ in range(2):
            self.assertEqual([one.evaluations.weight[0] for one in sweep(descend).results.values()], [0.75, 0.5])
        with self.assertRaisesRegex(consim.InputError, "the source of the program"):
            sweep(lambda rate: descend(2 * rate))


if __name__ == "__main__":
    unittest.main()
