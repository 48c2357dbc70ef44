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
H100 = {"device": "h100-sxm5-80gb"}


def dense(tensor):
    return tensor.detach().to_dense().resolve_conj().resolve_neg().cpu().clone(memory_format=torch.contiguous_format)


def digest(values):
    """Returns the types, shapes and bits of nested tensors and numbers."""
    parts = []
    for one in tree_leaves(values):
        if isinstance(one, torch.Tensor):
            one = one.dtype, one.shape, hashlib.sha256(dense(one).flatten().view(torch.uint8).numpy()).hexdigest()
        parts.append(repr(one))
    return parts


def outcome(operator, sample):
    """Returns the digest of the results and the gradients, or the type of the error."""
    try:
        inputs = tree_leaves([sample.input, sample.args, sample.kwargs])
        results = operator(sample.input, *sample.args, **sample.kwargs)
        found, gradients = digest(results), []
        inputs, outputs = (
            [x for x in one if getattr(x, "requires_grad", False)] for one in (inputs, tree_leaves(results))
        )
        if inputs and outputs:
            gradients = torch.autograd.grad(outputs, inputs, [one.detach() for one in outputs], allow_unused=True)
        return found, [None if one is None else dense(one) for one in gradients]
    except Exception as error:
        return type(error).__name__, []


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
                for cluster in (H100, {**H100, "step_time": "1 ms"})
            )
        self.assertGreater(counted.table("nodes").peak_memory.iloc[0], 0)
        counted, plain = (one.summary["return_values"][0] for one in (counted, plain))
        for name in filter(plain.get, plain):
            with self.subTest(name):
                (results, gradients), (expected, expected_gradients) = (zip(*one[name]) for one in (counted, plain))
                self.assertEqual(results, expected)
                # Under any dispatch mode, PyTorch differentiates prod, masked_fill and a few more by other formulas.
                # They may round differently, by a few units in the last place of float32.
                torch.testing.assert_close(gradients, expected_gradients, rtol=5e-7, atol=0, equal_nan=True)
        errors = [isinstance(one, str) for ones in plain.values() for one, _ in ones]
        self.assertLess(sum(errors), 0.02 * len(errors))
