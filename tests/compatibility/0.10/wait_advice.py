"""A consumer that follows `wait_advice` is told to listen on a quiet server, and is notified."""

import os

import psycopg
from psycopg import sql

DSN = os.environ["PGQ_DSN"]

with (
    psycopg.connect(DSN, autocommit=True) as consumer,
    psycopg.connect(DSN, autocommit=True) as producer,
):
    producer.execute("select pgq_sql.create_queue('q')")
    [(poll_ms, valid_ms)] = consumer.execute("select * from pgq_sql.wait_advice()")
    assert poll_ms is None
    assert valid_ms > 0

    [(channel,)] = consumer.execute("select pgq_sql.wait_begin('q')")
    consumer.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))
    producer.execute("select pgq_sql.enqueue('q', '7')")
    assert list(consumer.notifies(timeout=60, stop_after=1))
    assert consumer.execute("select payload from pgq_sql.claim('q', 'w')").fetchall() == [(7,)]
