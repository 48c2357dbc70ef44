"""consim.Protocol: equality with built-in algorithms, costs by hand, servers, and the errors of mistakes."""

import collections
import warnings

import h5py
import numpy
import protocols
import pytest
import torch
import torch.nn.functional as F

import consim

SIZE, LATENCY, STEP = 8 * 16, 1e-3, 1e-2  # a model of 16 doubles; a byte takes 1 ns
SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic", "dimension": 16, "heterogeneity": 1.0},
    "cluster": {
        "step_time": "10 ms",
        "network": {"sharing": "none", "latency": "1 ms", "bandwidth": "1 GB/s", "collective": "ring"},
    },
    "run": {"steps": 20},
}
UNEVEN = {
    "topology": {"family": "ring", "nodes": 6},
    "cluster.step_time": ["10 ms", "3 ms", "25 ms", "7 ms", "11 ms", "4 ms"],
    "cluster.jitter": {"kind": "pareto", "shape": 3},
    "cluster.network.sharing": "nic",
    "cluster.network.collective": "nccl",
    "cluster.message_size": "2 MB",
    "optimizer.momentum": 0.5,
    "run.steps": 40,
}
X = torch.randn(96, 4, generator=torch.Generator().manual_seed(0))
ROWS = numpy.eye(6)
DATA = X, X[:, :3].argmax(1)


def run(rule=None, keys=None, **arguments):
    return consim.run(SCENARIO, rule=rule, set=keys or {}, **arguments)


def protocol(base=consim.Protocol, **members):
    return type("Mine", (base,), members)


class Alone(consim.Protocol):
    def on_idle(self, node, out):
        out.compute()

    def on_message(self, node, message, out):
        pass


def task(model=None):
    torch.manual_seed(0)
    model = model or torch.nn.Linear(4, 3)
    scenario = {"topology": {"family": "ring", "nodes": 4}, "workload": {"batch_size": 8}, "run": {"epochs": 2}}
    return {"scenario": scenario, "model": model, "loss": F.cross_entropy, "train": DATA, "test": DATA}


@pytest.mark.filterwarnings("ignore::consim.ConsimWarning")
@pytest.mark.parametrize(("kind", "rule"), [("ad_psgd", protocols.AdPsgd), ("swift", protocols.Swift)])
@pytest.mark.parametrize(
    "more",
    [
        {},
        {"cluster.network.sharing": "flows", "cluster.network.overhead": "1 ms"},
        {"cluster.outages": {"kind": "random", "every": "100 ms", "duration": "20 ms"}},
        {"run.timing_only": True},
    ],
)
def test_a_protocol_equals_the_built_in_algorithm_bitwise(kind, rule, more):
    built_in, own = run(None, {**UNEVEN, **more, "algorithm.kind": kind}), run(rule, {**UNEVEN, **more}, threads=3)
    assert own.summary["trajectory_hash"] == built_in.summary["trajectory_hash"]
    for name in ("steps", "evaluations", "nodes", "critical_path", "timeline", "links"):
        assert own.table(name).equals(built_in.table(name)), name


def test_ad_psgd_equals_the_built_in_one_with_a_custom_model_and_optimizer():
    model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.BatchNorm1d(8), torch.nn.Linear(8, 3))
    work = {**task(model), "optimizer": lambda model: torch.optim.Adam(model.parameters(), 0.01)}
    built_in, own = consim.run(**work, set={"algorithm.kind": "ad_psgd"}), consim.run(**work, rule=protocols.AdPsgd)
    assert own.evaluations.equals(built_in.evaluations)
    torch.testing.assert_close(own.state_dict(), built_in.state_dict(), rtol=0, atol=0)


@pytest.mark.parametrize(
    ("send", "size"),
    [
        (lambda self, out: out.send(1), SIZE),
        (lambda self, out: out.send(1, [self.x, self.spare], fragments=4), SIZE // 2),
        (lambda self, out: out.send(1, [], "a label"), 0),
        (lambda self, out: out.send(1, [], {"name": [1.5, (True, None)], numpy.int64(3): 4}), 4 * 8),
        (lambda self, out: out.send(2, self.half), SIZE // 2),  # not a neighbor
    ],
)
def test_a_message_costs_its_variables_and_numbers(send, size):
    arrivals = []
    rule = protocol(
        Alone,
        variables={"spare": None, "half": {"kind": "declared", "ratio": 0.5}},
        on_start=lambda self, node, out: send(self, out) if node.index == 0 else None,
        on_message=lambda self, node, message, out: arrivals.append(node.time),
    )
    assert run(rule).steps.bytes_sent.iloc[-1] == size
    assert arrivals == [pytest.approx(LATENCY + size * 1e-9, abs=1e-12)]


def test_a_message_has_the_values_and_info_at_the_time_of_sending_and_is_free_to_its_sender():
    seen = []

    class Later(Alone):
        def on_start(self, node, out):
            info = [node.index]
            out.call(lambda step, x: x.fill_(step.node + 1), writes=[self.x])
            out.send(node.index, info=info)
            out.zero(self.x)
            info.append("later")

        def on_message(self, node, message, out):
            total = out.value(lambda step, own, sent: (own.sum(), sent.sum()), [self.x, message.term(self.x)])
            seen.append((out.value(lambda step: node.time), message.sender, message.info, total))

    assert run(Later).steps.bytes_sent.iloc[-1] == 0
    assert seen == [(0, i, [i], (0, 16 * (i + 1))) for i in range(4)]


def test_a_value_can_read_the_gradient():
    differences = []

    class Check(Alone):
        def on_gradient(self, node, out):
            before, gradient = out.value(lambda step, *both: both, [self.x, self.gradient])
            out.apply()
            after = out.value(lambda step, x: x, [self.x])
            differences.append(numpy.subtract(before, after) - node.learning_rate * numpy.array(gradient))

    assert run(Check).summary["trajectory_hash"] == run(Alone).summary["trajectory_hash"]
    assert len(differences) == 80 and numpy.abs(differences).max() < 1e-14  # one rounding of a double


@pytest.mark.parametrize("server", [0, 2])
def test_servers_get_no_data_and_an_epoch_is_one_pass(server):
    result = consim.run(**task(), rule=protocols.AsyncSgd(server), set={"output.models": "all"})
    assert result.notes == []
    steps = result.table("nodes").steps
    assert steps[server] == 0 and steps.sum() * 8 == 2 * len(X)
    torch.testing.assert_close(result.state_dict(), result.state_dict(node=server), rtol=0, atol=0)
    scores = consim.evaluate(result, **{key: one for key, one in task().items() if key != "scenario"})
    assert scores["test_loss"] == pytest.approx(result.evaluations.test_loss.iloc[-1], rel=1e-6)
    keys = {"workload.partition": {"kind": "dirichlet", "alpha": 10.0}}
    skewed = consim.run(**task(), rule=protocols.AsyncSgd(server), set=keys)
    with h5py.File(skewed.path) as file:
        assert set(file["samples/node_of_sample"][:]) == set(range(4)) - {server}


class FedAvg(consim.Protocol):
    servers = evaluated_nodes = [0]

    def on_start(self, node, out):
        node.state["models"] = []
        out.send(range(1, node.nodes) if node.is_server else [])

    def on_gradient(self, node, out):
        out.apply()
        out.compute() if (node.steps + 1) % 3 else out.send(0, info=node.samples)

    def on_message(self, node, message, out):
        if not node.is_server:
            out.combine(self.x, message.term(self.x))
            return out.compute()
        (models := node.state["models"]).append(message)
        if len(models) == node.nodes - 1:
            out.combine(self.x, *((one.term(self.x), one.info / len(X)) for one in models))
            self.on_start(node, out)


def test_a_synchronous_server_has_the_evaluations_and_learning_rates_of_fedavg():
    work = {**task(), "train": list(zip(X.split([16, 32, 48]), DATA[1].split([16, 32, 48])))}
    keys = {
        "run": {"steps": 12, "evaluate_every_steps": 3},
        "optimizer.learning_rate": {"peak": 0.5, "warmup_steps": 9},
        "cluster.step_time": "10 ms",
    }
    fedavg = {"kind": "fedavg", "period": 3, "weights": "samples"}
    built_in = consim.run(**work, set={**keys, "topology": {"family": "complete", "nodes": 3}, "algorithm": fedavg})
    own = consim.run(**work, rule=FedAvg, set=keys)
    assert built_in.evaluations.test_loss.diff().max() < -0.01
    numpy.testing.assert_allclose(own.evaluations.test_loss, built_in.evaluations.test_loss, rtol=1e-5)  # float32


@pytest.mark.parametrize("seed", range(4))
def test_stragglers_and_byzantine_nodes_are_drawn_among_the_workers(seed):
    keys = {"seed": seed, "cluster.stragglers": {"kind": "slowdown", "fraction": 0.34, "factor": 3}}
    nodes = run(protocols.AsyncSgd(seed), keys).table("nodes").drop(seed)
    assert sorted((nodes.compute_seconds / nodes.steps / STEP).round()) == [1, 1, 3]
    result = run(protocols.AsyncSgd(seed), {"seed": seed, "cluster.attackers": {"kind": "noise", "fraction": 0.34}})
    with h5py.File(result.path) as file:
        assert numpy.isnan(file["node_evaluations/distance"][-1]).sum() == 2  # the server, and one worker


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("stragglers", {"kind": "nodes", "slow": {"2": 10}}, "node 2 is a server"),
        ("stragglers", {"kind": "slowdown", "fraction": 0.15, "factor": 3}, "0.15 of 3 nodes rounds to no node"),
        ("attackers", {"kind": "noise", "fraction": 0.15}, "0.15 of 3 nodes rounds to no node"),
    ],
)
def test_a_fault_that_selects_no_worker_is_rejected(key, value, message):
    with pytest.raises(consim.InputError, match=message):
        run(protocols.AsyncSgd(2), {f"cluster.{key}": value})


def test_a_list_of_shards_has_none_for_a_server():
    shards = list(zip(X.split(24), DATA[1].split(24)))
    assert consim.run(**{**task(), "train": shards[:3]}, rule=protocols.AsyncSgd).status == "complete"
    with pytest.raises(consim.InputError, match="servers of the protocol get no data"):
        consim.run(**{**task(), "train": shards}, rule=protocols.AsyncSgd)


def test_the_statistics_of_a_servers_model_are_recomputed():
    model = torch.nn.Sequential(torch.nn.BatchNorm1d(4, momentum=0.0), torch.nn.Linear(4, 3))
    work = {**task(model), "train": (X + 5, DATA[1])}
    mean = consim.run(**work, rule=protocols.AsyncSgd).state_dict()["0.running_mean"]
    torch.testing.assert_close(mean, X.mean(0) + 5, rtol=0, atol=0.3)  # of a sample of the inputs


def test_repeated_random_compressions_of_a_node_differ():
    masks = set()

    class Masks(Alone):
        variables = {"sparse": {"kind": "random_k", "fraction": 0.5}}

        def on_start(self, node, out):
            for _ in range(5 * (node.index == 0)):
                out.call(lambda step, row: row.fill_(1), writes=[self.sparse])
                out.compress(self.sparse)
                masks.add(tuple(out.value(lambda step, row: row != 0, [self.sparse])))

    run(Masks)
    assert len(masks) == 5  # there are 12,870


def test_choices_follow_their_weights():
    counts = collections.Counter()
    run(
        protocol(
            Alone, on_start=lambda self, node, out: counts.update(node.choice("abc", [1, 0, 3]) for _ in range(1000))
        )
    )
    assert counts["b"] == 0 and counts["a"] == pytest.approx(1000, abs=4 * 27.4)  # σ = √(4000 · 3/16)


class Hoarder(consim.Protocol):
    """Has every kind of state, with shared references, and draws numbers between its steps."""

    evaluated_nodes = [1, 2]

    def on_start(self, node, out):
        queue = collections.deque(maxlen=3)
        node.state.update(queue=queue, same=[queue], counts=numpy.zeros(6), by=collections.defaultdict(list))
        node.state["row"] = ROWS[node.index]
        node.state["scale"] = numpy.float32(0.1)

    def on_idle(self, node, out):
        out.send(node.choice(node.neighbors), info={"weight": node.random()})
        out.compute()

    def on_message(self, node, message, out):
        state = node.state
        state["same"][0].append(message)
        state["counts"][message.sender] += node.random()
        state["by"][message.sender].append(node.time)
        weight = state["scale"] * numpy.float32(state["queue"][0].info["weight"] / (1 + state["counts"].sum()))
        out.combine(self.x, (self.x, 1 - float(weight)), state["queue"][0].term(self.x, float(weight)))


class Interrupt(consim.Callback):
    def on_step(self, row):
        if row["step"] == 17:
            raise KeyboardInterrupt


def test_a_resumed_run_has_the_states_and_the_messages_of_the_nodes(tmp_path):
    keys = {**UNEVEN, "run.checkpoint_every_steps": 5, "cluster.network.loss": {"kind": "messages", "probability": 0.2}}
    with pytest.raises(KeyboardInterrupt):
        run(Hoarder, keys, output=tmp_path / "run.h5", callbacks=[Interrupt()])
    assert (tmp_path / "run.h5.checkpoint").exists()
    resumed, whole = run(Hoarder, keys, output=tmp_path / "run.h5", resume=True), run(Hoarder, keys)
    assert resumed.summary["trajectory_hash"] == whole.summary["trajectory_hash"]
    assert resumed.table("critical_path").equals(whole.table("critical_path"))


def test_a_deadlock_says_who_waits_for_whom():
    class Forgetful(protocols.AsyncSgd):
        def on_message(self, node, message, out):
            node.state.setdefault("queue", []).append(message)

    with pytest.raises(consim.InputError, match="Forgetful: deadlock") as caught:
        run(Forgetful)
    assert "node 3 has been waiting for node 0 to answer since 0.01 s; steps: 1" in str(caught.value)
    assert "node 0 has been waiting for any message since 0.0110001 s; steps: 0; messages kept: 3" in str(caught.value)
    with pytest.raises(consim.InputError, match="node 0 to answer.*messages lost: 1"):
        run(protocols.AsyncSgd, {"cluster.network.loss": {"kind": "messages", "probability": 0.5}})


def notes_of(rule, keys=None):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", consim.ConsimWarning)
        return "\n".join(run(rule, keys).notes)


def test_notes_report_idle_nodes_kept_messages_and_shared_attributes():
    assert notes_of(protocols.AsyncSgd) == ""
    undeclared = protocol(Alone, on_idle=lambda self, node, out: out.compute() if node.index else None)
    assert "the nodes [0] computed no gradient" in notes_of(undeclared)
    keeps = protocol(protocols.Swift, on_message=lambda self, node, one, out: node.state.update({-node.time: one}))
    keeps.on_gradient = consim.Protocol.on_gradient
    assert "keeps 108 messages" in notes_of(keeps, {"run.steps": 200})
    counts = protocol(Alone, on_start=lambda self, node, out: setattr(self, "last", node.index))
    assert "self.last" in notes_of(counts) and "node.state" in notes_of(counts)


@pytest.mark.parametrize("base", [Alone, consim.Rule])
def test_a_compressor_that_is_never_applied_gets_a_note(base):
    variables = {"used": {"kind": "sign"}, "unused": {"kind": "sign"}, "own": {"kind": "declared", "ratio": 0.5}}

    def update(self, where, out):
        out.apply()
        out.compress(self.used)

    rule = protocol(base, variables=variables, **{"on_gradient" if base is Alone else "adapt": update})
    notes = notes_of(rule, {"optimizer.momentum": 0.9})
    assert "unused has a compressor" in notes and notes.count("has a compressor") == 1


def test_a_variable_is_apart_from_the_optimizers_state_of_that_name():
    def update(self, node, out):
        out.apply()
        out.zero(self.momentum)

    keys, rule = {"optimizer.momentum": 0.9}, protocol(Alone, variables=("momentum",), on_gradient=update)
    assert run(rule, keys).steps.train_loss.equals(run(Alone, keys).steps.train_loss)
    # The variables of a rule are identified by name, so it can exchange that state.
    assert "momentum is the optimizer's state" in notes_of(protocol(consim.Rule, variables=("momentum",)), keys)


def starts(action):
    return protocol(Alone, variables=("spare",), on_start=action)


def steps(action):
    return protocol(Alone, on_gradient=action)


def generator(self, node, out):
    yield


def steal(self, node, message, out):
    out.combine(self.x, STOLEN.setdefault("message", message).term(self.x))


STOLEN = {}
MISTAKES = {
    "Mine: deadlock": protocol(),
    "on_start: node 0 calls out.compute.. while": starts(lambda self, node, out: (out.compute(), out.compute())),
    "on_idle: node 1 is a server": protocol(Alone, servers=[1]),
    "on_start: node 0 sends to node 4": starts(lambda self, node, out: out.send(4)),
    "on_start: node 0 sends to 1.5": starts(lambda self, node, out: out.send(1.5)),
    "on_start: node 0 lists the variable 'x'": starts(lambda self, node, out: out.send(1, ["x"])),
    "on_start: node 0 passes an info with a value of type Tensor": starts(lambda self, n, out: out.send(1, info=X)),
    "on_start: node 0 uses the gradient": starts(lambda self, node, out: (out.compute(), out.apply())),
    "out.compress got the variable self.spare": starts(lambda self, node, out: out.compress(self.spare)),
    "on_start: node 0 has nothing to choose": starts(lambda self, node, out: node.choice([])),
    "node.choice: found weights": starts(lambda self, node, out: node.choice([1, 2], [0, 0])),
    r"node.state\['peers'\] of node 0 holds a value of type set": starts(lambda s, n, out: n.state.update(peers={1})),
    "on_gradient: node 0 uses the gradient": steps(lambda self, node, out: (out.apply(), out.send(1, self.gradient))),
    "on_gradient: node 0 changes .* after out.compute": steps(lambda self, node, out: (out.compute(), out.apply())),
    "`out` or a draw": starts(lambda self, node, out: out.call(lambda step, x: out.zero(self.x), writes=[self.x])),
    "a draw of `node` is used outside": starts(lambda self, node, out: out.value(lambda step: node.random())),
    "is used outside of a hook": protocol(
        consim.Rule, adapt=lambda self, step, out: out.call(lambda step, x: out.apply(), writes=[self.x])
    ),
    "reads `node`, which has moved on": steps(lambda self, node, out: out.log("age", lambda step: node.time)),
    "a function of out.call or out.log reads": starts(
        lambda self, node, out: (out.call(lambda step, x: node.state.clear(), writes=[self.x]), out.value(id))
    ),
    "two arrays share memory": starts(lambda s, n, out: n.state.update(all=(W := numpy.eye(2)), row=W[0])),
    "on_message: node 0 reads more than the one of 4 fragments": protocol(
        on_start=lambda self, node, out: out.send(0, fragments=4),
        on_message=lambda self, node, message, out: out.combine(self.x, message.term(self.x)),
    ),
    "out.apply: .*copy a message's term": protocol(
        protocols.Swift, on_message=lambda self, node, message, out: out.apply(message.term(self.x))
    ),
    "on_message: missing": protocol(on_start=lambda self, node, out: out.send(0)),
    "on_message: node 1 uses a message that another": protocol(protocols.Swift, on_message=steal),
    "on_message: node 0 uses a variable that the message from node 1 doesn't": protocol(
        protocols.Swift, on_message=lambda self, node, message, out: message.term(self.gradient)
    ),
    r"on_idle: found .*expected a plain method on_idle\(self, node, out\)": protocol(on_idle=lambda self, node: None),
    "on_start: found .*plain method": protocol(on_start=generator),
    "servers: found 0": protocol(Alone, servers=0),
    "servers: found .0, 1, 2, 3.": protocol(Alone, servers=[0, 1, 2, 3]),
    "evaluated_nodes: found .4.": protocol(Alone, evaluated_nodes=[4]),
    "evaluated_variable: found 'y'": protocol(Alone, variables=("y",), evaluated_variable="y"),
    "evaluated_variable: node 0 hasn't written": protocol(
        Alone, variables=("y",), evaluated_variable="y", evaluated_nodes=[0]
    ),
    "variables: found 'y'": protocol(Alone, variables="y"),
    "variables: found .*distinct": protocol(Alone, variables=("servers",)),
    "variables: found .*compressor": protocol(Alone, variables={"y": "client"}),
    "out.send: is available only in the hooks of a consim.Protocol": protocol(
        consim.Rule, adapt=lambda self, step, out: out.send(1)
    ),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_named(message):
    with pytest.raises(consim.InputError, match=message):
        run(MISTAKES[message])


@pytest.mark.parametrize("name", ["on_receive", "adapt", "on_gradients", "onmessage"])
def test_a_method_that_would_never_be_called_is_rejected(name):
    with pytest.raises(consim.InputError, match=f"Mine.{name}: unknown method"):
        protocol(**{name: lambda self, node, out: None})


@pytest.mark.parametrize("name", ["server", "evaluated_node", "needs", "period"])
def test_an_attribute_that_nothing_reads_is_rejected(name):
    with pytest.raises(consim.InputError, match=f"Mine.{name}: unknown attribute"):
        protocol(**{name: [0]})
    protocol(
        server=0, period=2, on_start=lambda self, node, out: [out.send(self.server, info=self.period) for _ in "a"]
    )


def test_a_server_has_no_labels_to_flip():
    with pytest.raises(consim.InputError, match="node 0 is a server, which has no labels"):
        consim.run(
            **task(), rule=protocols.AsyncSgd, set={"cluster.attackers": {"kind": "label_flipping", "nodes": [0]}}
        )


def test_messages_that_never_lead_to_a_gradient_end_the_run():
    def echo(self, node, *rest):
        rest[-1].send(node.index, [])

    with pytest.raises(consim.InputError, match="would never end"):
        run(protocol(on_start=echo, on_message=echo), {"run.timing_only": True})


@pytest.mark.parametrize(
    "keys",
    [
        {"algorithm.gossip_rounds": 2},
        {"algorithm.mixing_scale": 0.5},
        {"algorithm.control": {"kind": "target", "distance": 0.1}},
        {"algorithm.period": 2},
        {"cluster.clients": 8},
        {"cluster.members": {"kind": "scheduled", "list": [{"node": 1, "until": 5}]}},
        {"run.estimates": "always"},
        {"topology.family": "one_peer_exponential"},
        {"phase": [{"until": 0.5}, {}]},
    ],
)
def test_keys_that_need_synchronous_steps_are_rejected(keys):
    with pytest.raises(consim.InputError, match="Alone"):
        run(Alone, keys)


def test_a_timing_only_run_has_no_values():
    with pytest.raises(consim.InputError, match="on_start: node 0 calls out.value"):
        run(starts(lambda self, node, out: out.value(lambda step: 1)), {"run.timing_only": True})


@pytest.mark.filterwarnings("ignore:model. all seeds start")
def test_a_comparison_times_a_protocol_as_it_runs_alone(tmp_path):
    work = task()
    work["scenario"] |= {"cluster": SCENARIO["cluster"], "run": {"steps": 16}}
    quick = {"output_dir": tmp_path, "complete": True, "rates": [0.5], "lengths": [1, 2], "tolerance": "20%"}
    answer = consim.compare(**work, arms={"server": {"rule": protocols.AsyncSgd}}, **quick)
    mine = answer.table.loc["server"]
    keys = {"run.steps": int(mine.schedule_steps), "optimizer.learning_rate": 0.5}
    alone = consim.run(**work, rule=protocols.AsyncSgd, set=keys).steps.iloc[int(mine.steps) - 1]
    # A server's model needs no final average, and times are rounded once.
    assert (mine.seconds, mine.bytes_sent) == (pytest.approx(alone.simulated_time, rel=1e-12), alone.bytes_sent)
