"""Measures the server's CPU time for searches of history, and the size of history per job.

Each search finds one job, and therefore reads all of them. The searches take turns.
"""

from __future__ import annotations

import argparse
from collections import defaultdict
from statistics import median

from psycopg.types.json import Jsonb

from bench.harness.contenders import our_schema
from bench.harness.scenario import shuffled
from bench.harness.server import Connection, Server, server_microseconds

BATCH = 1000
SEARCHES = {
    "payload_has": {"payload_has": {"order_id": 123}},
    "arguments": {"arguments": {"order_id": "123"}},
    "any_argument, text": {"any_argument": "user123@example.com"},
    "any_argument, digits": {"any_argument": "123"},
}
ENQUEUE = """
select count(*) from pgq_sql.enqueue_many('mails',
  headers => array_fill(jsonb '{"task": "shop.send_receipt"}', array[%(last)s - %(first)s + 1]),
  payloads => array(
    select jsonb_build_object('order_id', n, 'to', 'user' || n || '@example.com', 'items',
      (select jsonb_agg(jsonb_build_object('sku', 'A-' || i, 'quantity', 1))
        from generate_series(1, %(items)s::integer) i))
    from generate_series(%(first)s::integer, %(last)s::integer) n))"""
FINISH = """
select pgq_sql.ack_many(array_agg(job_id), array_agg(token))
from pgq_sql.claim('mails', 'host-1:12345', %s)"""
SIZES = """
select count(*), avg(octet_length(payload::text)),
  (select sum(pg_total_relation_size(relid)) from pg_partition_tree('pgq_sql.done_job')) / count(*)
from pgq_sql.done_job"""


def fill(conn: Connection, jobs: int, items: int) -> None:
    """Enqueue and ack jobs in a queue that keeps them."""
    conn.execute("select pgq_sql.create_queue('mails', keep_done => '7 days')")
    conn.execute("select pgq_sql.sweep()")
    for first in range(0, jobs, BATCH):
        conn.execute(
            ENQUEUE, {"items": items, "first": first + 1, "last": min(first + BATCH, jobs)}
        )
        conn.execute(FINISH, [BATCH])
    conn.execute("vacuum analyze")


def milliseconds(conn: Connection, job_filter: object) -> float:
    """Return the server's CPU time for one search."""
    before = server_microseconds(conn)
    found = conn.execute("select job_id from pgq_sql.find_jobs(%s)", [Jsonb(job_filter)]).rowcount
    if found != 1:
        raise RuntimeError(f"{job_filter} found {found} jobs")
    return (server_microseconds(conn) - before) / 1000


def main() -> None:
    """Print the size, and each search's median time and its ratio to `payload_has`."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=200_000, help="finished jobs, at least 123")
    parser.add_argument("--items", type=int, default=2, help="nested objects in each payload")
    parser.add_argument("--runs", type=int, default=15, help="repetitions of each search")
    options = parser.parse_args()
    times = defaultdict[str, list[float]](list)
    with Server.temporary() as server, server.create(our_schema()).connect() as conn:
        print(f"PostgreSQL {server.about()['server_version']}")
        fill(conn, options.jobs, options.items)
        ((jobs, payload, stored),) = conn.execute(SIZES)
        print(f"{jobs:,} jobs: {payload:.0f} bytes of payload, {stored:.0f} on disk with indexes")
        for _ in range(options.runs):
            for name in shuffled(SEARCHES):
                times[name].append(milliseconds(conn, SEARCHES[name]))
    for name in SEARCHES:
        time = median(times[name])
        print(f"{name:22}{time:8.0f} ms{time / median(times['payload_has']):8.2f}")


if __name__ == "__main__":
    main()
