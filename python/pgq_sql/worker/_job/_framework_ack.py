"""Acks the running job, with its result, in a transaction that a framework manages."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar
from functools import partial

from ..._db._caller_transaction import Joinable
from ...client import Client
from ...client._internal import blocking_client, database_of
from ...errors import PayloadTooLarge
from ._ack import ack_in
from ._claim import Event
from ._held_job import HeldJob, context_of
from ._progress import progress_deferred
from ._results import encode_result, log_dropped_result
from ._sync_and_async import run_blocking

result_encoder: ContextVar[Callable[[object], object]] = ContextVar("pgq_sql.result_encoder")
"""Converts the return value of the running task to the job's result."""


class FrameworkAck:
    """The ack of a job on `conn`. `savepoint` returns a nested transaction of that connection."""

    def __init__(
        self, job: HeldJob, conn: Joinable, savepoint: Callable[[], AbstractContextManager[object]]
    ) -> None:
        client = context_of(job).client
        blocking = client if isinstance(client, Client) else blocking_client(client)
        self._call = partial(database_of(blocking).call, conn)
        self._job, self._savepoint = job, savepoint

    def one_snapshot(self) -> AbstractContextManager[None]:
        """Keep the worker from writing progress, after which such a transaction could not ack."""
        return progress_deferred([self._job])

    def send(self, *returned: object) -> None:
        """Ack the job, with the handler's return value if one is given. Raises LeaseLost."""
        job, result = self._job, None
        if returned:
            (value,) = returned
            if isinstance(value, BaseException):
                raise value  # a handler may return its failure
            convert = result_encoder.get(None)
            result = encode_result(job, convert(value) if convert else value)
        if result is not None:
            try:
                with self._savepoint():
                    return run_blocking(ack_in([job], self._call, result))
            except PayloadTooLarge:
                log_dropped_result(job, "too large")
        return run_blocking(ack_in([job], self._call))

    def committed(self) -> None:
        """Record the commit, after which the worker has nothing to send."""
        self._job._claim.apply(Event.COMMIT_ACK)
