"""A claimed job, with the state that its handler and the worker share."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from enum import Enum, auto
from typing import Any, ClassVar, NamedTuple, Protocol

from ..._db import _fork
from ..._db._socket_abort import AbortableConnection
from ...models import Job

MAX_DELAY = timedelta(milliseconds=9_007_199_254_740)
"""The longest duration that the schema accepts."""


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


class Ack(Enum):
    """The progress of an ack in a handler's own transaction."""

    NONE = auto()
    """The handler has sent no ack, or its ack was rolled back."""
    SENT = auto()
    """The ack may have been committed, so a missing job does not imply a lost lease."""
    COMMITTED = auto()
    """The ack is known to have been committed."""


# Reading a member from its class is slow in Python 3.11, and the worker does so for each job.
NO_ACK, ACK_SENT, ACK_COMMITTED = Ack


class Release(Enum):
    """The progress of the release with which `wait_for` ends a claim."""

    NONE = auto()
    """The handler holds the job."""
    SENT = auto()
    """The job may have been released, so a rejected renewal does not imply a lost lease."""
    COMMITTED = auto()
    """The job was released, and the worker has nothing to renew or settle."""


NO_RELEASE, RELEASE_SENT, RELEASED = Release


class JobWaiting(BaseException):
    """Ends a handler whose job `wait_for` or `sleep` has released. Do not catch or raise it."""

    __module__ = "pgq_sql"


def is_wait(error: BaseException | None) -> bool:
    """Return whether an exception is JobWaiting, or a group that contains nothing else."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_wait, error.exceptions))
    return isinstance(error, JobWaiting)


class BegunWait(NamedTuple):
    """A call of `wait_for` or `sleep` that released its job."""

    name: str
    timeout: timedelta | None
    signal: str | None
    is_sleep: bool


class Savepoints(Protocol):
    """A test's transaction, in which a step cannot commit."""

    def keep_writes(self) -> None:
        """Exempt the writes so far from the rollback of a failed handler."""

    async def async_keep_writes(self) -> None:
        """Like `keep_writes`, for a coroutine."""


@dataclass(slots=True, eq=False)
class StepState:
    """What one run of a handler knows about its job's steps and waits."""

    stored: dict[str, tuple[str, str]] | None = None
    """The outcome and JSON text of each step and wait of earlier runs, once they have been read."""
    used: dict[str, str | None] = field(default_factory=dict)
    """The names of this run. A step on the caller's connection has the id of its transaction."""
    running: set[str] = field(default_factory=set)
    """The steps that have begun and not ended."""
    waiting: bool = False
    """Whether a call of `wait_for` is in progress."""
    ended: bool = False
    """Whether a coroutine handler has ended, although tasks that it started may still run."""
    abortable: set[AbortableConnection] = field(default_factory=set)
    """The connections of the transactional steps in progress."""
    permanent: list[BaseException] = field(default_factory=list)
    """The errors that a retry would repeat, and which therefore dead-letter the job."""
    databases: dict[object, Any] = field(default_factory=dict)
    """For each client, the copy of its database that passes JSON as text."""
    savepoints: Savepoints | None = None
    lock: threading.Lock = field(default_factory=threading.Lock)


@dataclass(slots=True, eq=False)
class TransactionState:
    """The state of the handler's own calls that ack or release a job."""

    setup: ClassVar[bytes] = b""
    """A statement to run before the transaction locks the job's row."""
    abortable: AbortableConnection | None = None
    conn: Any = None
    """The transaction's connection while it is open."""
    ack: Ack = NO_ACK
    keep_done: timedelta | None = None
    """The argument of `keep_for`, which applies to any ack of this attempt."""
    progress: str | None = None
    """The JSON text of the last call of `set_progress`."""
    retries: bool = True
    """False if the exception that the handler is about to raise must dead-letter the job."""
    release: Release = NO_RELEASE
    begun_wait: BegunWait | None = None
    """Set in the handler's process once `release` is COMMITTED."""
    steps: StepState | None = None
    """Created by the first step or wait."""

    def record(self, ack: Ack) -> None:
        """Set `ack`, unless an earlier transaction has committed."""
        if self.ack is not ACK_COMMITTED:
            self.ack = ack


class ProgressSink(Protocol):
    """Receives the progress of running jobs, and stores it before their settlements."""

    def report(self, job: HeldJob, text: str) -> None:
        """Store this JSON text soon."""

    def defer(self, job: HeldJob, deferred: bool) -> None:
        """Stop or resume storing the job's progress. Stopping waits for a write that has begun."""


@dataclass(frozen=True, slots=True)
class HeldJob(Job):
    """A job that a worker has claimed."""

    lost: Lost = field(default_factory=Lost, compare=False, repr=False)
    """Set when the lease is lost or the handler times out. The handler should then stop."""
    _transaction: TransactionState = field(
        default_factory=TransactionState, compare=False, repr=False
    )
    _progress: ProgressSink | None = field(default=None, compare=False, repr=False, kw_only=True)

    @property
    def key(self) -> tuple[int, int]:
        """Identifies the claim. A job can be claimed again while an earlier handler still runs."""
        return self.job_id, self.token

    def keep_for(self, duration: timedelta) -> None:
        """Keep the job in history for `duration` if this attempt acks it. Zero deletes it.

        This overrides the `keep_done` of the job and its queue. Call it before the ack.
        """
        self._transaction.keep_done = checked_delay(duration, "duration")


def ids_and_tokens(jobs: Sequence[HeldJob]) -> tuple[list[int], list[int]]:
    """Return the jobs' ids and tokens as parallel lists."""
    return [job.job_id for job in jobs], [job.token for job in jobs]


def checked_delay(delay: object, name: str = "delay") -> timedelta:
    """Return `delay` after checking its type and range."""
    if not isinstance(delay, timedelta):
        raise TypeError(f"{name} must be timedelta, not {type(delay).__name__}")
    if not timedelta(0) <= delay <= MAX_DELAY:
        raise ValueError(f"{name} must be from 0 to 285 years, not {delay}")
    return delay
