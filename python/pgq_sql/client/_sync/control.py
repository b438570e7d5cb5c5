"""The client's methods that change queues and single jobs, and say who may."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta

from ..._db._caller_transaction import Joinable
from ...models import BlockedGroup, Letter, Outcome
from ...words import (
    Backoff,
    Cancelled,
    Capability,
    DeadGroup,
    Policy,
    Promoted,
    Reprioritized,
    Resumed,
    Suspended,
)
from .base import Caller


class Controlling(Caller):
    """Changes queues and single jobs, and says who may."""

    def create_queue(
        self,
        queue: str,
        *,
        max_attempts: int | None = None,
        visibility_timeout: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        expires_in: timedelta | None = None,
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        dead_letter_queue: str | None = None,
        policy: Policy | None = None,
        max_running: int | None = None,
        rate_limit: int | None = None,
        rate_interval: timedelta | None = None,
        group_limit: int | None = None,
        dead_group: DeadGroup | None = None,
        notify: bool | None = None,
        max_payload: int | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Make a queue: True if it is new, False if it was there and stays as it is.

        `keep_done` and `keep_dead` of `timedelta.max` keep for ever (PostgreSQL 17 or later).
        """
        answer: bool = self._value(
            conn,
            "create_queue",
            queue=queue,
            max_attempts=max_attempts,
            visibility_timeout=visibility_timeout,
            retry_backoff=retry_backoff,
            retry_factor=retry_factor,
            retry_delay=retry_delay,
            retry_max_delay=retry_max_delay,
            retry_jitter=retry_jitter,
            expires_in=expires_in,
            keep_done=keep_done,
            keep_dead=keep_dead,
            dead_letter_queue=dead_letter_queue,
            policy=policy,
            max_running=max_running,
            rate_limit=rate_limit,
            rate_interval=rate_interval,
            group_limit=group_limit,
            dead_group=dead_group,
            notify=notify,
            max_payload=max_payload,
            options=options,
        )
        return answer

    def alter_queue(
        self,
        queue: str,
        *,
        max_attempts: int | None = None,
        visibility_timeout: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        expires_in: timedelta | None = None,
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        dead_letter_queue: str | None = None,
        policy: Policy | None = None,
        max_running: int | None = None,
        rate_limit: int | None = None,
        rate_interval: timedelta | None = None,
        group_limit: int | None = None,
        dead_group: DeadGroup | None = None,
        notify: bool | None = None,
        max_payload: int | None = None,
        reset: Sequence[str] | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
    ) -> bool:
        """Change a queue's settings for jobs to come; False if nothing changed.

        `reset` names the settings that go back to their defaults.
        """
        answer: bool = self._value(
            conn,
            "alter_queue",
            queue=queue,
            max_attempts=max_attempts,
            visibility_timeout=visibility_timeout,
            retry_backoff=retry_backoff,
            retry_factor=retry_factor,
            retry_delay=retry_delay,
            retry_max_delay=retry_max_delay,
            retry_jitter=retry_jitter,
            expires_in=expires_in,
            keep_done=keep_done,
            keep_dead=keep_dead,
            dead_letter_queue=dead_letter_queue,
            policy=policy,
            max_running=max_running,
            rate_limit=rate_limit,
            rate_interval=rate_interval,
            group_limit=group_limit,
            dead_group=dead_group,
            notify=notify,
            max_payload=max_payload,
            reset=reset,
            options=options,
        )
        return answer

    def pause_queue(self, queue: str, *, conn: Joinable | None = None) -> bool:
        """Claims find nothing from now on; False if it was paused."""
        answer: bool = self._value(conn, "pause_queue", queue=queue)
        return answer

    def resume_queue(self, queue: str, *, conn: Joinable | None = None) -> bool:
        """End a pause; False if there was none."""
        answer: bool = self._value(conn, "resume_queue", queue=queue)
        return answer

    def purge_queue(self, queue: str, *, conn: Joinable | None = None) -> int:
        """Remove every job that does not run; the answer is how many."""
        answer: int = self._value(conn, "purge_queue", queue=queue)
        return answer

    def drop_queue(self, queue: str, *, force: bool = False, conn: Joinable | None = None) -> int:
        """Remove a queue, with `force` its jobs too; the answer is how many."""
        answer: int = self._value(conn, "drop_queue", queue=queue, force=force)
        return answer

    def subscribe(self, pattern: str, queue: str, *, conn: Joinable | None = None) -> bool:
        """Let a queue have a job for what is published under matching topics; False if it has.

        Words with dots between: `*` stands for one word, `#` for any number.
        """
        answer: bool = self._value(conn, "subscribe", pattern=pattern, queue=queue)
        return answer

    def unsubscribe(self, pattern: str, queue: str, *, conn: Joinable | None = None) -> bool:
        """Take a pattern back from a queue; False if it had it not."""
        answer: bool = self._value(conn, "unsubscribe", pattern=pattern, queue=queue)
        return answer

    def cancel(
        self, job_id: int, cascade: bool = False, *, conn: Joinable | None = None
    ) -> Cancelled:
        """End a job, also while it runs; one with unfinished children only with `cascade`."""
        answer: Cancelled = self._value(conn, "cancel", job_id=job_id, cascade=cascade)
        return answer

    def cancel_tree(self, job_id: int, *, conn: Joinable | None = None) -> int:
        """End all live jobs of the tree that the job belongs to; the answer is how many."""
        answer: int = self._value(conn, "cancel_tree", job_id=job_id)
        return answer

    def pause_children(self, job_id: int, *, conn: Joinable | None = None) -> int:
        """Hold back the job's children that do not run; the answer is how many."""
        answer: int = self._value(conn, "pause_children", job_id=job_id)
        return answer

    def resume_children(self, job_id: int, *, conn: Joinable | None = None) -> int:
        """Let the job's suspended children run again; the answer is how many."""
        answer: int = self._value(conn, "resume_children", job_id=job_id)
        return answer

    def promote(self, job_id: int, *, conn: Joinable | None = None) -> Promoted:
        """Let a scheduled or retrying job run now."""
        answer: Promoted = self._value(conn, "promote", job_id=job_id)
        return answer

    def suspend(self, job_id: int, *, conn: Joinable | None = None) -> Suspended:
        """Hold a job back until `resume`."""
        answer: Suspended = self._value(conn, "suspend", job_id=job_id)
        return answer

    def resume(self, job_id: int, *, conn: Joinable | None = None) -> Resumed:
        """Let a suspended job run again."""
        answer: Resumed = self._value(conn, "resume", job_id=job_id)
        return answer

    def reprioritize(
        self, job_id: int, priority: int, *, conn: Joinable | None = None
    ) -> Reprioritized:
        """Give a job that does not run another priority."""
        answer: Reprioritized = self._value(conn, "reprioritize", job_id=job_id, priority=priority)
        return answer

    def redrive(
        self,
        dead_ids: Sequence[int] | None = None,
        *,
        queue: str | None = None,
        n: int | None = None,
        dry_run: bool = False,
        conn: Joinable | None = None,
    ) -> list[Outcome]:
        """Bring dead jobs back, all or none: those named, or the first `n` of a queue."""
        rows = self._rows(conn, "redrive", dead_ids=dead_ids, queue=queue, n=n, dry_run=dry_run)
        return [Outcome(*row) for row in rows]

    def redrive_queue(
        self,
        dead_letter_queue: str,
        n: int | None = None,
        *,
        dry_run: bool = False,
        conn: Joinable | None = None,
    ) -> list[Letter]:
        """Replay dead letters, all or none: each becomes a new job where it died."""
        rows = self._rows(
            conn, "redrive_queue", dead_letter_queue=dead_letter_queue, n=n, dry_run=dry_run
        )
        return [Letter(*row) for row in rows]

    def discard_dead(
        self,
        dead_ids: Sequence[int] | None = None,
        *,
        queue: str | None = None,
        n: int | None = None,
        conn: Joinable | None = None,
    ) -> int:
        """Remove dead jobs for good, all or none; the answer is how many."""
        answer: int = self._value(conn, "discard_dead", dead_ids=dead_ids, queue=queue, n=n)
        return answer

    def blocked_groups(self, *, conn: Joinable | None = None) -> list[BlockedGroup]:
        """The dead jobs that block their group, where the queue's `dead_group` is 'block'."""
        return [BlockedGroup(*row) for row in self._rows(conn, "blocked_groups")]

    def unblock_group(self, queue: str, group_key: str, *, conn: Joinable | None = None) -> int:
        """Let a group go on; the answer is how many dead jobs blocked it."""
        answer: int = self._value(conn, "unblock_group", queue=queue, group_key=group_key)
        return answer

    def raise_epoch(self, at_least: int | None = None, *, conn: Joinable | None = None) -> int:
        """Raise the epoch in the high bits of lease tokens, and return the new epoch.

        Call this after a restore, so that no token is issued twice. The new epoch is not less than
        `at_least`. Requires schema release 0002.
        """
        epoch: int = self._value(conn, "raise_epoch", at_least=at_least)
        return epoch

    def grant_access(
        self, role: str, capability: Capability, *, conn: Joinable | None = None
    ) -> None:
        """Let a role produce, work, observe or administer; for the schema's owner only."""
        self._rows(conn, "grant_access", role=role, capability=capability)

    def revoke_access(
        self, role: str, capability: Capability, *, conn: Joinable | None = None
    ) -> None:
        """Take a capability away again."""
        self._rows(conn, "revoke_access", role=role, capability=capability)
