"""Jobs that overlap in an AsyncWorker keep their own retries, results and acks."""

import asyncio
from datetime import timedelta

from pgq_sql import AsyncClient, Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, async_current_job

NUMBERS = range(3)
CONCURRENCY = 2 * len(NUMBERS)
barrier = asyncio.Barrier(CONCURRENCY)
seen = set()


def overlapping(handler):
    async def run(job):
        try:
            return await handler(job)
        finally:
            if job.job_id not in seen:  # all first runs end together
                seen.add(job.job_id)
                await asyncio.wait_for(barrier.wait(), 30)

    return run


client = Client()
tasks = Tasks(client, AsyncClient(), middleware=[overlapping])
app = App(tasks)


@app.task(bind=True)
def count(self, number):
    if self.request.retries < 2:
        raise self.retry(args=[number + 10], countdown=0)
    return number


@tasks.task(keep_done=timedelta(hours=1))
async def ack_early(number: int) -> int:
    async with async_current_job().transaction():
        return number  # this is not stored, because the block acks the job


tasks.create_queues()
handles = [count.delay(number) for number in NUMBERS]
jobs = [ack_early.enqueue(number) for number in NUMBERS]
asyncio.run(tasks.async_worker(concurrency=CONCURRENCY).run(until_idle=True))
assert [handle.result for handle in handles] == [20, 21, 22]
for job in jobs:
    found = client.get_result(job.job_id)
    assert (found.state, found.result) == ("done", None), found
