"""Client methods for administration."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from uuid import UUID

from ..._db._caller_transaction import AsyncJoinable
from ..._db._job_options import sql_arguments
from ...models import Letter, Outcome
from ...words import (
    Backoff,
    Cancelled,
    Capability,
    DeadGroup,
    DeadLettered,
    Discarded,
    GroupOrder,
    Policy,
    Promoted,
    Reprioritized,
    Rescheduled,
    Restored,
    Resumed,
    Suspended,
)
from .base import BaseClient


class Controlling(BaseClient):
    """Manages queues, subscriptions, jobs and access."""

    async def create_queue(
        self,
        queue: str,
        *,
        max_attempts: int | None = None,
        retry_for: timedelta | None = None,
        max_crashes: int | None = None,
        visibility_timeout: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        expires_in: timedelta | None = None,
        keep_done: timedelta | None = None,
        max_run_time: timedelta | None = None,
        keep_dead: timedelta | None = None,
        dead_letter_queue: str | None = None,
        policy: Policy | None = None,
        max_running: int | None = None,
        rate_limit: int | None = None,
        rate_interval: timedelta | None = None,
        group_limit: int | None = None,
        group_rate_limit: int | None = None,
        group_rate_interval: timedelta | None = None,
        group_order: GroupOrder | None = None,
        dead_group: DeadGroup | None = None,
        notify: bool | None = None,
        max_payload: int | None = None,
        max_backlog: int | None = None,
        limits: Sequence[str] | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> bool:
        """Create a queue. Return False, and change nothing, if it already exists.

        To change the settings of an existing queue, call `alter_queue`.

        Args:
            queue: The name, 1 to 100 ASCII letters, digits or the characters `_-.:/`. It must not
                start with `pgq.`.
            max_attempts: The maximum number of attempts of a job, including the first. The default
                is 25, which with the default delays last for more than a day.
            retry_for: Retry a failing job for at least this long. It chooses `max_attempts` and the
                retry settings that the call does not give.
            max_crashes: A job is dead when it has crashed this many times in a row, even if it has
                attempts left. An expired lease and the death of a child process are crashes. At
                least 4, or `UNLIMITED`. The default is 6.
            visibility_timeout: The duration of a lease, from the claim. A `Worker` extends the
                lease while the job runs; `max_run_time` limits the attempt. The default is 30
                seconds.
            retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential` (the default).
            retry_factor: The growth factor of exponential backoff, 1 to 1000. The default is 2.
            retry_delay: The delay before the first retry. The default is 0.5 seconds.
            retry_max_delay: The delay at which the backoff stops growing, before jitter. The
                default is 3 hours. It does not shorten a given `retry_delay`.
            retry_jitter: The lowest and highest random factor on each retry delay, 0 to 10. The
                default is `(0.8, 1.2)`.
            expires_in: How long after it is first due an unfinished job expires and becomes dead,
                even if it is running or has attempts left. The default is never.
            keep_done: How long done and cancelled jobs are kept. Zero keeps none, and the
                default is 2 days.
                `timedelta.max` means forever, and requires PostgreSQL 17 or later.
            max_run_time: The longest duration of an attempt, regardless of heartbeats. The default
                is no limit.
            keep_dead: How long dead jobs are kept. The default is forever, or `timedelta.max`. An
                expired job is then still deleted after 14 days.
            dead_letter_queue: An existing queue that receives the dead jobs. By default, they go to
                the view `dead_jobs`.
            policy: The limit on jobs per dedup key: `standard` (one live job, the default),
                `short` (one job not yet claimed), `singleton` (one running job), `stately` (one of
                each) or `exclusive` (one live job). Except under `standard`, jobs without a key
                share one key.
            max_running: The maximum number of running jobs, 1 to 10000. The default is no limit.
            rate_limit: The maximum number of attempts that start in any `rate_interval`, 1 to
                10000. The default is no limit.
            rate_interval: The window of `rate_limit`. The default is 1 second.
            group_limit: The maximum number of running jobs per group, 1 to 10000 or `UNLIMITED`.
                The default of 1 runs them in order. Above 1, they start by priority, and a job
                frees its slot while it waits for a retry.
            group_rate_limit: The maximum number of attempts of one group that start in any
                `group_rate_interval`. The default is no limit.
            group_rate_interval: The window of `group_rate_limit`. The default is 1 second.
            group_order: With `fifo` (the default), claims prefer the oldest job. With
                `round_robin`, they visit the groups of a priority in turn.
            dead_group: What a dead job does to its group: `skip` (the default) runs the next job,
                and `block` stops the group. `block` is not allowed with a `dead_letter_queue`.
            notify: Whether idle consumers are notified of new jobs. The default is True.
            max_payload: The maximum size of a payload as JSON text, in bytes. The default is 1 MiB.
            max_backlog: The number of ready jobs above which `doctor` reports the queue.
            limits: The names of up to 8 existing named limits. Each claim is charged to all of
                them. The default is none.
            options: Further keys for the `options` of the SQL function.
            conn: Your connection or session, in whose transaction the call runs. Without it, the
                call commits at once.

        """
        changed: bool = await self._value(
            conn, "create_queue", **sql_arguments("create_queue", locals())
        )
        return changed

    async def alter_queue(
        self,
        queue: str,
        *,
        max_attempts: int | None = None,
        retry_for: timedelta | None = None,
        max_crashes: int | None = None,
        visibility_timeout: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        expires_in: timedelta | None = None,
        keep_done: timedelta | None = None,
        max_run_time: timedelta | None = None,
        keep_dead: timedelta | None = None,
        dead_letter_queue: str | None = None,
        policy: Policy | None = None,
        max_running: int | None = None,
        rate_limit: int | None = None,
        rate_interval: timedelta | None = None,
        group_limit: int | None = None,
        group_rate_limit: int | None = None,
        group_rate_interval: timedelta | None = None,
        group_order: GroupOrder | None = None,
        dead_group: DeadGroup | None = None,
        notify: bool | None = None,
        max_payload: int | None = None,
        max_backlog: int | None = None,
        limits: Sequence[str] | None = None,
        reset: Sequence[str] | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> bool:
        """Change a queue's settings for future jobs. Return False if nothing changed.

        `reset` lists the settings to restore to their defaults.
        """
        changed: bool = await self._value(
            conn, "alter_queue", **sql_arguments("alter_queue", locals())
        )
        return changed

    async def pause_queue(
        self,
        queue: str,
        *,
        until: datetime | None = None,
        duration: timedelta | None = None,
        conn: AsyncJoinable | None = None,
    ) -> bool:
        """Pause a queue until a time, for a duration, or without either until `resume_queue`.

        Claims then return no jobs. A pause is never shortened. Returns False if the queue was
        already paused for at least as long, or `until` has passed.
        """
        function = "pause_queue" if until is None and duration is None else "pause_queue_until"
        changed: bool = await self._value(
            conn, function, queue=queue, until=until, duration=duration
        )
        return changed

    async def resume_queue(self, queue: str, *, conn: AsyncJoinable | None = None) -> bool:
        """Resume a queue. Return False if it was not paused."""
        changed: bool = await self._value(conn, "resume_queue", queue=queue)
        return changed

    async def purge_queue(self, queue: str, *, conn: AsyncJoinable | None = None) -> int:
        """Delete a queue's live jobs, except running ones, and return the number deleted."""
        count: int = await self._value(conn, "purge_queue", queue=queue)
        return count

    async def purge_history(
        self, queue: str, n: int | None = None, *, conn: AsyncJoinable | None = None
    ) -> int:
        """Delete all or `n` of a queue's done and cancelled jobs, and return the number deleted."""
        count: int = await self._value(conn, "purge_history", queue=queue, n=n)
        return count

    async def drop_queue(
        self, queue: str, *, force: bool = False, conn: AsyncJoinable | None = None
    ) -> int:
        """Drop a queue and return the number of jobs deleted.

        `force` is required if the queue has live or dead jobs, or if an `on_failure` names it.
        """
        count: int = await self._value(conn, "drop_queue", queue=queue, force=force)
        return count

    async def subscribe(
        self, pattern: str, queue: str, *, conn: AsyncJoinable | None = None
    ) -> bool:
        """Subscribe a queue to a topic pattern. Return False if it was already subscribed."""
        changed: bool = await self._value(conn, "subscribe", pattern=pattern, queue=queue)
        return changed

    async def unsubscribe(
        self, pattern: str, queue: str, *, conn: AsyncJoinable | None = None
    ) -> bool:
        """Remove a subscription. Return False if it did not exist."""
        changed: bool = await self._value(conn, "unsubscribe", pattern=pattern, queue=queue)
        return changed

    async def set_remote_subscriptions(
        self, shard: int, patterns: Sequence[str], *, conn: AsyncJoinable | None = None
    ) -> None:
        """Replace the patterns of another shard, for which `publish` raises `InvalidState`."""
        await self._value(conn, "set_remote_subscriptions", shard=shard, patterns=patterns)

    async def cancel(
        self, job_id: int, cascade: bool = False, *, conn: AsyncJoinable | None = None
    ) -> Cancelled:
        """Cancel a job, even a running one. A job with unfinished children requires `cascade`."""
        outcome: Cancelled = await self._value(conn, "cancel", job_id=job_id, cascade=cascade)
        return outcome

    async def cancel_tree(self, job_id: int, *, conn: AsyncJoinable | None = None) -> int:
        """Cancel all live jobs of the tree that contains the job, and return their number."""
        count: int = await self._value(conn, "cancel_tree", job_id=job_id)
        return count

    async def restore_job(self, job_id: int, *, conn: AsyncJoinable | None = None) -> Restored:
        """Return a cancelled job from history to its queue."""
        outcome: Restored = await self._value(conn, "restore_job", job_id=job_id)
        return outcome

    async def dead_letter_job(
        self, job_id: int, error: str = "failed", *, conn: AsyncJoinable | None = None
    ) -> DeadLettered:
        """Dead-letter a job that is not running."""
        outcome: DeadLettered = await self._value(
            conn, "dead_letter_job", job_id=job_id, error=error
        )
        return outcome

    async def discard_done(self, job_id: int, *, conn: AsyncJoinable | None = None) -> Discarded:
        """Delete a done or cancelled job from history."""
        outcome: Discarded = await self._value(conn, "discard_done", job_id=job_id)
        return outcome

    async def release_dedup_key(
        self, queue: str, dedup_key: str | int | UUID, *, conn: AsyncJoinable | None = None
    ) -> bool:
        """Free a dedup key. Return False if it was not held."""
        held: bool = await self._value(conn, "release_dedup_key", queue=queue, dedup_key=dedup_key)
        return held

    async def pause_children(self, job_id: int, *, conn: AsyncJoinable | None = None) -> int:
        """Suspend a job's children, except running ones, and return the number suspended."""
        count: int = await self._value(conn, "pause_children", job_id=job_id)
        return count

    async def resume_children(self, job_id: int, *, conn: AsyncJoinable | None = None) -> int:
        """Resume a job's suspended children and return their number."""
        count: int = await self._value(conn, "resume_children", job_id=job_id)
        return count

    async def promote(self, job_id: int, *, conn: AsyncJoinable | None = None) -> Promoted:
        """Make a scheduled or retrying job due now."""
        outcome: Promoted = await self._value(conn, "promote", job_id=job_id)
        return outcome

    async def reschedule(
        self,
        job_id: int,
        run_at: datetime | None = None,
        *,
        delay: timedelta | None = None,
        conn: AsyncJoinable | None = None,
    ) -> Rescheduled:
        """Move a job that is not running to `run_at`, or to `delay` from now.

        Pass exactly one of them.
        """
        outcome: Rescheduled = await self._value(
            conn, "reschedule", job_id=job_id, run_at=run_at, delay=delay
        )
        return outcome

    async def suspend(self, job_id: int, *, conn: AsyncJoinable | None = None) -> Suspended:
        """Prevent a job from being claimed until `resume` is called."""
        outcome: Suspended = await self._value(conn, "suspend", job_id=job_id)
        return outcome

    async def resume(self, job_id: int, *, conn: AsyncJoinable | None = None) -> Resumed:
        """Resume a suspended job."""
        outcome: Resumed = await self._value(conn, "resume", job_id=job_id)
        return outcome

    async def reprioritize(
        self, job_id: int, priority: int, *, conn: AsyncJoinable | None = None
    ) -> Reprioritized:
        """Change the priority of a job that is not running."""
        outcome: Reprioritized = await self._value(
            conn, "reprioritize", job_id=job_id, priority=priority
        )
        return outcome

    async def redrive(
        self,
        dead_ids: Sequence[int] | None = None,
        *,
        queue: str | None = None,
        n: int | None = None,
        dry_run: bool = False,
        conn: AsyncJoinable | None = None,
    ) -> list[Outcome]:
        """Requeue dead jobs atomically: either `dead_ids` or the first `n` of `queue`.

        This also restores the jobs that `on_dead` has cancelled because of them, which the result
        does not list.
        """
        rows = await self._rows(
            conn, "redrive", dead_ids=dead_ids, queue=queue, n=n, dry_run=dry_run
        )
        return [Outcome(*row) for row in rows]

    async def redrive_queue(
        self,
        dead_letter_queue: str,
        n: int | None = None,
        *,
        dry_run: bool = False,
        conn: AsyncJoinable | None = None,
    ) -> list[Letter]:
        """Return the jobs of a queue's ready dead letters to their original queues, atomically."""
        rows = await self._rows(
            conn, "redrive_queue", dead_letter_queue=dead_letter_queue, n=n, dry_run=dry_run
        )
        return [Letter(*row) for row in rows]

    async def discard_dead(
        self,
        dead_ids: Sequence[int] | None = None,
        *,
        queue: str | None = None,
        n: int | None = None,
        conn: AsyncJoinable | None = None,
    ) -> int:
        """Delete dead jobs atomically and return their number."""
        count: int = await self._value(conn, "discard_dead", dead_ids=dead_ids, queue=queue, n=n)
        return count

    async def set_shard(self, number: int, *, conn: AsyncJoinable | None = None) -> None:
        """Make the installation shard `number` (0 to 127), whose ids begin at `number << 46`."""
        await self._value(conn, "set_shard", number=number)

    async def set_storage(self, storage: str, *, conn: AsyncJoinable | None = None) -> None:
        """Make all jobs of the installation `logged` or `unlogged`.

        A server crash or a failover deletes unlogged jobs. Only the owner of the schema can call
        it, and only an installation without jobs can become unlogged.
        """
        await self._value(conn, "set_storage", storage=storage)

    async def repair(self, *, conn: AsyncJoinable | None = None) -> None:
        """Restore the privileges and the installation record after a restore or `TRUNCATE`."""
        await self._value(conn, "repair")

    async def raise_epoch(
        self, at_least: int | None = None, *, conn: AsyncJoinable | None = None
    ) -> int:
        """Raise the epoch in the high bits of lease tokens, and return the new epoch."""
        epoch: int = await self._value(conn, "raise_epoch", at_least=at_least)
        return epoch

    async def grant_access(
        self, role: str, capability: Capability, *, conn: AsyncJoinable | None = None
    ) -> None:
        """Grant a capability to a role. Only the schema's owner can call this."""
        await self._rows(conn, "grant_access", role=role, capability=capability)

    async def revoke_access(
        self, role: str, capability: Capability, *, conn: AsyncJoinable | None = None
    ) -> None:
        """Revoke a capability from a role."""
        await self._rows(conn, "revoke_access", role=role, capability=capability)
