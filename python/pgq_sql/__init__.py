"""Python client and worker for pgq_sql, a job queue in PostgreSQL."""

from importlib import import_module
from typing import TYPE_CHECKING

from ._db._caller_transaction import AsyncJoinable, Joinable
from .batches import BatchItem
from .client import AsyncClient, Client
from .errors import (
    Closed,
    InvalidArgument,
    InvalidJson,
    InvalidState,
    JobCancelled,
    JobFailed,
    JobNotFound,
    LeaseLost,
    NotAllowed,
    PayloadTooLarge,
    PgqError,
    QueueNotFound,
    ResultNotKept,
    UnknownOption,
    VersionMismatch,
    WaitTimeout,
)
from .filters import JobFilter
from .models import (
    BlockedGroup,
    Child,
    ChildCount,
    DeclaredSchedule,
    Enqueued,
    ErrorCount,
    Extension,
    FailedAttempt,
    Finding,
    Heartbeat,
    Job,
    JobChange,
    JobCount,
    JobLink,
    JobResult,
    JobState,
    Letter,
    LetterCount,
    Outcome,
    QueuePoll,
    QueueState,
    Route,
    SeriesPoint,
    Shard,
    ShardAddress,
    Swept,
    TreeJob,
    Unreadable,
    WaitReason,
    WorkerState,
)
from .trees import Tree

# The worker is imported on first use, so that producers and most commands start faster.
if TYPE_CHECKING:
    from .worker import (
        AbandonLease,
        AsyncBatch,
        AsyncHandlers,
        AsyncRunningJob,
        AsyncWorker,
        Batch,
        BatchConsumer,
        Consumer,
        DeadLetter,
        Handlers,
        Health,
        Lost,
        Report,
        Retry,
        RunningJob,
        Schedule,
        Snooze,
        Worker,
    )
else:

    def __getattr__(name: str) -> object:
        if name != "worker" and name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        worker = import_module(".worker", __name__)
        return globals().setdefault(name, worker if name == "worker" else getattr(worker, name))

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})


__all__ = [
    "AbandonLease",
    "AsyncBatch",
    "AsyncClient",
    "AsyncHandlers",
    "AsyncJoinable",
    "AsyncRunningJob",
    "AsyncWorker",
    "Batch",
    "BatchConsumer",
    "BatchItem",
    "BlockedGroup",
    "Child",
    "ChildCount",
    "Client",
    "Closed",
    "Consumer",
    "DeadLetter",
    "DeclaredSchedule",
    "Enqueued",
    "ErrorCount",
    "Extension",
    "FailedAttempt",
    "Finding",
    "Handlers",
    "Health",
    "Heartbeat",
    "InvalidArgument",
    "InvalidJson",
    "InvalidState",
    "Job",
    "JobCancelled",
    "JobChange",
    "JobCount",
    "JobFailed",
    "JobFilter",
    "JobLink",
    "JobNotFound",
    "JobResult",
    "JobState",
    "Joinable",
    "LeaseLost",
    "Letter",
    "LetterCount",
    "Lost",
    "NotAllowed",
    "Outcome",
    "PayloadTooLarge",
    "PgqError",
    "QueueNotFound",
    "QueuePoll",
    "QueueState",
    "Report",
    "ResultNotKept",
    "Retry",
    "Route",
    "RunningJob",
    "Schedule",
    "SeriesPoint",
    "Shard",
    "ShardAddress",
    "Snooze",
    "Swept",
    "Tree",
    "TreeJob",
    "UnknownOption",
    "Unreadable",
    "VersionMismatch",
    "WaitReason",
    "WaitTimeout",
    "Worker",
    "WorkerState",
]
