"""The private interfaces through which PyTorch finds and uses a GPU."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from typing import Any

import torch
from torch.distributed.tensor import _random as tensor_random
from torch.nn.attention import flex_attention
from torch.utils import checkpoint

from consim.launcher._internals.patching import changing, wrap, wrap_everywhere

MOVES = {torch.Tensor.to: 1, torch._C._nn._parse_to: 0}  # functions, and the position of their device argument


def allows_tf32(operator: str) -> bool:
    """Whether PyTorch's settings let a GPU run this float32 operator in TF32. By default, only cuDNN may."""
    backends: Any = torch.backends
    if "convolution" in operator:
        settings = getattr(backends.cudnn, "conv", backends.cudnn)
    elif operator.startswith(("aten::lstm", "aten::gru", "aten::rnn_")):
        settings = getattr(backends.cudnn, "rnn", backends.cudnn)
    elif operator.endswith(("mm", "mm_")):
        settings = backends.cuda.matmul
    else:
        return False
    return bool(settings.fp32_precision == "tf32" if hasattr(backends, "fp32_precision") else settings.allow_tf32)


def use_streams_on_cpu(stream: type, event: type, default: Any) -> None:
    """Gives `torch.cpu` these classes instead of its own, which do nothing. FSDP uses them on a CPU."""
    vars(torch.cpu).update(Stream=stream, Event=event, _default_cpu_stream=default, _current_stream=default)  # type: ignore[attr-defined]


def set_cpu_stream(stream: Any) -> None:
    vars(torch.cpu)["_current_stream"] = stream  # type: ignore[attr-defined]


def checkpoint_as_on_gpu(is_wanted: Callable[[], bool]) -> None:
    """Shows the policies of selective checkpointing the GPU's attention operator instead of the CPU's."""
    aten = torch.ops.aten
    on_cpu, on_gpu = aten._scaled_dot_product_flash_attention_for_cpu, aten._scaled_dot_product_flash_attention

    def translated(policy: Any) -> Any:
        if not is_wanted():
            return policy
        if isinstance(policy, list):
            return policy + [on_cpu.default] * (on_gpu.default in policy)
        return lambda context, op, *a, **k: policy(context, on_gpu.default if op is on_cpu.default else op, *a, **k)

    wrap_everywhere(checkpoint, "create_selective_checkpoint_contexts", changing(policy_fn_or_list=translated))


def allow_gpu_features_on_cpu() -> None:
    """Removes the checks that reject SyncBatchNorm in DDP, and the backward pass of FlexAttention."""
    wrap(flex_attention, "_validate_device", lambda *args: None)
    wrap(torch.nn.parallel.DistributedDataParallel, "_passing_sync_batchnorm_handle", lambda *args: None)


def translate_device_indices(actual: Callable[[int], int]) -> None:
    """Makes PyTorch's functions pass the index of each device that they are given through `actual`."""
    for name in ("torch._utils", "torch.cuda._utils", "torch.accelerator._utils"):
        module = importlib.import_module(name)
        wrap_everywhere(module, "_get_device_index", lambda original, *args, **kw: actual(original(*args, **kw)))


def select_when_initialized(index: Callable[[], int]) -> None:
    """Makes a GPU current as soon as this process or one of its forks initializes CUDA."""
    torch.cuda._lazy_call(lambda: torch._C._cuda_setDevice(index()))


def use_tracker(tracker: type, is_wanted: Callable[[], bool]) -> None:
    """Makes DTensors on the CPU draw their random numbers through an instance of this class, once that is wanted."""
    vars(tensor_random)["OffsetBasedRNGTracker"] = tracker
    wrap_everywhere(tensor_random, "is_rng_supported_mesh", lambda old, device_mesh: is_wanted() or old(device_mesh))


def use_foreach_on_cpu() -> None:
    """Makes optimizers and gradient clipping choose the multi-tensor operators that they would use on a GPU."""
    for name in ("torch.optim.optimizer", "torch.utils._foreach_utils"):
        wrap(importlib.import_module(name), "_get_foreach_kernels_supported_devices", lambda old: [*old(), "cpu"])
