"""Python runs every scenario that the pip command runs, with the same plugins."""

import concurrent.futures
import multiprocessing
import pathlib
import random
import subprocess
import sys
from unittest import mock

import pytest
from environment import IS_CURRENT, current

import consim
from consim import _engine

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

SIZES = ("train_samples_evaluated", "test_samples_evaluated", "local_samples", "translations")
SHORT = {"run.steps": 2, **{f"run.{name}": 4 for name in SIZES}}
TRANSLATION = {
    **SHORT,
    "workload.data_dir": "data",
    "workload.vocabulary": 300,
    "workload.model": {"name": "transformer", "width": 8, "layers": 1, "heads": 2},
    "workload.batch_size": 4,
    "output.models": "averaged",
}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))  # so that each test learns its subwords


@pytest.fixture
def sentences():
    """Writes made-up sentence pairs in the files of Multi30k."""
    chance, data = random.Random(1), pathlib.Path("data")
    words = ["".join(chance.choices("aeimnrst", k=4)) for _ in range(80)]
    data.mkdir()
    for name, count in (("train", 96), ("test_2016_flickr", 8)):
        for language in ("en", "de"):
            lines = (" ".join(chance.choices(words, k=5)) + "\n" for _ in range(count))
            (data / f"{name}.lc.norm.tok.{language}").write_text("".join(lines))


def results_of(example):
    try:
        return [consim.run(example, set=SHORT, threads=1)]
    except consim.InputError as error:
        if "is a sweep" not in str(error):
            raise
    sweep = consim.sweep(example, set=SHORT, output_dir="all", threads=1)
    assert not sweep.failures
    return sweep.results.values()


@pytest.mark.parametrize("name", _engine.example_names())
def test_a_built_in_example_runs_for_two_steps(name):
    try:
        results = results_of(name)
    except consim.InputError as error:
        if "looked in" in str(error):
            pytest.skip(f"$CONSIM_DATA has no data for the example {name}")
        if "pip install sentencepiece" in str(error) and not IS_CURRENT:
            pytest.skip("needs a current PyTorch")
        raise
    assert {(one.status, one.steps.step.iloc[-1]) for one in results} == {("complete", 2)}


@current
def test_every_function_tokenizes_subwords(sentences):
    train, test = consim.dataset("multi30k", data_dir="data", vocabulary=300)
    assert (len(train), len(test), train.model_inputs().outputs) == (96, 8, 300)
    result = consim.run("multi30k", set=TRANSLATION, threads=1)
    assert consim.evaluate(result, threads=1)["test_loss"] == result.evaluations.test_loss.iloc[-1]
    assert consim.validate("multi30k", set=TRANSLATION)["workload"]["vocabulary"] == 300
    assert consim.profile("multi30k", set=TRANSLATION).message_size == 4 * sum(
        one.numel() for one in consim.network("transformer", train, width=8, layers=1, heads=2).parameters()
    )
    assert consim.estimate("multi30k", set=TRANSLATION, threads=1).steps == 2


@current
def test_a_new_worker_translates_as_the_command_does(sentences):
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        sweep = consim.sweep("multi30k", axes={"seed": [1]}, set=TRANSLATION, output_dir="all", executor=pool)
    (result,) = sweep.results.values()
    subprocess.run([sys.executable, "-B", "-m", "consim", "run", result.path, "-o", "command.h5"], check=True)
    assert consim.diff(result, "command.h5").same_trajectory


def test_a_missing_tokenizer_is_named_with_its_package(sentences):
    with mock.patch.dict(sys.modules, sentencepiece=None), pytest.raises(consim.InputError, match="pip install sent"):
        consim.dataset("multi30k", data_dir="data", vocabulary=300)


def test_an_interrupt_in_a_plugin_is_no_input_error(sentences):
    with mock.patch("consim.program.subword_method", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        consim.run("multi30k", set=TRANSLATION, threads=1)
