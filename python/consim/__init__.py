"""Simulate decentralized deep learning: nodes really train, on the clock of a simulated cluster.

    import consim, torch.nn.functional as F

    result = consim.run("ring.toml", model=net, loss=F.cross_entropy, train=(x, y), test=(u, v))
    result.evaluations          # a DataFrame

Start with `help(consim.run)`.
"""

import importlib
import sys
import warnings
from typing import TYPE_CHECKING, Any

from consim._engine import InputError, __version__

if TYPE_CHECKING:
    from consim._output._notes import ConsimWarning
    from consim.built_in import dataset, network
    from consim.calibration import Calibration, calibrate
    from consim.callbacks import Callback, EarlyStopping, Nodes
    from consim.comparisons import Comparison, compare
    from consim.context import Context
    from consim.diffs import Diff, diff
    from consim.estimates import Estimate, estimate
    from consim.evaluations import evaluate
    from consim.explanations import Explanation
    from consim.exports import Export, export, trace
    from consim.launcher import LaunchError, declare, end_step, log
    from consim.launches import launch
    from consim.plots import Figure, plot
    from consim.profiles import Profile, profile
    from consim.protocol import Node, NodeMessage, Protocol
    from consim.rankings import rank_topologies
    from consim.reports import report
    from consim.results import Result, open_result
    from consim.rule import Exchange, Message, Outbox, Rule, Step, Variable
    from consim.runs import run
    from consim.studies import Study, study
    from consim.sweeps import Sweep, sweep
    from consim.tables import table
    from consim.topologies import Topology, topology
    from consim.validation import validate

__all__ = [
    "Calibration",
    "Callback",
    "Comparison",
    "ConsimWarning",
    "Context",
    "Diff",
    "EarlyStopping",
    "Estimate",
    "Exchange",
    "Explanation",
    "Export",
    "Figure",
    "InputError",
    "LaunchError",
    "Message",
    "Node",
    "NodeMessage",
    "Nodes",
    "Outbox",
    "Profile",
    "Protocol",
    "Result",
    "Rule",
    "Step",
    "Study",
    "Sweep",
    "Topology",
    "Variable",
    "__version__",
    "calibrate",
    "compare",
    "dataset",
    "declare",
    "diff",
    "end_step",
    "estimate",
    "evaluate",
    "export",
    "launch",
    "log",
    "network",
    "open_result",
    "plot",
    "profile",
    "rank_topologies",
    "report",
    "run",
    "study",
    "sweep",
    "table",
    "topology",
    "trace",
    "validate",
]


# Submodules are imported on first use, because they import PyTorch, h5py and other large packages.
_MODULES = {
    "_output._notes": ("ConsimWarning",),
    "built_in": ("dataset", "network"),
    "calibration": ("Calibration", "calibrate"),
    "callbacks": ("Callback", "EarlyStopping", "Nodes"),
    "comparisons": ("Comparison", "compare"),
    "context": ("Context",),
    "diffs": ("Diff", "diff"),
    "estimates": ("Estimate", "estimate"),
    "evaluations": ("evaluate",),
    "explanations": ("Explanation",),
    "exports": ("Export", "export", "trace"),
    "launcher": ("LaunchError", "declare", "end_step", "log"),
    "launches": ("launch",),
    "plots": ("Figure", "plot"),
    "profiles": ("Profile", "profile"),
    "protocol": ("Node", "NodeMessage", "Protocol"),
    "rankings": ("rank_topologies",),
    "reports": ("report",),
    "results": ("Result", "open_result"),
    "rule": ("Exchange", "Message", "Outbox", "Rule", "Step", "Variable"),
    "runs": ("run",),
    "studies": ("Study", "study"),
    "sweeps": ("Sweep", "sweep"),
    "tables": ("table",),
    "topologies": ("Topology", "topology"),
    "validation": ("validate",),
}


def __getattr__(name: str) -> Any:
    if name in _MODULES:
        return importlib.import_module(f"consim.{name}")
    for module, names in _MODULES.items():
        if name in names:
            found = getattr(importlib.import_module(f"consim.{module}"), name)
            globals()[name] = found
            return found
    raise AttributeError(f"module 'consim' has no attribute '{name}'")


def __dir__() -> list[str]:
    return __all__


# Python reads -W and PYTHONWARNINGS before it can import installed packages, so it skips the options for this category.
if _options := [one for one in sys.warnoptions if one.split(":")[2:3] == ["consim.ConsimWarning"]]:
    vars(warnings)["_processoptions"](_options)
