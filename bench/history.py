"""Count the distinct pages that routine operations read beside a week of history.

The done jobs have payloads of about 500 bytes, and are written directly into the history table. One
in 50,000 is cancelled. The server's buffers are emptied before each operation and counted after it.
"""

from __future__ import annotations

import argparse
from contextlib import ExitStack

from starlette.testclient import TestClient

from bench.harness.server import ROOT, Connection, Server
from bench.report import tables
from pgq_sql.web import create_app

SIZES = (100_000, 1_000_000)
QUEUES = {"large": 750, "big": 194, "medium": 50, "small": 5, "tiny": 1}
"""Each queue's share of a thousand jobs."""

FILL = """
insert into pgq_sql.done_job (id, queue_id, settings, priority, outcome, token, attempt, worker,
  run_at, enqueued_at, done_at, keep_until, headers, payload)
select n, queue_id, queue_id, 0, case n %% 50000 when 7 then 'cancelled' else 'acked' end,
  1, 1, 'w', ended, ended, ended, ended + '7 days', jsonb_build_object('task', 'task_' || n %% 3),
  jsonb_build_object('order', n, 'text', repeat(md5(n::text), 15))
from generate_series(1, %(jobs)s::integer) n,
  lateral (select now() - interval '7 days' * (1 - n::float8 / %(jobs)s)) t (ended),
  lateral (select (%(queue_ids)s::bigint[])[1 + abs(hashint4(n) %% 1000)]) q (queue_id)
"""
LIVE_AND_DEAD = """
select setval('pgq_sql.job_id_seq', max(id)) from pgq_sql.done_job;
select pgq_sql.enqueue(queue) from pgq_sql.queues, generate_series(1, 20);
select pgq_sql.dead_letter(c.job_id, c.token) from pgq_sql.queues q, pgq_sql.claim(q.queue, 'w') c;
"""
# The catalogs have OIDs below 16384.
BUFFERED = """
select count(*) from pg_buffercache b join pg_class c using (relfilenode)
where c.oid >= 16384
  and b.reldatabase = (select oid from pg_database where datname = current_database())
"""

CALLS = [
    "sweep()",
    "queue_metrics()",
    "stall_metrics()",
    "doctor()",
    "count_jobs(state => 'ready')",
    """find_jobs('{"newer_than": "1h"}')""",
    """find_jobs('{"queue": "big", "state": "done", "ended_within": "1h"}')""",
]
TABS = ("", "ready", "dead", "done", "cancelled")
PAGES = [
    *("/", "/queues", "/tasks", "/dead", "/retrying", "/workers", "/schedules"),
    *("/queue?name=medium", "/jobs/60000", "/jobs?queue=medium&task=task_1"),
    *(f"/jobs?queue={queue}&state={tab}" for queue in ("", *QUEUES) for tab in TABS),
]


def fill(conn: Connection, jobs: int) -> None:
    """Create the queues with their history, and a few live and dead jobs."""
    for queue in QUEUES:
        conn.execute("select pgq_sql.create_queue(%s, keep_done => '7 days')", [queue])
    # In a new installation, the ids and the versions of queues both count from 1.
    queue_ids = [number for number, share in enumerate(QUEUES.values(), 1) for _ in range(share)]
    conn.execute(FILL, {"jobs": jobs, "queue_ids": queue_ids})
    conn.execute(LIVE_AND_DEAD)
    conn.execute("vacuum analyze")


def measure(server: Server, jobs: int) -> dict[str, int]:
    """Return the pages of each operation beside this many done jobs."""
    script = "create extension pg_buffercache;\n" + (ROOT / "sql/pgq_sql.sql").read_text()
    pages = {}
    with ExitStack() as stack:
        database = stack.enter_context(server.database(script))
        conn = stack.enter_context(database.connect())
        fill(conn, jobs)
        app = create_app(database.dsn, auth=lambda _: True, statement_timeout=120)
        browser = stack.enter_context(TestClient(app, base_url="http://localhost"))
        for operation in CALLS + PAGES:
            conn.execute("select pg_buffercache_evict_all()")
            if operation in PAGES:
                browser.get(operation).raise_for_status()
            else:
                conn.execute(f"select pgq_sql.{operation}".encode())
            [(pages[operation],)] = conn.execute(BUFFERED)
    return pages


def main() -> None:
    """Print the pages at both sizes, and their ratio."""
    argparse.ArgumentParser(description=__doc__).parse_args()
    with Server.temporary(shared_buffers="2GB", autovacuum="off", fsync="off") as server:
        fewer, more = (measure(server, jobs) for jobs in SIZES)
    body = (
        tables.cells(f"`{name}`", f"{n:,}", f"{more[name]:,}", tables.ratio(more[name] / max(n, 1)))
        for name, n in fewer.items()
    )
    print(tables.table(["Operation"], [*(f"{jobs:,} jobs" for jobs in SIZES), "Ratio"], body))


if __name__ == "__main__":
    main()
