"""A handler's own ack drops a result that the database cannot store, and its changes commit."""

import os
from datetime import timedelta

import psycopg

from pgq_sql import Client
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)


@tasks.task(queue="bills")
def bill() -> str:
    with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
        client.enqueue("mails", conn=conn)
        current_job().ack(conn=conn, result="\0")
    return "\0"


client.create_queue("bills", keep_done=timedelta(hours=1))
client.create_queue("mails")
billed = bill.enqueue()
drain(client, tasks, queues=["bills"])
job = client.get_job(billed.job_id)
assert (job.state, job.attempt, job.result) == ("done", 1, None), job
assert len(client.claim("mails", "w", 10)) == 1
