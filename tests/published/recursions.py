"""Algorithms as their publications print them, as recursions of n × d matrices: row i is node i.

Nothing of this knows messages or time. A recursion is a generator that gives X after each step. It gets a `Problem`,
whose nodes minimise f_i(x) = h/2 ‖x − b_i‖², and the algorithm's numbers by the names of their keys in a scenario.
"""

import dataclasses
import itertools

import numpy as np


@dataclasses.dataclass
class Problem:
    rates: np.ndarray  # learning rate of each step
    minima: np.ndarray  # b
    start: np.ndarray  # X_0
    graphs: list  # W_0, W_1, … of a period
    curvature: float = 1.0
    weight_decay: float = 0.0
    momentum: float = 0.0
    nesterov: bool = False
    rounds: int = 1  # of gossip in a step
    fragments: np.ndarray = None  # the random fragment of each column

    def gradient(self, x):
        return self.curvature * (x - self.minima) + self.weight_decay * x

    def mixings(self):
        """The product of W of each gossiping step."""
        graphs = itertools.cycle(self.graphs)
        while True:
            w = np.eye(len(self.start))
            for _ in range(self.rounds):
                w = next(graphs) @ w
            yield w

    def rate(self, done):
        """Where nodes don't wait: a step of the run is as many of the nodes' as there are nodes."""
        return self.rates[min(done // len(self.start), len(self.rates) - 1)]

    def directions(self):
        """What SGD with momentum makes of a gradient."""
        velocity = 0

        def direction(gradient):
            nonlocal velocity
            velocity = self.momentum * velocity + gradient
            return gradient + self.momentum * velocity if self.nesterov else velocity

        return direction


def mean(x):
    """The same for all nodes."""
    return np.tile(x.mean(axis=0), (len(x), 1))


def dsgd(p, order="adapt_then_combine"):
    x, step, mixings = p.start, p.directions(), p.mixings()
    for rate in p.rates:
        w = next(mixings)
        if order == "adapt_then_combine":
            x = w @ (x - rate * step(p.gradient(x)))
        elif order == "combine_then_adapt":
            x = w @ x - rate * step(p.gradient(x))
        else:
            x = w @ x
            x = x - rate * step(p.gradient(x))
        yield x


def local_sgd(p, period, exact=False):
    x, step, mixings = p.start, p.directions(), p.mixings()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            x = mean(x) if exact else next(mixings) @ x
        yield x


def gossip_pga(p, period):
    x, step, mixings = p.start, p.directions(), p.mixings()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        x = mean(x) if t % period == 0 else next(mixings) @ x
        yield x


def allreduce(p, average="gradients"):
    x, step = p.start, p.directions()
    if average == "gradients":
        x = mean(x)
    for rate in p.rates:
        if average == "gradients":
            x = x - rate * step(mean(p.gradient(x)))
        else:
            x = mean(x - rate * step(p.gradient(x)))
        yield x


def gradient_tracking(p, form="dsgt"):
    """X⁺ and Y⁺ are mixed with the same matrix: so in a step Y has that of the step before."""
    x, tracker, last, step, mixings, before = p.start, 0 * p.start, 0, p.directions(), p.mixings(), None
    for rate in p.rates:
        w = next(mixings)
        before = w if before is None else before
        gradient = p.gradient(x)
        if form == "dsgt":
            tracker = before @ tracker + gradient - last
            x = w @ x - rate * step(tracker)
        else:
            tracker = before @ (tracker + gradient - last)
            x = w @ (x - rate * step(tracker))
        last, before = gradient, w
        yield x


def d2(p):
    """tang2018d2, with each step's own learning rate."""
    x, step, mixings = p.start, p.directions(), p.mixings()
    before, moved_before = None, None
    for rate in p.rates:
        moved = rate * step(p.gradient(x))
        ahead = x - moved if before is None else 2 * x - before - moved + moved_before
        before, moved_before, x = x, moved, next(mixings) @ ahead
        yield x


def qg_dsgdm(p, momentum, nesterov=False):
    x, slow, mixings = p.start, 0 * p.start, p.mixings()
    for rate in p.rates:
        gradient = p.gradient(x)
        fast = momentum * slow + gradient
        new = next(mixings) @ (x - rate * (gradient + momentum * fast if nesterov else fast))
        slow = momentum * slow + (1 - momentum) * (x - new) / rate
        x = new
        yield x


def decentlam(p, momentum):
    x, velocity, mixings = p.start, 0, p.mixings()
    for rate in p.rates:
        velocity = momentum * velocity + (x - next(mixings) @ (x - rate * p.gradient(x))) / rate
        x = x - rate * velocity
        yield x


def momentum_tracking(p, momentum):
    x, mixings = p.start, p.mixings()
    first = p.gradient(x)
    velocity = correction = (first - mean(first)) / (1 - momentum)
    for rate in p.rates:
        w = next(mixings)
        velocity = momentum * velocity + p.gradient(x)
        update = velocity - correction
        x = w @ x - rate * update
        correction = velocity - w @ update
        yield x


def gt_nsgdm(p, momentum):
    x, averaged, tracker, mixings, before = p.start, 0 * p.start, 0 * p.start, p.mixings(), None
    for rate in p.rates:
        w = next(mixings)
        before = w if before is None else before
        new = momentum * averaged + (1 - momentum) * p.gradient(x)
        tracker = before @ (tracker + new - averaged)
        length = np.linalg.norm(tracker, axis=1, keepdims=True)
        x = w @ (x - rate * np.divide(tracker, length, out=np.zeros_like(x), where=length > 0))
        averaged, before = new, w
        yield x


def d_amsgrad(p, beta1, beta2, epsilon):
    x, mixings = p.start, p.mixings()
    first, second, greatest, shared = 0 * x, 0 * x, np.full_like(x, epsilon), np.full_like(x, epsilon)
    for rate in p.rates:
        w, gradient = next(mixings), p.gradient(x)
        first = beta1 * first + (1 - beta1) * gradient
        second = beta2 * second + (1 - beta2) * gradient**2
        new = np.maximum(greatest, second)
        shared = w @ shared
        x = w @ x - rate * first / np.sqrt(np.maximum(shared, epsilon))
        shared, greatest = shared + new - greatest, new
        yield x


def gut(p, scaling, momentum=0.0):
    """Movements of X are divided by the learning rate with which X moved."""
    x = before = mean(p.start)
    last, velocity, mixings, rate_before = 0, 0, p.mixings(), p.rates[0]
    for rate in p.rates:
        w = next(mixings)
        mixed = w @ x
        moved = (mixed - before + momentum * (w @ before - before)) / rate_before
        difference = p.gradient(mixed) + (x - mixed) / rate_before
        velocity = momentum * velocity + difference - scaling * (moved + last)
        before, last, rate_before = x, difference, rate
        x = x - rate * velocity
        yield x


def dpa(p, average_from, average_to, ahead_from, ahead_to, ahead_until, period=1):
    """With a period, a step without a gradient follows after as many. It has the graph of the step before."""
    fast = x = p.start
    velocity, mixings, free, w = 0, p.mixings(), period > 1, None
    steps = len(p.rates) + (len(p.rates) // period if free else 0)
    rates = iter(p.rates)
    for t in range(1, steps + 1):
        done = t / steps
        a = average_from * (average_to / average_from) ** done
        b = ahead_from * (ahead_to / ahead_from) ** min(1, done / ahead_until)
        if free and t % (period + 1) == 0:
            x = w @ ((1 - a) * x + a * fast)
            yield x
            continue
        rate, w = next(rates), next(mixings)
        new = w @ (fast - rate * (0.9 * velocity + p.gradient(b * fast + (1 - b) * x)))
        velocity = 0.2 * velocity + 0.8 * (fast - new) / rate
        fast, x = new, (1 - a) * x + a * new
        if not free:
            x = w @ x
        if not free or (t + 1) % (period + 1):
            yield x


def sgp(p, order="adapt_then_combine"):
    """Graphs whose columns sum to 1; the parameters are X/w."""
    x, weight, step, mixings = p.start, np.ones((len(p.start), 1)), p.directions(), p.mixings()
    for rate in p.rates:
        w = next(mixings)
        if order == "combine_then_compute":
            x, weight = w @ x, w @ weight
        moved = rate * step(p.gradient(x / weight))
        if order == "adapt_then_combine":
            x, weight = w @ (x - moved), w @ weight
        elif order == "combine_then_adapt":
            x, weight = w @ x - moved, w @ weight
        else:
            x = x - moved
        yield x / weight


def relaysgd(p, normalization="nodes"):
    """On a path: the mean of each node's X of max(distance − 1, 0) steps ago. One's own start replaces unknown ones."""
    x, step, steps = p.start, p.directions(), []
    nodes = range(len(x))
    for rate in p.rates:
        steps.append(x - rate * step(p.gradient(x)))
        known = [[steps[-1 - ago][j] for j in nodes if (ago := max(abs(i - j) - 1, 0)) < len(steps)] for i in nodes]
        if normalization == "nodes":
            known = [each + [start] * (len(x) - len(each)) for each, start in zip(known, p.start, strict=True)]
        x = np.array([np.mean(each, axis=0) for each in known])
        yield x


def largest(x, count):
    kept = np.zeros_like(x)
    for row, out in zip(x, kept, strict=True):
        places = np.argsort(-abs(row), kind="stable")[:count]
        out[places] = row[places]
    return kept


def top_k(x, compression):
    return largest(x, round(compression["fraction"] * x.shape[1]))


def choco(p, compression, consensus_step, compress=top_k):
    x, step, mixings = p.start, p.directions(), p.mixings()
    known = 0 * x
    for rate in p.rates:
        x = x - rate * step(p.gradient(x))
        known = known + compress(x - known, compression)
        x = x + consensus_step * (next(mixings) @ known - known)
        yield x


def event_triggered(p, threshold, per_learning_rate=False):
    def all_or_nothing(change, limits):
        return np.where(np.linalg.norm(change, axis=1, keepdims=True) > next(limits), change, 0)

    limits = threshold * (p.rates if per_learning_rate else np.ones_like(p.rates))
    return choco(p, iter(limits), 1, all_or_nothing)


def deepsqueeze(p, compression, consensus_step):
    x, step, mixings = p.start, p.directions(), p.mixings()
    left = 0 * x
    for rate in p.rates:
        x = x - rate * step(p.gradient(x))
        sent = top_k(x + left, compression)
        left = x + left - sent
        x = x + consensus_step * (next(mixings) @ sent - sent)
        yield x


def demo(p, decay, compression):
    """Weight decay acts on the parameters, as in AdamW."""
    x, momentum, size = mean(p.start), 0 * p.start, p.start.shape[1]
    place = np.arange(size)
    cosines = np.sqrt(2 / size) * np.cos(np.pi * np.outer(place, place + 0.5) / size)
    cosines[0] /= np.sqrt(2)
    for rate in p.rates:
        momentum = decay * momentum + rate * p.curvature * (x - p.minima)
        sent = largest(momentum @ cosines.T, compression["k"]) @ cosines
        momentum = momentum - sent
        x = (1 - rate * p.weight_decay) * x - rate * np.sign(mean(sent))
        yield x


def trimmed_mean(p):
    """Of its own number and its two neighbours', a node takes the one in the middle."""
    x, step, mixings = p.start, p.directions(), p.mixings()
    for rate in p.rates:
        x, w = x - rate * step(p.gradient(x)), next(mixings)
        x = np.array([np.median(x[row > 0], axis=0) for row in w])
        yield x


def slowmo(p, period, slow_learning_rate, slow_momentum):
    x = anchor = mean(p.start)
    velocity, step, mixings = 0, p.directions(), p.mixings()
    for t, rate in enumerate(p.rates, 1):
        x = next(mixings) @ (x - rate * step(p.gradient(x)))
        if t % period == 0:
            velocity = slow_momentum * velocity + (anchor - mean(x)) / rate
            x = anchor = anchor - slow_learning_rate * rate * velocity
        yield x


def fedavg(p, period, optimizer_state="fresh"):
    x, step = mean(p.start), p.directions()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            x = mean(x)
            step = p.directions() if optimizer_state == "fresh" else step
        yield x


def diloco(p, period, outer_learning_rate, outer_momentum, outer_nesterov=True):
    x = anchor = mean(p.start)
    velocity, step = 0, p.directions()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            moved = anchor - mean(x)
            velocity = outer_momentum * velocity + moved
            x = anchor = anchor - outer_learning_rate * (
                moved + outer_momentum * velocity if outer_nesterov else velocity
            )
        yield x


def noloco(p, period, outer_learning_rate, outer_momentum, consensus_step):
    """As its authors' program computes it, where the momentum is what moves X."""
    x = anchor = p.start
    velocity, step, mixings = 0, p.directions(), p.mixings()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            w = next(mixings)
            pull = consensus_step * (w @ anchor - anchor)
            velocity = outer_momentum * velocity + outer_learning_rate * w @ (x - anchor) + pull
            x = anchor = anchor + velocity
        yield x


def in_two_bits(x):
    """The mean of all numbers with the same sign that are both above the mean magnitude or both not."""
    rounded = np.zeros_like(x)
    for row, out in zip(x, rounded, strict=True):
        limit = abs(row[row != 0]).mean()
        for group in itertools.product((row > 0, row < 0), (abs(row) > limit, abs(row) <= limit)):
            members = group[0] & group[1]
            if members.any():
                out[members] = row[members].mean()
    return rounded


def sparseloco(p, period, outer_learning_rate, decay, compression, average_over="senders"):
    x = anchor = mean(p.start)
    left, step = 0 * p.start, p.directions()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            left = decay * left + anchor - x
            sent = top_k(left, compression)
            sent = in_two_bits(sent) if compression["two_bits"] else sent
            left = left - sent
            share = np.maximum(mean(sent != 0), 1 / len(x)) if average_over == "senders" else 1
            x = anchor = anchor - outer_learning_rate * mean(sent) / share
        yield x


def streaming_diloco(p, period, outer_learning_rate, outer_momentum, fragments, delay, local_weight):
    """Each part has a mean on its way for `delay` steps, and at the end all that are left are taken."""
    x = anchor = mean(p.start)
    velocity, step, under_way = 0 * x, p.directions(), []
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            moved = mean(anchor - x)
            part = np.zeros_like(x, dtype=bool)
            part[:, columns_of(x, fragments)[(t // period - 1) % fragments]] = True
            under_way.append((t + delay, part, moved))
        while under_way and (t >= under_way[0][0] or t == len(p.rates)):
            _, part, moved = under_way.pop(0)
            new = outer_momentum * velocity + moved
            velocity = np.where(part, new, velocity)
            new = anchor - outer_learning_rate * (moved + outer_momentum * new)
            anchor = np.where(part, new, anchor)
            x = np.where(part, local_weight * x + (1 - local_weight) * anchor if delay else anchor, x)
        yield x


def shatter(p, fragments, random_fragments=True):
    x, step = p.start, p.directions()
    for t, rate in enumerate(p.rates):
        x = x - rate * step(p.gradient(x))
        graphs = itertools.islice(itertools.cycle(p.graphs), t, None)
        for columns in fragments_of(p, fragments, random_fragments):
            x[:, columns] = next(graphs) @ x[:, columns]
        yield x


def fragments_of(p, fragments, are_random):
    return [p.fragments == k for k in range(fragments)] if are_random else columns_of(p.start, fragments)


def columns_of(x, fragments):
    ends = [k * x.shape[1] // fragments for k in range(fragments + 1)]
    return [slice(*ends[k : k + 2]) for k in range(fragments)]


def gasloc(p, period, outer_learning_rate, outer_momentum):
    x = anchor = before = p.start
    step, mixings = p.directions(), p.mixings()
    for t, rate in enumerate(p.rates, 1):
        x = x - rate * step(p.gradient(x))
        if t % period == 0:
            new = anchor - outer_learning_rate * (anchor - x)
            x = anchor = next(mixings) @ new + outer_momentum * (new - before)
            before = new
        yield x


BEGIN, GRADIENT, MESSAGE, MEAN = 0, 1, 2, 3


class Replay:
    """Nodes that never wait: what happens to them, in the recorded order. Each kind says how they exchange X."""

    def __init__(self, p):
        self.p, self.x, self.done = p, p.start.copy(), 0
        self.point = p.start.copy()  # where the gradient is taken
        self.velocity = np.zeros_like(p.start)

    def happen(self, node, kind, other, step, number):
        if kind == BEGIN:
            self.point[node] = self.x[node]
            self.offer(node, other, step)
        elif kind == MESSAGE:
            self.receive(node, other, step, number)
        elif kind == MEAN:
            self.take(node, step, number)
        else:
            self.mix(node, step)
            gradient = self.p.gradient(self.point)[node]
            self.velocity[node] = self.p.momentum * self.velocity[node] + gradient
            along = gradient + self.p.momentum * self.velocity[node] if self.p.nesterov else self.velocity[node]
            self.x[node] -= self.p.rate(self.done) * along
            self.done += 1

    def mix(self, node, step):
        pass


class AdPsgd(Replay):
    """Two nodes average: x_i and x_j as they are when i sends and j receives. Each moves by half of the difference."""

    def __init__(self, p):
        super().__init__(p)
        self.partner, self.offered, self.halves = {}, {}, {}

    def offer(self, node, other, step):
        if other >= 0:
            self.partner[node], self.offered[node, step] = other, self.x[node].copy()

    def receive(self, node, other, step, number):
        if number == 1:  # an answer
            self.x[node] -= self.halves.pop((node, step))
            del self.partner[node]
        elif self.partner.get(node) == other:  # both have sent before either has received
            own = max(at for who, at in self.offered if who == node)
            self.x[node] += (self.offered[other, step] - self.offered[node, own]) / 2
            del self.partner[node]
        else:
            self.halves[other, step] = (self.offered[other, step] - self.x[node]) / 2
            self.x[node] += self.halves[other, step]


class Swift(Replay):
    """In each period-th step a node mixes the latest models that have come, and its own in place of others."""

    def __init__(self, p, period):
        super().__init__(p)
        self.period, self.sent, self.latest = period, {}, {}

    def offer(self, node, other, step):
        self.sent[node, step] = self.x[node].copy()

    def receive(self, node, other, step, number):
        if step > self.latest.get((node, other), -1):
            self.latest[node, other] = step

    def mix(self, node, step):
        if (step + 1) % self.period:
            return
        known = np.tile(self.x[node], (len(self.x), 1))
        for j in range(len(known)):
            if (node, j) in self.latest:
                known[j] = self.sent[j, self.latest[node, j]]
        self.x[node] = self.p.graphs[0][node] @ known


class GossipLearning(Replay):
    """Models are weighted by their ages."""

    def __init__(self, p):
        super().__init__(p)
        self.ages, self.sent = [0] * len(p.start), {}

    def offer(self, node, other, step):
        self.sent[node, step] = self.x[node].copy(), self.ages[node]

    def receive(self, node, other, step, number):
        x, age = self.sent[other, step]
        part = age / (age + self.ages[node]) if age + self.ages[node] else 1 / 2
        self.x[node] = (1 - part) * self.x[node] + part * x
        self.ages[node] = max(self.ages[node], age)

    def mix(self, node, step):
        self.ages[node] += 1


class DivShare(Replay):
    """Each piece is averaged with the latest ones that have come from other nodes since the last step."""

    def __init__(self, p, fragments, random_fragments=True, **_):
        super().__init__(p)
        self.columns, self.sent, self.came = fragments_of(p, fragments, random_fragments), {}, {}

    def offer(self, node, other, step):
        self.sent[node, step] = self.x[node].copy()
        for number, columns in enumerate(self.columns):
            came = [self.sent[key][columns] for (to, k, *_), key in self.came.items() if (to, k) == (node, number)]
            self.x[node, columns] = np.mean([self.x[node, columns], *came], axis=0)
        self.came = {key: sent for key, sent in self.came.items() if key[0] != node}
        self.point[node] = self.x[node]

    def receive(self, node, other, step, number):
        key = node, number, other
        self.came[key] = max(self.came.get(key, (other, -1)), (other, step))


class DecoupledDiLoCo(Replay):
    """The mean of what those nodes have moved that have joined, weighted by their steps since they joined the last."""

    def __init__(
        self, p, period, outer_learning_rate, outer_momentum, fragments, local_weight, quorum, radial_average=True
    ):
        super().__init__(p)
        self.is_radial = radial_average
        self.rate, self.momentum, self.local_weight = outer_learning_rate, outer_momentum, local_weight
        self.columns = columns_of(p.start, fragments)
        self.anchor, self.velocities = mean(p.start), np.zeros_like(p.start)
        self.joined, self.last = {}, [0] * len(p.start)

    def offer(self, node, other, step):
        if other <= -2:
            moved = self.anchor[node] - self.x[node]
            self.joined.setdefault(-2 - other, {})[node] = moved, step - self.last[node]
            self.last[node] = step

    def take(self, node, number, is_first):
        if is_first:  # with which all begin
            self.x[node] = self.point[node] = self.anchor[node]
            return
        columns = self.columns[number % len(self.columns)]
        moved, weights = zip(*self.joined[number].values(), strict=True)
        moved = np.array(moved)[:, columns]
        norms = np.linalg.norm(moved, axis=1, keepdims=True) if self.is_radial else 1
        moved = np.average(moved / norms, axis=0, weights=weights)
        if self.is_radial:  # the mean direction, with the mean norm
            moved *= np.average(norms[:, 0], weights=weights) / np.linalg.norm(moved)
        velocity = self.velocities[node, columns] = self.momentum * self.velocities[node, columns] + moved
        self.anchor[node, columns] -= self.rate * (moved + self.momentum * velocity)
        new = self.local_weight * self.x[node, columns] + (1 - self.local_weight) * self.anchor[node, columns]
        self.x[node, columns] = new
