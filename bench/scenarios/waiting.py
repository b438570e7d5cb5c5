"""Compares claims in a queue in which many jobs wait for a signal, and in one in which none do."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial

from bench.harness.contenders import claim, enqueue_many
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import Server, wait_until
from bench.scenarios import sql

JOBS = 100_000
BATCH = 1000
SESSIONS = 2
ROW = Row(f"claim and ack of 10 beside {JOBS:,} waiting jobs", "waiting jobs", "no waiting jobs")
WAIT = f"""select count(*) from pgq_sql.claim('bench', 'w', {BATCH}) c,
    pgq_sql.wait_for(c.job_id, c.token, 'approval') w where w.outcome = 'waiting'""".encode()


def add_waiting_jobs(batches: int, database: Server) -> None:
    """Enqueue and claim batches of jobs, and make each job wait without a timeout."""

    def wait(_session: int) -> int:
        total = 0
        with database.connect() as conn:
            while count := conn.execute(WAIT).fetchall()[0][0]:
                total += count
        return total

    with database.connect() as conn, ThreadPoolExecutor(SESSIONS) as executor:
        for _ in range(batches):
            conn.execute(enqueue_many(BATCH).script.encode())
        waiting = sum(executor.map(wait, range(SESSIONS)))
        if waiting != batches * BATCH:
            raise RuntimeError(f"{waiting} of {batches * BATCH} jobs are waiting")
        # Otherwise the measured claims would do the first check of all these jobs.
        wait_until(conn, f"select not pgq_sql._sweep_steps({BATCH})")
        conn.execute("checkpoint")


def measure(server: Server, scale: float) -> Round:
    """Return the jobs per second with and without the waiting jobs."""
    prepare = partial(add_waiting_jobs, max(1, round(JOBS * scale / BATCH)))
    loads = {ROW.ours: replace(claim(10), prepare=prepare), ROW.against: claim(10)}
    return sql.throughput(loads, server, scale)


SCENARIOS = [Scenario("waiting", measure, [ROW], long=True)]
