"""Client methods for producers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from uuid import UUID

from ..._db._caller_transaction import Joinable
from ..._db._job_options import plain_tree, sql_arguments
from ...batches import BatchItem
from ...models import Enqueued, Outcome, TreeJob
from ...trees import Tree
from ...words import Backoff, DedupMode, OnDead
from .base import BaseClient

_EMPTY: Mapping[str, object] = {}


class Producing(BaseClient):
    """Enqueues and publishes jobs."""

    def enqueue(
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
        group_key: str | None = None,
        dedup_key: str | None = None,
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
        external_id: str | UUID | None = None,
        suspended: bool | None = None,
        attempt: int | None = None,
        last_error: str | None = None,
        child_results: Sequence[Mapping[str, object]] | None = None,
        dedup_aligned: bool | None = None,
        dedup_offset: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
    ) -> Enqueued:
        """Add a job to a queue. The payload is any JSON value. `delay` overrides `run_at`.

        Jobs with the same queue and `group_key` run in the order in which they were enqueued.

        `parent_id` makes the job a child of another job, which runs again after all its children
        have finished. `depends_on` delays the job until the listed jobs are done. `on_dead` selects
        what happens if one of them fails.

        If a live job in the queue has the same `dedup_key`, `dedup_mode` 'ignore' keeps the
        existing job, and 'replace' replaces it unless it is running. `dedup_for` reserves the key
        for that duration, even after the job finishes. 'debounce' runs the latest job once no
        duplicate has arrived for `dedup_for`, but no later than `dedup_max_wait` after the first.

        `retry_for` keeps retrying the job for at least that long, by choosing the attempts and
        delays that are not given.

        `max_run_time` limits each attempt, regardless of heartbeats.

        `external_id` names the job within its queue while the job is stored, and a call that
        repeats it returns that job. It can take the id of a job that `on_dead` has cancelled.

        `suspended`, `attempt`, `last_error` and `child_results` set the initial state.
        `dedup_aligned` reserves the key until the next multiple of `dedup_for`, counted from the
        Unix epoch plus `dedup_offset`.

        `keep_done` overrides how long the queue keeps the finished job and its result, which `wait`
        returns.

        `keep_dead` overrides how long the queue keeps the job if it dies. `timedelta.max` means
        forever.
        """
        rows = self._rows(conn, "enqueue", **sql_arguments("enqueue", locals()))
        return Enqueued(*rows[0])

    def enqueue_many(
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
        group_keys: Sequence[str | None] | None = None,
        dedup_keys: Sequence[str | None] | None = None,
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
        conn: Joinable | None = None,
    ) -> list[Outcome]:
        """Add several jobs atomically and return their outcomes in the order of `payloads`.

        `items` has further options for each job.
        """
        rows = self._rows(conn, "enqueue_many", **sql_arguments("enqueue_many", locals()))
        return [Outcome(*row) for row in rows]

    def enqueue_tree(
        self,
        tree: Tree,
        *,
        max_jobs: int | None = None,
        max_depth: int | None = None,
        conn: Joinable | None = None,
    ) -> list[TreeJob]:
        """Add a job and all its descendants atomically.

        A parent runs after its children have finished, and can read their outcomes with
        `child_results`. A tree is rejected if it has more than `max_jobs` jobs (default 10,000) or
        more than `max_depth` levels below the root (default 50).
        """
        rows = self._rows(
            conn,
            "enqueue_tree",
            tree=plain_tree(tree) if isinstance(tree, dict) else tree,
            max_jobs=max_jobs,
            max_depth=max_depth,
        )
        return [TreeJob(*row) for row in rows]

    def publish(
        self,
        topic: str,
        payload: object = _EMPTY,
        *,
        priority: int | None = None,
        delay: timedelta | None = None,
        run_at: datetime | None = None,
        group_key: str | None = None,
        headers: Mapping[str, object] | None = None,
        dedup_key: str | None = None,
        dedup_mode: DedupMode | None = None,
        dedup_for: timedelta | None = None,
        dedup_max_wait: timedelta | None = None,
        expires_in: timedelta | None = None,
        strict: bool = False,
        retry_for: timedelta | None = None,
        keep_done: timedelta | None = None,
        keep_dead: timedelta | None = None,
        max_run_time: timedelta | None = None,
        external_id: str | UUID | None = None,
        suspended: bool | None = None,
        dedup_aligned: bool | None = None,
        dedup_offset: timedelta | None = None,
        options: Mapping[str, object] | None = None,
        conn: Joinable | None = None,
    ) -> int:
        """Add a job to each queue that subscribes to the topic. Return the number of queues.

        The topic is added to the jobs' headers. `strict` rejects a topic that has no subscribers.
        """
        count: int = self._value(conn, "publish", **sql_arguments("publish", locals()))
        return count
