"""Finds the job that has a task's id."""

import re
from contextlib import suppress

from .. import Client, JobState, QueueNotFound
from .._loggers import safe_logger
from ..tasks import Tasks
from . import _stored

log = safe_logger("pgq_sql.client")

_LETTER = "pgq_sql.dead-letter.v1"


def job_with_id(tasks: Tasks, task_id: str) -> int | None:
    """Return the job's id, or None. The queues of `tasks` take precedence over the others."""
    client = tasks.get_client()
    for queue in tasks.queues:
        with suppress(QueueNotFound):
            if job := client.get_job_by_external_id(queue, task_id):
                # A job in another queue is the dead letter of the one that had the id.
                return job.job_id if job.queue == queue else int(job.payload["job_id"])
    if numbered := re.fullmatch(_stored.JOB_PREFIX + r"(\d{1,18})", task_id):
        return int(numbered[1])
    return _in_any_queue(client, task_id)


def _in_any_queue(client: Client, task_id: str) -> int | None:
    """An external id is unique only within a queue, and other programs may use the same one."""
    candidates = client.find_jobs({"external_id": task_id})
    found = {job_id for job in candidates if (job_id := _if_from_adapter(job, task_id))}
    if len(found) > 1:
        log.warning(
            "jobs of several queues have the id %r; import the task, or name its queue in"
            " App(queues=...)",
            task_id,
        )
    return found.pop() if len(found) == 1 else None


def _if_from_adapter(job: JobState, task_id: str) -> int | None:
    """Return the id of the job, or of the one in a dead letter, if the adapter has enqueued it."""
    if isinstance(job.payload, dict) and job.payload.get("schema") == _LETTER:
        job_id, headers = job.payload.get("job_id"), job.payload.get("headers")
    else:
        job_id, headers = job.job_id, job.headers
    is_own = _stored.own_part(headers).get("id") == task_id
    return int(job_id) if job_id is not None and is_own else None
