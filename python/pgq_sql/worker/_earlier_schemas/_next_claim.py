"""Supplies what earlier schemas do not say about the next claim."""

from __future__ import annotations

import math
from collections.abc import Sequence

from .._core._features import Feature, Features
from .._core._messages import Poll
from .._core._poll_policy import Outcome, PollPolicy
from .._core._session import Session

_QUERY = """\
select extract(epoch from {schema}.next_run_at(queue) - clock_timestamp())::float8, {delay}
from pg_catalog.string_to_table(%(queues)s::text, ' ') queue"""
_DELAY = "{schema}.claim_delay_ms(queue, 2147483647)::float8"

STOPPED_EARLY_MS = 1
"""The result of `claim_delay_ms` after a claim that stopped at a limit on its work."""
UNKNOWN_DELAY_MS = 50
"""Its result if a job is due but could not be claimed, for example because it is locked."""
DUE_SOON = 60.0
"""A producer also notifies for a delayed job that is due within this time; see `_is_due_soon`."""


def ask_next_claim(session: Session, polls: Sequence[Poll], features: Features) -> None:
    """Complete the polls that this session has just made without the option `next_claim`.

    Schemas before 0005 lack the option. On any schema, a claim that expects a backlog omits it, so
    a worker with `until_idle` also asks here if such a claim is empty.
    """
    has_delay = Feature.CLAIM_DELAY in features  # schema 0001 has no claim_delay_ms
    query = _QUERY.replace("{delay}", _DELAY if has_delay else "null::float8")
    rows = session.select(query, queues=" ".join(poll.request.queue for poll in polls))
    for poll, row in zip(polls, rows, strict=True):
        poll.outcome, poll.due_in = next_claim(*row)


def next_claim(due_in: float | None, delay_ms: float | None) -> tuple[Outcome, float | None]:
    """Return the outcome, and the seconds until a claim can succeed."""
    if delay_ms == STOPPED_EARLY_MS:
        return "again", None
    if due_in is None or due_in > 0:
        return "poll", due_in  # these functions do not say whether the queue notifies
    if delay_ms is None or delay_ms == UNKNOWN_DELAY_MS:
        return "blocked", None
    return "blocked", delay_ms / 1000


def limit_deferral(policy: PollPolicy) -> None:
    """Keep the deferral short if the notifications may have announced delayed jobs.

    Before schema 0007, those have the payload of ready jobs. An empty claim then does not show that
    another worker is there to take the next ready job.
    """
    outcome, due_in, has_jobs, *_ = policy.answer
    if outcome != "blocked" and not has_jobs and (due_in or math.inf) < DUE_SOON:
        policy.deferral = min(policy.deferral, policy.timings.short_deferral)
