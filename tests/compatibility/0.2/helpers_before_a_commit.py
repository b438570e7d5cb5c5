"""A test checks that a job is invisible until its transaction commits."""

import os

import psycopg

from pgq_sql import Client
from pgq_sql.testing import assert_enqueued, assert_not_enqueued, drain

with Client() as client, psycopg.connect(os.environ["PGQ_DSN"]) as conn:
    client.create_queue("orders")
    client.create_queue("reports")
    client.enqueue("orders", 7, conn=conn)
    assert_not_enqueued(client, "reports")
    assert drain(client, {"orders": lambda _: None}).runs == ()
    conn.commit()
    assert_enqueued(client, "orders", n=1)
