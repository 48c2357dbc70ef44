"""Gives each operator without a CPU kernel a CPU version, or a rejection by name.

The versions are kernels, so the counter sees one operator and not their arithmetic. The dispatcher's fallback receives
all the others, including those that a library defines later."""

from __future__ import annotations

import contextlib
import functools
import threading
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import torch

from consim._torch import compat
from consim.launcher._internals import dispatcher
from consim.launcher._internals.driver import unsupported
from consim.launcher._operators import attention, dtypes, layers, products

VERSIONS: dict[str, Callable[..., Any]] = {**attention.VERSIONS, **products.VERSIONS, **layers.VERSIONS}
_REPLACEMENTS = {**products.REPLACEMENTS, **dtypes.REPLACEMENTS}  # their first argument is the CPU's own kernel

# By a part of the operator's name. The first match counts.
_WAYS_OUT = {
    "symm_mem::": "use the collectives of torch.distributed instead of symmetric memory",
    "ctc_loss": "use torch.nn.functional.ctc_loss",
    "attention": "use torch.nn.functional.scaled_dot_product_attention",
    "conv_": "use torch.nn.functional.conv2d or conv3d",
    "convolution": "use torch.nn.functional.conv2d or conv3d",
    "batch_norm": "use torch.nn.functional.batch_norm",
    "_rnn": "use torch.nn.LSTM, GRU or RNN",
    "dropout": "use torch.nn.functional.dropout",
    "sparse": "use dense tensors",
    "cslt": "use dense tensors",
}

_lock = threading.Lock()
_libraries: list[Any] = []
_launches = 0  # several threads may have one each


@contextlib.contextmanager
def installed() -> Iterator[None]:
    """Surrounds a launch, whose ranks inherit the kernels. By registering them, each would copy 37 MB of tables."""
    global _launches
    try:
        with _lock:
            _launches += 1
            if not _libraries:
                _libraries.extend(torch.library.Library(namespace, "IMPL") for namespace in ("aten", "_"))
                _register(*_libraries)
        yield
    finally:
        with _lock:
            _launches -= 1
            while _libraries and not _launches:
                compat.unregister(_libraries.pop())


def _register(aten: Any, everything: Any) -> None:
    def register(name: str, version: Callable[..., Any], key: str) -> None:
        aten.impl(name, functools.partial(_run, version, dispatcher.operator(name)), key)

    for name in filter(dispatcher.is_only_on_cuda, VERSIONS):
        register(name, VERSIONS[name], "CPU")
        if not dispatcher.has_kernel(name, "Meta"):  # from which run.timing_only takes the shapes of results
            register(name, VERSIONS[name], "Meta")
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # that kernels are overridden
        for name, replacement in _REPLACEMENTS.items():
            if dispatcher.has_kernel(name, "CPU") and (kernel := dispatcher.cpu_kernel(name)):
                register(name, functools.partial(replacement, kernel), "CPU")
    everything.fallback(_run_missing, "CPU")


def _run_missing(operator: Any, /, *args: Any, **kwargs: Any) -> Any:
    name = operator.name()
    if not dispatcher.has_kernel(name, "CUDA"):
        raise NotImplementedError(f"{name} has no kernel for dense tensors, on the CPU or on CUDA")
    if operator.namespace != "aten" and dispatcher.has_python_kernel(name, "CUDA"):  # it may only call other operators
        return dispatcher.call_cuda_kernel(operator, *args, **kwargs)
    way_out = next((text for part, text in _WAYS_OUT.items() if part in name), "use an operator that has a CPU kernel")
    raise unsupported(f"the operator {name}", way_out)


def _run(version: Callable[..., Any], operator: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Calls a version with all arguments by name, where it sees the host's tensors as they are."""
    with dispatcher.without_function_modes(), dispatcher.without_cpu_autocast(), torch.no_grad():
        return version(operator, **dispatcher.named_arguments(operator, args, kwargs))
