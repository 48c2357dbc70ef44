"""A list with the data of each client is never read as samples unnoticed, and lists of samples stay samples."""

import unittest
import warnings

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils import data

import consim

SCENARIO = {"topology": {"family": "complete", "nodes": 3}, "workload": {"batch_size": 4}, "run": {"epochs": 1}}
torch.manual_seed(0)
EQUAL, UNEQUAL = ([(torch.randn(n, 6), torch.randn(n, 1)) for n in sizes] for sizes in ([8] * 12, range(8, 20)))
STACKED = tuple(map(torch.stack, zip(*EQUAL)))  # the same values as 12 sequences


def step(model, batch):
    return model(batch["x"] if isinstance(batch, dict) else batch if torch.is_tensor(batch) else batch[0]).mean()


FORMS = {
    "tensors": (lambda x, y: (x, y), {"loss": F.mse_loss}),
    "NumPy": (lambda x, y: [x.numpy(), y.numpy()], {"loss": F.mse_loss}),
    "lists of samples": (lambda x, y: list(zip(x, y)), {"loss": F.mse_loss}),
    "dicts": (lambda x, y: {"x": x, "y": y}, {"step": step}),
    "inputs alone": (lambda x, y: x, {"step": step}),
}


def run(**arguments):
    """Returns the number of steps, which is 1 for 12 samples, and the notes on lists."""
    task = {"model": nn.Linear(6, 1), "threads": 1, **({} if "step" in arguments else {"loss": F.mse_loss})}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        result = consim.run(SCENARIO, **{**task, **arguments})
    return len(result.steps), " ".join(one for one in result.notes if "list" in one)


def padded(samples):
    return [nn.utils.rnn.pad_sequence(list(part), batch_first=True) for part in zip(*samples)]


class Clients(unittest.TestCase):
    def test_another_number_of_clients_is_rejected_in_each_form(self):
        for name, (form, task) in FORMS.items():
            for sizes, pairs in {"equal": EQUAL, "unequal": UNEQUAL}.items():
                clients = [form(*one) for one in pairs]
                with self.subTest(name, sizes=sizes), self.assertRaisesRegex(consim.InputError, "cluster.clients = 12"):
                    run(**task, train=clients, test=clients[0])

    def test_any_test_set_reveals_them(self):
        for name, arguments in {
            "Dataset": {"test": data.TensorDataset(*EQUAL[0])},
            "list": {"test": list(zip(*EQUAL[0]))},
            "collate_fn": {"test": data.TensorDataset(*EQUAL[0]), "collate_fn": data.default_collate},
            "local_test": {"local_test": EQUAL},
            "local_test for the nodes": {"local_test": EQUAL[:3]},
            "tuple": {"train": tuple(EQUAL), "test": EQUAL[0]},
            "fewer": {"train": EQUAL, "test": EQUAL[0], "set": {"topology.nodes": 13}},
        }.items():
            with self.subTest(name), self.assertRaisesRegex(consim.InputError, "cluster.clients"):
                run(**{"train": EQUAL, **arguments})

    def test_the_advice_works(self):
        keys = {"cluster.clients": 12, "algorithm": {"kind": "fedavg", "period": 2}}
        self.assertEqual(run(train=EQUAL, test=EQUAL[0], set=keys)[0], 96 // 12 // 4)
        self.assertEqual(run(train=data.ConcatDataset([EQUAL]), test=EQUAL), (1, ""))

    def test_a_list_of_test_sets_is_rejected(self):
        with self.assertRaisesRegex(consim.InputError, "test: found a list of 3 datasets.*local_test="):
            run(train=EQUAL[:3], test=EQUAL[3:6])

    def test_two_lists_that_could_be_either_get_a_note(self):
        count, notes = run(train=EQUAL, test=EQUAL[:5])
        self.assertEqual((count, notes.count("read as samples"), "cluster.clients" in notes), (1, 1, True))
        with self.assertRaisesRegex(consim.InputError, "padded.*cluster.clients"):
            run(train=UNEQUAL, test=UNEQUAL)


class Samples(unittest.TestCase):
    def test_lists_of_samples_get_no_note(self):
        images = [(torch.randn(3, 3, 6), torch.randn(1)) for _ in range(12)]
        tokens = [(torch.arange(8), torch.randn(8, 1)[:, 0]) for _ in range(12)]
        texts = [{"text": "a" * n} for n in range(1, 13)]
        for name, arguments in {
            "sequences": {"train": EQUAL, "test": STACKED},
            "test sequences": {"train": STACKED, "test": EQUAL},
            "sequences and a Dataset": {"train": EQUAL, "test": data.TensorDataset(*STACKED)},
            "loader": {"train": data.DataLoader(EQUAL, 4), "test": EQUAL},
            "padded": {"train": UNEQUAL, "test": UNEQUAL, "collate_fn": padded},
            "images": {"train": images, "test": images, "model": nn.Sequential(nn.Flatten(), nn.Linear(54, 1))},
            "tokens": {"train": tokens, "test": tokens, "model": nn.Sequential(nn.Embedding(8, 1), nn.Flatten())},
            "texts": {"train": texts, "test": texts, "step": step, "collate_fn": lambda all: torch.ones(len(all), 6)},
        }.items():
            with self.subTest(name):
                self.assertEqual(run(**arguments), (1, ""))


if __name__ == "__main__":
    unittest.main()
