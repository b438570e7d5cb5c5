"""Decides when a worker next polls one queue, and whether it listens for that queue's jobs.

Nothing here performs I/O or reads a clock. docs/internals/worker.md has the diagram.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Literal, NamedTuple

from .._runtime._outage import jittered
from .._runtime._timings import Timings

MIN_PAUSE = 0.001
"""The shortest wait for a job that is almost due."""


class State(StrEnum):
    """What the recent polls of a queue have found."""

    IDLE = auto()
    """No job can be claimed."""
    DEFERRING = auto()
    """Notifications have not led to jobs, so the worker does not react to the next one at once."""
    LIGHT = auto()
    """The worker has taken every ready job, and a notification will announce the next one."""
    ACTIVE = auto()
    """The worker has taken jobs, and others may be ready without a notification."""
    BUSY = auto()
    """Jobs keep coming. The worker does not listen, so that producers need not notify."""
    SLOWING = auto()
    """One poll of a busy queue was empty, perhaps because it came just before the next job."""


class Event(StrEnum):
    """What can change the state. All but the last are results of a poll."""

    TOOK_ALL = auto()
    """It got jobs, and the next job will be announced."""
    TOOK_SOME = auto()
    """It got jobs, and the worker cannot rely on a notification for the next one."""
    TOOK_UNDER_LOAD = auto()
    """It got jobs while notifications are so frequent that polls cost less."""
    EMPTY = auto()
    """It got no job."""
    FALSE_WAKEUP = auto()
    """It got no job although a ready one was announced. Usually another worker was quicker."""
    FAILED = auto()
    """It met a lock or an error."""
    HANDOVER = auto()
    """The worker that took the queue's jobs cannot take the next one."""


IDLE, DEFERRING, LIGHT, ACTIVE, BUSY, SLOWING = State
TOOK_ALL, TOOK_SOME, TOOK_UNDER_LOAD, EMPTY, FALSE_WAKEUP, FAILED, HANDOVER = Event

_ALWAYS = {TOOK_ALL: LIGHT, TOOK_UNDER_LOAD: BUSY, FAILED: DEFERRING}

TRANSITIONS: dict[State, dict[Event, State]] = {
    IDLE: {**_ALWAYS, TOOK_SOME: ACTIVE, FALSE_WAKEUP: DEFERRING},
    DEFERRING: {**_ALWAYS, TOOK_SOME: ACTIVE, EMPTY: IDLE, HANDOVER: IDLE},
    # In the next states, the previous claim has probably taken the job of a false wakeup.
    LIGHT: {**_ALWAYS, TOOK_SOME: ACTIVE, EMPTY: IDLE, FALSE_WAKEUP: IDLE},
    ACTIVE: {**_ALWAYS, TOOK_SOME: BUSY, EMPTY: IDLE, FALSE_WAKEUP: IDLE},
    BUSY: {**_ALWAYS, EMPTY: SLOWING, FALSE_WAKEUP: SLOWING},
    SLOWING: {**_ALWAYS, TOOK_SOME: BUSY, EMPTY: IDLE, FALSE_WAKEUP: IDLE},
}
"""The next state for each event. An event that is not listed leaves the state unchanged."""


class Reason(StrEnum):
    """Why a poll is needed before its planned time."""

    NOTIFIED = auto()
    """A notification has announced a ready job."""
    NOTIFIED_OF_LATER = auto()
    """A notification has announced a job that is delayed or may wait for others."""
    NOTIFIED_OF_BLOCKED = auto()
    """A notification has announced a job in a paused queue or behind parked jobs of its group."""
    OUTDATED = auto()
    """A job may have become ready since the last answer, without a notification."""
    WORK_FOUND = auto()
    """`poll_queues` has found a job or maintenance, which needs a claim."""
    SETTLING = auto()
    """The claim is sent with settlements, which have freed its slots."""


NOTIFIED, NOTIFIED_OF_LATER, NOTIFIED_OF_BLOCKED, OUTDATED, WORK_FOUND, SETTLING = Reason
NOTIFICATIONS = frozenset({NOTIFIED, NOTIFIED_OF_LATER, NOTIFIED_OF_BLOCKED})

Outcome = Literal["idle", "poll", "blocked", "again", "locked", "rejected", "unknown"]
"""The first four are those of the option `next_claim`. The next two are failed claims."""


class Answer(NamedTuple):
    """The result of a poll."""

    outcome: Outcome
    due_in: float | None = None
    """The seconds until a claim can succeed, if the server knows them."""
    has_jobs: bool = False
    is_full: bool = False
    """True if the claim got all that it asked for."""
    has_no_work: bool = False
    """True if `poll_queues` has found no due job or maintenance, and allows for open producers."""
    awaits_commit: bool = False
    """True if a job is due, and no limit of the queue delays it. Unless the claim was full, the job
    waits for an open transaction, such as another worker's claim or an ack in its group."""

    @property
    def has_backlog(self) -> bool:
        """Whether the claim was full, and the server has not said that the next job must wait."""
        return self.is_full and self.outcome not in ("idle", "poll") and self.due_in is None


@dataclass(slots=True, eq=False)
class PollPolicy:
    """The polling of one queue. The first two fields are settings. All times are in seconds."""

    poll_interval: float
    timings: Timings

    state: State = IDLE
    answer: Answer = Answer("unknown", has_jobs=True)  # noqa: RUF009
    """The result of the last poll. A new worker expects jobs."""
    answered_at: float = -math.inf
    planned_at: float = -math.inf
    """The time of the next poll, unless there is a reason for an earlier one."""
    yields_until: float = -math.inf
    """No poll is made before this time, so that the worker can serve its other queues."""
    reasons: set[Reason] = field(default_factory=set)
    pause: float = 0.0
    """The time between two planned polls, before `_limited_pause` applies its limits."""
    deferral: float = 0.0
    """The time after a poll for which the state DEFERRING holds back notifications."""
    is_listening: bool = False
    advised_pause: float | None = None
    """The longest pause while `wait_advice` tells the worker to poll instead of listening."""
    owes_handover: bool = False
    """True if this worker has won the race for a job, so that other workers may be deferring."""

    # Decisions

    def poll_at(self) -> float:
        """Return the time of the next poll."""
        return max(self._wanted_poll_at(), self.yields_until)

    def _wanted_poll_at(self) -> float:
        if not self.reasons:
            return self.planned_at
        if not self.reasons <= NOTIFICATIONS:
            return -math.inf
        return min(self.planned_at, self.answered_at + min(map(self._delay, self.reasons)))

    def _delay(self, notification: Reason) -> float:
        """Return the time from the last poll to the one that this notification causes."""
        deferral = self.deferral if self.state is DEFERRING else 0.0
        return {
            NOTIFIED: deferral,
            NOTIFIED_OF_LATER: max(deferral, self.timings.short_deferral),
            NOTIFIED_OF_BLOCKED: self.timings.max_deferral,
        }[notification]

    @property
    def should_listen(self) -> bool:
        """Whether the listener should hold the queue's idle lock, which makes producers notify."""
        return self.state is not BUSY and self.state is not SLOWING

    @property
    def expects_notification(self) -> bool:
        """Whether the last poll left no ready job, and the next one will be announced."""
        return self.is_listening and self.answer.outcome == "idle"

    @property
    def needs_claim(self) -> bool:
        """Whether the next poll must be a claim. Otherwise `poll_queues` can make it."""
        return (
            (self.answer.has_jobs and self.state is not LIGHT)
            or self.answer.outcome in ("again", "locked", "rejected")
            # A job that waits for a limit is due, so `poll_queues` would only ask for the claim.
            or (self.answer.outcome == "blocked" and not self.answer.awaits_commit)
            or not self.reasons <= {OUTDATED}
        )

    def may_poll_early(self, now: float) -> bool:
        """Return whether the queue should join another queue's call of `poll_queues`."""
        return now >= self.answered_at + self._limited_pause() / 3

    @property
    def is_drained(self) -> bool:
        """Whether `run(until_idle=True)` may end, as far as this queue is concerned."""
        # `poll_queues` also counts the running jobs of other workers as work.
        ignored = {WORK_FOUND, NOTIFIED_OF_LATER, NOTIFIED_OF_BLOCKED}
        if self.state is DEFERRING:
            # Notifications that bring no job may arrive during every poll.
            ignored.add(NOTIFIED)
        if self.answer.has_jobs or not self.reasons <= ignored:
            return False
        return self.answer.outcome in ("idle", "poll", "rejected")

    # Inputs

    def request_poll(self, reason: Reason) -> None:
        """Record a reason to poll before the planned time."""
        self.reasons.add(reason)

    def set_listening(self, is_listening: bool) -> None:
        """Record that notifications have begun or ended."""
        self.is_listening = is_listening
        if self.should_listen:
            # The worker may have missed a job or a handover. Producers whose transactions are open
            # have already decided not to notify, so the next pauses are short too.
            self.request_poll(OUTDATED)
            self.pause = self.deferral = 0.0

    def set_advised_pause(self, seconds: float | None) -> None:
        """Record that polls with this pause replace notifications, or with None no longer do."""
        if seconds != self.advised_pause:
            self.advised_pause = seconds
            self.request_poll(OUTDATED)
            self.pause = self.deferral = 0.0

    def yield_if_catching_up(self, took: float) -> None:
        """After a poll that has worked off a backlog instead of getting jobs, pause for as long.

        Such polls are slow and follow each other, and the worker sends one call at a time.
        """
        if self.answer.outcome == "again" and not self.answer.is_full:
            self.yields_until = self.answered_at + min(took, self.timings.max_deferral)

    def receive_handover(self) -> None:
        """Stop deferring notifications."""
        self.deferral = 0.0
        self._apply(HANDOVER)

    def take_handover(self) -> bool:
        """Return whether a worker that cannot start another job must now tell the others."""
        owed, self.owes_handover = self.owes_handover, False
        return owed

    def begin_poll(self) -> set[Reason]:
        """Return the reasons of the poll that is sent now. Later ones apply to the next poll."""
        reasons, self.reasons = self.reasons, set()
        return reasons

    def found_work(self, reasons: set[Reason]) -> None:
        """End a poll that could take no job, such as `poll_queues`. The next claim answers it."""
        self.reasons |= reasons | {WORK_FOUND}

    def end_poll(
        self, now: float, answer: Answer, reasons: set[Reason], under_load: bool = False
    ) -> None:
        """Choose the state and the time of the next poll from the answer to this one."""
        event = self._event(now, answer, reasons, under_load)
        self._apply(event)
        self.deferral = self._next_deferral(event)
        self.pause = self._next_pause(event, answer)
        self.answer, self.answered_at = answer, now
        self.planned_at = now + self._time_to_next_poll()
        self.owes_handover |= answer.has_jobs and self._was_race(answer, reasons)

    # The stages of `end_poll`

    def _event(self, now: float, answer: Answer, reasons: set[Reason], under_load: bool) -> Event:
        if answer.outcome in ("locked", "rejected"):
            return FAILED
        if not answer.has_jobs:
            return FALSE_WAKEUP if NOTIFIED in reasons and answer.outcome != "again" else EMPTY
        if under_load:
            return TOOK_UNDER_LOAD
        if not self.is_listening or answer.outcome != "idle":
            return TOOK_SOME
        if SETTLING in reasons:
            # Jobs that have waited for every freed slot show that the queue is busy.
            return TOOK_SOME if answer.is_full else TOOK_ALL
        # A planned poll that finds an unexpected job shows that notifications get lost.
        was_announced = reasons & NOTIFICATIONS or not self.expects_notification
        was_due = self.answer.due_in is not None and now >= self.answered_at + self.answer.due_in
        return TOOK_ALL if was_announced or was_due else TOOK_SOME

    def _apply(self, event: Event) -> None:
        self.state = TRANSITIONS[self.state].get(event, self.state)

    def _next_deferral(self, event: Event) -> float:
        if event is FALSE_WAKEUP or event is FAILED:
            return min(self._doubled(self.deferral), self.timings.max_deferral)
        # The deferral outlasts short gaps between notifications.
        if event is EMPTY and self.pause < self.timings.max_short_poll_pause:
            return self.deferral
        return 0.0

    def _next_pause(self, event: Event, answer: Answer) -> float:
        is_limited = answer.outcome == "blocked" and answer.due_in is not None
        if is_limited and self.is_listening and self.should_listen:
            # The server has said when the limit allows a start, and announces any earlier one.
            pause = 0.0 if answer.has_jobs else self._doubled(self.pause)
            return max(pause, self.timings.first_listening_pause)
        if event is TOOK_SOME or event is TOOK_UNDER_LOAD or answer.outcome == "again":
            return 0.0
        expects_notification = self.is_listening and answer.outcome == "idle"
        if event is EMPTY:
            has_waited = self.pause >= self.timings.first_listening_pause
            if expects_notification and answer.has_no_work and has_waited:
                # Only a job that is still in the queue can need a sweep.
                return self._doubled(self.timings.max_short_poll_pause)
            return self._doubled(self.pause)
        # If the winner cannot take all jobs, its handover announces the rest.
        awaits_winner = self.is_listening and self.state is DEFERRING and answer.awaits_commit
        if expects_notification or awaits_winner:
            # These polls find a job that has committed behind the watermark, or whose claim has
            # rolled back.
            pause = min(self._doubled(self.pause), self.timings.first_listening_pause)
            return max(pause, self.deferral)
        # A job may be waiting, and no further notification will say when it can be claimed.
        return self.deferral

    def _time_to_next_poll(self) -> float:
        outcome, due_in, _, is_full, *_ = self.answer
        if outcome == "again" or (is_full and self.state is not LIGHT):
            return 0.0
        if outcome == "locked":
            return jittered(self.deferral)
        if outcome == "rejected":
            return jittered(self.poll_interval)
        # The advised pause is an upper limit, so the jitter may only shorten it.
        pause = min(jittered(self._limited_pause()), self.advised_pause or math.inf)
        if self.answer.awaits_commit:
            pause = min(pause, self.timings.first_listening_pause)
        return pause if due_in is None else min(pause, max(due_in, MIN_PAUSE))

    def _was_race(self, answer: Answer, reasons: set[Reason]) -> bool:
        """Return whether idle workers competed with this claim. In a backlog, none do."""
        return self.is_listening and (answer.outcome == "idle" or NOTIFIED in reasons)

    def _doubled(self, seconds: float) -> float:
        return max(2 * seconds, self.timings.first_poll_pause)

    def _limited_pause(self) -> float:
        if self.advised_pause is not None:
            # Without notifications, no worker can tell whether another one will take the next job.
            return min(self.advised_pause, self.poll_interval)
        pause = max(self.pause, self.timings.first_poll_pause)
        # A long poll_interval is meant to let the server sleep, so the pause soon jumps to it.
        is_short = pause <= min(self.timings.max_short_poll_pause, self.poll_interval)
        return pause if is_short else self.poll_interval
