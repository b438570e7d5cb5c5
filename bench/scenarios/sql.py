"""Measurements of the SQL functions."""

from __future__ import annotations

import json
import time
from contextlib import ExitStack
from statistics import median

from bench.harness.contenders import claim, enqueue, enqueue_many, lifecycle, send
from bench.harness.pgbench import Load, pgbench, rate
from bench.harness.scenario import Round, shuffled
from bench.harness.server import Server

SLICE = 0.1
CONTROL = "no snapshot"
ROUND_ROBIN = """, options => '{"group_order": "round_robin"}'"""
GROUP_RATE = """, options => '{"group_rate_limit": 100000}'"""
GROUP_ORDERS = ("fifo", "round_robin")


def throughput(
    loads: dict[str, Load], server: Server, scale: float, slices: int = 15, seconds: float = SLICE
) -> Round:
    """Return the jobs per second of loads that take turns."""
    with ExitStack() as stack:
        running = {}
        for name in shuffled(loads):
            database = stack.enter_context(server.database(loads[name].schema()))
            running[name] = stack.enter_context(pgbench(database, loads[name]))
        for _ in range(max(1, round(slices * scale))):
            for each in shuffled(running.values()):
                each.run(seconds)
        return {name: rate(each.finish()) for name, each in running.items()}


def old_transaction(server: Server, scale: float) -> Round:
    """Return the jobs per second of ten calls and a commit in transactions that are 1 s old."""
    loads = {"pgq_sql": enqueue(), "pgmq": send()}
    sessions, calls = max(1, round(20 * scale)), 10
    seconds: dict[str, list[float]] = {name: [] for name in loads}
    with ExitStack() as stack:
        turns = []
        for name, load in loads.items():
            database = stack.enter_context(server.database(load.schema()))
            turns += [(name, stack.enter_context(database.connect())) for _ in range(sessions)]
        for _ in range(1 + max(1, round(3 * scale))):
            for _, conn in turns:
                conn.execute("begin; select 1", prepare=False)
            time.sleep(1)
            for name, conn in shuffled(turns):
                start = time.monotonic()
                for _ in range(calls):
                    conn.execute(loads[name].script.encode(), prepare=True)
                conn.commit()
                seconds[name].append(time.monotonic() - start)
    # Each session's first transaction is its warm-up.
    return {name: rate([(calls, s) for s in each[sessions:]]) for name, each in seconds.items()}


def held_snapshot(loads: dict[str, Load], server: Server, scale: float) -> Round:
    """Return each load's rate in the last fifth of a minute, as a percentage of the first fifth."""
    with ExitStack() as stack:
        running = {}
        for name, load in {CONTROL: lifecycle(enqueue_many(10), claim(10)), **loads}.items():
            database = stack.enter_context(server.database(load.schema()))
            running[name] = stack.enter_context(pgbench(database, load))
            if name != CONTROL:
                # Without a transaction id, a snapshot retains rows only in its own database.
                holder = stack.enter_context(database.connect())
                holder.execute("begin isolation level repeatable read; select 1")
        fifth = max(1, round(12 * scale / SLICE / len(running)))
        for _ in range(5 * fifth):
            for each in shuffled(running.values()):
                each.run(SLICE)
        slices = {name: each.finish() for name, each in running.items()}
    return {name: 100 * rate(each[-fifth:]) / rate(each[:fifth]) for name, each in slices.items()}


def new_group_delay(server: Server, scale: float) -> Round:
    """Return the median milliseconds that one consumer needs to reach the job of a new group."""
    fill = enqueue_many(1000, ", group_keys => array_fill('large'::text, '{1000}')")
    run = "select group_key, pgq_sql.ack(job_id, token) from pgq_sql.claim('bench', 'w')"
    result = {}
    for size in shuffled([1000, 100_000]):
        with (
            server.database(claim(1, ROUND_ROBIN).schema()) as database,
            database.connect() as conn,
        ):
            for _ in range(max(1, round(size * min(scale, 1) / fill.jobs))):
                conn.execute(fill.script.encode())
            seconds = []
            for _ in range(50):
                conn.execute("select pgq_sql.enqueue('bench', group_key => 'new')")
                start = time.monotonic()
                while conn.execute(run).fetchall()[0][0] != "new":
                    pass
                seconds.append(time.monotonic() - start)
        result[f"behind {size:,} jobs"] = 1000 * median(seconds)
    return result


def delay_behind_held_group(server: Server, scale: float) -> Round:
    """Return the median milliseconds from an enqueue to the claim, beside a throttled backlog."""
    fill = enqueue_many(1000, ", group_keys => array_fill('large'::text, '{1000}')")
    run = b"select pgq_sql.ack(job_id, token) from pgq_sql.claim('bench', 'w')"
    with ExitStack() as stack:
        sessions = {}
        for order in GROUP_ORDERS:
            options = {"group_order": order, "group_rate_limit": 1, "group_rate_interval": "1 h"}
            load = claim(1, f", options => '{json.dumps(options)}'")
            for name, batches in ((order, max(1, round(100 * scale))), (f"{order}, empty", 0)):
                database = stack.enter_context(server.database(load.schema()))
                conn = sessions[name] = stack.enter_context(database.connect())
                for _ in range(batches):
                    conn.execute(fill.script.encode())
                # Claims park the backlog, as an idle worker's would.
                while conn.execute("select pgq_sql.next_run_at('bench') < now()").fetchall()[0][0]:
                    conn.execute(run)
        seconds: dict[str, list[float]] = {name: [] for name in sessions}
        for tenant in range(200):
            for name, conn in shuffled(sessions.items()):
                conn.execute("select pgq_sql.enqueue('bench', group_key => %s)", (str(tenant),))
                start = time.monotonic()
                while not conn.execute(run).fetchall():
                    pass
                seconds[name].append(time.monotonic() - start)
    return {name: 1000 * median(each) for name, each in seconds.items()}


def wal_per_job(loads: dict[str, Load], server: Server, scale: float) -> Round:
    """Return the bytes of WAL per job."""
    position = "select pg_current_wal_insert_lsn() - '0/0'"
    result = {}
    for name, load in loads.items():
        with server.database(load.schema()) as database, pgbench(database, load) as running:
            [(before,)] = running.conn.execute(position)
            running.run(3 * scale)
            [(after,)] = running.conn.execute(position)
            [(jobs, _)] = running.finish()
            result[name] = float(after - before) / jobs
    return result
