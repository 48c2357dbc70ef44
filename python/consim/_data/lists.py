"""Tells a list of samples from a list with the data of each client, such as [(x0, y0), (x1, y1), …].

An entry that has rows can be either: a sequence is one sample, and a client's arrays hold many. The other set of the
task decides, since training and test samples have the same form. If it doesn't, a note says how the list is read."""

from __future__ import annotations

import numbers
from collections.abc import Mapping
from typing import Any

from consim import _engine
from consim._data import given_data
from consim._data.node_data import PerNode
from consim._data.samples import Arrays, Columns, Items, Samples
from consim._output import _notes
from consim._torch import torch_state

_INSPECTED = 32  # the number of entries, from the start of a list
_AS_SAMPLES = "if they are samples, wrap the list in a Dataset, such as ConcatDataset([samples])"


def check_train(train: Samples, test: Samples, nodes: int) -> None:
    """Raises InputError or adds a note if the samples of `train` may be the data of clients."""
    advice = (
        f"for a dataset per node, pass a list with one for each of the {nodes} nodes or clients, or set "
        f"cluster.clients = {len(train)}"
    )
    if isinstance(train, Items) and len(train) <= nodes and _has_only_tables(train.dataset):
        raise _engine.InputError(
            f"train: found a list of {len(train)} groups of arrays, which would be read as {len(train)} samples; "
            f"{advice}; if they are samples, assign them to the nodes with partition="
        )
    _check("train", train, test, advice)


def check_test(test: Samples, train: Samples) -> None:
    """Raises InputError or adds a note if the samples of `test` may be the data of clients."""
    _check("test", test, train, "local_test= takes a test set for each node or client")


def _check(argument: str, samples: Samples, other: Samples, advice: str) -> None:
    if (entry := _first_entry(samples)) is None:
        return
    row, expected = _sample_form(entry), _sample_form(other)
    if _sample_form(samples) == expected:
        if argument == "test" or _first_entry(other) is None:  # two such lists prove nothing, and get one note
            return
    elif row == expected:
        raise _engine.InputError(
            f"{argument}: found a list of {len(samples)} datasets, which would be read as {len(samples)} samples; "
            f"{advice}; {_AS_SAMPLES}"
        )
    # A row of scalars is a token, and the arrays of a client would take no collate_fn.
    if _has_dimensions(row) and (samples.collate is None or isinstance(entry, Items)):
        _notes.warn(
            f"{argument}: the {len(samples)} entries of the list are read as samples, although each could be a dataset "
            f"(the first has {len(entry)} rows); {advice}; {_AS_SAMPLES}, which avoids this note"
        )


def _first_entry(samples: Samples) -> Samples | None:
    """Returns the first entry of a plain list as a dataset, or None if its entries can't be datasets."""
    if not (isinstance(samples, Items) and samples.is_plain_list):
        return None
    if not all(map(given_data.has_samples, samples.dataset[:_INSPECTED])):
        return None
    try:
        return given_data.samples_of(samples.dataset[0], "", needs_pairs=False)
    except _engine.InputError:
        return None


def _sample_form(samples: Samples) -> Any:
    if isinstance(samples, PerNode):
        return _sample_form(samples.of_node(0))
    if isinstance(samples, Arrays):
        return _form((samples.inputs, samples.targets), without=1)
    if isinstance(samples, Columns):
        return _form(samples.columns, without=1)
    if isinstance(samples, Items):
        with torch_state.generators_kept(samples.generators), torch_state.seeded(0), samples.unopened():
            return _form(samples.dataset[0])
    return None


def _form(value: Any, without: int = 0) -> Any:
    """Replaces each array, list of numbers or other value by its number of dimensions, less `without`."""
    if isinstance(value, Mapping):
        return {key: _form(one, without) for key, one in value.items()}
    if isinstance(value, list) and value and isinstance(value[0], numbers.Number):
        return 1
    if isinstance(value, (tuple, list)):
        return tuple(_form(one, without) for one in value)
    return len(getattr(value, "shape", ())) - without


def _has_dimensions(form: Any) -> bool:
    parts = form.values() if isinstance(form, dict) else form
    return parts > 0 if isinstance(parts, int) else any(map(_has_dimensions, parts))


def _has_only_tables(data: Any) -> bool:
    def is_table(one: Any) -> bool:
        parts = one.values() if isinstance(one, Mapping) else one if isinstance(one, (tuple, list)) else [one]
        lengths = {tuple(getattr(part, "shape", ()))[:1] for part in parts}
        return len(lengths) == 1 and lengths != {()}

    return isinstance(data, (list, tuple)) and all(map(is_table, data))
