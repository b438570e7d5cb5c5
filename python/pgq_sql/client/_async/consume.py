"""Client methods for consumers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any

from ..._db._caller_transaction import AsyncJoinable
from ..._db._job_options import sql_arguments
from ...errors import UnknownOption
from ...models import Extension, Heartbeat, Job, Outcome, QueuePoll, RetryState
from ...words import Acked, Dead, Released, Retried, Saved
from .base import BaseClient


class Consuming(BaseClient):
    """Claims and settles jobs."""

    async def claim(
        self,
        queue: str,
        worker: str,
        n: int = 1,
        *,
        visibility_timeout: timedelta | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[Job]:
        """Lease up to `n` ready jobs and return them in run order.

        The default order is by priority, highest first, and then by run time. Settle each job with
        `ack`, `retry` or `dead_letter` before its `lease_until`, or extend the lease with
        `heartbeat`. An expired lease counts as an attempt. The call does not wait for jobs. After
        an empty result, sleep only for the time that `claim_delay_ms` returns.

        Args:
            queue: The name of the queue.
            worker: A label of 1 to 200 bytes, such as the host name and process id.
            n: The maximum number of jobs.
            visibility_timeout: The duration of the lease. The default is each job's own. No lease
                lasts beyond the `max_run_time` of the job or its queue.
            conn: Your connection or session, in whose transaction the call runs. Without it, the
                call commits at once.

        """
        rows = await self._rows(
            conn, "claim", queue=queue, worker=worker, n=n, visibility_timeout=visibility_timeout
        )
        return [Job(*row) for row in rows]

    async def claim_group(
        self,
        queue: str,
        worker: str,
        n: int = 10,
        *,
        visibility_timeout: timedelta | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[Job]:
        """Lease up to `n` ready jobs of one group. Settle them in the order returned."""
        rows = await self._rows(
            conn,
            "claim_group",
            queue=queue,
            worker=worker,
            n=n,
            visibility_timeout=visibility_timeout,
        )
        return [Job(*row) for row in rows]

    async def settle_and_claim(
        self,
        queues: Sequence[str],
        worker: str,
        n: int = 1,
        *,
        job_ids: Sequence[int] | None = None,
        tokens: Sequence[int] | None = None,
        actions: Sequence[str | None] | None = None,
        results: Sequence[object] | None = None,
        errors: Sequence[str | None] | None = None,
        error_details: Sequence[object] | None = None,
        delays: Sequence[timedelta | None] | None = None,
        keep_dones: Sequence[timedelta | None] | None = None,
        resent: Sequence[bool] | None = None,
        limits: Sequence[int | None] | None = None,
        by_group: Sequence[bool] | None = None,
        max_bytes: int | None = None,
        visibility_timeout: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> tuple[list[Outcome], list[Job]]:
        """Settle jobs, then claim up to `n` from `queues`. Return the outcomes and the new jobs."""
        if options and "next_claim" in options:
            raise UnknownOption("next_claim needs SQL", hint="Call claim_delay_ms instead.")
        rows = await self._rows(
            conn, "settle_and_claim", **sql_arguments("settle_and_claim", locals())
        )
        settled = [Outcome(row[1], row[2], row[0]) for row in rows[: len(job_ids or ())]]
        return settled, [Job(*row[2:]) for row in rows if row[0] == "claimed"]

    async def poll_queues(
        self, queues: Sequence[str], *, conn: AsyncJoinable | None = None
    ) -> list[QueuePoll]:
        """Return the queues that match these names or patterns, and when each needs a claim."""
        return [QueuePoll(*row) for row in await self._rows(conn, "poll_queues", queues=queues)]

    async def poll_queues_expecting_commits(
        self, queues: Sequence[str], *, conn: AsyncJoinable | None = None
    ) -> list[QueuePoll]:
        """Like `poll_queues`, but a queue with an open producer is due within 0.5 seconds."""
        rows = await self._rows(conn, "poll_queues_expecting_commits", queues=queues)
        return [QueuePoll(*row) for row in rows]

    async def ack(
        self, job_id: int, token: int, result: object = None, *, conn: AsyncJoinable | None = None
    ) -> Acked:
        """Complete a job.

        Returns `acked`, or `lost` if the lease has expired or the job was claimed again, or `gone`
        if the job is no longer live. A stale lease raises no error, so check the outcome.

        A worker acks a job when its handler returns, so a handler does not call this method.

        Args:
            job_id: The job, as `claim` returned it.
            token: The token of the lease, as `claim` returned it.
            result: Any JSON value of up to the queue's `max_payload` bytes. Unless it is None, it
                is stored if the job is kept in history or has a parent.
            conn: Your connection or session, in whose transaction the call runs. Without it, the
                call commits at once.

        """
        outcome: Acked = await self._value(conn, "ack", job_id=job_id, token=token, result=result)
        return outcome

    async def ack_and_keep(
        self,
        job_id: int,
        token: int,
        keep_done: timedelta | None = None,
        result: object = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> Acked:
        """Complete a job and keep it in history for `keep_done`. Zero deletes it."""
        outcome: Acked = await self._value(
            conn, "ack_and_keep", job_id=job_id, token=token, keep_done=keep_done, result=result
        )
        return outcome

    async def ack_many(
        self,
        job_ids: Sequence[int],
        tokens: Sequence[int],
        results: Sequence[object] | None = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> list[Outcome]:
        """Complete several jobs. A stale claim gets its own outcome and does not fail the call."""
        rows = await self._rows(conn, "ack_many", job_ids=job_ids, tokens=tokens, results=results)
        return [Outcome(*row) for row in rows]

    async def retry(
        self,
        job_id: int,
        token: int,
        error: str | None = None,
        *,
        delay: timedelta | None = None,
        conn: AsyncJoinable | None = None,
    ) -> Retried:
        """Record a failed attempt and run the job again after `delay` or its backoff.

        Returns `retried`, or `lost` or `gone` as in `ack`. A job that has no attempts left is
        dead-lettered, and the outcome is `dead`. A job whose dedup key has passed to a successor
        is cancelled instead, and the outcome is `cancelled`.

        Args:
            job_id: The job, as `claim` returned it.
            token: The token of the lease, as `claim` returned it.
            error: The error text, of which the first 8192 characters are stored. None keeps the
                job's last error.
            delay: How long from now the next attempt is due. The default is the job's backoff.
            conn: Your connection or session, in whose transaction the call runs. Without it, the
                call commits at once.

        """
        outcome: Retried = await self._value(
            conn, "retry", job_id=job_id, token=token, error=error, delay=delay
        )
        return outcome

    async def retry_many(
        self,
        job_ids: Sequence[int],
        tokens: Sequence[int],
        errors: Sequence[str | None] | None = None,
        *,
        delays: Sequence[timedelta | None] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[Outcome]:
        """Apply `retry` to several jobs and return an outcome for each."""
        rows = await self._rows(
            conn, "retry_many", job_ids=job_ids, tokens=tokens, errors=errors, delays=delays
        )
        return [Outcome(*row) for row in rows]

    async def dead_letter(
        self,
        job_id: int,
        token: int,
        error: str | None = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> Dead:
        """Fail a job permanently, even if it has attempts left.

        The job moves to the view `dead_jobs`, or to its queue's dead-letter queue. Returns `dead`,
        `cancelled` as in `retry`, or `lost` or `gone` as in `ack`.

        Args:
            job_id: The job, as `claim` returned it.
            token: The token of the lease, as `claim` returned it.
            error: The error text, of which the first 8192 characters are stored. The default is
                `failed`.
            conn: Your connection or session, in whose transaction the call runs. Without it, the
                call commits at once.

        """
        outcome: Dead = await self._value(
            conn, "dead_letter", job_id=job_id, token=token, error=error
        )
        return outcome

    async def dead_letter_many(
        self,
        job_ids: Sequence[int],
        tokens: Sequence[int],
        errors: Sequence[str | None] | None = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> list[Outcome]:
        """Apply `dead_letter` to several jobs and return an outcome for each."""
        rows = await self._rows(
            conn, "dead_letter_many", job_ids=job_ids, tokens=tokens, errors=errors
        )
        return [Outcome(*row) for row in rows]

    async def release(
        self,
        job_id: int,
        token: int,
        *,
        delay: timedelta | None = None,
        conn: AsyncJoinable | None = None,
    ) -> Released:
        """Return a job to its queue, to run now or after `delay`. The attempt is not counted.

        Returns `released`, `cancelled` as in `retry`, or `lost` or `gone` as in `ack`.
        """
        outcome: Released = await self._value(
            conn, "release", job_id=job_id, token=token, delay=delay
        )
        return outcome

    async def release_many(
        self,
        job_ids: Sequence[int],
        tokens: Sequence[int],
        *,
        delays: Sequence[timedelta | None] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[Outcome]:
        """Apply `release` to several jobs and return an outcome for each."""
        rows = await self._rows(conn, "release_many", job_ids=job_ids, tokens=tokens, delays=delays)
        return [Outcome(*row) for row in rows]

    async def heartbeat(
        self,
        job_id: int,
        token: int,
        *,
        extend: timedelta | None = None,
        progress: object = None,
        conn: AsyncJoinable | None = None,
    ) -> Heartbeat:
        """Renew a lease until now plus `extend`, which defaults to the visibility timeout.

        `progress` is any JSON value other than None. `get_job` returns it.
        """
        return Heartbeat(
            *await self._row(
                conn, "heartbeat", job_id=job_id, token=token, extend=extend, progress=progress
            )
        )

    async def get_progress(self, job_id: int, *, conn: AsyncJoinable | None = None) -> Any:
        """Return the progress that was last stored for a job, or None if there is none."""
        return await self._value(conn, "get_progress", job_id=job_id)

    async def heartbeat_many(
        self,
        job_ids: Sequence[int],
        tokens: Sequence[int],
        *,
        extends: Sequence[timedelta | None] | None = None,
        progresses: Sequence[object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[Extension]:
        """Apply `heartbeat` to several jobs and return an outcome for each."""
        rows = await self._rows(conn, "heartbeat_many", **sql_arguments("heartbeat_many", locals()))
        return [Extension(*row) for row in rows]

    async def require_lease(self, job_id: int, token: int, *, conn: AsyncJoinable) -> None:
        """Check a lease and lock the job until the transaction of `conn` ends.

        Raises LeaseLost or JobNotFound if the lease is no longer valid.
        """
        await self._rows(conn, "require_lease", job_id=job_id, token=token)

    async def announce_stop(
        self, job_ids: Sequence[int], tokens: Sequence[int], *, conn: AsyncJoinable | None = None
    ) -> int:
        """Record that the consumer of these leases is stopping, so that a kill uses no attempt.

        Returns the number of the leases that are valid. `Worker` makes this call itself.
        """
        valid: int = await self._value(conn, "announce_stop", job_ids=job_ids, tokens=tokens)
        return valid

    async def report_outage(
        self, job_ids: Sequence[int], tokens: Sequence[int], *, conn: AsyncJoinable | None = None
    ) -> None:
        """Record that these leases have expired in a database outage, so that they are no crashes.

        `Worker` makes this call itself.
        """
        await self._rows(conn, "report_outage", job_ids=job_ids, tokens=tokens)

    async def save_retry_state(
        self,
        job_id: int,
        token: int,
        retries: int,
        state: object = None,
        *,
        error: str | None = None,
        conn: AsyncJoinable | None = None,
    ) -> Saved:
        """Store the number of a claimed job's retries, before a `release` that uses no attempt."""
        outcome: Saved = await self._value(
            conn, "save_retry_state", **sql_arguments("save_retry_state", locals())
        )
        return outcome

    async def get_retry_state(
        self, job_id: int, *, conn: AsyncJoinable | None = None
    ) -> RetryState | None:
        """Return what `save_retry_state` has stored for a job, or None."""
        rows = await self._rows(conn, "get_retry_state", job_id=job_id)
        return RetryState(*rows[0]) if rows else None

    async def pop(self, queue: str, n: int = 1, *, conn: AsyncJoinable | None = None) -> list[Job]:
        """Claim and complete up to `n` ready jobs in one step, for at-most-once delivery."""
        return [Job(*row) for row in await self._rows(conn, "pop", queue=queue, n=n)]

    # The remaining methods are for custom consumer loops. `Worker` handles waiting itself.

    async def wait_begin(self, queue: str, *, conn: AsyncJoinable) -> str:
        """Register the session as an idle consumer and return the channel to LISTEN on."""
        channel: str = await self._value(conn, "wait_begin", queue=queue)
        return channel

    async def wait_end(self, queue: str, *, conn: AsyncJoinable) -> None:
        """Remove the session's registration from `wait_begin`."""
        await self._rows(conn, "wait_end", queue=queue)

    async def wait_advice(self, *, conn: AsyncJoinable) -> tuple[int | None, int]:
        """Return `(poll_ms, valid_ms)`. Unless `poll_ms` is None, poll instead of listening.

        Pass the connection of `wait_begin`, in autocommit mode.
        """
        [(poll_ms, valid_ms)] = await self._rows(conn, "wait_advice")
        return poll_ms, valid_ms

    async def claim_delay_ms(
        self, queue: str, max_ms: int = 1000, *, conn: AsyncJoinable | None = None
    ) -> int:
        """Return how many milliseconds to sleep after an empty claim, from 1 to `max_ms`."""
        delay: int = await self._value(conn, "claim_delay_ms", queue=queue, max_ms=max_ms)
        return delay

    async def next_run_at(
        self, queue: str, *, conn: AsyncJoinable | None = None
    ) -> datetime | None:
        """Return when the next unclaimed job is or was due, or None if there is no such job."""
        run_at: datetime | None = await self._value(conn, "next_run_at", queue=queue)
        return run_at
