"""Describes the follow-up jobs of jobs that have died, for the CLI and the dashboard."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from . import Client

BATCH = 1000
"""The number of jobs to check per statement. 10,000 can exceed the dashboard's timeout."""

_CHECKED = 10_000
_CHECKED_ON_ROUTER = 1000
"""A router calls a shard for each job."""

_OUTCOMES = {
    "enqueued": 'was enqueued in queue "{queue}" as job {job_id}',
    "lost": 'was not enqueued, because queue "{queue}" did not exist',
    "unknown": 'may have been enqueued in queue "{queue}"',
}
_STARTED = """select id, options -> 'follow_up', count(*) over ()
  from unnest(%(ids)s::bigint[]) id, {schema}.get_job_options(id) options
  where options -> 'follow_up' ->> 'outcome' <> 'lost' order by id limit 1"""


def describe(follow_up: Mapping[str, Any]) -> str:
    """Return the words after "The follow-up job" for the `follow_up` of `get_job_options`."""
    return _OUTCOMES[follow_up["outcome"]].format_map(follow_up)


def count_followed_up(client: Client, job_ids: list[int]) -> int:
    """Return the number of these jobs whose deaths have started follow-up jobs."""
    return sum(count for *_, count in client._database.query(_STARTED, ids=job_ids))


def redrive_warning(client: Client, job_ids: Collection[int]) -> str:
    """Return a warning if the deaths of these jobs have started follow-up jobs, or else ""."""
    ids = sorted(job_ids)[:_CHECKED]
    if len(ids) > _CHECKED_ON_ROUTER and client.is_router():
        ids = ids[:_CHECKED_ON_ROUTER]
    rows = [
        row
        for start in range(0, len(ids), BATCH)
        for row in client._database.query(_STARTED, ids=ids[start : start + BATCH])
    ]
    if not rows:
        return ""
    job_id, follow_up, _ = rows[0]
    count = sum(in_batch for *_, in_batch in rows)
    text = f"The follow-up job of job {job_id} {describe(follow_up)}. A redrive does not undo it."
    text += " If the job dies again, it enqueues another."
    if len(job_ids) > 1:
        checked = "first " if len(ids) < len(job_ids) else ""
        text += f" This concerns {count:,} of the {checked}{len(ids):,} jobs."
    return text
