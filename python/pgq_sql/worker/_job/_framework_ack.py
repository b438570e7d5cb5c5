"""Acks the running job, with its result, in a transaction that a framework manages."""

from __future__ import annotations

from contextlib import AbstractContextManager

from ..._db._caller_transaction import Joinable
from ...client import Client
from ...client._internal import blocking_client, database_of
from ._ack import ack_in
from ._claim import Event
from ._held_job import HeldJob, context_of
from ._progress import progress_deferred
from ._results import encode_given
from ._sync_and_async import run_blocking


class FrameworkAck:
    """The ack of a job on `conn`."""

    def __init__(self, job: HeldJob, conn: Joinable) -> None:
        client = context_of(job).client
        blocking = client if isinstance(client, Client) else blocking_client(client)
        self._job, self._database, self._conn = job, database_of(blocking), conn

    def one_snapshot(self) -> AbstractContextManager[None]:
        """Keep the worker from writing progress, after which such a transaction could not ack."""
        return progress_deferred([self._job])

    def send(self, returned: object = ...) -> None:
        """Ack the job, with the handler's return value if one is given. Raises LeaseLost."""
        job, database, conn = self._job, self._database, self._conn
        convert = job._state.convert_framework_result
        result = run_blocking(encode_given(job, returned, convert, database, conn))
        run_blocking(ack_in([job], database, conn, result))

    def committed(self) -> None:
        """Record the commit, after which the worker has nothing to send."""
        self._job._claim.apply(Event.COMMIT_ACK)
