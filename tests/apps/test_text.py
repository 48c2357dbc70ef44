"""Language models and translations. The oracle of a language model is a loop in PyTorch; that of a translation is the text."""

import unittest

import h5py
import program
import torch
from torch import nn
from torch.nn import functional

CONTEXT, STEPS, RATE = 8, 5, 0.5
TEXT = "ein mann und zwei hunde laufen im schnee .\n" * 12
# Both sides compute with floats, whose rounding is 6e-8, but add the tokens' losses in different orders.
ROUNDING = 2e-6
SCENARIO = f"""
schema = 1
[topology]
family = "complete"
nodes = 1
[workload]
dataset = "text"
file = "mine.txt"
context = {CONTEXT}
[optimizer]
learning_rate = {RATE}
"""


class Bigrams(nn.Module):
    """Predicts each token from the one before it."""

    def __init__(self):
        super().__init__()
        self.scores = nn.Embedding(256, 256)

    def forward(self, text):
        return self.scores(text)


class Text(program.ProgramTest):
    def setUp(self):
        super().setUp()
        (self.folder / "mine.txt").write_text(TEXT)

    def run_with(self, settings, *options):
        self.run_ok("run", self.scenario(SCENARIO + settings), "--overwrite", "-o", self.folder / "text.h5", *options)
        with h5py.File(self.folder / "text.h5") as file:
            return {name: column[:] for name, column in file["evaluations"].items()}, file.attrs["trajectory_hash"]

    @program.native_only  # the newest PyTorch has no TorchScript
    def test_a_network_written_in_python_learns_what_pytorch_learns(self):
        torch.manual_seed(1)
        network = Bigrams()
        torch.jit.script(network).save(str(self.folder / "network.pt"))
        tokens = torch.tensor(list(TEXT.encode()))
        samples = torch.stack([tokens[begin:begin + CONTEXT + 1] for begin in range(0, len(tokens) - CONTEXT, CONTEXT)])
        train, test = samples[:-(len(samples) // 10)], samples[-(len(samples) // 10):]

        def loss(samples):
            return functional.cross_entropy(network(samples[:, :-1]).flatten(0, 1), samples[:, 1:].flatten())

        optimizer = torch.optim.SGD(network.parameters(), RATE)
        for _ in range(STEPS):
            optimizer.zero_grad()
            loss(train).backward()
            optimizer.step()
        found, _ = self.run_with(f"""
[run]
steps = {STEPS}
[workload.model]
name = "torchscript"
file = "network.pt"
""", "--set", f"workload.batch_size={len(train)}")
        self.assertAlmostEqual(found["train_loss"][-1] / loss(train).item(), 1, delta=ROUNDING)
        self.assertAlmostEqual(found["test_loss"][-1] / loss(test).item(), 1, delta=ROUNDING)
        # The share of right tokens is exact; PyTorch computes it in floats.
        right = (network(test[:, :-1]).argmax(2) == test[:, 1:]).float().mean().item()
        self.assertAlmostEqual(found["test_accuracy"][-1], right, delta=1e-6)

    def test_a_gpt_has_the_same_bits_for_any_number_of_threads_and_learns_the_text_by_heart(self):
        settings = """
[workload.model]
name = "gpt"
width = 32
layers = 1
[run]
epochs = 60
"""
        options = ("--set", "topology.nodes=3", "--set", "optimizer.kind=adam", "--set", "optimizer.learning_rate=0.01", "--set",
                   "workload.batch_size=8")
        results = [self.run_with(settings, *options, "--threads", str(threads)) for threads in (1, 2, 4)]
        self.assertEqual(len({hash for _, hash in results}), 1)
        # All but the first letters of a sample follow from those before them.
        self.assertGreater(results[0][0]["test_accuracy"][-1], 0.8)

    def test_sentences_are_translated(self):
        self.write_translations({"one": "eins", "two": "zwei", "three": "drei", "four": "vier", "five": "fünf"}, test_every=12)
        scenario = self.scenario("""
schema = 1
[topology]
family = "ring"
nodes = 3
[workload]
dataset = "multi30k"
data_dir = "."
tokenised = false
vocabulary = 320
batch_size = 16
model = { name = "transformer", width = 32, layers = 1, heads = 2, dropout = 0.0 }
[optimizer]
kind = "adam"
learning_rate = 0.005
[run]
epochs = 40
evaluate_every_epochs = 0
""")
        self.run_ok("run", scenario, "-o", self.folder / "translate.h5")
        with h5py.File(self.folder / "translate.h5") as file:
            # For sentences of four words this is about (share of right words)^2.5: 96 of 100 are right.
            self.assertGreater(file["evaluations/test_bleu"][-1], 90)

    def test_the_page_about_text(self):
        self.assertIn("test accuracy", self.run_page("language-models.md", "text.py", until="Fine-tune a Hugging Face model"))


if __name__ == "__main__":
    unittest.main()
