"""Registers a PyTorch device that computes on the CPU, but rejects tensors of mixed devices as a GPU does.

Its tensors are CPU memory under another device label, which DLPack lets us change. Requires PyTorch 2.10.
"""

import ctypes
import dataclasses

import torch
from torch.utils import _pytree as pytree
from torch.utils import backend_registration

NAME = "simulated"
_DLPACK_TYPES = {"cpu": 1, NAME: 12}
_TRANSFERS = ("copy_", "_to_copy")
_TAKE_CPU_INDICES = ("index", "index_put_", "_index_put_impl_", "_pack_padded_sequence")
_WAITING = {torch.Tag.data_dependent_output, torch.Tag.dynamic_output_shape}
_METADATA_ONLY = ("alias", "detach", "detach_", "lift_fresh")


@dataclasses.dataclass
class Counts:
    kernels: int = 0  # operator calls other than views and allocations
    calls: int = 0  # all operator calls
    synchronizations: int = 0  # calls in which the host would wait for a GPU
    transfers: list = dataclasses.field(default_factory=list)  # the shapes of the tensors, in either direction


_counts = [Counts()]


def take_counts():
    """Returns what has run on the device since the last call."""
    _counts.append(Counts())
    return _counts.pop(0)


def _count(name, operator, args, kwargs):
    counts = _counts[0]
    counts.calls += 1
    counts.kernels += not (operator.is_view or name == "_unsafe_view" or "empty" in name)
    if name in _TRANSFERS:
        source, target = (args[1], args[0].device) if name == "copy_" else (args[0], kwargs.get("device"))
        if target is not None and source.device.type != target.type:
            counts.transfers.append(source.shape)
            counts.synchronizations += target.type == "cpu" or not (kwargs.get("non_blocking") or any(args[2:]))
    else:
        counts.synchronizations += bool(_WAITING & set(operator.tags))


class _Header(ctypes.Structure):
    _fields_ = [("data", ctypes.c_void_p), ("device_type", ctypes.c_int32), ("device_index", ctypes.c_int32)]


_pointer_of = ctypes.PYFUNCTYPE(ctypes.POINTER(_Header), ctypes.py_object, ctypes.c_char_p)(
    ("PyCapsule_GetPointer", ctypes.pythonapi)
)


def _labeled(tensor, device):
    capsule = torch._C._to_dlpack(tensor)
    header = _pointer_of(capsule, b"dltensor").contents
    header.device_type, header.device_index = _DLPACK_TYPES[device], 0
    return torch._C._from_dlpack(capsule)


def _run(name, operator, *args, **kwargs):
    _count(name, operator, args, kwargs)
    originals = {}

    def on_cpu(value):
        if isinstance(value, torch.device):
            return torch.device("cpu")
        if not isinstance(value, torch.Tensor):
            return value
        if value.device.type == "cpu" and value.dim() > 0 and name not in _TRANSFERS + _TAKE_CPU_INDICES:
            raise RuntimeError(f"Expected all tensors to be on the same device, but {name} got cpu and {NAME}")
        alias = _labeled(value, "cpu") if value.device.type == NAME else value
        originals[id(alias)] = value
        return alias

    cpu_args, cpu_kwargs = pytree.tree_map(on_cpu, (args, kwargs))
    with torch.no_grad():
        result = operator(*cpu_args, **cpu_kwargs)
    if name == "_to_copy" and kwargs.get("device") == torch.device("cpu"):
        return result
    return pytree.tree_map_only(
        torch.Tensor, lambda one: originals[id(one)] if id(one) in originals else _labeled(one, NAME), result
    )


def _register():
    backend_registration._setup_privateuseone_for_python_backend(NAME)
    library = torch.library.Library("aten", "IMPL")
    for full_name in torch._C._dispatch_get_all_op_names():
        namespace, _, rest = full_name.partition("::")
        name, _, overload = rest.partition(".")
        is_composite = torch._C._dispatch_has_kernel_for_dispatch_key(full_name, "CompositeImplicitAutograd")
        if namespace == "aten" and not is_composite and name not in _METADATA_ONLY:
            operator = getattr(getattr(torch.ops.aten, name), overload or "default")
            library.impl(operator, lambda *a, _what=(name, operator), **k: _run(*_what, *a, **k), "PrivateUse1")
    return library


_library = _register()
