"""What the other packages of pgq_sql use of the worker besides its public names."""

# ruff: noqa: F401

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Any

from ..client import AsyncClient, Client
from ._application import Rebuildable
from ._claim import SETTLE
from ._database._access import DatabaseAccess
from ._database._exchange import Exchange
from ._database._leases import Leases
from ._database._listener import PROBE_CHANNEL
from ._database._messages import ClaimRequest, Poll, Reply
from ._database._progress import ProgressWriter
from ._database._protocols import Claimer
from ._handlers._consumers import AnyConsumer, _Options, is_coroutine_function, is_pattern
from ._handlers._context import StartContext, adopt
from ._handlers._decorators import HandlerT, Work, jobs_of, wrap_handler
from ._handlers._execute import async_execute, execute
from ._handlers._outcome_log import log_outcome
from ._handlers._settlements import Settlement, conclude, is_fatal
from ._handlers._traceback import is_library
from ._host import _django
from ._host._django_setup import (
    SETTINGS_VARIABLE,
    django_is_ready,
    import_application,
    set_up_django,
)
from ._host._exit import after_child_exit, event_loop
from ._host._signals import handle_signals
from ._job._framework_ack import FrameworkAck, result_encoder
from ._job._held_job import BegunWait, HeldJob, StepState, WorkerContext, current_work
from ._job._jobs import job_factory
from ._job._outcomes import UnknownTask, consists_of, deciding_member
from ._options import Options, TaskDeclarations
from ._runners._coroutines import in_thread
from ._runners._loops import TaskExit, containing_exits, run_resuming, run_until_done
from ._runners._waits import current_call
from ._runtime._call_timeout import CallTimeout
from ._runtime._encoded import Encoded, decoded, passing_json_through
from ._runtime._failures import log_failure, new_thread
from ._runtime._log import log, log_job
from ._runtime._outage import Outage
from ._runtime._timings import TIMINGS
from ._runtime._watchdog import Watchdog
from ._services._new_queues import creation_order, may_not_create, with_create_hint
from ._services._startup import check_schema
from ._worker import SWEEP_INTERVAL, AsyncWorker, Worker


class TaskRegistry(ABC):
    """The base class of `Tasks`, which callers can accept without importing pydantic."""

    _clients: Any

    @abstractmethod
    def bind(self, client: Client | AsyncClient) -> AbstractContextManager[None]:
        """Use another client until the block ends."""

    @abstractmethod
    def _uses(self, client: Client | AsyncClient) -> bool:
        """Return whether the tasks enqueue through this client."""

    @abstractmethod
    def _handlers(self, is_async: bool) -> dict[str, Any]:
        """Return the handlers of the tasks' queues."""

    @abstractmethod
    def _default_worker(self, queues: Iterable[str] | None) -> Worker | AsyncWorker:
        """Return a worker of the kind that matches the client."""


def default_worker(tasks: TaskRegistry, queues: Iterable[str] | None) -> Worker | AsyncWorker:
    """Return a worker for the tasks, of the kind that matches their client."""
    return tasks._default_worker(queues)


def options_of(worker: Worker | AsyncWorker) -> Options:
    """Return the worker's options."""
    return worker._options


def client_of(worker: Worker | AsyncWorker) -> Any:
    """Return the client that the worker was given, which is of the worker's kind."""
    return worker._application.client


def configure(
    worker: Worker | AsyncWorker,
    label: str | None,
    references: Sequence[str],
    options: Mapping[str, Any],
) -> None:
    """Override the label and options of a worker, and record the paths from which it was loaded."""
    worker.worker = label or worker.worker
    worker._options = replace(worker._options, **options)
    worker._application = replace(worker._application, references=references)


def exit_deadline(worker: Worker | AsyncWorker) -> float:
    """Return the monotonic time at which the drain after a stop signal ends, or else infinity."""
    return worker._drain_ends if worker._signalled else math.inf
