"""The keys of a round with any algorithm, and what code sees of the round."""

import copy
import math
import pathlib
import tempfile
import unittest
import warnings

import federation
import interruption
import torch
import torch.nn.functional as F
from environment import DEVICE
from federation import (
    BATCH,
    COHORTS,
    EPOCHS,
    MODEL,
    SIZES,
    Average,
    assert_state,
    batches_of,
    mean,
    run,
    trained,
    vector,
    with_vector,
)
from schema_cases import changed
from torch import nn

import consim

STEPS = [EPOCHS * math.ceil(size / BATCH) for size in SIZES]
NORMED = nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 3))
PUBLISHED = {"algorithm.optimizer_state": "fresh", "algorithm.average_buffers": True, "optimizer.momentum": 0.9}
QUADRATIC = {"topology": {"family": "ring", "nodes": 4}, "workload": {"dataset": "quadratic", "dimension": 4}}

CHURN = {
    "cluster.members": {"kind": "scheduled", "list": [{"node": 3, "from": 6}]},
    "workload.heterogeneity": 1.0,
    "run": {"steps": 16, "record_every_steps": 1},
}


def quadratic(keys, **arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return consim.run(changed(QUADRATIC, keys), **arguments)


class SameProtocol(unittest.TestCase):
    def test_a_rule_that_only_averages_is_fedavg_in_bits_time_and_traffic(self):
        period = {"algorithm.local_epochs": None, "algorithm.period": 3}
        for keys in (
            {},
            PUBLISHED,
            {**PUBLISHED, **period, "cluster.participants": None},
            {**period, "algorithm.weights": "uniform"},
            {"algorithm.optimizer_state": "client", "optimizer.momentum": 0.9, "algorithm.drop_last": True},
        ):
            expected = run({**keys, "algorithm.kind": "fedavg"}, model=NORMED)
            exact = {**keys, "algorithm.kind": "local_sgd", "algorithm.exact": True}
            others = [run(keys, model=NORMED, rule=Average)]
            others += [] if keys.get("algorithm.weights") == "uniform" else [run(exact, model=NORMED)]
            for found in others:
                with self.subTest(keys):
                    torch.testing.assert_close(found.state_dict(), expected.state_dict(), rtol=0, atol=0)
                    for column in ("simulated_time", "bytes_sent", "train_loss"):
                        self.assertTrue(found.steps[column].equals(expected.steps[column]), column)

    def test_diloco_takes_outer_steps_on_the_weighted_mean_of_local_epochs(self):
        batches, x = batches_of(), nn.Parameter(vector(MODEL))
        outer = torch.optim.SGD([x], 0.7, momentum=0.9, nesterov=True)
        for number, cohort in enumerate(COHORTS):
            start = with_vector(MODEL, x.detach())
            x.grad = x.detach() - mean({i: vector(trained(start, batches[number, i], momentum=0.5)) for i in cohort})
            outer.step()
        result = run({"algorithm.kind": "diloco", "algorithm.optimizer_state": "fresh", "optimizer.momentum": 0.5})
        assert_state(result.state_dict(), with_vector(MODEL, x.detach()).state_dict())

    def test_a_small_clients_last_step_is_periodic(self):
        class Halved(Average):
            variables = {"start": "node"}

            def adapt(self, step, out):
                if step.round_step == 0:
                    out.combine(self.start, self.x)
                out.apply()
                if step.periodic:
                    out.combine(self.x, (self.x, 0.5), (self.start, 0.5))

        batches, x = batches_of(), vector(MODEL)
        for number, cohort in enumerate(COHORTS):
            x = (x + mean({i: vector(trained(with_vector(MODEL, x), batches[number, i])) for i in cohort})) / 2
        assert_state(run(rule=Halved).state_dict(), with_vector(MODEL, x).state_dict())

    def test_gossip_among_sampled_clients_equals_a_loop(self):
        cohorts = [[0, 1, 2, 3], [4, 3, 0, 1], [2, 0, 4, 3], [1, 2, 3, 4], [3, 4, 1, 0]]
        keys = {"topology": {"family": "ring", "nodes": 4}, "cluster.participants": cohorts}
        batches, models, momenta = batches_of(keys), [copy.deepcopy(NORMED) for _ in range(4)], {}
        for number, cohort in enumerate(cohorts):
            for model, client in zip(models, cohort):
                optimizer = torch.optim.SGD(model.parameters(), federation.RATE, momentum=0.9)
                optimizer.load_state_dict(momenta.get(client, optimizer.state_dict()))
                for x, y in batches[number, client]:
                    optimizer.zero_grad()
                    F.cross_entropy(model(x), y).backward()
                    optimizer.step()
                momenta[client] = optimizer.state_dict()
            states = [copy.deepcopy(one.state_dict()) for one in models]
            for i, model in enumerate(models):  # on a ring, a node and its neighbors have equal mixing weights
                near = [(i - 1) % 4, i, (i + 1) % 4]
                model.load_state_dict({key: mean({cohort[j]: states[j][key] for j in near}) for key in states[0]})
        keys.update({**PUBLISHED, "algorithm.kind": "local_sgd", "algorithm.optimizer_state": "client"})
        keys.update({"output.models": "all", "cluster.step_time": "1 ms"})
        keys["cluster.stragglers"] = {"kind": "slowdown", "fraction": 0.5, "factor": 9}
        task = {"model": NORMED, "loss": F.cross_entropy, "train": (federation.X, federation.Y)}
        task.update(test=task["train"], partition=federation.SHARDS)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            resumed = interruption.resumed(self, changed(federation.SCENARIO, keys), crash=26, **task)
        for result in (run(keys, model=NORMED), run(keys, model=NORMED, **DEVICE), resumed):
            for node, model in enumerate(models):
                expected = {key: one for key, one in model.state_dict().items() if one.is_floating_point()}
                assert_state(result.state_dict(node=node), expected)

    def test_what_an_algorithm_cannot_honor_is_rejected_with_the_cause(self):
        complete = {"topology.family": "complete"}
        for algorithm, keys, cause in (
            ({"kind": "gossip_pga", "local_epochs": 1}, {}, "local_epochs.*communicates while clients train"),
            ({"kind": "streaming_diloco", "average_buffers": True}, {}, "average_buffers.*fragments"),
            ({"kind": "streaming_diloco", "optimizer_state": "client", "delay": 1}, {}, "optimizer_state.*delays"),
            ({"kind": "sparseloco", "weights": "samples"}, complete, "weights.*own mixing weights"),
            ({"kind": "local_sgd", "weights": "samples", "gossip_rounds": 2}, {}, "weights.*gossips repeatedly"),
            ({"kind": "diloco", "period": 2, "local_epochs": 1}, {}, "together with period"),
            ({"kind": "dsgd", "weights": "samples"}, {}, 'goes with kind = "local_sgd"'),
        ):
            with self.subTest(algorithm), self.assertRaisesRegex(consim.InputError, cause):
                quadratic({"algorithm": algorithm, **keys})
        with self.assertRaisesRegex(consim.InputError, "local_epochs.*unless `periodic`"):
            run(rule=consim.Rule)

    def test_no_optimizer_or_variable_passes_between_clients(self):
        class Periodic(Average):
            period = 3

        sampled = {"cluster.clients": 8, "optimizer.momentum": 0.5, "run.steps": 6}
        for keys, arguments in (({}, {"rule": Periodic}), ({"algorithm": {"kind": "diloco", "period": 2}}, {})):
            default, client, node = (
                quadratic({**sampled, **keys, **state}, **arguments).evaluations.train_loss.iloc[-1]
                for state in ({}, {"algorithm.optimizer_state": "client"}, {"algorithm.optimizer_state": "node"})
            )
            self.assertEqual(default, client)
            self.assertNotEqual(default, node)
        with self.assertRaisesRegex(consim.InputError, "would inherit the variables tracker"):
            quadratic({**sampled, "algorithm.kind": "gradient_tracking"})
        notes = quadratic({**sampled, "algorithm.period": 2}, rule=Periodic).notes
        self.assertIn("replaces the rule's own period of 3", "\n".join(notes))

    def test_a_key_does_not_average_the_models_that_a_rule_keeps_apart(self):
        class Halfway(Average):
            variables, period = ("own",), 4

            def on_round_end(self, step, out):
                out.combine(self.own, self.x)

            def mixed(self, step, exchange, out):
                out.combine(self.x, (self.x, 0.5), (self.own, 0.5))

        plain, keyed = (quadratic({**CHURN, **keys}, rule=Halfway) for keys in ({}, {"algorithm.period": 4}))
        self.assertTrue(plain.steps.consensus_distance.equals(keyed.steps.consensus_distance))
        self.assertEqual(list(keyed.steps.set_index("step")["round"][[4, 6, 10, 16]]), [1, 2, 3, 5])

    def test_a_key_that_only_changes_the_traffic_says_so(self):
        keys = {"algorithm": {"kind": "local_sgd", "exact": True, "weights": "samples"}, "run.steps": 20}
        self.assertIn("apart from giving the rounds FedAvg's time", "\n".join(quadratic(keys).notes))

    def test_a_rule_with_a_server_step_is_told_of_private_parameters(self):
        class Server(Average):
            variables = {"momentum": "node"}

        keys = {"cluster.client_state.tensors": ["1.bias"]}
        self.assertIn("also act on the private 1.bias", "\n".join(run(keys, rule=Server).notes))
        self.assertNotIn("private", "\n".join(run(keys, rule=Average).notes))

    def test_a_sweep_may_replace_the_table_of_a_rule(self):
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            axes = {"algorithm": [{"period": 2}, {"period": 3}]}
            scenario = changed(QUADRATIC, {"run.rounds": 2})
            consim.sweep(scenario, rule=Average, axes=axes, output_dir=folder, progress=False)
            found = [consim.open_result(path).steps.step.iloc[-1] for path in pathlib.Path(folder).glob("*.h5")]
        self.assertEqual(sorted(found), [4, 6])

    def test_a_sweep_varies_the_keys_of_a_rule(self):
        with tempfile.TemporaryDirectory() as folder:
            scenario = changed(QUADRATIC, {"run.rounds": 4})
            consim.sweep(scenario, rule=Average, axes={"algorithm.period": [2, 3]}, output_dir=folder, progress=False)
            steps = [consim.open_result(one).attributes["steps_done"] for one in pathlib.Path(folder).rglob("*.h5")]
        self.assertEqual(sorted(steps), [8, 12])


class Length(unittest.TestCase):
    def test_rounds_count_periods_or_local_epochs(self):
        class Periodic(Average):
            period = 3

        for keys, arguments, length in (
            ({"algorithm": {"kind": "diloco", "period": 7}}, {}, 7),
            ({"algorithm": {"kind": "fedavg", "local_epochs": 2}, "workload.steps_per_epoch": 5}, {}, 10),
            ({}, {"rule": Periodic}, 3),
            ({}, {}, 1),
        ):
            with self.subTest(length):
                result = quadratic({**keys, "run": {"rounds": 5, "evaluate_every_rounds": 2}}, **arguments)
                self.assertEqual(list(result.evaluations.step), [0, 2 * length, 4 * length, 5 * length])
                self.assertEqual(list(result.evaluations["round"]), [0, 2, 4, 5])
                again = consim.run(result, **arguments)
                self.assertEqual(again.summary["trajectory_hash"], result.summary["trajectory_hash"])

    def test_an_override_replaces_another_unit(self):
        keys = {"algorithm": {"kind": "diloco", "period": 7}}
        in_steps = quadratic({**keys, "run.rounds": 5}, set={"run.steps": 9})
        self.assertEqual(list(in_steps.evaluations.step), [0, 9])
        in_rounds = quadratic({**keys, "run.steps": 9}, set={"run.rounds": 2})
        self.assertEqual(list(in_rounds.evaluations.step), [0, 7, 14])
        with self.assertRaisesRegex(consim.InputError, "run.rounds.*can't be combined with run.steps"):
            quadratic({**keys, "run": {"steps": 9, "rounds": 2}})

    def test_rounds_of_different_lengths_cannot_be_counted(self):
        phases = [{"until": 0.5, "algorithm": {"kind": "diloco", "period": 4}}, {"algorithm": {"kind": "dsgd"}}]
        with self.assertRaisesRegex(consim.InputError, "run.rounds.*rounds of 1 steps at step 8"):
            quadratic({"phase": phases, "run.rounds": 4})

    def test_a_finished_run_is_extended_by_rounds(self):
        keys = {"algorithm": {"kind": "diloco", "period": 3}, "output.extendable": True}
        with tempfile.TemporaryDirectory() as folder:
            for rounds in (4, 6):
                result = quadratic({**keys, "run.rounds": rounds}, output=f"{folder}/a.h5", resume=True)
            whole = quadratic({**keys, "run.rounds": 6})
            self.assertTrue(result.evaluations.train_loss.equals(whole.evaluations.train_loss))


class Participants(unittest.TestCase):
    def test_the_given_clients_take_part_and_the_list_repeats(self):
        result = run({"run.rounds": 7}, rule=Average)
        self.assertEqual(result.sampled_clients().values.tolist(), (COHORTS * 2)[:7])

    def test_invalid_lists_are_rejected(self):
        for given, cause in (([[0]], "1 clients for 2 nodes"), ([[1, 1]], "client 1 twice"), ([[0, 5]], "no client 5")):
            with self.subTest(cause), self.assertRaisesRegex(consim.InputError, f"participants.*{cause}"):
                run({"cluster.participants": given}, rule=Average)

    def test_a_last_batch_that_the_model_rejects_names_the_client_and_drop_last(self):
        shards = [[*shard] for shard in federation.SHARDS]
        shards[4].pop()
        with self.assertRaisesRegex(consim.InputError, "drop_last: client 4 has 5 samples, so in round 2"):
            run(model=NORMED, rule=Average, partition=shards)
        for keys, model in (({"algorithm.drop_last": True}, NORMED), ({"run.rounds": 2}, NORMED), ({}, MODEL)):
            self.assertEqual(run(keys, model=model, rule=Average, partition=shards).status, "complete")


class Visibility(unittest.TestCase):
    def test_a_rule_sees_its_client_and_the_edges_of_each_round(self):
        seen = []

        class Watcher(Average):
            def on_round_start(self, step, out):
                self._log("start", step)

            def adapt(self, step, out):
                self._log("adapt", step)
                out.apply()

            def on_round_end(self, step, out):
                self._log("end", step)

            def _log(self, hook, step):
                shares = {one.client: one.share for one in step.participants}
                facts = step.client, step.samples, step.round_steps, step.clients, step.share, shares
                seen.append((step.node, hook, step.round, step.round_step, facts))

        run(rule=Watcher)
        for node in range(2):
            expected = []
            for number, cohort in enumerate(COHORTS):
                client, shares = cohort[node], {i: SIZES[i] / sum(SIZES[j] for j in cohort) for i in cohort}
                facts = client, SIZES[client], STEPS[client], len(SIZES), shares[client], shares
                calls = [("start", 0), *(("adapt", k) for k in range(STEPS[client])), ("end", STEPS[client] - 1)]
                expected += [(node, hook, number, k, facts) for hook, k in calls]
            self.assertEqual([one for one in seen if one[0] == node][-len(expected) :], expected)

    def test_a_step_sees_its_round(self):
        seen, evaluated = {}, set()

        def step(model, batch, context):
            if model.training:
                seen[context.client, context.step] = (
                    context.round,
                    context.round_step,
                    context.round_steps,
                    context.samples,
                )
            elif context.client is None:
                evaluated.add((context.round, context.round_step))
            return F.cross_entropy(model(batch[0]), batch[1])

        run(step=step, rule=Average)
        for number, cohort in enumerate(COHORTS):
            for client in cohort:
                own = [one for (i, _), one in sorted(seen.items()) if i == client and one[0] == number]
                self.assertEqual(own, [(number, k, STEPS[client], SIZES[client]) for k in range(STEPS[client])])
        self.assertEqual(evaluated, {(number, None) for number in range(len(COHORTS) + 1)})

    def test_the_hooks_of_a_model_may_change_its_parameters(self):
        class Clipped(nn.Sequential):
            def on_round_start(self, context):
                self[1].bias.add_(0.1 * context.round)
                self.start = vector(self)

            def on_round_end(self, context):
                nn.utils.vector_to_parameters(
                    self.start + (vector(self) - self.start).clamp(-0.02, 0.02), self.parameters()
                )

        batches, x = batches_of(), vector(MODEL)
        for number, cohort in enumerate(COHORTS):
            x[-3:] += 0.1 * number
            moved = {i: vector(trained(with_vector(MODEL, x), batches[number, i])) - x for i in cohort}
            x = x + mean({i: one.clamp(-0.02, 0.02) for i, one in moved.items()})
        sgd = {"optimizer": lambda model: torch.optim.SGD(model.parameters(), federation.RATE)}
        for arguments in ({}, DEVICE, sgd, {"threads": None, "processes": 2}):
            with self.subTest([*arguments]):
                result = run({"algorithm.kind": "fedavg"}, model=Clipped(*MODEL), **arguments)
                assert_state(result.state_dict(), with_vector(MODEL, x).state_dict())

    def test_a_misspelled_hook_is_rejected(self):
        def having(name, method=lambda self, context: None, base=nn.Sequential):
            return type("Own", (base,), {name: method})

        for text, arguments in {
            "on_round_begin; did you mean on_round_start": {"model": having("on_round_begin")(*MODEL)},
            "on_rond_end; did you mean on_round_end": {"model": having("on_rond_end", lambda self: None)(*MODEL)},
            "after_round; did you mean on_round_end": {"model": nn.Sequential(having("after_round")(*MODEL))},
            "end_round; did you mean on_round_end": {"loss": having("end_round", base=nn.CrossEntropyLoss)()},
            "on_round_end has no parameter": {"model": having("on_round_end", lambda self: None)(*MODEL)},
            "begin_round is never called": {"rule": having("begin_round", base=Average)},
        }.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(**{"rule": Average, **arguments})

    def test_hooks_that_cannot_run_are_reported(self):
        class Hooked(nn.Sequential):
            def on_round_end(self, context):
                pass

        notes = "\n".join(run({"algorithm.kind": "fedavg", "algorithm.quorum": 0.5}, model=Hooked(*MODEL)).notes)
        self.assertIn("never ends its round", notes)
        keys = {"algorithm": {"kind": "ad_psgd"}, "cluster": {}, "topology.nodes": len(SIZES), "run": {"steps": 4}}
        with self.assertRaisesRegex(consim.InputError, "no rounds for the model's on_round_start"):
            run(keys, model=Hooked(*MODEL))

    def test_the_memory_rehearsal_gives_every_node_a_share(self):
        class Dividing(Average):
            def on_round_end(self, step, out):
                out.combine(self.x, (self.x, 1 / (step.share * len(step.participants))))

        with tempfile.TemporaryDirectory() as folder:
            self.assertEqual(quadratic({**CHURN, "run.scratch": folder}, rule=Dividing).status, "complete")

    def test_a_later_evaluation_sees_the_last_round(self):
        def step(model, batch, context):
            ramp = context.round_step / (context.round_steps - 1) if model.training else 1
            return F.cross_entropy(model(batch[0]), batch[1]) * (ramp + context.round)

        result, data = run(step=step, rule=Average), (federation.X, federation.Y)
        scores = consim.evaluate(result, model=MODEL, step=step, train=data, test=data, threads=1)
        self.assertAlmostEqual(scores["test_loss"], result.evaluations.test_loss.iloc[-1], places=5)  # float32

    def test_an_optimizer_that_reads_the_round_must_be_fresh(self):
        def optimizer(model, context):
            return torch.optim.SGD(model.parameters(), 0.05 * 0.5**context.round)

        def notes(state):
            keys = {"algorithm.optimizer_state": state, "optimizer": {}}
            return "\n".join(run(keys, rule=Average, optimizer=optimizer).notes)

        self.assertNotRegex(notes("fresh"), "inherits|context.round")
        for state in ("client", "node"):
            self.assertRaisesRegex(consim.InputError, "reads context.round", notes, state)
