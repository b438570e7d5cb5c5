"""Client methods for the two ends of an outbox."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Unpack

from ..._db._caller_transaction import Joinable
from ..._db._job_options import with_options
from ..._sql_interface._options import OutboxOptions
from .base import BaseClient
from .produce import _EMPTY


class Forwarding(BaseClient):
    """Sends jobs to another server through an outbox."""

    def enqueue_outbox(
        self,
        outbox: str,
        queue: str,
        payload: object = _EMPTY,
        *,
        headers: Mapping[str, object] | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
        **arguments: Unpack[OutboxOptions],
    ) -> int:
        """Store a job for `queue` on another server in the local queue `outbox`.

        Return its id in the outbox. `arguments` are those of `enqueue`, except `parent_id`,
        `depends_on` and `on_dead`. A `pgq_sql.outbox.Forwarder` delivers the job after the commit.
        """
        if unknown := arguments.keys() - OutboxOptions.__annotations__.keys():
            raise TypeError(f"enqueue_outbox does not accept the argument {min(unknown)}")
        job_id: int = self._value(
            conn,
            "enqueue_outbox",
            outbox=outbox,
            queue=queue,
            payload=payload,
            headers=headers,
            options=with_options(options, arguments),
        )
        return job_id

    def deliver_outbox(
        self,
        queue: str,
        payloads: Sequence[object],
        *,
        dedup_for: timedelta | None = None,
        conn: Joinable | None = None,
    ) -> int:
        """Enqueue the payloads of outbox jobs atomically, and return how many were new."""
        count: int = self._value(
            conn, "deliver_outbox", queue=queue, payloads=payloads, dedup_for=dedup_for
        )
        return count
