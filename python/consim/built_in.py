"""The built-in datasets and models. The engine reads the data, and PyTorch trains the models."""

from __future__ import annotations

import copy
import os
import warnings
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias

import numpy
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from consim import _engine, networks
from consim._data import batches
from consim._data.given_data import samples_of
from consim._data.samples import NO_TARGET, Inputs, Place, Samples
from consim._loss.built_in_loss import Loss
from consim._state import skeleton
from consim._task.task import Options, Task
from consim._task.training import Runner
from consim._torch import torch_state

if TYPE_CHECKING:
    from numpy.typing import ArrayLike
    from torch.utils.data import DataLoader, Dataset

    _Arrays = ArrayLike | tuple[ArrayLike, ...] | Mapping[str, ArrayLike]
    Data: TypeAlias = "_Arrays | Dataset[Any] | DataLoader[Any] | Split"


def dataset(name: str, *, augment: bool = False, seed: int = 1, **keys: Any) -> tuple[Split, Split]:
    """Loads a built-in dataset, for use with a custom model or a DataLoader.

    Args:
        name: The dataset, such as "cifar10", "fashion_mnist" or "digits".
        augment: Randomly shift and flip the training images.
        seed: The seed for synthetic data and for augmentation.
        **keys: The dataset's keys from docs/scenario.md, such as `data_dir` or `train_samples`.

    Returns:
        The training set and the test set. Each is a sequence of (input, target) pairs.

    Raises:
        InputError: The name or a key is unknown, or the files are missing.

    Example:
        >>> train, test = consim.dataset("digits", train_samples=100)
        >>> len(train)
        100
    """
    given = {"name": name, **keys}
    data = _engine.Data(given, seed)
    given.update({key: os.path.abspath(keys[key]) for key in ("file", "data_dir") if key in keys})  # for pickles
    if augment and not data.has_images:
        raise _engine.InputError("augment: needs images; expected bytes (uint8) of channels × height × width")
    return Split(data, True, augment, (given, seed)), Split(data, False, False, (given, seed))


class Split(Samples):
    """The training or test set of a built-in dataset: (input, target) pairs, which a DataLoader also accepts."""

    is_in_memory = True

    def __init__(
        self, data: _engine.Data, of_training: bool, augment: bool, origin: tuple[Mapping[str, Any], int] | None = None
    ) -> None:
        """`origin` holds the keys and the seed with which another process can load the same data."""
        self._data, self._of_training, self._augment, self._origin = data, of_training, augment, origin
        self.augments = augment
        self.labels: numpy.ndarray = data.labels(of_training)
        self.vectors = False  # whether targets are one-hot vectors, for the squared error
        self.fingerprint = data.fingerprint(of_training) % 2**32

    def __len__(self) -> int:
        return self._data.size(self._of_training)

    def __getitem__(self, index: int) -> tuple[Tensor, Tensor]:
        if not 0 <= index < len(self):
            raise IndexError(f"index {index} is out of range for {len(self)} samples")
        inputs, targets = self.batch(torch.tensor([index], dtype=torch.int64, device="cpu"))
        return inputs[0], targets[0]

    @property
    def targets(self) -> numpy.ndarray:
        """The class of each sample; empty if the dataset has no classes."""
        return self.labels

    def batch(self, indices: Tensor, place: Place | None = None) -> tuple[Tensor, Tensor]:
        drawn_at = place if self._augment else None
        arrays = self._data.batch(self._of_training, indices.to(torch.int64).numpy(), drawn_at)
        inputs, targets = (torch.from_numpy(array) for array in arrays)
        if self.vectors and targets.dim() == 1:
            return inputs, F.one_hot(targets, self._data.outputs).float()
        if not self._data.text:
            return inputs, targets
        text = inputs[:, 1] if inputs.dim() == 3 else inputs
        next_tokens = torch.full(text.shape, NO_TARGET, device="cpu")
        next_tokens[text != 0] = targets
        return inputs, next_tokens

    def shapes_may_vary(self, batch_size: int) -> bool:
        return self._data.text

    def model_inputs(self) -> Inputs:
        mean, deviation = self._data.statistics
        return Inputs(self._data.shape, self._data.outputs, self._data.text, mean, deviation)

    def __reduce__(self) -> Any:
        return _read, (self._origin, self._of_training, self._augment)


def _read(origin: tuple[Mapping[str, Any], int], of_training: bool, augment: bool) -> Split:
    return Split(_engine.Data(dict(origin[0]), origin[1]), of_training, augment, origin)


def network(name: str, data: Data, **keys: Any) -> nn.Module:
    """Creates a built-in neural network as a PyTorch module, which you can modify and pass as `model`.

    Args:
        name: The model, such as "mlp", "resnet20" or "gpt".
        data: Samples as for `consim.run`. They determine the input shape and the number of classes.
        **keys: The model's keys from docs/scenario.md, such as `width`, `norm` or `hidden`.

    Returns:
        The model, initialized from PyTorch's global random generator.

    Raises:
        InputError: The name or a key is unknown, or the model doesn't fit the data.

    Example:
        >>> train, test = consim.dataset("digits")
        >>> model = consim.network("mlp", train, hidden=[32])
    """
    inputs = samples_of(data, "data").model_inputs()
    given = _engine.network_keys({"name": name, **keys}, list(inputs.shape), inputs.outputs, inputs.text)
    return _make(inputs.shape, inputs.outputs, given)


def _make(shape: Sequence[int], outputs: int, keys: Mapping[str, Any]) -> nn.Module:
    try:
        return networks.make(shape=shape, outputs=outputs, **keys)
    except ValueError as error:
        raise _engine.InputError(f"model: {error}") from None


class BuiltInRunner(Runner):
    """Runs a built-in model. Its rows match those of the native build, so that each can resume the other's runs.

    They leave out batch norm's counters, on which no result depends.

    Attributes:
        translates: Whether evaluations measure BLEU.
    """

    is_built_in = True
    uncounted = ("aten::masked_fill_", "aten::index_put_")  # of label smoothing; the native build leaves them out too

    def __init__(self, task: Task, options: Options) -> None:
        super().__init__(task, options)
        model, inputs = task.model, task.train.model_inputs()
        self.translates = inputs.text and len(inputs.shape) == 2 and hasattr(model, "translate")
        for name, module in model.named_modules():
            if hasattr(module, "num_batches_tracked") and getattr(module, "momentum", None) is not None:
                self.findings.ignored.add(f"{name}.num_batches_tracked")

    def keep_counters(self) -> None:
        """Makes the next run's rows hold the counters."""
        self.close()
        self.findings.ignored.clear()


def task(
    data: _engine.Data,
    model: Mapping[str, Any],
    *,
    initial_seed: int,
    label_smoothing: float | None,
    augment: bool,
    device: str,
    options: Options,
    is_timing_only: bool = False,
) -> BuiltInRunner:
    """Creates the task for a scenario's built-in model, with initial parameters drawn from `initial_seed`."""
    train, test = Split(data, True, augment), Split(data, False, False)
    try:
        with torch_state.seeded(initial_seed):
            made = _large_on_meta(data, model) if is_timing_only else None
            made = _make(data.shape, data.outputs, model) if made is None else made
            if "file" in model and (problem := _problem_of_script(made, train)):
                raise _engine.InputError(f"model: {model['file']} {problem}")
    except _engine.InputError as error:
        raise _engine.InputError(f"workload.{error}") from None
    train.vectors = test.vectors = label_smoothing is None
    return BuiltInRunner(Task(made, Loss(label_smoothing), batches.Data(train, test), device), options)


def _large_on_meta(data: _engine.Data, keys: Mapping[str, Any]) -> nn.Module | None:
    """Returns the model without its weights, unless it is small or comes from a file."""
    if not skeleton.IS_AVAILABLE or "file" in keys:
        return None
    with torch.device("meta"):
        made = _make(data.shape, data.outputs, keys)
    return made if skeleton.is_large(made) else None


def _problem_of_script(model: nn.Module, data: Split) -> str:
    """Returns why a TorchScript model can't be trained on these data, or an empty string."""
    if not any(one.requires_grad for one in model.parameters()):
        return "has no parameters to train"
    for name, one in model.named_parameters():
        if one.dtype != torch.float32:
            kind = one.type().removeprefix("torch.").removesuffix("Tensor")
            return f"has values of type {kind} in {name}; call .float() before saving"
    form = data.model_inputs()
    inputs = torch.full((2, *form.shape), form.outputs - 1) if form.text else torch.ones(2, *form.shape)
    try:
        with torch.no_grad():
            outputs = copy.deepcopy(model).eval()(inputs)
    except Exception as error:  # TorchScript's own errors have no other common base
        return f"fails in `forward` for inputs of {_times(inputs.shape)}: {str(error).strip().splitlines()[-1]}"
    expected = (2, form.shape[-1], form.outputs) if form.text else (2, form.outputs)
    if not isinstance(outputs, Tensor) or outputs.shape != expected:
        found = f"shape {_times(outputs.shape)}" if isinstance(outputs, Tensor) else type(outputs).__name__
        return f"returns {found} for 2 samples; expected {_times(expected)}"
    return ""


def _times(shape: Sequence[int]) -> str:
    return " × ".join(map(str, shape))


def write_script(
    model: Mapping[str, Any], shape: Sequence[int], outputs: int, tensors: Mapping[str, numpy.ndarray], file: str
) -> None:
    """Saves a trained model as TorchScript that accepts any batch size."""
    if not hasattr(torch.jit, "trace"):
        raise _engine.InputError(
            f"PyTorch {torch.__version__} can't write TorchScript; export the parameters with --model NAME.npz, or "
            "load them with consim.open_result(…).state_dict()"
        )
    trained = _make(shape, outputs, model).eval()
    with torch.no_grad(), warnings.catch_warnings():
        for name, tensor in [*trained.named_parameters(), *trained.named_buffers()]:
            if name in tensors and tensors[name].shape == tensor.shape:
                tensor.copy_(torch.tensor(tensors[name]))
            elif tensor.requires_grad or (tensor.is_floating_point() and name in dict(trained.named_buffers())):
                raise _engine.InputError(
                    f"the result has no tensor {name} of shape {list(tensor.shape)}, which the model needs"
                )
        warnings.simplefilter("ignore", torch.jit.TracerWarning)  # they concern sizes that all images share
        is_script = isinstance(trained, torch.jit.ScriptModule)
        torch.jit.save(trained if is_script else torch.jit.trace(trained, torch.zeros(2, *shape)), file)  # type: ignore[attr-defined]
