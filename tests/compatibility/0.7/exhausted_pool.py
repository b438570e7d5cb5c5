"""A handler acks on the only connection of the pool, and the worker needs no further one."""

import os
from datetime import timedelta

from psycopg_pool import ConnectionPool

from pgq_sql import Client, Worker

with ConnectionPool(os.environ["PGQ_DSN"], min_size=1, max_size=1, open=True) as pool:
    client = Client(pool)
    client.create_queue("q", keep_done=timedelta(hours=1))
    job_ids = [client.enqueue("q", {"acks": acks}).job_id for acks in (True, False, True)]

    with pool.connection() as conn:

        def handle(job):
            if job.payload["acks"]:
                with conn.transaction():
                    job.ack(conn=conn)
            return "sent"

        Worker(client, {"q": handle}, concurrency=1).run(until_idle=True)

    results = [(one.state, one.result) for one in map(client.get_result, job_ids)]
    assert results == [("done", None), ("done", "sent"), ("done", None)], results
