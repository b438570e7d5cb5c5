"""Literal types for string arguments and outcomes."""

from __future__ import annotations

from typing import Literal, TypeAlias

# Arguments.
Backoff: TypeAlias = Literal["fixed", "linear", "exponential"]
Capability: TypeAlias = Literal["producer", "worker", "observer", "control", "admin"]
DeadGroup: TypeAlias = Literal["skip", "block"]
DedupMode: TypeAlias = Literal["ignore", "replace", "debounce"]
GroupOrder: TypeAlias = Literal["fifo", "round_robin"]
JobAction: TypeAlias = Literal[
    "cancel",
    "promote",
    "reschedule",
    "suspend",
    "resume",
    "redrive",
    "replay",
    "discard",
    "reconfigure",
    "restore",
]
Misfire: TypeAlias = Literal["skip", "one", "all"]
Overlap: TypeAlias = Literal["allow", "skip"]
OnDead: TypeAlias = Literal["run", "cancel", "hold"]
Policy: TypeAlias = Literal["standard", "short", "singleton", "stately", "exclusive"]
State: TypeAlias = Literal[
    "ready", "scheduled", "waiting", "suspended", "running", "dead", "done", "cancelled"
]
Substate: TypeAlias = Literal["retrying", "sleeping", "awaiting_signal"]

# Outcomes of enqueueing.
Made: TypeAlias = Literal["inserted", "existing", "replaced"]

# Outcomes of a finished child job.
Ended: TypeAlias = Literal["acked", "dead", "cancelled"]

# Outcomes of settling a job or extending its lease.
Acked: TypeAlias = Literal["acked", "lost", "gone"]
Dead: TypeAlias = Literal["dead", "cancelled", "lost", "gone"]
Extended: TypeAlias = Literal["extended", "lost", "gone"]
Released: TypeAlias = Literal["released", "cancelled", "lost", "gone"]
Retried: TypeAlias = Literal["retried", "dead", "cancelled", "lost", "gone"]

# Outcomes of steps, waits and signals.
Saved: TypeAlias = Literal["saved", "existing", "lost", "gone"]
StepRetried: TypeAlias = Literal["retry", "failed", "saved", "lost", "gone"]
Begun: TypeAlias = Literal["begun", "lost", "gone"]
Reopened: TypeAlias = Literal["reopened", "not failed", "running", "gone"]
WaitedForChildren: TypeAlias = Literal["ended", "waiting", "lost", "gone"]
Rerun: TypeAlias = Literal["acked", "none", "lost", "gone"]
Signalled: TypeAlias = Literal["delivered", "stored", "duplicate", "gone"]
Waited: TypeAlias = Literal["signalled", "timed out", "waiting", "lost", "gone"]
WaitedForAny: TypeAlias = Literal["signalled", "timed out", "waiting", "pending", "lost", "gone"]
Restarted: TypeAlias = Literal["restarted", "lost", "gone"]

# Outcomes of the job control functions.
Cancelled: TypeAlias = Literal["cancelled", "has children", "gone"]
DeadLettered: TypeAlias = Literal["dead", "running", "gone"]
Discarded: TypeAlias = Literal["discarded", "live", "dead", "gone"]
Promoted: TypeAlias = Literal["promoted", "ready", "waiting", "running", "suspended", "gone"]
Rescheduled: TypeAlias = Literal["rescheduled", "running", "gone"]
Reprioritized: TypeAlias = Literal[
    "reprioritized", "ready", "scheduled", "waiting", "suspended", "running", "gone"
]
Restored: TypeAlias = Literal["restored", "suspended", "duplicate", "live", "dead", "done", "gone"]
Resumed: TypeAlias = Literal["resumed", "ready", "scheduled", "waiting", "running", "gone"]
Suspended: TypeAlias = Literal["suspended", "running", "gone"]

# Severity of a finding of `doctor`.
Severity: TypeAlias = Literal["error", "warning", "info"]
