"""What trains in a plain loop on a GPU trains with device=. The device is simulated, and computes with the CPU."""

import concurrent.futures
import multiprocessing
import tempfile
import unittest

import idioms
import reference
import test_steps
import torch
from environment import IS_CURRENT
from torch import nn
from torch.utils.data import TensorDataset

import consim

if IS_CURRENT:
    from simulated_device import NAME as DEVICE

SETUP = reference.Setup(steps=4, batch_size=8, optimizer="adamw")


def run(case, **options):
    return reference.simulate(case, SETUP, **{"device": DEVICE, "threads": 2, **options})


@unittest.skipUnless(IS_CURRENT, "needs a current PyTorch")
class Devices(unittest.TestCase):
    def assert_alike(self, found, expected):
        """The same CPU kernels compute on both sides, but some composite operators decompose differently."""
        torch.testing.assert_close(dict(found.state_dict()), expected.state_dict(), check_device=False)
        columns = ["test_loss", "test_accuracy"]
        torch.testing.assert_close(
            *(one.evaluations[columns].to_numpy("float32", copy=True) for one in (found, expected))
        )

    def test_a_forked_executor_can_train(self):
        """First in this file: after a backward pass, PyTorch's device threads make forks unable to train."""
        case = idioms.build()
        work = {"model": case.model, "loss": case.loss, "threads": 1}
        data = {"train": (case.inputs, case.targets), "test": (case.inputs, case.targets)}
        pool = concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork"))
        with tempfile.TemporaryDirectory() as folder, pool:
            sweep = consim.sweep(SETUP.scenario, axes={"seed": [1]}, output_dir=folder, executor=pool, **work, **data)
            self.assertEqual(sweep.failures, {})

    def test_idioms_train_as_on_the_cpu(self):
        for names in (
            ["penalty_in_loss", "max_norm", "unused_parameter", "tied_weights"],
            ["loss_with_parameters", "ema_teacher", "cumulative_batch_norm", "infinite_mask"],
            ["features_from_hook", "running_maximum", "late_dropout", "weight_norm", "pruned"],
        ):
            with self.subTest(names):
                case = idioms.build(*names)
                self.assert_alike(run(case), run(idioms.build(*names), device="cpu"))
                self.assertEqual({one.device.type for one in case.model.state_dict().values()}, {"cpu"})

    def test_a_step_gets_its_graphs_on_the_device(self):
        found, expected = (
            test_steps.run(
                test_steps.linear(),
                test_steps.classify_graphs,
                test_steps.GRAPHS,
                collate_fn=test_steps.Graphs,
                device=device,
            )
            for device in (DEVICE, "cpu")
        )
        self.assert_alike(found, expected)

    def test_models_losses_and_data_may_be_on_either_device(self):
        def case_on(model, loss):
            case = idioms.build()
            case.model.to(model)
            case.loss = nn.CrossEntropyLoss(torch.tensor([1.0, 2.0, 0.5]).to(loss))
            return case

        expected = run(case_on("cpu", "cpu"), device="cpu")
        for model, loss, data in (("cpu", "cpu", DEVICE), (DEVICE, DEVICE, "cpu"), ("cpu", DEVICE, DEVICE)):
            with self.subTest(model=model, loss=loss, data=data):
                case = case_on(model, loss)
                tensors = case.inputs.to(data), case.targets.to(data)
                self.assert_alike(run(case, train=TensorDataset(*tensors), test=tensors), expected)

    def test_parameter_hooks_follow_the_model_to_the_device(self):
        case = idioms.build()
        case.model[1].weight.register_hook(torch.zeros_like)
        found = reference.simulate(case, reference.Setup(), device=DEVICE).state_dict()
        torch.testing.assert_close(found["1.weight"], case.model[1].weight.detach())

    def test_steps_are_deterministic_and_in_float32_unless_asked(self):
        seen = set()

        class Observing(nn.Module):
            def forward(self, x):
                cudnn = torch.backends.cudnn
                seen.add((torch.are_deterministic_algorithms_enabled(), cudnn.deterministic, cudnn.conv.fp32_precision))
                return x + torch.zeros(x.shape).to(DEVICE)

        case, convolutions = idioms.build(), torch.backends.cudnn.conv
        case.model.append(Observing())
        self.addCleanup(setattr, convolutions, "fp32_precision", convolutions.fp32_precision)
        for callers, precision, expected in (("tf32", "float32", "ieee"), ("ieee", "tf32", "tf32")):
            convolutions.fp32_precision = callers
            seen.clear()
            run(case, set={"workload.precision": precision})
            self.assertEqual(seen, {(True, True, expected)})
            self.assertEqual(convolutions.fp32_precision, callers)

    def test_without_a_gpu_auto_is_the_cpu(self):
        self.assertEqual(run(idioms.build(), device="auto").attributes["device"], "cpu")
        with self.assertRaisesRegex(consim.InputError, "device: found gpu, where PyTorch can't compute"):
            run(idioms.build(), device="gpu")


if __name__ == "__main__":
    unittest.main()
