"""Acks jobs in a transaction of their handler."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, TypeAlias

from psycopg import AsyncCursor, Cursor

from ..._db._default_writes import default_writes
from ..._db._statements import JsonText
from ..._sql_interface._error_fields import read_fields
from ...client._internal import database_of
from ...errors import InvalidState, LeaseLost
from ._children import acked_for_rerun
from ._claim import Event
from ._held_job import HeldJob, context_of, ids_and_tokens, is_suspended, lease_lost
from ._out_of_time import out_of_time
from ._outcomes import JobWaiting
from ._results import ACKED_WITHOUT_RESULT, encode_given, log_dropped_result
from ._sync_and_async import resolved

FunctionCall: TypeAlias = Callable[[str, Mapping[str, object]], Any]
"""Calls a function with these arguments, and returns its rows or an awaitable for them."""

_SERIALIZATION_FAILURE = "40001"
_KEEPS_SNAPSHOT = (
    "select level in ('repeatable read', 'serializable')"
    " from pg_catalog.current_setting('transaction_isolation') level"
)
RENEWAL_HINT = (
    "hint: Above READ COMMITTED, an ack or a step can fail if the worker has renewed the lease"
    " during the transaction. Set visibility_timeout above six times the handler's run time, or"
    " use READ COMMITTED."
)


async def ack_by_handler(job: HeldJob, conn: object, value: object) -> None:
    """Implement `job.ack(conn=conn, result=value)`."""
    require_may_ack([job])
    if isinstance(conn, Cursor | AsyncCursor) and conn.connection is job._state.conn:
        conn = conn.connection
    database = database_of(context_of(job).client)
    result = await encode_given(job, value, job._state.convert_ack_result, database, conn)
    if conn is not None and conn is job._state.conn:
        # The end of the job's own transaction acks it, and a second ack would fail.
        job._state.transaction_result = result
    else:
        with job._claim.acking():  # the connection may be in autocommit mode
            await ack_in([job], database, conn, result)
        if (writes := default_writes.get()) is not None:
            writes.ack_id = await resolved(database.transaction_id(conn))


async def ack_in(
    jobs: Sequence[HeldJob],
    database: Any,
    conn: object,
    result: JsonText | None = None,
    *,
    is_borrowed: bool = False,
) -> None:
    """Ack the jobs in the transaction of `conn`, or raise LeaseLost so that it rolls back."""
    if jobs[0]._state.is_out_of_time:
        raise out_of_time(jobs[0])  # the database would accept the ack while the retry is withheld
    call = partial(database.call_own if is_borrowed else database.call, conn)
    try:
        await _send_acks(jobs, call, result)
    except Exception as error:
        # A note keeps the driver's exception, which the application may catch. To add a hint in
        # SQL, every ack would need a subtransaction or a test of the isolation level.
        if read_fields(error).sqlstate == _SERIALIZATION_FAILURE or (
            isinstance(error, LeaseLost) and await may_miss_renewals(jobs, database, conn)
        ):
            error.add_note(RENEWAL_HINT)
        raise
    for job in jobs:
        job._claim.apply(Event.SEND_ACK)


async def may_miss_renewals(jobs: Sequence[HeldJob], database: Any, conn: object) -> bool:
    """Return whether the snapshot of `conn` can show a lease as expired that a job still has."""
    if not any(job.lost for job in jobs):
        with suppress(Exception):  # a failure of this query must not replace LeaseLost
            ((keeps_snapshot,),) = await resolved(database.select(conn, _KEEPS_SNAPSHOT, {}))
            return bool(keeps_snapshot)
    return False


async def _send_acks(jobs: Sequence[HeldJob], call: FunctionCall, result: JsonText | None) -> None:
    progresses = [job._state.progress for job in jobs]
    if any(progresses):
        # History keeps the last progress only if it is written before the ack.
        await resolved(call("heartbeat_many", ids_and_tokens(jobs) | {"progresses": progresses}))
    if len(jobs) > 1 and all(map(_is_plain, jobs)):
        rows = await resolved(call("ack_many", ids_and_tokens(jobs)))
        for job, row in zip(jobs, rows, strict=True):
            _require_acked(job, row[2])
    else:
        for job in sorted(jobs, key=lambda job: job.key):  # rows must be locked in id order
            if await acked_for_rerun(job, call):
                continue
            if text := result or job._state.transaction_result:
                _require_acked(job, await _ack_with_result(text, job, call))
            else:
                _require_acked(job, await _ack_without_result(job, call))


def _is_plain(job: HeldJob) -> bool:
    return job._state.keep_done is None and job._state.transaction_result is None


async def _ack_without_result(job: HeldJob, call: FunctionCall) -> str:
    function = "ack"
    arguments: dict[str, object] = {"job_id": job.job_id, "token": job.token}
    if job._state.keep_done is not None:
        function, arguments["keep_done"] = "ack_and_keep", job._state.keep_done
    ((outcome,),) = await resolved(call(function, arguments))
    return str(outcome)


async def _ack_with_result(result: JsonText, job: HeldJob, call: FunctionCall) -> str:
    """Drop a result that is too large. `ack` would abort the transaction, and undo its work."""
    arguments = ids_and_tokens([job]) | {"results": [result]}
    if job._state.keep_done is None:
        ((_, _, outcome),) = await resolved(call("ack_many", arguments))
    else:
        # ack_many has no argument for the retention. This call claims nothing.
        arguments |= {"keep_dones": [job._state.keep_done], "queues": [], "worker": "ack", "n": 0}
        ((outcome, *_),) = await resolved(call("settle_and_claim", arguments))
    if outcome not in ("result too large", ACKED_WITHOUT_RESULT):
        return str(outcome)
    log_dropped_result(job, "too large")
    return "acked" if outcome == ACKED_WITHOUT_RESULT else await _ack_without_result(job, call)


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
    if is_suspended(job):
        raise JobWaiting(f"job {job.job_id} was released to wait")


def _require_acked(job: HeldJob, outcome: str) -> None:
    if outcome != "acked":
        require_not_waiting(job)
        raise lease_lost(job, "The lease ended during the transaction, which must roll back.")
