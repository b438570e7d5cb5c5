"""Workers, which run a handler for each job of their queues in threads or in an event loop."""

from .. import _old_pickles
from ..client import AsyncClient, Client
from ..errors import Closed, InvalidArgument
from ._handlers._consumers import AsyncHandlers, BatchConsumer, Consumer, Handlers
from ._job._held_job import Lost
from ._job._jobs import AsyncBatch, AsyncRunningJob, Batch, RunningJob
from ._job._outcomes import AbandonLease, DeadLetter, JobWaiting, PauseGroup, Retry, Snooze
from ._options import Schedule
from ._runners._loops import TaskExit
from ._runtime._call_timeout import NoResponse
from ._status import Health, Report
from ._worker import CONNECTIONS, DRAIN_TIMEOUT, POLL_INTERVAL, AsyncWorker, Worker

_old_pickles.register(__name__)

__all__ = [
    "CONNECTIONS",
    "DRAIN_TIMEOUT",
    "POLL_INTERVAL",
    "AbandonLease",
    "AsyncBatch",
    "AsyncClient",
    "AsyncHandlers",
    "AsyncRunningJob",
    "AsyncWorker",
    "Batch",
    "BatchConsumer",
    "Client",
    "Closed",
    "Consumer",
    "DeadLetter",
    "Handlers",
    "Health",
    "InvalidArgument",
    "JobWaiting",
    "Lost",
    "NoResponse",
    "PauseGroup",
    "Report",
    "Retry",
    "RunningJob",
    "Schedule",
    "Snooze",
    "TaskExit",
    "Worker",
]
