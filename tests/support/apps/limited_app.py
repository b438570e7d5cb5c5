"""Typed tasks whose worker has a limit for the queues that match a pattern."""

from pgq_sql import Client, Consumer
from pgq_sql.tasks import Tasks, current_job

tasks = Tasks(Client())


@tasks.task(queue="gpu.a")
def render() -> int:
    """Return the number of claimed jobs in this job's queue, including this one."""
    return len(tasks.get_client().list_jobs(queue=current_job().queue, state="running"))


QUEUES = {"*.a": Consumer(render, limit=1), "q": None}
worker = tasks.worker(QUEUES)
