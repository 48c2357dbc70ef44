"""The private interfaces that tell where a training step is: autograd, data loaders, pipelines and shards."""

from __future__ import annotations

import functools
import re
import sys
import traceback
from collections.abc import Callable
from typing import Any

import torch
from torch.utils.data.dataloader import _BaseDataLoaderIter

from consim.launcher._internals.dispatcher import without_dispatch_modes

DataLoaderIterator = _BaseDataLoaderIter
next_node_number = torch._C._autograd._get_sequence_nr
_LINEAR = re.compile(r"(Mul|Div|Add|Sub|Neg|Sum|Mean|ToCopy|Clone|View|Squeeze|Unsqueeze)Backward\d")


def is_in_backward() -> bool:
    return bool(torch._C._current_graph_task_id() != -1)


def before_end_of_backward(callback: Callable[[], Any]) -> None:
    """Calls back after the last gradient, or at once if that is already computed. Needs a running backward pass."""
    if torch._C._current_autograd_node() is not None:
        torch.autograd.Variable._execution_engine.queue_callback(callback)
    elif is_in_backward():
        callback()


def is_moving_gradients() -> bool:
    """Whether the backward pass is storing a parameter's gradient, or has computed all of them."""
    node = torch._C._current_autograd_node()
    return is_in_backward() if node is None else hasattr(node, "variable")


def is_in_custom_function() -> bool:
    """Whether the forward or backward method of an `autograd.Function` is running."""
    if is_in_backward():
        return not is_moving_gradients()
    return not (torch._C._is_fwd_grad_enabled() or torch.is_inference_mode_enabled())


def scalar_divisors(node: Any) -> list[float]:
    """Returns the numbers by which a scalar was divided after its last reduction, given its `grad_fn`."""
    divisors = []
    while node is not None and not any(len(one.shape) for one in node._input_metadata):
        if re.fullmatch(r"DivBackward\d", node.name()):  # the node of a custom function named Div has no digit
            divisors.append(as_number(node._saved_other))
        node = node.next_functions[0][0] if node.next_functions else None
    return divisors


def as_number(value: Any) -> float:
    """Returns the value of a real number, or of a tensor that holds one, and 0 for anything else."""
    with without_dispatch_modes():  # which fail on the tensor that autograd makes of a Python number
        value = value.item() if isinstance(value, torch.Tensor) and value.numel() == 1 else value
    return float(value) if isinstance(value, (int, float)) else 0.0


def common_factors(root: Any) -> list[float]:
    """Returns the numbers by which a scalar, or each term that it sums, was multiplied last, given its `grad_fn`."""
    factor_of, factors, node = functools.cache(_factor), [], root
    while node is not None and (factor := factor_of(node)):
        factors.append(factor)
        node = _inputs(node)[0]

    def is_common(factor: float) -> bool:
        nodes, seen = [root], set()
        while nodes and factor_of(node := nodes.pop()):
            if node not in seen and factor_of(node) != factor:
                nodes += _inputs(node)
            seen.add(node)
        return node in seen

    return [one for one in factors if one != 1 and is_common(one)]


def _inputs(node: Any) -> list[Any]:
    return [one for one, _ in node.next_functions if one is not None]


def _factor(node: Any) -> float:
    """Returns the constant by which a node multiplies its input, 1 for other linear nodes, and 0 for the rest."""
    if not (found := _LINEAR.fullmatch(node.name())):
        return 0.0
    if found[1] not in ("Mul", "Div"):
        return 1.0
    is_first = node.next_functions[0][0] is not None
    if len(_inputs(node)) > 1 or (found[1] == "Div" and not is_first):
        return 0.0
    number = as_number(node._saved_other if is_first else node._saved_self)
    return 1 / number if found[1] == "Div" and number else number


def is_preparing_pipeline() -> bool:
    """Whether a pipeline stage is running trial passes, on uninitialized tensors, to learn their shapes."""
    if "torch.distributed.pipelining" not in sys.modules:
        return False
    codes = (frame.f_code for frame, _ in traceback.walk_stack(sys._getframe()))
    return any("/pipelining/" in code.co_filename and "inference" in code.co_name for code in codes)


def is_sharded(parameter: torch.Tensor) -> bool:
    return any(hasattr(parameter, name) for name in ("placements", "_is_flat_param", "_fsdp_flattened"))


def replicated_by(wrapper: Any) -> tuple[Any, list[torch.Tensor]]:
    """Returns the group in which a DDP or FSDP1 module averages gradients, and the parameters that these belong to.

    There are none if a custom hook has replaced the averaging, as for gossip or local SGD.
    """
    is_ddp = isinstance(wrapper, torch.nn.parallel.DistributedDataParallel)
    hooks = [hook for hook, _ in wrapper._comm_hooks] if is_ddp else [wrapper._comm_hook]
    if not all(str(getattr(hook, "__module__", "")).endswith(".default_hooks") for hook in hooks if hook):
        return None, []
    if is_ddp:
        return wrapper.process_group, vars(wrapper)["_module_parameters"]
    is_whole = wrapper.sharding_strategy.name == "NO_SHARD" and "_inter_node_pg" not in vars(wrapper)
    group = wrapper.process_group if is_whole else vars(wrapper).get("_inter_node_pg")
    if group is None or wrapper._handle is None:
        return None, []
    return group, [wrapper._handle.flat_param, *(wrapper._handle.flat_param._params or [])]


def reads_tensors_after(nodes: list[Any], number: int) -> bool:
    """Whether a forward pass had begun when this node number was next, and then computed with more than scalars."""
    numbered = [(node._sequence_nr(), node) for node in nodes if not hasattr(node, "variable")]
    inputs = (given for own, node in numbered if own >= number for given, _ in node.next_functions if given)
    has_begun = any(own < number for own, _ in numbered)
    return has_begun and any(len(one.shape) for given in inputs for one in given._input_metadata)


def local_shard(parameter: Any) -> torch.Tensor:
    shard: torch.Tensor = parameter._local_tensor if hasattr(parameter, "placements") else parameter
    return shard
