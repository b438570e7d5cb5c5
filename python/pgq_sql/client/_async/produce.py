"""Client methods for producers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from uuid import UUID

from ..._db._caller_transaction import AsyncJoinable
from ..._db._job_options import plain_tree, sql_arguments
from ...batches import BatchItem
from ...models import Enqueued, Outcome, TreeJob
from ...trees import Tree
from ...words import Backoff, DedupMode, OnDead
from .base import BaseClient

_EMPTY: Mapping[str, object] = {}


class Producing(BaseClient):
    """Enqueues and publishes jobs."""

    async def enqueue(
        self,
        queue: str,
        payload: object = _EMPTY,
        *,
        priority: int | None = None,
        delay: timedelta | None = None,
        run_at: datetime | None = None,
        max_attempts: int | None = None,
        retry_for: timedelta | None = None,
        visibility_timeout: timedelta | None = None,
        expires_in: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        group_key: str | int | UUID | None = None,
        dedup_key: str | int | UUID | None = None,
        dedup_mode: DedupMode | None = None,
        dedup_for: timedelta | None = None,
        dedup_max_wait: timedelta | None = None,
        parent_id: int | None = None,
        depends_on: Sequence[int] | None = None,
        on_dead: OnDead | None = None,
        headers: Mapping[str, object] | None = None,
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        max_run_time: timedelta | None = None,
        external_id: str | int | UUID | None = None,
        suspended: bool | None = None,
        attempt: int | None = None,
        last_error: str | None = None,
        child_results: Sequence[Mapping[str, object]] | None = None,
        dedup_aligned: bool | None = None,
        dedup_offset: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> Enqueued:
        """Add a job to a queue.

        Returns the job's id and an outcome: `inserted`, `existing` or `replaced`. The job uses its
        queue's value for each queue setting that the call omits.

        Args:
            queue: The name of an existing queue.
            payload: Any JSON value of up to the queue's `max_payload` bytes. The default is `{}`.
            priority: From -32768 to 32767. Higher runs first. The default is 0.
            delay: How long from now the job is due. It takes precedence over `run_at`.
            run_at: When the job is due, with a time zone. None or a past time means now.
            max_attempts: The maximum number of attempts of a job, including the first.
            retry_for: Retry a failing job for at least this long. It chooses `max_attempts` and the
                retry settings that the call does not give, instead of the queue's.
            visibility_timeout: The duration of a lease, from the claim. A `Worker` extends the
                lease while the job runs; `max_run_time` limits the attempt.
            expires_in: How long after it is first due an unfinished job expires and becomes dead,
                even if it is running or has attempts left.
            retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential`.
            retry_factor: The growth factor of exponential backoff, 1 to 1000.
            retry_delay: The delay before the first retry.
            retry_max_delay: The longest retry delay, before jitter.
            retry_jitter: The lowest and highest random factor on each retry delay, 0 to 10.
            group_key: 1 to 1000 bytes. The queue's jobs with the same key run `group_limit` at a
                time. If that is 1, they run in the order of their run times, regardless of
                priority: a later job can overtake a delayed one, but not one that is retrying. A
                queue with a policy rejects the key. Here and in `dedup_key` and `external_id`, an
                integer or a UUID is stored as its text.
            dedup_key: 1 to 1000 bytes. It identifies duplicates within the queue. The other dedup
                arguments require it.
            dedup_mode: What happens if an unfinished job holds the key. `ignore` (the default)
                keeps that job, even if it is running, and discards the new payload. `replace`
                overwrites it. If it is running and no `dedup_for` holds the key, `replace` adds a
                successor that waits for it, and a failure then cancels the earlier job. `debounce`
                replaces it in the same way, runs it `dedup_for` after the last call, and rejects
                `delay` and `run_at`.
            dedup_for: How long from now the key is held, whether the job ends earlier or later. By
                default, it is held until the job is done, dead or cancelled. `debounce` requires
                it.
            dedup_max_wait: With `debounce`, the longest wait after the first call. The default is
                no limit.
            parent_id: A live job that becomes this job's parent, and runs after its children have
                ended. In a running parent, prefer `wait_for_children`.
            depends_on: The ids of up to 1000 live jobs that must finish first.
            on_dead: What happens to this job if a child or dependency dies or is cancelled: `run`,
                `cancel` or `hold`. The default is `cancel`, but `run` for children that are added
                once the job was claimed.
            headers: A JSON object of up to `max_payload` bytes, which claims return with the job.
            keep_done: How long a done or cancelled job is kept, with the result that `wait`
                returns.
            keep_dead: How long a dead job is kept. `timedelta.max` means forever.
            max_run_time: The longest duration of an attempt, regardless of heartbeats.
            external_id: Names the job within its queue while the job is stored. A call that repeats
                it returns `existing`, but can take the id of a job that `on_dead` has cancelled.
            suspended: If True, the job is not claimed until it is resumed.
            attempt: The number of attempts that the job has already used.
            last_error: The initial error text.
            child_results: Children that have already ended. Each has the key `outcome` (`acked`,
                `dead` or `cancelled`), and optionally `result` and `error`.
            dedup_aligned: If True, the key is held until the next multiple of `dedup_for`, counted
                from the Unix epoch plus `dedup_offset`. It cannot be combined with `debounce`.
            dedup_offset: Shifts the windows of `dedup_aligned`. It must be shorter than
                `dedup_for`.
            options: Further keys for the `options` of the SQL function, such as `on_failure`.
            conn: Your connection or session, in whose transaction the call runs. Without it, the
                call commits at once.

        """
        rows = await self._rows(conn, "enqueue", **sql_arguments("enqueue", locals()))
        return Enqueued(*rows[0])

    async def enqueue_many(
        self,
        queue: str,
        payloads: Sequence[object],
        *,
        priorities: Sequence[int | None] | None = None,
        delays: Sequence[timedelta | None] | None = None,
        run_ats: Sequence[datetime | None] | None = None,
        headers: Sequence[Mapping[str, object] | None] | None = None,
        max_attempts: int | None = None,
        retry_for: timedelta | None = None,
        visibility_timeout: timedelta | None = None,
        expires_in: timedelta | None = None,
        retry_backoff: Backoff | None = None,
        retry_factor: float | None = None,
        retry_delay: timedelta | None = None,
        retry_max_delay: timedelta | None = None,
        retry_jitter: tuple[float, float] | None = None,
        group_keys: Sequence[str | int | UUID | None] | None = None,
        dedup_keys: Sequence[str | int | UUID | None] | None = None,
        dedup_mode: DedupMode | None = None,
        dedup_for: timedelta | None = None,
        dedup_max_wait: timedelta | None = None,
        parent_id: int | None = None,
        depends_on: Sequence[int] | None = None,
        on_dead: OnDead | None = None,
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        max_run_time: timedelta | None = None,
        suspended: bool | None = None,
        attempt: int | None = None,
        last_error: str | None = None,
        child_results: Sequence[Mapping[str, object]] | None = None,
        dedup_aligned: bool | None = None,
        dedup_offset: timedelta | None = None,
        items: Sequence[BatchItem | None] | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[Outcome]:
        """Add several jobs atomically and return their outcomes in the order of `payloads`.

        `items` has further options for each job.
        """
        rows = await self._rows(conn, "enqueue_many", **sql_arguments("enqueue_many", locals()))
        return [Outcome(*row) for row in rows]

    async def enqueue_tree(
        self,
        tree: Tree,
        *,
        max_jobs: int | None = None,
        max_depth: int | None = None,
        conn: AsyncJoinable | None = None,
    ) -> list[TreeJob]:
        """Add a job and all its descendants atomically."""
        rows = await self._rows(
            conn,
            "enqueue_tree",
            tree=plain_tree(tree) if isinstance(tree, dict) else tree,
            max_jobs=max_jobs,
            max_depth=max_depth,
        )
        return [TreeJob(*row) for row in rows]

    async def publish(
        self,
        topic: str,
        payload: object = _EMPTY,
        *,
        priority: int | None = None,
        delay: timedelta | None = None,
        run_at: datetime | None = None,
        group_key: str | int | UUID | None = None,
        headers: Mapping[str, object] | None = None,
        dedup_key: str | int | UUID | None = None,
        dedup_mode: DedupMode | None = None,
        dedup_for: timedelta | None = None,
        dedup_max_wait: timedelta | None = None,
        expires_in: timedelta | None = None,
        strict: bool = False,
        retry_for: timedelta | None = None,
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        max_run_time: timedelta | None = None,
        external_id: str | int | UUID | None = None,
        suspended: bool | None = None,
        dedup_aligned: bool | None = None,
        dedup_offset: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> int:
        """Add a job to each queue that subscribes to the topic. Return the number of queues.

        The topic is added to the jobs' headers. `strict` rejects a topic that has no subscribers.
        """
        count: int = await self._value(conn, "publish", **sql_arguments("publish", locals()))
        return count
