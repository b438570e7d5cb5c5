"""`job.ack` accepts a cursor of `job.transaction()`, and commits with the handler's writes."""

import os

import psycopg

from pgq_sql import Client, Worker

DSN = os.environ["PGQ_DSN"]


def handle(job):
    with job.transaction() as conn, conn.cursor() as cursor:
        cursor.execute("insert into receipts values (%s)", [job.payload])
        job.ack(conn=cursor)


with Client(DSN) as client, psycopg.connect(DSN, autocommit=True) as observer:
    observer.execute("create table receipts (order_id integer)")
    client.create_queue("q")
    client.enqueue("q", 7)

    report = Worker(client, {"q": handle}).run(until_idle=True)

    assert (report.acked, report.lost) == (1, 0), report
    assert observer.execute("select order_id from receipts").fetchall() == [(7,)]
