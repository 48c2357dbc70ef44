"""The built-in networks in C++ and in python/consim/networks.py are the same: names, initial numbers, outputs, loss,
gradients and buffers.

CONSIM_TEST_MODELS is the program that has write_networks.cpp.
"""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import torch
from torch.nn import functional as F

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "python/consim"))
import networks  # noqa: E402

PROGRAM = os.environ["CONSIM_TEST_MODELS"]
CLASSES = 7

WITH_NORMS = {
    f"{name} {norm}": (network, shape, {"width": width, "norm": norm})
    for norm in ("batch", "group", "evonorm", "none")
    for name, network, shape, width in (("vgg11", "vgg11", (3, 32, 32), 4), ("resnet8", "resnet8", (3, 16, 12), 8))
}
SIZE = {"width": 12, "layers": 2, "heads": 3, "dropout": 0}
OF_TEXT = {
    "transformer first": ("transformer", (2, 9), {**SIZE, "norm": "first"}),
    "transformer last": ("transformer", (2, 9), {**SIZE, "norm": "last"}),
    "gpt": ("gpt", (9,), SIZE),
}
NETWORKS = {
    "logistic regression": ("mlp", (2, 6, 5), {"hidden": []}),
    "mlp": ("mlp", (2, 6, 5), {"hidden": [9, 8]}),
    "lenet": ("lenet", (1, 28, 28), {}),
    "gn_lenet": ("gn_lenet", (3, 32, 32), {}),
    **WITH_NORMS,
    **OF_TEXT,
    "resnet18 batch": ("resnet18", (3, 16, 16), {"width": 4, "norm": "batch"}),
    "resnet18 of large pictures": ("resnet18", (3, 128, 130), {"width": 4, "norm": "batch"}),
    "resnet50 batch": ("resnet50", (3, 16, 16), {"width": 2, "norm": "batch"}),
}


def of_kind(tensors, kind):
    """By name, those of a kind."""
    return {key[len(kind) + 1 :]: value for key, value in tensors.items() if key.rpartition(" ")[0] == kind}


def put(values, tensors):
    with torch.no_grad():
        for name, tensor in tensors.items():
            tensor.copy_(values[name])


class Networks(unittest.TestCase):
    # C++ computes in float. So does Python, in another order here and there, but not where there are batch norms: with
    # few numbers, they magnify roundings.
    def assert_close(self, found, expected, what):
        difference = (found - expected).norm() / expected.norm()
        self.assertLess(difference, 2e-5, what)

    def assert_begins_alike(self, network, expected, exactly):
        for name, parameter in network.named_parameters():
            begins = expected[name]
            if exactly:
                self.assertTrue(torch.equal(parameter, begins), name)
            elif parameter.dim() > 1:  # drawn in another order
                self.assertLess(abs(parameter.mean()), 5 * begins.std() / parameter.numel() ** 0.5, name)
                # Of n numbers, a deviation is known to a part of about 1/sqrt(2n).
                self.assertLess(abs(parameter.std() / begins.std() - 1), 5 / parameter.numel() ** 0.5, name)
            else:
                self.assertLessEqual(parameter.abs().max(), max(begins.abs().max() * 2, 0), name)

    def compare(self, name, expected):
        kind, shape, keys = NETWORKS[name]
        torch.manual_seed(int(expected["seed"]) % 2**64)
        network = networks.make(kind, shape, CLASSES, **keys)
        parameters, buffers = dict(network.named_parameters()), dict(network.named_buffers())
        buffers = {key: buffer for key, buffer in buffers.items() if buffer.is_floating_point()}
        self.assertEqual(list(parameters), list(of_kind(expected, "parameter")))
        self.assertEqual(list(buffers), list(of_kind(expected, "buffer")))
        self.assert_begins_alike(network, of_kind(expected, "initial"), exactly=name not in OF_TEXT)
        put(of_kind(expected, "parameter"), parameters)
        put(of_kind(expected, "buffer"), buffers)
        inputs = expected["inputs"]
        if "batch" in name:
            network, inputs = network.double(), inputs.double()
        outputs = network(inputs)
        if name in OF_TEXT:  # C++ leaves out the padding
            text = inputs[:, 1] if inputs.dim() == 3 else inputs
            outputs = outputs[text != networks.PADDING]
        loss = F.cross_entropy(outputs, expected["targets"])
        loss.backward()
        self.assert_close(outputs, expected["outputs"], "outputs")
        self.assert_close(loss, expected["loss"], "loss")
        gradients = of_kind(expected, "gradient")
        everything = torch.cat([gradient.flatten() for gradient in gradients.values()]).norm()
        for key, parameter in parameters.items():
            self.assertLess((parameter.grad - gradients[key]).norm(), 2e-5 * everything, key)
        for key, after in of_kind(expected, "buffer after").items():
            self.assert_close(network.get_buffer(key), after, key)

    def test_all_networks(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([PROGRAM, "--run_test=write_networks", "--", f"{folder}/networks.pt"], check=True)
            written = torch.load(f"{folder}/networks.pt", weights_only=False)
        self.assertEqual(set(written), set(NETWORKS))
        for name, expected in written.items():
            with self.subTest(name):
                self.compare(name, expected)


if __name__ == "__main__":
    unittest.main()
