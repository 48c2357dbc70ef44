"""step= and collate_fn= train as the per-node PyTorch loop does, on batches of any form."""

import dataclasses
import pathlib
import tempfile
import unittest
import warnings
from types import SimpleNamespace

import numpy
import pandas
import reference
import torch
from environment import IS_CURRENT, current
from torch import nn
from torch.nn import functional as F
from torch.utils import data

import consim
from consim._data import given_data

TOLERANCE = {"rtol": 2e-5, "atol": 2e-5}  # as in test_reference.py
SETUP = reference.Setup(optimizer="adamw")
torch.manual_seed(0)
X, Y = torch.randn(64, 8), torch.arange(64) % 3
TEXTS = [{"tokens": torch.randint(1, 7, (2 + i % 5,)).tolist(), "label": i % 3} for i in range(64)]
NON_IID = {"workload.partition": {"kind": "dirichlet", "alpha": 1.0}}


def mlp():
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(8, 16), nn.BatchNorm1d(16), nn.Dropout(0.2), nn.Linear(16, 3))


def language_model():
    torch.manual_seed(1)
    return nn.Sequential(nn.Embedding(7, 8), nn.Linear(8, 7))


def classify(model, batch):
    return F.cross_entropy(model(batch[0]), batch[1])


def padded(samples):
    rows = [torch.tensor(one.pop("tokens")) for one in samples]
    return {"tokens": nn.utils.rnn.pad_sequence(rows, batch_first=True)}


def next_token(model, batch):
    tokens = batch["tokens"]
    return F.cross_entropy(model(tokens[:, :-1]).transpose(1, 2), tokens[:, 1:], ignore_index=0)


def next_token_with_mask(model, batch):
    tokens = batch.pop("tokens")
    losses = F.cross_entropy(model(tokens[:, :-1]).flatten(0, 1), tokens[:, 1:].flatten(), reduction="none")
    mask = tokens[:, 1:].flatten() != 0
    return {"loss": (losses * mask).sum() / mask.sum()}


class Graphs:
    """Graphs of different sizes, joined into one, as PyTorch Geometric batches them."""

    def __init__(self, samples):
        self.x = torch.cat([one.x for one in samples])
        self.graph = torch.cat([torch.full((len(one.x),), i) for i, one in enumerate(samples)])
        self.y = torch.tensor([one.y for one in samples])

    def to(self, device):
        vars(self).update({key: value.to(device) for key, value in vars(self).items()})
        return self


GRAPHS = [SimpleNamespace(x=X[i : i + 1 + i % 4], y=int(Y[i])) for i in range(64)]


def classify_graphs(model, batch):
    batch.x = model(batch.x)  # it changes the batch
    return F.cross_entropy(batch.x.new_zeros(len(batch.y), 3).index_add(0, batch.graph, batch.x), batch.y)


def linear():
    torch.manual_seed(1)
    return nn.Linear(8, 3)


def run(model, step, train, setup=SETUP, **options):
    options = {"test": train, "progress": False, **({} if "processes" in options else {"threads": 1}), **options}
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        result = consim.run(setup.scenario, model=model, step=step, train=train, **options)
    return reference.with_notes(result, [str(one.message) for one in caught if issubclass(one.category, UserWarning)])


def hash_of(*arguments, **options):
    return run(*arguments, **options).summary["trajectory_hash"]


class Collated:
    """Lets the reference index a dataset with the samples of a batch."""

    def __init__(self, samples, collate_fn):
        self.samples, self.collate_fn = samples, collate_fn

    def __getitem__(self, indices):
        return self.collate_fn(
            [dict(one) if isinstance(one, dict) else one for one in map(self.samples.__getitem__, indices.tolist())]
        )


class Stepping(nn.Module):
    def __init__(self, model, step):
        super().__init__()
        self.model, self.step = model, step

    def forward(self, batch):
        found = self.step(self.model, batch)
        return found["loss"] if isinstance(found, dict) else found


class Steps(unittest.TestCase):
    def assert_trains_as_the_reference(self, make, step, samples, collate_fn, **options):
        with reference.recorded_schedule() as schedule:
            result = run(make(), step, samples, collate_fn=collate_fn, **options)

        def node():
            batches = Collated(samples, collate_fn or data.default_collate)
            return SimpleNamespace(model=Stepping(make(), step), loss=lambda loss, _: loss, inputs=batches, targets=Y)

        nodes, losses = reference.train(node, SETUP, schedule)
        torch.testing.assert_close(torch.tensor(result.steps.train_loss.dropna().to_numpy()), losses, **TOLERANCE)
        expected = reference.averaged(one.model.model for one in nodes)
        torch.testing.assert_close(result.state_dict(), expected, check_dtype=False, **TOLERANCE)
        for workers in ({"threads": 2}, {"processes": 2}):
            found = hash_of(make(), step, samples, collate_fn=collate_fn, **workers, **options)
            self.assertEqual(found, result.summary["trajectory_hash"])
        self.assertEqual(result.notes, [])
        return result, nodes

    def test_a_step_on_pairs_is_the_run_with_a_loss(self):
        found, expected = run(mlp(), classify, (X, Y)), run(mlp(), None, (X, Y), loss=F.cross_entropy)
        self.assertEqual(found.summary["trajectory_hash"], expected.summary["trajectory_hash"])
        self.assertTrue(found.evaluations.equals(expected.evaluations))

    def test_a_step_may_call_the_model_twice_and_read_its_parameters(self):
        def step(model, batch):
            x, y, weights = batch
            first, second = model(x), model(x + 0.1 * torch.randn_like(x))
            penalty = sum(one.square().sum() for one in model.parameters())
            return F.cross_entropy(first, y) + (weights * (first - second).square().sum(1)).mean() + 0.01 * penalty

        samples, keys = data.TensorDataset(X, Y, X[:, 0].abs()), {"output.models": "all"}
        result, nodes = self.assert_trains_as_the_reference(mlp, step, samples, None, set=keys)
        for number, node in enumerate(nodes):
            torch.testing.assert_close(result.state_dict(node=number), node.model.model.state_dict(), **TOLERANCE)
        self.assertRaisesRegex(ValueError, "expected 0 to 3", result.state_dict, node=-1)
        self.assertRaisesRegex(ValueError, 'output.models = "all"', run(mlp(), classify, (X, Y)).state_dict, node=0)

    def test_padded_texts_have_the_accuracy_and_perplexity_of_their_tokens(self):
        tokens = padded([dict(one) for one in TEXTS])["tokens"]
        counted = tokens[:, 1:] != 0
        for step in (next_token, next_token_with_mask):
            for keys in ({}, {"workload.micro_batch_size": 3}):
                with self.subTest(step.__name__, keys=keys):
                    result, _ = self.assert_trains_as_the_reference(language_model, step, TEXTS, padded, set=keys)
                    model, last = language_model(), result.evaluations.iloc[-1]
                    model.load_state_dict(result.state_dict())
                    logits, labels = model(tokens[:, :-1])[counted], tokens[:, 1:][counted]
                    loss = F.cross_entropy(logits, labels)
                    self.assertAlmostEqual(last.test_loss, loss.item(), places=5)  # float32
                    self.assertAlmostEqual(last.test_perplexity, loss.exp().item(), places=4)
                    self.assertAlmostEqual(last.test_accuracy, (logits.argmax(1) == labels).double().mean().item())

    def test_micro_batches_of_graphs_are_collated_one_by_one(self):
        for keys in ({}, {"workload.micro_batch_size": 3}):
            result, _ = self.assert_trains_as_the_reference(linear, classify_graphs, GRAPHS, Graphs, set=keys)
            model = linear()
            model.load_state_dict(result.state_dict())
            hits = [int(model(one.x).sum(0).argmax()) == one.y for one in GRAPHS]
            self.assertAlmostEqual(result.evaluations.test_accuracy.iloc[-1], numpy.mean(hits))
            self.assertTrue(result.evaluations.test_perplexity.isna().all())

    def test_a_random_collator_follows_the_seed(self):
        def noisy(samples):
            x, y = data.default_collate(samples)
            return x + torch.randn_like(x), y

        self.assert_trains_as_the_reference(mlp, classify, data.TensorDataset(X, Y), noisy)

    def test_a_step_module_trains_its_own_parameters(self):
        class Scaled(nn.Module):
            def __init__(self):
                super().__init__()
                self.scale = nn.Parameter(torch.ones(()))

            def forward(self, model, batch):
                return F.cross_entropy(self.scale * model(batch[0]), batch[1])

        class AsLoss(Scaled):
            def forward(self, outputs, targets):
                return F.cross_entropy(self.scale * outputs, targets)

        found, expected = run(linear(), Scaled(), (X, Y)), run(linear(), None, (X, Y), loss=AsLoss())
        self.assertNotEqual(float(found.loss_state_dict()["scale"]), 1)
        torch.testing.assert_close(found.loss_state_dict(), expected.loss_state_dict(), rtol=0, atol=0)

    def assert_accuracy(self, step, predict, train=(X, Y), labels=Y):
        result, model = run(linear(), step, train), linear()
        model.load_state_dict(result.state_dict())
        expected = (predict(model(X)) == labels).double().mean().item()
        self.assertAlmostEqual(result.evaluations.test_accuracy.iloc[-1], expected)

    def test_returned_logits_are_scored_instead_of_those_in_the_loss(self):
        def with_margin(model, batch):
            logits = model(batch[0])
            return {"loss": F.cross_entropy(logits - 5 * F.one_hot(batch[1], 3), batch[1]), "logits": logits}

        def binary(model, batch):
            logits, y = model(batch[0])[:, 0], batch[1].float()
            return {"loss": F.binary_cross_entropy_with_logits(logits - 5 * (2 * y - 1), y), "logits": logits}

        self.assert_accuracy(with_margin, lambda logits: logits.argmax(1))
        self.assert_accuracy(binary, lambda logits: logits[:, 0] > 0, (X, Y % 2), Y % 2)

    def test_an_auxiliary_task_does_not_provide_the_accuracy(self):
        def two_tasks(weight):
            def step(model, batch):
                logits = model(batch["x"])
                return weight * F.cross_entropy(-logits, batch["rank"] - 1) + F.cross_entropy(logits, batch["label"])

            return step

        train = {"x": X, "label": Y, "rank": 1 + Y.flip(0)}
        self.assert_accuracy(two_tasks(0.1), lambda logits: logits.argmax(1), train)
        self.assertTrue(run(linear(), two_tasks(10), train).evaluations.test_accuracy.isna().all())

    def test_adversarial_training_calls_autograd_itself(self):
        def step(model, batch):
            x, y = batch
            (gradient,) = torch.autograd.grad(F.cross_entropy(model(x.requires_grad_()), y), x)
            return F.cross_entropy(model(x.detach() + 0.1 * gradient.sign()), y)

        keys = {"run.batch_norm_statistics": "recompute", "run.train_samples_evaluated": 16}
        self.assertTrue(run(mlp(), step, (X, Y), set=keys).evaluations.test_loss.notna().all())

    def test_a_step_module_is_evaluated_in_evaluation_mode(self):
        class Dropping(nn.Dropout):
            def forward(self, model, batch):
                return F.cross_entropy(super().forward(model(batch[0])), batch[1])

        self.assert_accuracy(Dropping(0.9), lambda logits: logits.argmax(1))

    def test_a_hand_written_criterion_has_no_accuracy_and_says_so(self):
        result = run(linear(), lambda model, b: -model(b[0]).log_softmax(1).gather(1, b[1][:, None]).mean(), (X, Y))
        self.assertTrue(result.evaluations.test_accuracy.isna().all())
        self.assertIn("accuracy is NaN", result.notes[0])

    @unittest.skipUnless(IS_CURRENT, "needs a current PyTorch")
    def test_a_hugging_face_model_reports_the_loss_that_it_computes(self):
        from transformers import GPT2Config, GPT2LMHeadModel

        def make():
            torch.manual_seed(1)
            return GPT2LMHeadModel(
                GPT2Config(vocab_size=7, bos_token_id=0, eos_token_id=0, n_layer=1, n_embd=8, n_head=2, use_cache=False)
            )

        def collate(samples):
            ids = padded(samples)["tokens"]
            return {"input_ids": ids, "attention_mask": (ids != 0).long(), "labels": ids.masked_fill(ids == 0, -100)}

        result, _ = self.assert_trains_as_the_reference(make, lambda model, batch: model(**batch), TEXTS, collate)
        model = make().eval()
        model.load_state_dict(result.state_dict())
        loss = model(**collate([dict(one) for one in TEXTS])).loss
        self.assertAlmostEqual(result.evaluations.test_perplexity.iloc[-1], loss.exp().item(), places=4)  # float32

    def test_a_mistake_is_named(self):
        def with_backward(model, batch):
            loss = classify(model, batch)
            loss.backward()
            return loss

        model = linear()
        for text, step, options in [
            (r"step: found a function of \(batch\); expected", lambda batch: 0, {}),
            ("step: found a method of the model", model.forward, {}),
            ("step: found 3", 3, {}),
            ("step: it returned float", lambda model, batch: classify(model, batch).item(), {}),
            (r"step: it returned a tensor of shape \[4, 3\]", lambda model, batch: model(batch[0]), {}),
            ("step: it returned a dict with the keys total", lambda *a: {"total": classify(*a)}, {}),
            (r"step: it calls backward\(\)", with_backward, {}),
            (r"step: it calls model.train\(\)", lambda model, batch: classify(model.train(), batch), {}),
            ("step: it returned tuple", lambda *a: (classify(*a), classify(*a)), {}),
            ("step: found loss too", classify, {"loss": F.cross_entropy}),
            ("collate_fn: train consists of arrays", classify, {"collate_fn": padded}),
            ("collate_fn: found 3", classify, {"collate_fn": 3}),
        ]:
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, text):
                run(model, step, (X, Y), **options)
        with self.assertRaisesRegex(consim.InputError, "collate_fn: it returned a dict .* step="):
            run(model, None, TEXTS, loss=F.cross_entropy, collate_fn=padded)
        with self.assertRaises(KeyError):
            run(model, lambda model, batch: batch["x"], {"inputs": X})

    def test_a_sweep_reuses_results_only_for_the_same_step_and_collator(self):
        def reversed_texts(samples):
            return padded([{"tokens": one["tokens"][::-1]} for one in samples])

        with tempfile.TemporaryDirectory() as folder:
            arguments = {"axes": {"seed": [1]}, "output_dir": folder, "train": TEXTS, "test": TEXTS, "threads": 1}
            arguments.update(model=language_model(), step=next_token, collate_fn=padded, resume=True)
            (result,) = consim.sweep(SETUP.scenario, **arguments).results.values()
            expected = run(language_model(), next_token, TEXTS, collate_fn=padded)
            torch.testing.assert_close(result.state_dict(), expected.state_dict(), rtol=0, atol=0)
            written = result.path.stat().st_mtime_ns
            consim.sweep(SETUP.scenario, **arguments)
            self.assertEqual(result.path.stat().st_mtime_ns, written)
            for change in ({"step": next_token_with_mask}, {"collate_fn": reversed_texts}):
                with self.subTest(change), self.assertRaisesRegex(consim.InputError, "differences in"):
                    consim.sweep(SETUP.scenario, **{**arguments, **change})

    def test_the_estimate_counts_the_logits_that_a_step_does_not_return(self):
        model, tokens = nn.Sequential(nn.Embedding(20000, 4), nn.Linear(4, 20000)), torch.randint(20000, (16, 257))
        with self.assertRaises(consim.InputError) as caught:
            run(model, next_token, {"tokens": tokens}, set={"workload.batch_size": 1, "run.memory": "1 MB"})
        workers = float(str(caught.exception).split(" MB for the workers")[0].split()[-1])
        self.assertGreater(workers, 2 * 82)  # the logits of four samples, and their softmax


class Forms(unittest.TestCase):
    def test_all_forms_train_as_a_pair_does(self):
        def by_name(model, batch):
            return F.cross_entropy(model(batch["x"]), batch["label"])

        def by_column(model, batch):
            assert batch["name"][0].startswith("row")
            return by_name(model, {**batch, "x": torch.stack([batch[i] for i in range(8)], 1)})

        def by_attribute(model, batch):
            return F.cross_entropy(model(batch.x), batch.y)

        rows = [{"x": x.tolist(), "label": int(y)} for x, y in zip(X, Y)]
        frame = pandas.DataFrame(X.double().numpy(), pandas.RangeIndex(100, 36, -1))
        frame = frame.assign(label=Y.numpy(), name=[f"row {i}" for i in range(64)])
        graphs = [SimpleNamespace(x=x[None], y=int(y)) for x, y in zip(X, Y)]
        forms = {
            "dicts of lists": (by_name, rows),
            "dict of arrays": (by_name, {"x": X.double().numpy(), "label": Y.tolist()}),
            "DataFrame": (by_column, frame),
            "DataFrame of lists": (by_name, pandas.DataFrame(rows)),
            "ConcatDataset": (by_name, data.ConcatDataset([rows[:20], rows[20:]])),
            "DataLoader": (classify, data.DataLoader(data.TensorDataset(X, Y), SETUP.batch_size, shuffle=True)),
            "its collate_fn": (by_attribute, data.DataLoader(graphs, SETUP.batch_size, collate_fn=Graphs)),
        }
        flipping = {"cluster.attackers": {"kind": "label_flipping", "fraction": 0.25}}
        for keys in (NON_IID, flipping):
            expected = hash_of(mlp(), classify, (X, Y), set=keys)
            for name, (step, train) in forms.items():
                with self.subTest(name, keys=keys):
                    result = run(mlp(), step, train, set=keys)
                    self.assertEqual((result.summary["trajectory_hash"], result.notes), (expected, []))

    def test_test_columns_are_matched_by_name(self):
        def by_position(model, batch):
            label = batch.pop("label")
            return F.cross_entropy(model(torch.stack(list(batch.values()), 1)), label)

        def by_key(model, batch):
            return F.cross_entropy(model(batch["x"]), batch["y"])

        frame = pandas.DataFrame(X.numpy(), columns=list("abcdefgh"))
        expected = run(mlp(), classify, (X, Y)).evaluations.test_loss
        for step, form in [
            (by_position, lambda frame: frame.assign(label=Y.numpy())),
            (by_key, lambda frame: {"x": frame, "y": Y}),
            (classify, lambda frame: (frame, Y, Y)),
        ]:
            found = run(mlp(), step, form(frame), test=form(frame[frame.columns[::-1]])).evaluations.test_loss
            numpy.testing.assert_allclose(found, expected, rtol=1e-6)  # float32, in another memory layout

    def test_a_loader_provides_the_samples_of_its_sampler(self):
        whole, some = data.TensorDataset(X, Y), range(10, 50)
        result = run(mlp(), classify, data.DataLoader(whole, SETUP.batch_size, sampler=data.SubsetRandomSampler(some)))
        self.assertEqual(result.summary["trajectory_hash"], hash_of(mlp(), classify, data.Subset(whole, some)))

    @unittest.skipUnless(hasattr(torch, "uint16"), "needs a current PyTorch")
    def test_a_token_file_is_read_in_place(self):
        def step(model, tokens):
            return next_token(model, {"tokens": tokens})

        def loss(logits, targets):
            return F.cross_entropy(logits.transpose(1, 2), targets, ignore_index=0)

        tokens = torch.randint(7, (64, 9))
        expected = hash_of(language_model(), step, tokens)
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "train.bin")
            tokens.numpy().astype("uint16").tofile(path)
            rows = numpy.memmap(path, "uint16", "r").reshape(-1, 9)
            self.assertEqual(given_data.samples_of(rows, "train", None, False).columns.data_ptr(), rows.ctypes.data)
            result = run(language_model(), step, rows)
            self.assertEqual((result.summary["trajectory_hash"], result.notes), (expected, []))
            self.assertEqual(hash_of(language_model(), None, (rows[:, :-1], rows[:, 1:]), loss=loss), expected)

    def test_the_message_says_what_to_pass_instead(self):
        class Scaling(data.DataLoader):
            def __iter__(self):
                return ((2 * x, y) for x, y in super().__iter__())

        whole = data.TensorDataset(X, Y)
        forms = {
            "Scaling has its own __iter__": Scaling(whole, SETUP.batch_size),
            "one sequence of 64 tokens; expected a row for each sample": Y,
            "different lengths": {"x": X, "label": Y[:5]},
            "a dict of datasets; expected one of them: 'train', 'test'": {"train": whole, "test": whole},
            "WeightedRandomSampler doesn't": data.DataLoader(whole, sampler=data.WeightedRandomSampler(Y + 1, 64)),
            "a batch_sampler": data.DataLoader(whole, batch_sampler=[[0, 1]]),
            "or else a collate_fn": TEXTS,
            "found generator; expected samples with an index": (one for one in whole),
            "its inputs, of type dict": ({"x": X}, Y),
        }
        for text, train in forms.items():
            with self.subTest(text), self.assertRaisesRegex(consim.InputError, f"^train: .*{text}"):
                run(mlp(), classify, train)

    @current
    def test_a_tokenizer_that_has_padded_a_batch_is_still_the_same(self):
        import transformers

        tokenizer = transformers.BertTokenizer(
            vocab={word: i for i, word in enumerate(["[PAD]", "[UNK]", "[CLS]", "[SEP]"])}
        )
        samples = [{"input_ids": one["tokens"]} for one in TEXTS]
        collator = transformers.DataCollatorWithPadding(tokenizer)

        def step(model, batch):
            return next_token(model, {"tokens": batch["input_ids"]})

        with tempfile.TemporaryDirectory() as folder:
            for _ in range(2):
                result = run(language_model(), step, samples, collate_fn=collator, output=f"{folder}/a.h5", resume=True)
                self.assertEqual(result.status, "complete")

    def test_consensus_control_probes_half_a_batch_of_graphs(self):
        keys = {"algorithm.control": {"kind": "critical"}}
        setup = dataclasses.replace(SETUP, optimizer="sgd", steps=6)
        graphs = [SimpleNamespace(x=x[None], y=int(y)) for x, y in zip(X, Y)]
        found = run(linear(), classify_graphs, graphs, setup, collate_fn=Graphs, set=keys)
        expected = run(linear(), None, (X, Y), setup, loss=F.cross_entropy, set=keys)
        pandas.testing.assert_frame_equal(
            found.steps.drop(columns="host_time", errors="ignore"),
            expected.steps.drop(columns="host_time", errors="ignore"),
            rtol=1e-4,  # the estimates are differences of gradients, which amplify float32 rounding
        )


if __name__ == "__main__":
    unittest.main()
