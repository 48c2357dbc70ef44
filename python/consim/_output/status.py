"""The statuses of a run."""

import enum


class Status(str, enum.Enum):
    """Each member equals its `value`, the text that the engine reports, files store and users see."""

    RUNNING = "running"
    COMPLETE = "complete"
    INTERRUPTED = "interrupted"
    DIVERGED = "diverged"
    FAILED = "failed"
    KILLED = "killed"
    PAUSED = "paused"
    BLOCKED = "blocked"
