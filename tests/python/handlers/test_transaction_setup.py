"""In a child process, each transaction of a job lets the server notice that the child is killed."""

from dataclasses import replace

from pgq_sql import AsyncRunningJob, BatchConsumer
from pgq_sql.worker._job._held_job import context_of
from support.worker.handlers import in_runners, resolved, transaction

SHOW = "show client_connection_check_interval"


async def show(conn):
    cursor = await resolved(conn.execute(SHOW))
    return (await resolved(cursor.fetchone()))[0]


async def read_settings(batch):
    (job,) = batch
    if job.payload["rejected"]:
        # Every server rejects this value with the SQLSTATE that one on Windows uses for any value.
        context = context_of(job)._replace(setup="set local client_connection_check_interval = -1;")
        job = replace(job, _context=context)
    step = show if isinstance(job, AsyncRunningJob) else lambda c: c.execute(SHOW).fetchone()[0]
    in_step = await resolved(job.transactional_step("show", step))
    async with transaction(type(batch)([job]) if job.payload["batch"] else job) as conn:
        await resolved(job.ack(conn=conn, result=[in_step, await show(conn)]))


def settings(mode, client, *, rejected):
    client.enqueue_many("q", [{"rejected": rejected, "batch": one} for one in (False, True)])
    mode.run(client, BatchConsumer(read_settings, size=1))
    return [client.get_job(job.job_id).result for job in client.list_jobs()]


@in_runners("processes", "loop in processes")
def test_steps_jobs_and_batches_have_the_setting(mode, client):
    assert settings(mode, client, rejected=False) == [["200ms", "200ms"]] * 2


@in_runners("threads", "loop")
def test_they_commit_on_a_server_that_rejects_it(mode, client):
    assert settings(mode, client, rejected=True) == [["0", "0"]] * 2
