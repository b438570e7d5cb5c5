"""A task stores its result with its own ack, and a drain runs only the queues that it names."""

import os
from datetime import timedelta

import psycopg

from pgq_sql import Client
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)


@tasks.task(queue="bills")
def bill() -> int:
    with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
        current_job().ack(conn=conn, result=42)
    return 42


@tasks.task(queue="mails")
def mail() -> None: ...


client.create_queue("bills", keep_done=timedelta(hours=1))
client.create_queue("mails")
billed, mailed = bill.enqueue(), mail.enqueue()
drain(client, tasks, queues=["bills"])
assert client.get_job(billed.job_id).result == 42
assert client.get_job(mailed.job_id).state == "ready"
