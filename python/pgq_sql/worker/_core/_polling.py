"""Decides when to poll each queue and how many jobs to claim from it."""

from __future__ import annotations

import math
import random
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import islice

from .._job._consumers import AnyConsumer, is_pattern
from .._job._settlements import Settlement
from .._options import Options
from .._runtime._outage import jittered
from .._runtime._timings import TIMINGS
from ._messages import SMALL_CLAIM, UNKNOWN_DELAY, ClaimRequest, Poll

MIN_PAUSE = 0.001
MAX_CLAIM_SIZE = 1000
"""The most jobs that one poll claims, which limits its transaction to tens of milliseconds."""
MAX_MUTE = 1.0
"""The longest time, in seconds, for which repeated empty or locked polls defer the next."""
BUSY_AFTER = 3
"""The number of successful polls after which the listener stops watching a queue."""
IDLE_AFTER = 2
"""The number of consecutive empty polls after which that count starts again.

One is too few. A worker with idle slots polls with each settlement, often before the next job of a
busy queue arrives. The producers would then notify, and so commit one at a time.
"""
BUSY_LOAD = 0.8
"""The product of the rate of jobs and the duration of a commit from which a queue counts as busy.

Transactions that notify commit one at a time, so they cannot exceed a load of 1. The worker takes
the duration of its own claims for that of a commit, and thereby overestimates the load.
"""
BUSY_RATE = 400
"""The jobs per second from which a queue counts as busy, because polls are then cheaper."""
LIGHT_LOAD = 0.25
"""The load below which a claim that comes with an ack is unlikely to find a job."""
RATE_SECONDS = 0.1
"""The time constant of that rate."""
WARN_AFTER_LOCKED = 10
"""The number of consecutive claims that find a lock before the worker logs it."""
MAX_WATCHED_MATCHES = 200
"""The number of queues found by patterns that the listener watches. Each needs a server lock."""


@dataclass(slots=True, eq=False)
class QueuePoller:
    """A worker's polling state for one queue. All times are on the monotonic clock."""

    name: str
    poll_interval: float
    consumer: AnyConsumer
    first_pause: float = TIMINGS.first_poll_pause
    max_short_pause: float = TIMINGS.max_short_poll_pause
    listening_pause: float = TIMINGS.first_listening_pause
    running: int = 0
    """The number of handler calls that are running or waiting to start."""
    next_poll: float = 0.0
    empty: bool = False
    """True if the last poll returned no jobs."""
    idle: bool = False
    """True if a poll has confirmed that no job is due and no notification has arrived since."""
    failure_logged: bool = False
    needs_claim: bool = False
    """True if `poll_queues` has found work since the last claim, or that claim stopped early."""
    early_poll: float = math.inf
    """The time from which the worker may poll this queue early, together with a due queue."""
    listening_since: float = math.inf
    """The time since which the listener has watched the queue, and no job has come unannounced."""
    is_light: bool = False
    """True if no job is due, the next will cause a notification, and jobs arrive seldom."""
    _full: bool = False
    _due_at: float = -math.inf
    """The time before which every job should cause a notification."""
    _active_at: float = -math.inf
    """The time of the last poll that has found a job or followed a notification."""
    notifications: int = 0
    """The number of notifications that the load does not include yet."""
    is_ahead: bool = False
    """True if this worker has taken an announced job, so that others may defer notifications."""
    _empty_polls: int = 0
    _successful_polls: int = 0
    _locked_polls: int = 0
    _notified: bool = True
    _poll_was_notified: bool = False
    _poll_was_timed: bool = False
    _poll_was_settling: bool = False
    _false_wakeups: int = 0
    _muted_until: float = -math.inf

    @property
    def capacity(self) -> float:
        """The number of additional handler calls that the consumer's limit allows."""
        limit = self.consumer.limit
        return math.inf if limit is None else limit - self.running

    @property
    def watched(self) -> bool:
        """Whether the listener should watch this queue."""
        return self._successful_polls < BUSY_AFTER

    def is_announced(self, poll: Poll) -> bool:
        """Return whether no job is due after the poll, and the next will cause a notification."""
        if self.listening_since == math.inf:
            return False
        if poll.request.n:
            # Jobs that have waited for a free slot show that the queue is busy.
            return poll.next_claim == "idle" and not (poll.more and self._poll_was_settling)
        return self._due_at > -math.inf  # `poll_queues` does not say whether the queue notifies

    def wake(self) -> None:
        """Record a notification. It triggers a poll as soon as notifications are not muted."""
        self._notified, self.idle = True, False
        self.notifications += 1
        if self._muted_until < time.monotonic() - self.poll_interval:
            self._false_wakeups = 0
        if not self._false_wakeups:
            self._empty_polls = 0

    def unmute(self) -> None:
        """Stop deferring notifications, because the worker that took their jobs is full."""
        self._false_wakeups, self._muted_until = 0, -math.inf

    def poll_now(self) -> None:
        """Make the next poll due immediately."""
        self.next_poll, self.idle = -math.inf, False

    def claim_now(self) -> None:
        """Make a claim due. Keep `idle`, because `poll_queues` may have seen only running jobs."""
        self.next_poll, self.needs_claim = -math.inf, True

    def poll_at(self) -> float:
        """Return the time of the next poll."""
        return min(self.next_poll, self._muted_until) if self._notified else self.next_poll

    @property
    def needs_due_time(self) -> bool:
        """Whether the next poll is likely to be empty and should also query `next_run_at`."""
        # A claim that only postpones suspects notifies its own worker. So after repeated false
        # wakeups, a notification no longer suggests that a job is due.
        return self.empty and (not self._notified or self.needs_claim or self._false_wakeups > 1)

    @property
    def quiet(self) -> bool:
        """Whether `poll_queues` can replace the next claim."""
        return self.empty and not self._notified and not self.needs_claim

    def begin_poll(self, n: int, with_due_time: bool, settling: bool = False) -> ClaimRequest:
        """Return the request for a poll. Later notifications apply to the next one."""
        self._poll_was_notified, self._notified = self._notified, False
        self._poll_was_timed = not self._poll_was_notified and self.next_poll <= time.monotonic()
        self._poll_was_settling = settling
        if self.is_light and self.consumer.size == 1:
            n = min(n, SMALL_CLAIM)  # the server then need not measure the jobs first
        return ClaimRequest(self.name, self.consumer, n, with_due_time, self.empty, self._full)

    def end_poll(self, jobs: int, more: bool, with_due_time: bool, due_in: float | None) -> None:
        """Schedule the next poll from the result of this one; see `Poll`."""
        now = time.monotonic()
        self.failure_logged = self.needs_claim = False
        self._locked_polls, self._due_at, self.is_light = 0, -math.inf, False
        self.empty, self._full = not jobs, more
        self.idle = not jobs and with_due_time and (due_in is None or due_in > 0)
        if jobs:
            self._empty_polls = self._false_wakeups = 0
            self._muted_until = -math.inf
            self._successful_polls += 1
            # A partial result means that no other job could be claimed just now.
            self.next_poll = now if more else now + self.first_pause
            return
        pause = self.first_pause * 2 ** min(self._empty_polls, 30)
        if pause > min(self.max_short_pause, self.poll_interval):
            pause = self.poll_interval
        self._empty_polls += 1
        if self._empty_polls >= IDLE_AFTER:
            self._successful_polls = 0
        self.next_poll, self.early_poll = now + jittered(pause), now + pause / 3
        if self._poll_was_notified:
            # Another worker got the job first, or the channel is being flooded.
            mute_for = min(self.first_pause * 2**self._false_wakeups, MAX_MUTE, self.poll_interval)
            self._muted_until = now + mute_for
            self._false_wakeups = min(self._false_wakeups + 1, 30)
        if due_in is not None and due_in > 0:
            self.next_poll = min(self.next_poll, now + max(due_in, MIN_PAUSE))

    def end_listening_poll(self, jobs: int, due_in: float | None, load: float) -> None:
        """Like `end_poll`, if no job is due and the listener will be notified of the next one.

        Polls then only find what no notification has announced. Their pause starts short when the
        listener begins to watch, because producers that were already open do not notify. Otherwise
        it starts at `listening_pause`, which lets a sweep find a job that was committed late.
        """
        now = time.monotonic()
        if jobs and self._poll_was_timed and now < self._due_at:
            self.listening_since = now
        if jobs or self._poll_was_notified:
            self._active_at = now
        self.is_ahead |= jobs > 0
        self.end_poll(jobs, more=False, with_due_time=True, due_in=due_in)
        if load >= BUSY_LOAD:
            return
        self._successful_polls, self.is_light = 0, load < LIGHT_LOAD
        if self._false_wakeups == 1:
            self._muted_until = now  # the previous claim has probably taken the announced job
        pause = max(self.listening_pause, now - self._active_at, self._muted_until - now)
        pause = max(min(pause, now - self.listening_since), self.first_pause)
        if pause > min(self.max_short_pause, self.poll_interval):
            pause = self.poll_interval
        self._due_at = math.inf if due_in is None else now + max(due_in, MIN_PAUSE)
        self.next_poll, self.early_poll = min(now + jittered(pause), self._due_at), now + pause / 3

    def apply_delay(self, poll: Poll) -> None:
        """Poll earlier than `end_poll` planned, if the server knows when a claim can succeed."""
        if poll.stopped_early:
            self._empty_polls = self._false_wakeups = 0
            self.idle = False
            self.claim_now()
        elif poll.delay is not None and poll.delay != UNKNOWN_DELAY:
            self.next_poll = min(self.next_poll, time.monotonic() + poll.delay)

    def locked(self) -> bool:
        """Postpone a claim that found a lock. Return whether it is time for a warning."""
        # Like an `empty` queue, it is not claimed along with settlements, which it would delay.
        self.empty = self.needs_claim = True
        self.idle = False
        self._locked_polls += 1
        pause = min(self.first_pause * 2 ** min(self._locked_polls, 30), MAX_MUTE)
        self.next_poll = self._muted_until = time.monotonic() + jittered(pause)
        return self._locked_polls == WARN_AFTER_LOCKED

    def failed(self) -> None:
        """Record a rejected claim, and postpone the next poll by the full poll interval."""
        # An `empty` queue is not claimed along with settlements, which its failure would abort.
        # An `idle` queue does not delay the end of `run(until_idle=True)`.
        self.empty = self.idle = self.needs_claim = True
        self.next_poll = time.monotonic() + jittered(self.poll_interval)
        self._successful_polls = 0


def _may_free_a_job(settlement: Settlement) -> bool:
    job = settlement.job
    return settlement.verb != "ack" or job.group_key is not None or job.parent_id is not None


def allocate(pollers: Sequence[QueuePoller], free: int) -> dict[QueuePoller, int]:
    """Divide `free` handler slots by weight, and return the number of jobs to claim per queue."""
    if not pollers:
        return {}
    total = sum(poller.consumer.weight for poller in pollers)
    exact = {poller: free * poller.consumer.weight / total for poller in pollers}
    handlers = {poller: int(share) for poller, share in exact.items()}
    # Assign the remainder at random, which is fair on average and needs no state.
    if rest := free - sum(handlers.values()):
        fractions = [exact[poller] - handlers[poller] for poller in pollers]
        for poller in random.choices(pollers, fractions, k=rest):  # noqa: S311
            handlers[poller] += 1
    return {
        poller: min(int(min(count, poller.capacity)) * poller.consumer.size, MAX_CLAIM_SIZE)
        for poller, count in handlers.items()
        if count
    }


class Queues(dict[str, QueuePoller]):
    """The pollers of the named queues, the patterns, and the queues that the patterns match.

    The dispatcher changes it under the lock of `HandlerCalls`.
    """

    def __init__(self, consumers: Mapping[str, AnyConsumer], options: Options) -> None:
        self._consumers = consumers
        self._poll_interval = options.poll_interval.total_seconds()
        self._timings = options.timings
        self._commit_seconds = 0.0
        """The duration of a recent quick claim. A commit takes no longer."""
        self._rate = self._rate_at = 0.0
        """The announced jobs per second in all queues, because all notifications share a lock."""
        for name in consumers:
            self._add(name)
        self._patterns = set(filter(is_pattern, consumers))

    def _add(self, name: str) -> None:
        self[name] = QueuePoller(
            name,
            self._poll_interval,
            self._consumers[name],
            self._timings.first_poll_pause,
            self._timings.max_short_poll_pause,
            self._timings.first_listening_pause,
        )

    def watched(self) -> frozenset[str]:
        """Return the queues that the listener should watch."""
        first = islice(self.values(), len(self._consumers) + MAX_WATCHED_MATCHES)
        return frozenset([poller.name for poller in first if poller.watched]) - self._patterns

    def plan(
        self, free: int, settlements: Sequence[Settlement], *, may_finish: bool, can_poll: bool
    ) -> list[ClaimRequest]:
        """Divide `free` slots among the queues that are due.

        With `settlements`, the worker makes a round trip anyway, so every non-empty queue is due.
        A light queue is not, unless a settlement is likely to let another job run. If the worker
        `can_poll`, it checks patterns and empty queues with one call of `poll_queues`.
        """
        now = time.monotonic()

        def joins_settlements(poller: QueuePoller) -> bool:
            if poller.empty or not settlements:
                return False
            return not poller.is_light or any(map(_may_free_a_job, settlements))

        due = [
            poller
            for poller in self.values()
            if (poller.poll_at() <= now or joins_settlements(poller)) and poller.capacity > 0
        ]
        polled = {poller for poller in due if poller.name in self._patterns}
        if can_poll and len(self) > 1 and any(poller.quiet for poller in due):
            early = [poller for poller in self.values() if poller.early_poll <= now]
            polled.update(poller for poller in due + early if poller.quiet)
        return [poller.begin_poll(0, with_due_time=True) for poller in polled] + [
            poller.begin_poll(jobs, may_finish or poller.needs_due_time, bool(settlements))
            for poller, jobs in allocate([one for one in due if one not in polled], free).items()
        ]

    def record(self, poll: Poll, seconds: float = 0) -> None:
        """Schedule the queue's next poll from the result of this one, which took `seconds`."""
        request = poll.request
        poller = self[request.queue]
        if poller.name in self._patterns:
            for name in poll.found:
                if name not in self:
                    self._add(name)
            poller.end_poll(0, more=False, with_due_time=True, due_in=None)
        elif request.n or (poll.found and poll.due_in != 0):
            jobs = sum(map(len, poll.batches))
            if jobs:
                self._commit_seconds = min(seconds, 1.01 * self._commit_seconds or math.inf)
            if poller.is_announced(poll):
                poller.end_listening_poll(jobs, poll.due_in, self._load_after(poller, jobs))
            else:
                with_due_time = request.with_due_time or poll.next_claim is not None
                poller.end_poll(jobs, poll.more, with_due_time, poll.due_in)
                poller.apply_delay(poll)
            poller.notifications = 0
        else:
            poller.claim_now()  # if the queue is missing, the claim reports it

    def _load_after(self, poller: QueuePoller, jobs: int) -> float:
        """Add a poll to the rate, and return the load; see `BUSY_LOAD`."""
        now = time.monotonic()
        self._rate *= math.exp((self._rate_at - now) / RATE_SECONDS)
        self._rate += max(jobs, poller.notifications) / RATE_SECONDS
        self._rate_at = now
        return 1.0 if self._rate >= BUSY_RATE else self._rate * self._commit_seconds

    def take_handovers(self, has_slots: bool) -> list[str]:
        """Return the queues in which this worker is ahead of others, but cannot start a job."""
        full = [
            one for one in self.values() if one.is_ahead and not (has_slots and one.capacity > 0)
        ]
        for poller in full:
            poller.is_ahead = False
        return [poller.name for poller in full]

    def remove_dropped(self, poller: QueuePoller) -> bool:
        """Return whether a pattern found this missing queue, and if so, stop polling it."""
        if poller.name in self._consumers:
            return False
        if not poller.running:
            del self[poller.name]
        return True
