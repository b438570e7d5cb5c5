"""A job that adds a page of children in each run ends with the first empty page."""

from pgq_sql import Client
from pgq_sql.tasks import Tasks, current_job

client = Client()
tasks = Tasks(client)
runs = []


@tasks.task()
def send(user: int) -> None: ...


@tasks.task(max_attempts=1)
def send_all(users: int) -> None:
    job = current_job()
    assert (users, job.children) not in runs, "the job ran again without new children"
    runs.append((users, job.children))
    sent = 0 if job.children is None else job.children
    with job.transaction() as conn:
        page = [send.prepare(user) for user in range(users)[sent : sent + 2]]
        send.using(parent_id=job.job_id, conn=conn).enqueue_many(page)


with client:
    client.create_queue("default")
    for users in (0, 3):
        send_all.enqueue(users)
    report = tasks.worker(concurrency=1).run(until_idle=True)
    assert runs == [(0, None), (3, None), (3, 2), (3, 3)], runs
    assert report.acked == 7, report
    assert client.list_jobs() == []
