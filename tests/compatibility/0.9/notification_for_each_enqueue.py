"""A consumer with `wait_begin` and its own timer is notified by each of many producers."""

import os
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import psycopg
from psycopg import sql

DSN, PRODUCERS, ROUNDS = os.environ["PGQ_DSN"], 12, 20
enqueued = Barrier(PRODUCERS, timeout=60)


def produce() -> None:
    with psycopg.connect(DSN) as conn:
        for _ in range(ROUNDS):
            conn.execute("select pgq_sql.enqueue('q')")
            enqueued.wait()  # all producers commit at once
            conn.commit()


with (
    psycopg.connect(DSN, autocommit=True) as session,
    psycopg.connect(DSN, autocommit=True) as listener,
    ThreadPoolExecutor(PRODUCERS) as threads,
):
    session.execute("select pgq_sql.create_queue('q')")
    [(channel,)] = session.execute("select pgq_sql.wait_begin('q')")
    listener.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))
    producers = [threads.submit(produce) for _ in range(PRODUCERS)]
    claimed, received = 0, []
    while claimed < PRODUCERS * ROUNDS:
        received += listener.notifies(timeout=0.05)
        claimed += session.execute("select from pgq_sql.claim('q', 'w', 100, '1 hour')").rowcount
    for producer in producers:
        producer.result()

    # Notifications arrive in the order of their commits.
    session.execute("select pg_notify(%s, 'end')", [channel])
    while not received or received[-1].payload != "end":
        received += listener.notifies(stop_after=1)
    from_producers = [one for one in received if one.pid != session.info.backend_pid]
    assert len(from_producers) == PRODUCERS * ROUNDS, len(from_producers)
