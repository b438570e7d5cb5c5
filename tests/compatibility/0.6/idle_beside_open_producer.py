"""A job that is not committed yet does not shorten the wait of an idle consumer."""

import os

import psycopg

NEXT_CLAIM = """
select outcome, run_at
from pgq_sql.settle_and_claim(array[%s], 'consumer', 1, options => '{"next_claim": true}')"""
POLL = "select due_in from pgq_sql.poll_queues(array[%s])"
DELAY = "select pgq_sql.claim_delay_ms(%s, 30000)"

dsn = os.environ["PGQ_DSN"]
with psycopg.connect(dsn, autocommit=True) as consumer, psycopg.connect(dsn) as producer:
    for queue, notify, outcome in ("mails", True, "idle"), ("reports", False, "poll"):
        consumer.execute("select pgq_sql.create_queue(%s, notify => %s)", [queue, notify])
        producer.execute("select pgq_sql.enqueue(%s)", [queue])

        while (row := consumer.execute(NEXT_CLAIM, [queue]).fetchone())[0] == "again":
            pass
        assert row == (outcome, None), row
        for name in queue, f"{queue}*":
            assert consumer.execute(POLL, [name]).fetchall() == [(None,)]
            assert consumer.execute(DELAY, [name]).fetchone() == (30000,)

        producer.commit()
        (due_in,) = consumer.execute(POLL, [queue]).fetchone()
        assert due_in.total_seconds() == 0
