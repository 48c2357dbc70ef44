"""Gives each process of a program the random state that it would really have, or else a reproducible one.

A real `mp.spawn` imports the script again. Its ranks get the seeds that are set outside `if __name__ == "__main__"`,
and no others. Here they are forks, so the parent keeps track of which seeds those are.
"""

from __future__ import annotations

import ast
import functools
import linecache
import random
import sys
import traceback
from collections.abc import Callable
from typing import Any

import numpy
import torch

from consim.launcher._internals.patching import wrap


def _set_torch_state(state: torch.Tensor) -> None:
    """Restores the CPU's generator, and gives its seed to those of the GPUs, as `torch.manual_seed` had done."""
    torch.set_rng_state(state)
    torch.cuda.manual_seed_all(torch.initial_seed())


# For each generator: the name of its seeding function, and the functions that get and set its state.
_GENERATORS: dict[Any, tuple[str, Any, Any]] = {
    random: ("seed", random.getstate, random.setstate),
    numpy.random: ("seed", numpy.random.get_state, numpy.random.set_state),
    torch: ("manual_seed", torch.get_rng_state, _set_torch_state),
}


class Seeds:
    def __init__(self, keys: tuple[int, ...], is_script: bool) -> None:
        self._keys, self._seeders = keys, [getattr(module, names[0]) for module, names in _GENERATORS.items()]
        self._imported: dict[Any, Any] = {}  # the state after the import, if that seeds it; None until it is known
        self.in_spawned(())
        for module, names in _GENERATORS.items() if is_script else ():
            wrap(module, names[0], functools.partial(self._on_seed, module))

    def _on_seed(self, module: Any, original: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        if _is_importing():
            self._imported[module] = None
        else:
            self.end_import()
        return original(*args, **kwargs)

    def end_import(self) -> None:
        self._imported.update({one: _GENERATORS[one][1]() for one, state in self._imported.items() if state is None})

    def _seed_of(self, child: tuple[int, ...]) -> int:
        return int(numpy.random.SeedSequence([len(child), *self._keys, *child]).generate_state(1)[0])

    def in_forked(self, child: tuple[int, ...]) -> None:
        self._seeders[0](self._seed_of(child))  # Python has reseeded its own generator from the system

    def in_spawned(self, child: tuple[int, ...]) -> None:
        for seed in self._seeders:
            seed(self._seed_of(child))
        for module, state in self._imported.items():
            _GENERATORS[module][2](state)


def _is_importing() -> bool:
    """Whether the script is running a statement that importing it would run too."""
    for frame, line in traceback.walk_stack(sys._getframe()):
        if frame.f_code.co_name == "<module>" and frame.f_globals.get("__name__") == "__main__":
            return not any(line in lines for lines in _guarded_lines(frame.f_code.co_filename))
    return False


@functools.cache
def _guarded_lines(file: str) -> list[range]:
    statements = ast.parse("".join(linecache.getlines(file))).body
    guards = [one for one in statements if isinstance(one, ast.If) and "__main__" in ast.dump(one.test)]
    return [range(one.lineno, (one.end_lineno or 0) + 1) for one in guards]
