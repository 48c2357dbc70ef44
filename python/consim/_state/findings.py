"""What is known about a model before its nodes start."""

from __future__ import annotations

import dataclasses
import math

from consim._output.step_values import Names
from consim._state.node_state import Form


@dataclasses.dataclass
class Findings:
    """The results of trial steps. They decide how nodes are set up, never what a node keeps."""

    in_row: dict[str, Form | None] = dataclasses.field(default_factory=dict)  # besides the float32 buffers
    is_layout_stored: bool = False  # `in_row` comes from the run that this one continues
    keeps_narrow_buffers: bool = False  # the resumed run moves only wide buffers with attributes
    ignored: set[str] = dataclasses.field(default_factory=set)  # batch norm's counters in a built-in model
    needs_original: bool = False  # a deep copy wouldn't behave like the caller's model
    shares_frozen: bool = True
    viewed: set[str] = dataclasses.field(default_factory=set)  # frozen weights of which a node keeps views
    has_dense_optimizer: bool = False  # `optimizer=` rejects sparse gradients
    has_cpu_optimizer: bool = False  # it runs on the CPU, although the model doesn't
    draws: bool = False  # steps draw random numbers, so threads take turns
    attribute_bytes: int = 0  # the size of what steps change besides the rows
    named: set[str] = dataclasses.field(default_factory=set)  # the state whose owner has been checked
    computes_loss: bool = False  # the model's outputs include its loss, as those of Hugging Face models do
    output_bytes: int = 0  # size of the model's outputs for one sample
    fastest_step: tuple[float, int] = (math.inf, 1)  # its CPU time in seconds, and its batch size
    fastest_read: float = math.inf  # the seconds that reading such a batch takes
    value_names: Names = dataclasses.field(default_factory=Names)  # those that steps return or log
    notes: list[str] = dataclasses.field(default_factory=list)
    reported: int = 0  # the number of notes that the engine has taken

    def note(self, text: str) -> None:
        if text not in self.notes:
            self.notes.append(text)


class RepeatTrial(Exception):
    """A trial step has changed findings that its replicas were built for."""
