"""Scenarios that are a function of a seed: short, and valid whatever is drawn."""

STATIC = [
    'family = "ring"', 'family = "path"', 'family = "star"', 'family = "complete"', 'family = "hypercube"',
    'family = "exponential"', 'family = "binary_tree"',
    'family = "random_regular", degree = 3', 'family = "watts_strogatz", neighbours = 2, rewire = 0.2',
    'family = "barabasi_albert", attachments = 2', 'family = "ring", mixing = "lazy_metropolis"',
]
CHANGING = [
    'family = "one_peer_exponential"', 'family = "one_peer_hypercube"', 'family = "bipartite_exponential"',
    'family = "random_matching"', 'family = "epidemic", degree = 2', 'family = "base"', 'family = "equidyn"',
    'family = "exponential", directed = true', 'family = "equistatic", shifts = 2',
]
ALTERNATING = 'family = "alternating", graphs = ["ring:n={n}", "star:n={n}", "random_matching:n={n},seed=3"]'

CONTROLS = [
    '{ kind = "target", distance = 3.0 }',
    '{ kind = "target", distance = 3.0, estimator = "sketch" }',
    '{ kind = "target", distance = 3.0, estimator = { kind = "theta", every = 2 } }',
    '{ kind = "schedule", epochs = [0, 5], distances = [9.0, 2.0] }',
    '{ kind = "adaptive", fraction = 0.7 }',
    '{ kind = "critical", fraction = 2.0 }',
    '{ kind = "budget", bytes = "500 kB" }',
    '{ kind = "fraction_of_max", fraction = 0.6, reference = "pilot" }',
]

JITTERS = [
    '{ kind = "none" }', '{ kind = "lognormal", sigma = 0.3 }', '{ kind = "exponential" }',
    '{ kind = "shifted_exponential", shift = 0.2 }', '{ kind = "pareto", shape = 2.5 }', '{ kind = "uniform" }',
]
NETWORKS = [
    '{ link = "ethernet-1g" }', '{ link = "wan", sharing = "none" }', '{ link = "nvlink2", overhead = "5 us" }',
    '{ link = "ethernet-10g", sharing = "flows" }',
    '{ link = "aws-tcp-25g", sharing = "flows", fabric = { kind = "fat_tree", hosts_per_switch = 3, oversubscription = 2.0 } }',
    '{ latency = "30 us", bandwidth = "10 Gbit/s" }', '{ latency = "0 s", bandwidth = "1 Gbit/s", sharing = "none" }',
]
OUTAGES = ['{ kind = "none" }', '{ kind = "random", every = "100 ms", duration = "30 ms" }',
           '{ kind = "scheduled", list = [{ node = 1, from = "10 ms", to = "40 ms" }] }']
LOSSES = ['{ probability = 0.0 }', '{ probability = 0.1, timeout = "2 ms" }']
PARTITIONS = [
    '{ kind = "iid" }', '{ kind = "iid", reshuffled = false }', '{ kind = "dirichlet", alpha = 0.5 }',
    '{ kind = "by_label", classes_per_node = 5 }', '{ kind = "shards" }', '{ kind = "unequal", alpha = 1.0 }',
    '{ kind = "dirichlet_by_class", alpha = 1.0 }',
]
MODELS = ['{ name = "mlp", hidden = [16] }', '{ name = "resnet8", width = 2 }',
          '{ name = "resnet8", width = 2, norm = "group" }']


def topology(draw, nodes):
    text = draw.choice([*STATIC, *CHANGING, ALTERNATING])
    if text == ALTERNATING:
        return f"{{ {text.format(n=nodes)} }}"
    return f"{{ {text}, nodes = {nodes} }}"


RULES = [
    'kind = "gradient_tracking", form = "adapt_then_combine"', 'kind = "gradient_tracking"',
    'kind = "local_sgd", period = 3', 'kind = "local_sgd", period = 1', 'kind = "gossip_pga", period = 3',
    'kind = "sgp"', 'kind = "slowmo", period = 4',
]
AGGREGATIONS = ['"trimmed_mean"', '"median"', '"clipping"']
COMPRESSIONS = ['"top_k"', '{ kind = "random_k", fraction = 0.2 }', '"sign"', '"quantized"']
EXACT_RULES = ['kind = "allreduce"', 'kind = "allreduce", average = "gradients"', 'kind = "diloco", period = 5',
               'kind = "slowmo", period = 1, base = "local_sgd"', 'kind = "noloco", period = 3']


def algorithm(draw):
    if draw.random() < 0.2:
        return f"{{ {draw.choice(EXACT_RULES)} }}"
    if draw.random() < 0.1:
        return f'{{ kind = "deepsqueeze", compression = {draw.choice(COMPRESSIONS)} }}'
    if draw.random() < 0.1:
        return f'{{ kind = "robust_dsgd", aggregation = {draw.choice(AGGREGATIONS)} }}'
    if draw.random() < 0.3:
        return f"{{ {draw.choice(RULES)}, gossip_rounds = {draw.randint(1, 2)} }}"
    order = draw.choice(["adapt_then_combine", "combine_then_adapt", "combine_then_compute"])
    scale = draw.choice(["1.0", "0.6", "{ from_epoch = 3, minimum = 0.3 }"])
    return f'{{ order = "{order}", gossip_rounds = {draw.randint(1, 3)}, mixing_scale = {scale} }}'


def controlled(draw):
    """Control of the graphs that `controllable` gives."""
    return f"{{ control = {draw.choice(CONTROLS)} }}"


def controllable(draw, nodes):
    """A graph on which every control can reach its target."""
    family = draw.choice(["ring", "star", "hypercube"])
    return f'{{ family = "{family}", nodes = {nodes} }}'


def optimizer(draw):
    momentum = draw.choice([0.0, 0.5, 0.9])
    nesterov = "true" if momentum > 0 and draw.random() < 0.5 else "false"
    rate = draw.choice(["0.02", "{ peak = 0.03, warmup_epochs = 2, decay_at = [0.5, 0.75] }"])
    return f"momentum = {momentum}\nnesterov = {nesterov}\nweight_decay = {draw.choice([0, 1e-4])}\nlearning_rate = {rate}"


def cluster(draw, losses=LOSSES):
    stragglers = draw.choice(['{ kind = "none" }', '{ kind = "slowdown", fraction = 0.25, factor = 3.0 }'])
    network = draw.choice(NETWORKS).removesuffix(" }")
    return (f'step_time = "{draw.choice([1, 10])} ms"\njitter = {draw.choice(JITTERS)}\nstragglers = {stragglers}\n'
            f"outages = {draw.choice(OUTAGES)}\nnetwork = {network}, loss = {draw.choice(losses)} }}")


def phases(draw, nodes, with_control):
    """None, or two or three that differ in who talks to whom, how, and with which optimizer."""
    ends = draw.choice([[], [], [0.5], [0.3, 0.7]])
    text = ""
    for end in [*ends, 1.0] if ends else []:
        text += f"\n[[phase]]\nuntil = {end}\n"
        if with_control and draw.random() < 0.5:
            text += f"algorithm = {controlled(draw)}\n"
        elif not with_control:
            text += f"algorithm = {algorithm(draw)}\ntopology = {topology(draw, nodes)}\n"
        if draw.random() < 0.4:
            text += f"optimizer = {{ momentum = {draw.choice([0.0, 0.3])}, nesterov = false, learning_rate_factor = 0.5 }}\n"
    return text


def quadratic(draw):
    return (f'dataset = "quadratic"\ndimension = {draw.choice([500, 2000])}\nheterogeneity = 1.0\n'
            f"initial = {draw.choice([0.0, 0.5])}\nsteps_per_epoch = {draw.choice([20, 50])}")


def pictures(draw):
    return (f'dataset = "synthetic_images"\ntrain_samples = 256\ntest_samples = 50\nheight = 8\nwidth = 8\n'
            f"model = {draw.choice(MODELS)}\nbatch_size = 8\npartition = {draw.choice(PARTITIONS)}\n"
            f"augment = {draw.choice(['true', 'false'])}")


def unequal_shards(draw):
    return (f'dataset = "digits"\nmodel = {MODELS[0]}\nbatch_size = 8\n'
            f'partition = {{ kind = "unequal", alpha = {draw.choice([0.5, 5.0])} }}')


CHURN = ['members = { kind = "random", late = 0.25, leaving = 0.25 }']
CLIENTS = ["clients = 24"]
ATTACKS = [f'attackers = {{ kind = "{kind}", fraction = 0.25 }}' for kind in ("sign_flipping", "stale", "mimic", "ipm")]
DROPS = [f'{{ kind = "{kind}", probability = 0.3, timeout = "2 ms" }}' for kind in ("messages", "links")]
GOSSIPS = ['kind = "dsgd"', 'kind = "dsgd", order = "combine_then_adapt"', 'kind = "gossip_pga", period = 3']
AVERAGES = ['kind = "fedavg", period = 4', 'kind = "streaming_diloco", period = 6, fragments = 2, delay = 1']
QUORUMS = [f'kind = "{kind}", period = 4, quorum = 0.7, grace = "{grace} ms"'
           for kind in ("fedavg", "diloco") for grace in (0, 3)]
EPOCHS = [f'kind = "fedavg", local_epochs = {epochs}, weights = "samples", optimizer_state = "{state}"'
          for epochs in (1, 2) for state in ("fresh", "client")]
ROUNDS = [f'{rule}, {length}, weights = "samples", optimizer_state = "{state}"'
          for rule in ('kind = "local_sgd"', 'kind = "local_sgd", exact = true', 'kind = "diloco"')
          for length in ("local_epochs = 1", "period = 3") for state in ("fresh", "client")]
PRIVATE = ['client_state = { tensors = ["*.bias"] }']
ASYNCHRONOUS = ['kind = "gossip_learning"', 'kind = "decoupled_diloco", period = 4, fragments = 2, quorum = 0.5']
TARGETS = [f"control = {control}" for control in CONTROLS
           if not any(word in control for word in ("estimator", "budget", "pilot"))]

# Scenarios have these only on request, so that those of a seed stay the same. Each is a list of algorithms, a list of
# message losses, and lists of further lines for [cluster]; one entry is drawn from each list.
FEATURES = {
    "churn": (GOSSIPS + AVERAGES + QUORUMS, LOSSES, CHURN),
    "clients": (GOSSIPS + AVERAGES + QUORUMS, LOSSES + DROPS, CLIENTS),
    "quorum": (QUORUMS + ASYNCHRONOUS, LOSSES),
    "pairs": (['kind = "ad_psgd"'], LOSSES[:1]),
    "byzantine": (GOSSIPS + AVERAGES, LOSSES, ATTACKS),
    "churn_with_loss": (GOSSIPS + AVERAGES, DROPS, CHURN),
    "byzantine_clients": (GOSSIPS + AVERAGES + QUORUMS + TARGETS, LOSSES, ATTACKS, CLIENTS),
    "byzantine_control": (TARGETS, LOSSES, ATTACKS),
    "fragments": (['kind = "shatter", fragments = 3, random_fragments = true',
                   'kind = "divshare", fragments = 3, random_fragments = true, drop_stale = true',
                   'kind = "decoupled_diloco", period = 4, fragments = 2, radial_average = true'], LOSSES),
    "local_epochs": (EPOCHS + ['kind = "fedavg", local_epochs = 1, quorum = 0.7'], LOSSES, ["", *CLIENTS]),
    "client_state": (EPOCHS + AVERAGES[:1], LOSSES, CLIENTS, PRIVATE),
    "rounds": (ROUNDS, LOSSES, ["", *CLIENTS]),
}
NEED_SHARDS = ("local_epochs", "client_state", "rounds")


def with_feature(draw, feature):
    """Returns the algorithm and the [cluster] table of a scenario with one of FEATURES."""
    algorithms, losses, *lines = FEATURES[feature]
    return f"{{ {draw.choice(algorithms)} }}", "\n".join([cluster(draw, losses), *map(draw.choice, lines)])


def random_scenario(draw, with_pictures, feature=None):
    """The text of a scenario that runs for about a second."""
    if feature in NEED_SHARDS and not with_pictures:
        feature = None
    nodes = draw.choice([4, 8, 16])
    trains = with_pictures and not feature and draw.random() < 0.2
    workload = unequal_shards if feature in NEED_SHARDS else pictures if trains else quadratic
    with_control = draw.random() < 0.3
    graph = controllable(draw, nodes) if with_control or feature else topology(draw, nodes)
    epochs = draw.randint(3, 5) if trains else draw.randint(10, 30)
    evaluate = draw.choice([0, 1, 2, 5])
    stop = draw.choice(['{ }', '{ }', '{ simulated_time = "300 ms" }']) if evaluate > 0 else "{ }"
    seed = draw.randrange(1 << 31)
    if feature:
        rule, machines = with_feature(draw, feature)
    else:
        rule, machines = controlled(draw) if with_control else algorithm(draw), cluster(draw)
    no_estimates = any(word in rule for word in ["ad_psgd", "gossip_learning", "divshare", "decoupled_diloco", "local_epochs"])
    return f"""schema = 1
name = "stress"
seed = {seed}
topology = {graph}
algorithm = {rule}

[cluster]
{machines}

[workload]
{workload(draw)}

[optimizer]
{optimizer(draw)}

[run]
epochs = {epochs}
record_every_steps = {draw.choice([1, 1, 3, 10])}
evaluate_every_epochs = {evaluate}
stop_when = {stop}
checkpoint_every_epochs = {draw.choice([0, 1, 1, 2, 5])}
evaluate_local_models = "{draw.choice(["never", "end", "always"])}"
estimates = "{draw.choice(["control", "control" if no_estimates else "always"])}"

[output]
models = "{draw.choice(["none", "averaged", "all"])}"
{"" if feature else phases(draw, nodes, with_control)}"""
