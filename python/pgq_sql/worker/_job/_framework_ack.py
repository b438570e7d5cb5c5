"""Acks the running job, with its result, in a transaction that a framework manages."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar

from ..._db._caller_transaction import Joinable
from ...client import Client
from ...client._internal import blocking_client, database_of
from ...errors import PayloadTooLarge
from .._runtime._log import log_job
from ._held_job import ACK_COMMITTED, ACK_SENT, HeldJob
from ._jobs import AsyncRunningJob, RunningJob, _ack, _store_progress
from ._transaction import _defer_progress, require_acked, require_context

result_encoder: ContextVar[Callable[[object], object]] = ContextVar("pgq_sql.result_encoder")
"""Converts the return value of the running task to the job's result."""


class FrameworkAck:
    """The ack of a job on `conn`. `savepoint` returns a nested transaction of that connection."""

    def __init__(
        self,
        job: RunningJob | AsyncRunningJob,
        conn: Joinable,
        savepoint: Callable[[], AbstractContextManager[object]],
    ) -> None:
        client = require_context(job._context).client  # type: ignore[misc]
        self._client = client if isinstance(client, Client) else blocking_client(client)
        self._job: HeldJob = job
        self._conn, self._savepoint = conn, savepoint

    @contextmanager
    def one_snapshot(self) -> Iterator[None]:
        """Keep the worker from writing progress, after which such a transaction could not ack."""
        _defer_progress([self._job], True)
        try:
            yield
        finally:
            _defer_progress([self._job], False)

    def send(self, *returned: object) -> None:
        """Ack the job, with the handler's return value if one is given. Raises LeaseLost."""
        result = self._storable(*returned) if returned else None
        _store_progress(self._client, [self._job], self._conn)
        require_acked([self._job], [self._ack(result)])
        self._job._transaction.record(ACK_SENT)

    def committed(self) -> None:
        """Record the commit, after which the worker has nothing to send."""
        self._job._transaction.record(ACK_COMMITTED)

    # A worker also drops a result that it cannot store, because the handler's work is done.

    def _storable(self, value: object) -> object:
        if isinstance(value, BaseException):
            raise value  # a handler may return its failure
        result = encode(value) if (encode := result_encoder.get(None)) else value
        try:
            database_of(self._client).statements.call("ack", {"result": result})
        except Exception:  # the application's `dumps` may raise anything
            log_job(logging.WARNING, self._job, "result dropped: not JSON serializable")
            return None
        return result

    def _ack(self, result: object) -> str:
        if result is not None:
            try:
                with self._savepoint():
                    return _ack(self._client, self._job, self._conn, result)
            except PayloadTooLarge:
                log_job(logging.WARNING, self._job, "result dropped: too large")
        return _ack(self._client, self._job, self._conn)
