"""Acks jobs in a transaction of their handler."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from ..._db._statements import JsonText
from ...client._internal import database_of
from ...errors import InvalidState
from .._claim import Event
from ._held_job import HeldJob, context_of, ids_and_tokens, lease_lost
from ._outcomes import JobWaiting
from ._sync_and_async import resolved


async def ack_in(
    jobs: Sequence[HeldJob], conn: object, result: JsonText | None = None, client: Any = None
) -> None:
    """Ack the jobs on `conn`, or raise LeaseLost, after which the transaction must roll back.

    `client` replaces that of the jobs, for a connection of the other kind.
    """
    database = database_of(client or context_of(jobs[0]).client)

    async def call(function: str, **arguments: object) -> Any:
        return await resolved(database.call(conn, function, arguments))

    progresses = [job._state.progress for job in jobs]
    if any(progresses):
        # History keeps the last progress only if it is written before the ack.
        await call("heartbeat_many", **ids_and_tokens(jobs), progresses=progresses)
    if len(jobs) > 1 and all(job._state.keep_done is None for job in jobs):
        for job, row in zip(jobs, await call("ack_many", **ids_and_tokens(jobs)), strict=True):
            _require_acked(job, row[2])
    else:
        for job in sorted(jobs, key=lambda job: job.key):  # rows must be locked in id order
            keep_done = job._state.keep_done
            function = "ack" if keep_done is None else "ack_and_keep"
            ((outcome,),) = await call(
                function, job_id=job.job_id, token=job.token, keep_done=keep_done, result=result
            )
            _require_acked(job, outcome)
    for job in jobs:
        job._claim.apply(Event.SEND_ACK)


def require_may_ack(jobs: Iterable[HeldJob]) -> None:
    """Reject an ack after a wait, or during a step, whose writes could then no longer commit."""
    for job in jobs:
        require_not_waiting(job)
        running = job._state.steps and job._state.steps.running.copy()
        if running:
            raise InvalidState(
                f"the job's ack cannot run during step {min(running)!r}",
                hint="Call job.transaction() or job.ack() after the last step.",
            )


def require_not_waiting(job: HeldJob) -> None:
    """Raise JobWaiting again if the handler has caught it and continued."""
    if job._claim.is_released:
        raise JobWaiting(f"job {job.job_id} was released to wait")


def _require_acked(job: HeldJob, outcome: str) -> None:
    if outcome != "acked":
        require_not_waiting(job)
        raise lease_lost(job, "The lease ended during the transaction, which must roll back.")
