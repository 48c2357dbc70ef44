"""The built-in algorithms, written in Python as a user would: sim/algorithms/rules/ has their formulas and sources.

Variables stand in the order of the C++ rules, since a run's hash goes through them in that order.
"""

from consim import Exchange, Rule


class Dsgd(Rule):
    def __init__(self, order="adapt_then_combine"):
        self.order = order

    def exchanges(self, first, periodic):
        return [Exchange(order=self.order)]


class LocalSgd(Rule):
    def __init__(self, period=4, exact=False):
        self.period, self.exact = period, exact

    def exchanges(self, first, periodic):
        return [Exchange(exact=self.exact)] if periodic else []


class GossipPga(Rule):
    def __init__(self, period=4):
        self.period = period

    def exchanges(self, first, periodic):
        return [Exchange(exact=periodic)]


class AllReduce(Rule):
    fixed_exchanges = True

    def exchanges(self, first, periodic):
        return [Exchange(exact=True)]


class MeanGradients(Rule):
    """All-reduce of gradients, as PyTorch's DistributedDataParallel does it."""

    variables = {"mean": "early"}
    fixed_exchanges = True

    def exchanges(self, first, periodic):
        return [Exchange([self.mean], exact=True)]

    def adapt(self, step, out):
        out.combine(self.mean, self.gradient)

    def mixed(self, step, exchange, out):
        out.apply(self.mean)
        out.zero(self.mean)


class D2(Rule):
    variables = ("correction",)
    needs = ("fixed_w",)

    def adapt(self, step, out):
        out.apply()
        out.combine(self.x, self.x, self.correction)
        out.combine(self.correction, self.correction, (self.x, -1))

    def mixed(self, step, exchange, out):
        out.combine(self.correction, self.correction, self.x)


class GradientTracking(Rule):
    variables = ("tracker", "last_gradient")
    needs = ("doubly_stochastic_w",)

    def __init__(self, adapts_first=False):
        self.adapts_first = adapts_first

    def exchanges(self, first, periodic):
        if self.adapts_first:
            return [Exchange([self.tracker], late=[self.tracker]), Exchange()]
        return [Exchange([self.x, self.tracker], order="combine_then_adapt", late=[self.tracker])]

    def adapt(self, step, out):
        out.combine(self.tracker, self.tracker, self.gradient, (self.last_gradient, -1))
        out.combine(self.last_gradient, self.gradient)
        if not self.adapts_first:
            out.apply(self.tracker)

    def mixed(self, step, exchange, out):
        if self.adapts_first and exchange == 0:
            out.apply(self.tracker)


class QgDsgdm(Rule):
    variables = ("momentum", "last", "update")
    needs = ("no_momentum",)
    beta = 0.9

    def adapt(self, step, out):
        out.combine(self.update, (self.momentum, self.beta), self.gradient)
        out.combine(self.last, self.x)
        out.apply(self.update)
        out.zero(self.update)

    def mixed(self, step, exchange, out):
        part = step.div_lr(1 - self.beta)
        out.combine(self.momentum, (self.momentum, self.beta), (self.last, part), (self.x, -part))
        out.zero(self.last)


class DecentLaM(Rule):
    variables = ("last", "inertia")
    needs = ("fixed_w", "no_momentum")
    momentum = 0.9

    def adapt(self, step, out):
        if not step.first:
            part = self.momentum * step.lr_ratio()
            out.combine(self.inertia, (self.x, part), (self.last, -part))
        out.combine(self.last, self.x)
        out.apply()

    def mixed(self, step, exchange, out):
        out.combine(self.x, self.x, self.inertia)
        out.zero(self.inertia)


class MomentumTracking(Rule):
    variables = ("tracked", "correction", "update", "mixed_update")
    needs = ("doubly_stochastic_w", "no_momentum")
    momentum = 0.9

    def exchanges(self, first, periodic):
        gossip = Exchange([self.x, self.mixed_update])
        return [Exchange([self.update], exact=True), gossip] if first else [gossip]

    def adapt(self, step, out):
        if step.first:
            out.combine(self.tracked, self.gradient)
            out.combine(self.update, self.gradient)
            return
        out.combine(self.tracked, (self.tracked, self.momentum), self.gradient)
        self.correct(out)

    def correct(self, out):
        out.combine(self.update, self.tracked, (self.correction, -1))
        out.combine(self.mixed_update, self.update)

    def mixed(self, step, exchange, out):
        if step.first and exchange == 0:
            part = 1 / (1 - self.momentum)
            out.combine(self.correction, (self.tracked, part), (self.update, -part))
            out.combine(self.tracked, self.tracked, (self.correction, self.momentum))
            self.correct(out)
            return
        out.apply(self.update)
        out.combine(self.correction, self.tracked, (self.mixed_update, -1))
        out.zero(self.update)
        out.zero(self.mixed_update)


class GtNsgdm(Rule):
    variables = ("averaged", "tracker", "direction")
    needs = ("doubly_stochastic_w", "no_momentum")
    momentum = 0.8

    def exchanges(self, first, periodic):
        return [Exchange([self.tracker], late=[self.tracker]), Exchange()]

    def adapt(self, step, out):
        part = 1 - self.momentum
        out.combine(self.tracker, self.tracker, (self.gradient, part), (self.averaged, -part))
        out.combine(self.averaged, (self.averaged, self.momentum), (self.gradient, part))

    def mixed(self, step, exchange, out):
        if exchange == 0:
            out.normalize(self.direction, self.tracker)
            out.apply(self.direction)
            out.zero(self.direction)


class DAmsgrad(Rule):
    variables = ("first", "second", "maximum", "tracked", "direction")
    needs = ("doubly_stochastic_w", "no_momentum")
    beta1, beta2, epsilon = 0.9, 0.999, 1e-6

    def exchanges(self, first, periodic):
        return [Exchange([self.x, self.tracked], order="combine_then_adapt")]

    def adapt(self, step, out):
        out.combine(self.first, (self.first, self.beta1), (self.gradient, 1 - self.beta1))
        out.multiply(self.direction, self.gradient, self.gradient)
        out.combine(self.second, (self.second, self.beta2), (self.direction, 1 - self.beta2))
        out.div_sqrt(self.direction, self.first, self.tracked, floor=self.epsilon)
        out.apply(self.direction)
        out.zero(self.direction)
        out.combine(self.tracked, self.tracked, (self.maximum, -1))
        out.maximum(self.maximum, self.maximum, self.second, floor=self.epsilon)
        out.combine(self.tracked, self.tracked, self.maximum)


class GlobalUpdateTracking(Rule):
    variables = ("now", "last", "mixed_last", "last_difference", "difference", "update")
    needs = ("fixed_w", "no_momentum")
    scaling, momentum = 0.9, 0.0

    def exchanges(self, first, periodic):
        gossip = Exchange(order="combine_then_compute")
        return [Exchange(order="combine_then_compute", exact=True), gossip] if first else [gossip]

    def adapt(self, step, out):
        s, beta, rate = self.scaling, self.momentum, step.div_last_lr()
        out.combine(self.difference, self.gradient, (self.now, rate), (self.x, -rate))
        out.combine(
            self.update,
            (self.update, beta),
            self.difference,
            (self.x, -s * rate),
            (self.last, s * rate * (1 + beta)),
            (self.mixed_last, -s * rate * beta),
            (self.last_difference, -s),
        )
        out.combine(self.last_difference, self.difference)
        out.combine(self.mixed_last, self.x)
        out.combine(self.last, self.now)
        out.apply(self.update)
        out.combine(self.x, self.x, self.now, (self.mixed_last, -1))
        out.combine(self.now, self.x)
        out.zero(self.difference)

    def mixed(self, step, exchange, out):
        if step.first and exchange == 0:
            for variable in (self.now, self.last, self.mixed_last):
                out.combine(variable, self.x)
            out.zero(self.last_difference)
            out.zero(self.update)


class Dpa(Rule):
    variables = ("fast", "average", "momentum", "update", "last")
    needs = ("no_momentum",)
    needs_new_statistics = True
    beta, tracking = 0.9, 0.8

    def prepare(self, step, out):
        b = 0.3 * (0.1 / 0.3) ** min(step.progress / 0.15, 1)
        if step.first:
            out.combine(self.fast, self.x)
            out.zero(self.momentum)
        out.combine(self.average, self.x)
        out.combine(self.x, (self.fast, b), (self.average, 1 - b))

    def adapt(self, step, out):
        out.combine(self.update, (self.momentum, self.beta), self.gradient)
        out.combine(self.last, self.fast)
        out.combine(self.x, self.fast)
        out.apply(self.update)
        out.zero(self.update)
        out.combine(self.fast, self.x)
        out.combine(self.x, self.average)
        out.zero(self.average)

    def exchanges(self, first, periodic):
        return [Exchange([self.fast]), Exchange()]

    def mixed(self, step, exchange, out):
        if exchange == 0:
            part = step.div_lr(self.tracking)
            out.combine(self.momentum, (self.momentum, 1 - self.tracking), (self.last, part), (self.fast, -part))
            out.zero(self.last)
            a = 5e-3 * (1e-4 / 5e-3) ** min(step.progress, 1)
            out.combine(self.x, (self.x, 1 - a), (self.fast, a))


class Sgp(Rule):
    variables = ("last",)
    needs = ("connected_graph",)
    mixing = "push_sum"

    def adapt(self, step, out):
        out.combine(self.last, self.x)
        out.apply()
        if step.weight != 1:
            out.combine(self.x, (self.x, 1 / step.weight), (self.last, 1 - 1 / step.weight))
        out.zero(self.last)


class RelaySgd(Rule):
    mixing = "relay_sums"
    fixed_exchanges = True

    def exchanges(self, first, periodic):
        return [Exchange([self.relayed_sum])]


class RobustDsgd(Rule):
    mixing = {"kind": "trimmed_mean", "trimmed": 1}
    fixed_exchanges = True


class Choco(Rule):
    needs = ("fixed_w",)

    def __init__(self, compression, gamma=0.5):
        self.variables = {"change": compression, "estimate": None, "mixed_estimate": None}
        self.gamma = gamma

    def exchanges(self, first, periodic):
        return [Exchange([self.change])]

    def adapt(self, step, out):
        if step.first:
            out.zero(self.estimate)
            out.zero(self.mixed_estimate)
        out.apply()
        out.combine(self.change, self.x, (self.estimate, -1))
        out.compress(self.change)
        out.combine(self.estimate, self.estimate, self.change)

    def mixed(self, step, exchange, out):
        out.combine(self.mixed_estimate, self.mixed_estimate, self.change)
        out.combine(self.x, self.x, (self.mixed_estimate, self.gamma), (self.estimate, -self.gamma))
        out.zero(self.change)


class DeepSqueeze(Rule):
    variables = {"mixture": {"kind": "sign"}, "error": None, "sent": None}
    gamma = 0.3

    def exchanges(self, first, periodic):
        return [Exchange([self.mixture])]

    def adapt(self, step, out):
        out.apply()
        out.combine(self.error, self.error, self.x)
        out.combine(self.mixture, self.error)
        out.compress(self.mixture)
        out.combine(self.error, self.error, (self.mixture, -1))
        out.combine(self.sent, self.mixture)

    def mixed(self, step, exchange, out):
        out.combine(self.x, self.x, (self.mixture, self.gamma), (self.sent, -self.gamma))
        out.zero(self.sent)
        out.zero(self.mixture)


class PowerGossip(Rule):
    needs = ("fixed_w",)
    period = 2
    neighbours = 16

    def __init__(self, rank=1):
        sides = {side: {"kind": "low_rank", "rank": rank, "side": side} for side in ("right", "left")}
        factors = {f"factors_{k}": "private" for k in range(self.neighbours)}
        self.variables = {**sides, "change": None, **factors}

    def exchanges(self, first, periodic):
        return [Exchange([self.left if periodic else self.right])]

    def adapt(self, step, out):
        if step.first:
            for k in range(self.neighbours):
                out.zero(getattr(self, f"factors_{k}"))
        out.apply()
        out.combine(self.left if step.periodic else self.right, self.x)

    def receive(self, step, message, out):
        difference = self.left if step.periodic else self.right
        sign = 1 if step.node < message.sender else -1
        out.combine(difference, (self.x, sign), message.term(difference, -sign))
        out.compress(difference, getattr(self, f"factors_{message.index}"))
        out.combine(self.change, self.change, (difference, -sign * message.weight))

    def mixed(self, step, exchange, out):
        out.combine(self.x, self.x, self.change)
        out.zero(self.change)
        out.zero(self.left if step.periodic else self.right)


class Demo(Rule):
    variables = {"sent": {"kind": "dct_top_k", "k": 8, "block_size": 16}, "residual": None, "direction": None}
    needs = ("fixed_w", "no_momentum")
    fixed_exchanges = decays_parameters = True
    decay = 0.999

    def exchanges(self, first, periodic):
        start = [Exchange(order="combine_then_compute", exact=True)] if first else []
        return [*start, Exchange([self.sent])]

    def adapt(self, step, out):
        out.combine(self.residual, (self.residual, self.decay), (self.gradient, step.learning_rate))
        out.combine(self.sent, self.residual)
        out.compress(self.sent)
        out.combine(self.residual, self.residual, (self.sent, -1))

    def mixed(self, step, exchange, out):
        if not (step.first and exchange == 0):
            out.sign(self.direction, self.sent)
            out.apply(self.direction)
            out.zero(self.direction)
            out.zero(self.sent)


class SlowMo(Rule):
    """On D-SGD."""

    variables = ("anchor", "momentum")
    fixed_exchanges = needs_new_statistics = True
    period, alpha, beta = 4, 1.0, 0.5

    def exchanges(self, first, periodic):
        start = [Exchange(order="combine_then_compute", exact=True)] if first else []
        return [*start, Exchange(), *([Exchange(exact=True)] if periodic else [])]

    def mixed(self, step, exchange, out):
        begins = step.first and exchange == 0
        ends = step.periodic and exchange == (2 if step.first else 1)
        if ends:
            part = step.div_lr()
            out.combine(self.momentum, (self.momentum, self.beta), (self.anchor, part), (self.x, -part))
            out.combine(self.x, self.anchor, (self.momentum, -self.alpha * step.learning_rate))
        if begins or ends:
            out.combine(self.anchor, self.x)


class DiLoCo(Rule):
    variables = ("anchor", "momentum")
    fixed_exchanges = needs_new_statistics = True
    period, alpha, mu = 4, 0.7, 0.9

    def exchanges(self, first, periodic):
        start = [Exchange(order="combine_then_compute", exact=True)] if first else []
        return [*start, *([Exchange(exact=True)] if periodic else [])]

    def mixed(self, step, exchange, out):
        if not step.first or exchange == 1:
            out.combine(self.momentum, (self.momentum, self.mu), self.anchor, (self.x, -1))
            out.combine(
                self.x, (self.anchor, 1 - self.alpha), (self.x, self.alpha), (self.momentum, -self.alpha * self.mu)
            )
        out.combine(self.anchor, self.x)


class Gasloc(Rule):
    variables = ("anchor", "last", "inertia")
    fixed_exchanges = needs_new_statistics = True
    period, alpha, gamma = 4, 0.7, 0.9

    def exchanges(self, first, periodic):
        return [Exchange()] if periodic else []

    def adapt(self, step, out):
        if step.first:
            out.combine(self.anchor, self.x)
            out.combine(self.last, self.x)
        out.apply()
        if step.periodic:
            out.combine(self.x, (self.anchor, 1 - self.alpha), (self.x, self.alpha))
            out.combine(self.inertia, (self.x, self.gamma), (self.last, -self.gamma))
            out.combine(self.last, self.x)

    def mixed(self, step, exchange, out):
        out.combine(self.x, self.x, self.inertia)
        out.zero(self.inertia)
        out.combine(self.anchor, self.x)
