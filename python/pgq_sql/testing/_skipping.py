"""Ends delays early, for a drain with `with_scheduled=True`."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime

from ..client import Client
from ..models import JobState
from ._asserts import every_job


def skip_next_delay(client: Client, queues: Sequence[str], promoted: set[int]) -> bool:
    """Promote a job or resume a group, whichever is due next. Return whether there was one.

    `promoted` has the ids of the jobs that were promoted since the last run. A claim postpones such
    a job again if its group is at its rate limit, so it is not promoted twice.
    """
    jobs = [job for queue in queues for job in every_job(client, queue=queue, state="scheduled")]
    pauses = _pauses(client, jobs)
    delays = [
        (max(end, job.run_at), job.job_id, job)
        for job in jobs
        if (end := pauses.get((job.queue, job.group_key), job.run_at)) is not None
    ]
    for _, job_id, job in sorted(delays):
        if job.group_key is not None and (job.queue, job.group_key) in pauses:
            client.resume_group(job.queue, job.group_key)
            return True
        if job_id not in promoted and client.promote(job_id) in {"promoted", "ready"}:
            promoted.add(job_id)
            return True
    return False


def _pauses(
    client: Client, jobs: Sequence[JobState]
) -> dict[tuple[str, str | None], datetime | None]:
    """Return the end of each pause in the jobs' queues, which is None if it has no end."""
    queues = {job.queue for job in jobs if job.group_key is not None}
    if not queues or client.schema_version() < "0003":
        return {}
    return {
        (queue, one.group_key): one.paused_until
        for queue in queues
        for one in client.group_settings(queue)
        if one.paused
    }
