"""The state of a claimed job and of its lease. Nothing here performs I/O.

`Claim` is in `_job`, because the core and a job's own methods both change it.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from enum import StrEnum, auto

from ..._db import _fork


class State(StrEnum):
    """What the worker knows about a claim."""

    HELD = auto()
    """The job waits for its handler, or the handler runs."""
    ACKING = auto()
    """The handler awaits the response to an ack that may commit by itself."""
    ACK_SENT = auto()
    """The handler has acked the job in its own transaction, which may have committed."""
    ACKED = auto()
    """That transaction has committed."""
    RELEASE_SENT = auto()
    """The handler has called `wait_for`, which may have released the job."""
    RELEASED = auto()
    """That call has released the job."""
    SETTLING = auto()
    """The worker has sent a settlement, which may have committed."""
    ENDED = auto()
    """The worker has settled the job, or has lost it."""


class Event(StrEnum):
    """What can change the state of a claim."""

    # The handler's own ack
    BEGIN_ACK = auto()
    SEND_ACK = auto()
    COMMIT_ACK = auto()
    ROLL_BACK_ACK = auto()
    SKIP_ACK = auto()
    # The handler's wait, which it skips if the signal has already arrived
    SEND_WAIT = auto()
    BEGIN_WAIT = auto()
    SKIP_WAIT = auto()
    # The database rejects a renewal
    RENEWAL_LOST = auto()
    RENEWAL_GONE = auto()
    # The worker's settlement, and the response to it
    SETTLE = auto()
    RESPONSE_LOST = auto()
    RESPONSE_GONE = auto()
    END = auto()


# Reading a member from its class is slow in Python 3.11, and the worker does so for each job.
HELD, ACKING, ACK_SENT, ACKED, RELEASE_SENT, RELEASED, SETTLING, ENDED = State
SETTLE, END = Event.SETTLE, Event.END

_RESPONSES = dict.fromkeys((Event.RESPONSE_LOST, Event.RESPONSE_GONE, END), ENDED)

TRANSITIONS: dict[State, dict[Event, State]] = {
    HELD: {
        Event.BEGIN_ACK: ACKING,
        Event.SEND_ACK: ACK_SENT,
        Event.SEND_WAIT: RELEASE_SENT,
        Event.RENEWAL_LOST: ENDED,
        Event.RENEWAL_GONE: ENDED,
        SETTLE: SETTLING,
        **_RESPONSES,
    },
    # Only the response to the ack shows whether the ack itself has caused a rejected renewal.
    ACKING: {
        Event.SEND_ACK: ACK_SENT,
        Event.SKIP_ACK: HELD,
        Event.SEND_WAIT: RELEASE_SENT,
        SETTLE: SETTLING,
        **_RESPONSES,
    },
    # A job that is gone was acked by the handler. One that is lost still exists, so it was not,
    # unless `is_requeued_by_ack`. The worker then treats it as gone.
    ACK_SENT: {
        Event.COMMIT_ACK: ACKED,
        Event.ROLL_BACK_ACK: HELD,
        Event.RENEWAL_LOST: ENDED,
        Event.RENEWAL_GONE: ACKED,
        **_RESPONSES,
        Event.RESPONSE_GONE: ACKED,
    },
    # The release itself would cause a renewal or a settlement to be rejected.
    RELEASE_SENT: {
        Event.BEGIN_WAIT: RELEASED,
        Event.SKIP_WAIT: HELD,
        Event.SEND_ACK: ACK_SENT,
        **_RESPONSES,
        Event.RESPONSE_LOST: RELEASED,
    },
    # The settlement itself would cause a renewal to be rejected. A handler that has timed out may
    # still be running.
    SETTLING: {
        Event.SEND_ACK: ACK_SENT,
        Event.SEND_WAIT: RELEASE_SENT,
        **_RESPONSES,
    },
    ACKED: {},
    RELEASED: {},
    ENDED: {},
}
"""The next state after each event. An event that is not listed changes nothing."""

_OPEN = frozenset(state for state, exits in TRANSITIONS.items() if exits)
# The handler's ack has locked or deleted the job's row, so no other worker can take the job.
_EXPIRING = _OPEN - {ACK_SENT}
_GONE = Event.RENEWAL_GONE, Event.RESPONSE_GONE
_OUTCOMES = {ACKED: "acked", RELEASED: "released"}

REPEAT_RENEWAL_AFTER = 0.25
"""Seconds after which a renewal is repeated that was rejected during the handler's own ack."""


class Claim:
    """A worker's hold on one job. Any thread may call `apply`. Times are on the monotonic clock."""

    __slots__ = (
        "event",
        "expired_in",
        "is_final",
        "length",
        "no_renewal_before",
        "starts_at",
        "state",
        "until",
    )

    starts_at: float
    length: float
    """The duration of the lease in seconds."""
    until: datetime
    """The end of the lease on the database's clock."""

    def __init__(self) -> None:
        self.state = HELD
        self.event: Event | None = None
        """The event of the last transition."""
        self.no_renewal_before = 0.0
        """Set after a renewal that was rejected, or that found the job locked."""
        self.is_final = False
        """Whether the lease cannot be extended, because `max_run_time` ends with it."""
        self.expired_in: State | None = None
        """The state in which the worker found that the lease had expired."""

    def apply(self, event: Event) -> bool:
        """Make the event's transition, and return whether there is one."""
        with _fork.lock:
            state = TRANSITIONS[self.state].get(event)
            if state is None:
                return False
            self.state, self.event = state, event
            return True

    @contextmanager
    def acking(self) -> Iterator[None]:
        """Enclose an ack that may commit by itself. The block applies `SEND_ACK` if it succeeds."""
        self.apply(Event.BEGIN_ACK)
        try:
            yield
        finally:
            if self.state is ACKING:
                self.apply(Event.SKIP_ACK)

    def reject_renewal(self, outcome: str, now: float) -> bool:
        """Record that a renewal returned `lost` or `gone`. Return whether that ends the claim."""
        with _fork.lock:  # the handler must not change the state on which the event depends
            is_undecided = self.state is ACKING
            self.no_renewal_before = now + REPEAT_RENEWAL_AFTER if is_undecided else math.inf
            is_gone = outcome == "gone" or self.is_requeued_by_ack(now)
            event = Event.RENEWAL_GONE if is_gone else Event.RENEWAL_LOST
            return self.apply(event) and self.has_ended

    def set_lease(self, sent_at: float, observed_at: datetime, until: datetime) -> None:
        """Record the lease that a claim or a renewal returned.

        The database granted it after `sent_at`, so it never ends later here than it does there.
        """
        self.length = (until - observed_at).total_seconds()
        self.starts_at, self.until = sent_at, until

    @property
    def expires_at(self) -> float:
        """The end of the lease."""
        return self.starts_at + self.length

    @property
    def needs_settlement(self) -> bool:
        """Whether the database may still regard the job as running under this claim."""
        return self.state in _OPEN

    @property
    def is_believed_held(self) -> bool:
        """Whether the job needs a settlement, and the worker has not seen its lease expire."""
        return self.state in _OPEN and self.expired_in is None

    @property
    def should_renew(self) -> bool:
        """Whether to renew the lease before it expires."""
        return self.state in _OPEN and not self.is_final

    def should_cancel(self, now: float) -> bool:
        """Return whether the handler must stop, because the lease has expired."""
        return self.state in _EXPIRING and self.expires_at <= now

    def is_overdue(self, now: float) -> bool:
        """Return whether the handler must stop, because the job has reached its `max_run_time`."""
        return self.is_final and self.should_cancel(now)

    def is_requeued_by_ack(self, now: float) -> bool:
        """Return whether the response `lost` means that the handler's own ack has committed.

        An ack puts a job with children back in its queue. No other worker can have taken the job
        from this claim while the lease lasts.
        """
        return self.state is ACK_SENT and self.expires_at > now

    def may_run_again(self, now: float) -> bool:
        """Return whether another worker can have a lost job, unlike after a cancel."""
        return not self.is_gone or self.expires_at <= now

    @property
    def is_gone(self) -> bool:
        """Whether the claim has ended because the job is no longer live."""
        return self.event in _GONE

    @property
    def outcome(self) -> str | None:
        """The outcome that the handler has committed itself: "acked", "released" or None."""
        return _OUTCOMES.get(self.state)

    @property
    def is_acked(self) -> bool:
        """Whether the handler's own ack has committed."""
        return self.state is ACKED

    @property
    def may_be_acked(self) -> bool:
        """Whether the handler's own ack has committed or may still do so."""
        return self.state is ACK_SENT or self.state is ACKED

    @property
    def is_released(self) -> bool:
        """Whether the handler's wait has released the job."""
        return self.state is RELEASED

    @property
    def has_ended(self) -> bool:
        """Whether the worker has settled the job or has lost it."""
        return self.state is ENDED
