"""Counting operators changes no value: PyTorch's own samples of each operator, with and without the counter."""

import hashlib
import itertools
import unittest
import warnings

import torch
import torch.distributed as dist
from environment import current
from torch.utils._pytree import tree_leaves

import consim

SAMPLES = 12  # of each operator


def digest(values):
    """Returns the types, shapes and bits of nested tensors and numbers."""
    parts = []
    for one in tree_leaves(values):
        if isinstance(one, torch.Tensor):
            dense = one.detach().to_dense().resolve_conj().resolve_neg().cpu()
            flat = dense.flatten().clone(memory_format=torch.contiguous_format)
            one = one.dtype, one.shape, hashlib.sha256(flat.view(torch.uint8).numpy()).hexdigest()
        parts.append(repr(one))
    return parts


def outcome(operator, sample):
    """Returns the results of the forward and the backward pass, or the error."""
    try:
        inputs = tree_leaves([sample.input, sample.args, sample.kwargs])
        results = operator(sample.input, *sample.args, **sample.kwargs)
        found = digest(results)
        inputs, outputs = (
            [x for x in one if getattr(x, "requires_grad", False)] for one in (inputs, tree_leaves(results))
        )
        if inputs and outputs:
            found += digest(torch.autograd.grad(outputs, inputs, [one.detach() for one in outputs], allow_unused=True))
        return found
    except Exception as error:
        return type(error).__name__


def outcomes(operators):
    dist.init_process_group("nccl")
    consim.declare(manual_steps=True)
    found = {}
    for operator in operators:
        dtypes = operator.supported_dtypes("cuda")
        dtype = torch.float32 if torch.float32 in dtypes else min(dtypes, key=str)
        torch.manual_seed(0)
        is_trained = operator.supports_autograd and dtype.is_floating_point
        samples = operator.sample_inputs_func(operator, "cuda", dtype, is_trained)
        found[operator.full_name] = [outcome(operator, one) for one in itertools.islice(samples, SAMPLES)]
        consim.end_step()
    return found


@current
class Samples(unittest.TestCase):
    def test_the_counter_changes_neither_results_nor_gradients(self):
        from torch.testing._internal.common_methods_invocations import op_db  # which changes global settings

        operators = [one for one in op_db if one.supported_dtypes("cuda") and not one.has_nondeterministic_output]
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            counted, plain = (
                consim.launch(lambda: outcomes(operators), {"topology": {"nodes": 1}, "cluster": cluster})
                for cluster in ({"device": "h100-sxm5-80gb"}, {"step_time": "1 ms"})
            )
        self.assertGreater(counted.table("nodes").peak_memory.iloc[0], 0)
        counted, plain = (one.summary["return_values"][0] for one in (counted, plain))
        self.assertEqual([name for name in plain if counted[name] != plain[name]], [])
        errors = [isinstance(one, str) for ones in plain.values() for one in ones]
        self.assertLess(sum(errors), 0.02 * len(errors))
