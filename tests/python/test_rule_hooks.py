"""A hook is what Python's method resolution finds. The oracle is the same method in the rule's own class."""

import functools

import pytest

import consim

SCENARIO = {
    "topology": {"family": "ring", "nodes": 4},
    "workload": {"dataset": "quadratic", "dimension": 8, "heterogeneity": 1.0},
    "run": {"steps": 8},
}


def shrink(self, step, *rest):
    rest[-1].combine(self.x, (self.x, 0.5))


def every_fourth(self, step):
    return [consim.Exchange()] * (step.done % 4 == 0)


HOOKS = {
    "exchanges": lambda self, first, periodic: [consim.Exchange(exact=True)],
    "exchanges_at": every_fourth,
    "skip_exchanges": lambda self, step: step.done % 2 == 0,
    **dict.fromkeys(("on_round_start", "on_round_end", "prepare", "adapt", "receive", "receive_all", "mixed"), shrink),
}


def outcome(*bases, **members):
    result = consim.run(SCENARIO, rule=type("Own", bases or (consim.Rule,), members), threads=1)
    return result.summary["trajectory_hash"], int(result.table("phases").bytes_sent.sum())


def test_all_hooks_are_listed():
    assert set(HOOKS) == {name for name, one in vars(consim.Rule).items() if callable(one) and name[0] != "_"}


@pytest.mark.parametrize("name", HOOKS)
def test_a_hook_is_called_wherever_it_is_defined(name):
    hook = {name: HOOKS[name]}
    expected = outcome(**hook)
    assert expected != outcome()
    assert outcome(type("Mixin", (), hook), consim.Rule) == expected
    assert outcome(type("Base", (consim.Rule,), hook)) == expected
    assert outcome(__init__=lambda self: setattr(self, name, HOOKS[name].__get__(consim.Rule()))) == expected


@pytest.mark.parametrize("name", HOOKS)
def test_a_hook_that_could_not_be_called_is_rejected(name):
    with pytest.raises(consim.InputError, match=f"Mixin.{name}: .* list Mixin before Rule"):
        outcome(consim.Rule, type("Mixin", (), {name: HOOKS[name]}))
    with pytest.raises(consim.InputError, match=f"{name} is already in use"):
        outcome(variables=(name,))
    with pytest.raises(consim.InputError, match=f"{name}: found 3; expected a method"):
        outcome(**{name: 3})


def test_a_hook_that_another_method_uses_is_still_called():
    plain = outcome()[1]
    looking = outcome(exchanges_at=every_fourth, skip_exchanges=lambda self, step: len(self.exchanges_at(step)) > 1)
    assert looking[1] == plain // 4


def test_exchanges_below_exchanges_at_is_reached_or_rejected():
    class Late(consim.Rule):
        def exchanges_at(self, step):
            return super().exchanges_at(step) if step.done % 4 == 0 else []

    exact = outcome(exchanges_at=lambda self, step: [consim.Exchange(exact=True)] * (step.done % 4 == 0))
    assert outcome(Late, exchanges=HOOKS["exchanges"]) == exact
    with pytest.raises(consim.InputError, match="Own.exchanges: is never called"):
        outcome(type("Base", (consim.Rule,), {"exchanges_at": every_fourth}), exchanges=HOOKS["exchanges"])


@pytest.mark.parametrize(("name", "meant"), [("exchange_at", "exchanges_at"), ("leaves_out", "skip_exchanges")])
def test_an_unknown_hook_is_rejected_in_a_mixin_too(name, meant):
    mixin = type("Mixin", (), {name: every_fourth})
    partial = functools.partialmethod(every_fourth)
    for bases, members in (((), {name: every_fourth}), ((), {name: partial}), ((mixin, consim.Rule), {})):
        with pytest.raises(consim.InputError, match=f"{name}: unknown method; did you mean '{meant}'"):
            outcome(*bases, **members)


@pytest.mark.parametrize("setting", [{"period": 4}, {"mixing": "mean"}, {"needs": ("fixed_w",)}])
def test_a_setting_that_rule_hides_is_rejected(setting):
    with pytest.raises(consim.InputError, match="has no effect, since Rule hides it; list Mixin before Rule"):
        outcome(consim.Rule, type("Mixin", (), setting))


def test_receive_below_receive_all_is_rejected():
    with pytest.raises(consim.InputError, match="Own.receive: is never called"):
        outcome(type("Base", (consim.Rule,), {"receive_all": shrink}), receive=shrink)


def test_a_hook_whose_body_would_not_run_is_rejected():
    def generator(self, step, out):
        yield shrink(self, step, out)

    async def coroutine(self, step, out):
        shrink(self, step, out)

    for hook in (generator, coroutine):
        with pytest.raises(consim.InputError, match="on_round_end: its body would never run"):
            outcome(on_round_end=hook)
