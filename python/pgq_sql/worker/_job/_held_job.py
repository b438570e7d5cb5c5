"""A claimed job, with the state that its handler and the worker share."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from contextvars import ContextVar
from dataclasses import dataclass, field, fields
from datetime import timedelta
from typing import Any, NamedTuple, Protocol

from ..._db import _fork
from ..._db._socket_abort import AbortableConnection
from ..._db._statements import JsonText
from ..._loggers import SafeLogger
from ...errors import Closed, LeaseLost
from ...models import Job
from .._runtime._call_timeout import CallTimeout
from .._runtime._log import log
from .._runtime._transaction_slots import SlotRequest, TransactionSlots
from ._claim import Claim
from ._outcomes import checked_delay

current_work: ContextVar[object] = ContextVar("pgq_sql.work")
"""The job or batch that the running handler has received."""


class Lost:
    """The type of `job.lost`: a flag with the `is_set`, `set` and `wait` of `threading.Event`."""

    __slots__ = ("_event", "_set")

    def __init__(self) -> None:
        self._set = False
        # Created on demand: an Event costs more than the rest of a job, and few handlers wait.
        self._event: threading.Event | None = None

    def __bool__(self) -> bool:
        return self._set

    def __repr__(self) -> str:
        return f"<lost: {self._set}>"

    def is_set(self) -> bool:
        """Return whether the flag is set."""
        return self._set

    def set(self) -> None:
        """Set the flag and wake all waiting threads."""
        self._set = True
        if self._event is not None:
            self._event.set()

    def wait(self, timeout: float | None = None) -> bool:
        """Wait up to `timeout` seconds for the flag, and return whether it is set."""
        with _fork.lock:
            event = self._event = self._event or threading.Event()
        # Read the flag after creating the event, in case a concurrent set() missed the event.
        return self._set or event.wait(timeout)


class BegunWait(NamedTuple):
    """A wait that has not ended, and the call that began it."""

    name: str
    is_sleep: bool
    function: str
    arguments: dict[str, object]


@dataclass(slots=True)
class Shutdown:
    """The monotonic times at which a stopping worker has begun and will end its drain."""

    starts_at: float = math.inf
    ends_at: float = math.inf

    def has_time_for(self, seconds: float) -> bool:
        """Return whether a step that may take this long should still begin."""
        now = time.monotonic()
        return now < (self.starts_at + self.ends_at) / 2 and now + 2 * seconds < self.ends_at


class Savepoints(Protocol):
    """A test's transaction, in which a step cannot commit."""

    def keep_writes(self) -> None:
        """Exempt the writes so far from the rollback of a failed handler."""

    def begin_step(self) -> Callable[[], None]:
        """Set a savepoint. Return a function that returns to it if a statement has failed."""

    async def run(self, function: Callable[[], Any]) -> Any:
        """Call one of these functions from a coroutine."""


class RunSteps(Protocol):
    """What the rest of the worker needs of one run's steps and waits. `_steps` implements it."""

    running: set[str]
    permanent: list[BaseException]

    def connection(self, default: object) -> Any:
        """Return the connection of the step whose function is the caller, or else `default`."""

    async def finish(self, job: HeldJob, error: BaseException | None, options: Any) -> None:
        """Wait for the running steps of a handler that has ended, with `error` if it has failed.

        `options` are those of the job's consumer, whose `dead_letter_on` decides about `error`.
        """

    def forget_errors(self) -> None:
        """Drop the run's exceptions, whose tracebacks keep the handler's local variables alive."""


@dataclass(slots=True, eq=False)
class HandlerState:
    """What a handler has done with its job, as far as that does not change the claim."""

    conn: Any = None
    """The connection of `job.transaction()` while it is open."""
    abortable: tuple[AbortableConnection, ...] = ()
    """The connections of that transaction and of transactional steps, which a timeout aborts."""
    keep_done: timedelta | None = None
    """The argument of `keep_for`, which applies to any ack of this attempt."""
    convert_result: Callable[[object], object] | None = None
    """Converts a return value of the running task to the job's result."""
    convert_ack_result: Callable[[object], object] | None = None
    """Replaces `convert_result` for `ack(result=...)` in a Celery task."""
    convert_framework_result: Callable[[object], object] | None = None
    """Replaces `convert_result` for Django's `atomic_ack` in a Celery task."""
    transaction_result: JsonText | None = None
    """The result with which the open `job.transaction()` will ack the job."""
    transaction_error: Callable[[], Exception] | None = None
    """Creates the error that rejects `job.transaction()` in the running task."""
    around_step: Callable[[HeldJob, str], AbstractAsyncContextManager[None]] | None = None
    """Returns the context of a step's function. An exception from it keeps the step unsaved."""
    gave_result: bool = False
    """Whether the handler has passed its result to its own ack, or has none to pass."""
    django_alias: str | None = None
    """The key of the job's database in Django's `DATABASES`, if the Django app runs the job."""
    progress: JsonText | None = None
    """The value of the last call of `set_progress`."""
    hidden_progress_key: str | None = None
    """A progress with only this key belongs to an adapter, so `get_progress` hides it."""
    retries: bool = True
    """False if the exception that the handler is about to raise must dead-letter the job."""
    begun_waits: tuple[BegunWait, ...] = ()
    """The waits for which the job was released. The last one has released it."""
    stopped_between_steps: bool = False
    """Whether a step has raised JobWaiting, for its own retry or because the worker is stopping."""
    step_delay: timedelta | None = None
    """The longest backoff of the steps that have failed in this run and have attempts left."""
    step_calls: tuple[tuple[str, dict[str, object]], ...] = ()
    """The calls that have recorded failures or retries, which a test repeats after its rollback."""
    after_handler: Callable[[], object] | None = None
    """A blocking function that runs after the middleware has returned, before the settlement."""
    known_children: int | None = None
    """`job.children` or 0, once the handler has read it."""
    ended_jobs: set[int] = field(default_factory=set)
    """The jobs whose end the handler has seen."""
    task_options: Any = None
    """The `TaskOptions` of the running task, until the handler's side has applied them."""
    restarted_attempts: bool = False
    replayed: tuple[str, ...] = ()
    """The steps without `max_attempts` whose recorded failures this run has raised."""
    times_out_at: float = math.inf
    """The monotonic time of the handler's `timeout`. A wait for a transaction postpones it."""
    reserved_slot: SlotRequest | None = None
    """The slot for a transactional task's transaction, until that transaction begins."""
    waited_in_transaction: bool = False
    """Whether the handler has waited for another job's result while it had a transaction's slot."""
    is_refused: bool = False
    """Whether the handler's last attempt to get a connection through the job has failed."""
    timed_out: bool = False
    """Whether the handler has exceeded its `timeout`. The worker sets this before `job.lost`."""
    is_out_of_time: bool = False
    """Like `timed_out`, but also set at `max_run_time`. It is never set in a child process."""
    loop: Callable[[], Any] | None = None
    """A weak reference to the event loop that the handler needs, for warnings about it."""
    runs_in: tuple[int, Callable[[], Any] | None] | None = None
    """The id of the handler's thread, and a weak reference to its asyncio task if it has one."""
    ended: bool = False
    """Whether the handler has ended, although tasks or threads that it started may still run."""
    steps: RunSteps | None = None
    """Created by the first step or wait."""
    task: str = ""
    """The task name at the claim, under which the worker reports the job."""


class ProgressSink(Protocol):
    """Receives the progress of running jobs, and stores it before their settlements."""

    def report(self, job: HeldJob, text: JsonText) -> None:
        """Store this value soon."""

    def defer(self, job: HeldJob, deferred: bool) -> None:
        """Stop or resume storing the job's progress. Stopping waits for a write that has begun."""


class WorkerContext(NamedTuple):
    """The parts of a worker that the methods of its jobs use."""

    client: Any
    """A Client for a RunningJob, and an AsyncClient for an AsyncRunningJob."""
    call_timeout: CallTimeout
    progress: ProgressSink
    log: SafeLogger = log
    shutdown: Shutdown = Shutdown()
    setup: str = ""
    """A statement, with its semicolon, that begins the transactions of a job, batch or step."""
    savepoints: Savepoints | None = None
    shares_process: bool = False
    """Whether other handlers can run in this process at the same time."""
    report_state: Callable[[tuple[int, int], str, object], None] | None = None
    """In a child process, passes a job's key and a field of its `HandlerState` to the parent."""
    transaction_slots: TransactionSlots | None = None
    """None in a child process and in a test helper, which run one handler at a time."""
    is_test: bool = False
    """Whether a test helper runs the jobs."""
    consumers: Any = None
    """The worker's `Consumers`. None in a child process, which settles no job."""


@dataclass(frozen=True, slots=True, repr=False)
class HeldJob(Job):
    """A job that a worker has claimed."""

    lost: Lost = field(default_factory=Lost, compare=False, repr=False)
    """Set when the lease is lost or the handler times out. The handler should then stop."""
    _claim: Claim = field(default_factory=Claim, compare=False, repr=False)
    _state: HandlerState = field(default_factory=HandlerState, compare=False, repr=False)
    _context: WorkerContext | None = field(default=None, compare=False, repr=False)

    def __repr__(self) -> str:
        shown = (f"{one.name}={stored_field(self, one.name)!r}" for one in fields(Job))
        return f"{type(self).__qualname__}({', '.join(shown)})"

    @property
    def key(self) -> tuple[int, int]:
        """Identifies the claim. A job can be claimed again while an earlier handler still runs."""
        return self.job_id, self.token

    def keep_for(self, duration: timedelta) -> None:
        """Keep the job in history for `duration` if this attempt acks it. Zero deletes it.

        This overrides the `keep_done` of the job and its queue. Call it before the ack.
        """
        self._state.keep_done = checked_delay(duration, "duration")


_children_slot = vars(Job)["children"]


def _read_children(job: HeldJob) -> int | None:
    """The number of children if all have finished (see `child_results`), otherwise None."""
    children: int | None = _children_slot.__get__(job)
    if not isinstance(current_work.get(None), tuple):  # a batch does not run again
        job._state.known_children = children or 0
    return children


# A handler that reads this field expects another run after the children that it adds.
HeldJob.children = property(_read_children, _children_slot.__set__)  # type: ignore[misc,assignment]


def stored_field(job: Job, name: str) -> Any:
    """Return a field of a job, without counting as the handler's read of `children`."""
    return _children_slot.__get__(job) if name == "children" else getattr(job, name)


def context_of(job: HeldJob) -> WorkerContext:
    """Return the job's context, or raise Closed if the application has created the job itself."""
    if job._context is None:
        raise Closed("the job was not claimed by a worker", hint="Call this method from a handler.")
    return job._context


def set_shared_state(job: HeldJob, name: str, value: object) -> None:
    """Set a field of `HandlerState` that the parent of a child process needs for the outcome."""
    setattr(job._state, name, value)
    if report := context_of(job).report_state:
        report(job.key, name, value)


def open_connection(job: HeldJob) -> Any:
    """Return the connection that the calling code has borrowed through the job, if any.

    A read must use it, because every other connection of the pool may be borrowed too.
    """
    state = job._state
    return state.conn if state.steps is None else state.steps.connection(state.conn)


def is_suspended(job: HeldJob) -> bool:
    """Return whether JobWaiting has ended this run, so that the job will run again."""
    return job._claim.is_released or job._state.stopped_between_steps


def is_last_attempt(job: HeldJob) -> bool:
    """Return whether a failure of this run uses up the job's attempts."""
    return (1 if job._state.restarted_attempts else job.attempt) >= job.max_attempts


def ids_and_tokens(jobs: Sequence[HeldJob]) -> dict[str, Any]:
    """Return the arguments that name these jobs in a call such as `ack_many`."""
    return {"job_ids": [job.job_id for job in jobs], "tokens": [job.token for job in jobs]}


def lease_lost(job: HeldJob, hint: str) -> LeaseLost:
    """Return the error for a claim that has ended."""
    return LeaseLost("the lease is lost", detail=f"job {job.job_id}, token {job.token}", hint=hint)
