"""Makes the calls of a drain in the test's transaction."""

from __future__ import annotations

from contextlib import nullcontext
from datetime import timedelta
from typing import Any

from ..._db._records import ENCODING_QUERY
from ...client import Client
from ...client._internal import Database, Row, database_of
from .._core._access import DatabaseAccess
from .._job._held_job import HeldJob

LEASE = timedelta(days=1)
"""No other thread can renew a lease in the transaction while the handler is using it."""


class JoinedAccess(DatabaseAccess):
    """The access through a client whose default connection is the test's transaction."""

    def session(self, timeout: float = 0) -> Any:  # noqa: ARG002
        return nullcontext(_JoinedSession(self.database))


class _JoinedSession:
    """A `Session` that works with every driver."""

    conn = None

    def __init__(self, database: Database) -> None:
        self._database = database

    def call(self, function: str, _lock_timeout: float = 0, /, **arguments: object) -> list[Row]:
        return self._database.call(None, function, arguments)

    def select(self, query: str, /, **values: object) -> list[Row]:
        return self._database.select(None, query, values)

    def payload_bytes(self, first_row: int = 0) -> int:  # noqa: ARG002
        return 0  # a drain claims one job at a time

    def encoding(self) -> str:
        ((name,),) = self.select(ENCODING_QUERY)
        return str(name)


class JoinedProgress:
    """Ignores progress, which no one could read. `repeat_own_calls` stores the last value."""

    def report(self, job: HeldJob, text: str) -> None:
        """Do nothing."""

    def defer(self, job: HeldJob, deferred: bool) -> None:
        """Do nothing."""

    def flush(self, *_: object) -> None:
        """Do nothing."""


def repeat_own_calls(client: Client, job: HeldJob) -> None:
    """Repeat a handler's progress, step failures, ack or wait, which a rollback may have undone."""
    state = job._state
    if state.progress is not None:
        client.heartbeat_many([job.job_id], [job.token], progresses=[state.progress])
    failures = client.get_step_failures(job.job_id) if state.step_calls else []
    final = {one.name for one in failures if one.outcome == "failed"}
    for n, (function, arguments) in enumerate(state.step_calls):
        # begin_step would also mark a later failure that no rollback has undone.
        later = (one.get("name") for _, one in state.step_calls[n:])
        if function == "fail_step" or final.isdisjoint(later):
            database_of(client).with_codec(str, str).call(None, function, arguments)
    if job._claim.is_acked and state.keep_done is not None:
        client.ack_and_keep(*job.key, state.keep_done)
    elif job._claim.is_acked:
        client.ack(*job.key)
    elif state.begun_waits:
        for wait in state.begun_waits:
            ((outcome, *_),) = database_of(client).call(None, wait.function, wait.arguments)
        if outcome not in ("waiting", "lost", "gone"):
            client.release(*job.key)  # the wait has ended since, so the handler must run again
