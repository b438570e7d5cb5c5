"""One queue of a worker: when it is due, and the request of its next poll."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from .._job._consumers import AnyConsumer, BatchConsumer, Transactional
from .._job._settlements import Settlement
from .._runners._call import HandlerCall
from ._messages import SMALL_CLAIM, ClaimRequest, Poll
from ._poll_policy import BUSY, LIGHT, NOTIFICATIONS, SETTLING, Outcome, PollPolicy

MAX_CLAIM_SIZE = 1000
"""The most jobs that one poll claims, which limits its transaction to tens of milliseconds."""


@dataclass(slots=True, eq=False)
class QueuePoller:
    """A queue of a worker."""

    name: str
    policy: PollPolicy
    consumer: AnyConsumer
    consumer_name: str = ""
    """The name or pattern through which the worker serves the queue."""
    awaits_transaction: Callable[[str], bool] = lambda _: False
    """Returns whether a running handler of the named queue is waiting for a transaction."""
    is_barred: Callable[[str], bool] = lambda _: False
    """Returns whether a claim from the named queue would ignore a limit or its pause."""
    transactional_tasks: frozenset[str] = frozenset()
    """The tasks that need one of the worker's transactions in order to start."""
    transactional: Transactional = "none"
    """Which of the queue's jobs belong to such tasks."""
    waiting_transactional: int = 0
    """The number of such jobs that have not started."""
    plain_claim_at: float = -math.inf
    """The monotonic time until which a mixed queue is claimed only for free transactions."""
    prefetch_resumes_at: float = -math.inf
    """The monotonic time until which the queue is claimed only for idle slots."""
    is_served: bool = True
    """False if no pattern matches the queue any longer. It stays until its calls have ended."""
    running: int = 0
    """The number of handler calls that are running or waiting to start."""
    locked_claims: int = 0
    """The number of consecutive claims that have met a lock, for the log."""
    uncombined_claims: int = 0
    """The number of claims to make before the queue can get `COMBINED_CALLS` again."""
    failure_logged: bool = False
    empty_outcome: Outcome = "poll"
    """The answer while no job is due. Only a claim learns whether the queue notifies."""

    @property
    def capacity(self) -> float:
        """The number of additional handler calls that the consumer's limit allows."""
        if self.awaits_transaction(self.name):
            # Further jobs could wait too, and would then start together despite a rate limit.
            return 0
        is_open = self.is_served and not self.is_barred(self.name)
        limit = self.consumer.limit if is_open else 0
        return math.inf if limit is None else limit - self.running

    def pause_prefetch(self, seconds: float) -> None:
        """Claim only for idle slots during the next `seconds`."""
        self.prefetch_resumes_at = max(self.prefetch_resumes_at, time.monotonic() + seconds)

    def is_due(self, now: float, settlements: Sequence[Settlement]) -> bool:
        """Return whether to poll now, when the worker is about to send these settlements."""
        policy = self.policy
        if policy.poll_at() <= now:
            return True
        # With settlements, a claim needs no round trip of its own, so it may come early.
        if not settlements or now < policy.yields_until:
            return False
        if not policy.answer.has_jobs:
            # The end of a job frees a place under the queue's max_running.
            is_blocked = policy.answer.outcome == "blocked"
            return is_blocked and any(one.job.queue == self.name for one in settlements)
        return policy.state is not LIGHT or any(map(_may_free_a_job, settlements))

    def calls_for(self, poll: Poll) -> list[HandlerCall]:
        """Return the handler calls for the jobs of a claim."""
        consumer, name = poll.request.consumer, self.consumer_name
        if isinstance(consumer, BatchConsumer):
            return [
                HandlerCall(consumer, batch[start : start + consumer.size], name)
                for batch in poll.batches
                for start in range(0, len(batch), consumer.size)
            ]
        tasks = self.transactional_tasks
        calls = [HandlerCall(consumer, (job,), name, job._state.task in tasks) for job in poll.jobs]
        if tasks and self.transactional != "some":
            # A producer can put any task in any queue.
            unexpected = self.transactional == "none"
            if unexpected in [call.is_transactional for call in calls]:
                self.transactional = "some"
        return calls

    def check_request(self) -> ClaimRequest:
        """Begin a poll that only asks `poll_queues` for work."""
        return ClaimRequest(self.name, self.consumer, 0, True, reasons=self.policy.begin_poll())

    def claim_request(
        self, calls: int, at_once: int, may_finish: bool, is_settling: bool
    ) -> ClaimRequest:
        """Begin a claim for up to `calls` handler calls, of which `at_once` need not wait."""
        n = min(calls * self.consumer.size, MAX_CLAIM_SIZE)
        policy, previous = self.policy, self.policy.answer
        if is_settling:
            policy.request_poll(SETTLING)
        reasons = policy.begin_poll()
        if policy.expects_notification and self.consumer.size == 1:
            n = min(n, SMALL_CLAIM)  # the server then need not measure the jobs first
        return ClaimRequest(
            self.name,
            self.consumer,
            n,
            prefetch=max(n - at_once * self.consumer.size, 0),
            is_idle_only=time.monotonic() < self.prefetch_resumes_at,
            was_empty=not previous.has_jobs,
            # A worker that may finish must learn whether an empty claim has stopped at its budget.
            has_backlog=previous.is_full and policy.state is BUSY and not may_finish,
            is_announced=policy.expects_notification and bool(reasons & NOTIFICATIONS),
            reasons=reasons,
        )


def _may_free_a_job(settlement: Settlement) -> bool:
    job = settlement.job
    return settlement.verb != "ack" or job.group_key is not None or job.parent_id is not None
