"""Compares no-op typed tasks in two child processes with the same tasks in threads.

One worker drains 20,000 jobs, with `processes=2` or with the default threads. All other settings
are the defaults. The time runs from the ack of the first tenth of the jobs to the last ack, which
excludes the start-up of the children.
"""

from __future__ import annotations

from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server, wait_until
from bench.harness.workers import Library

JOBS = 20_000
OURS = Library("pgq_sql", program="processes_main.py")
SLOTS = {"processes=2": "2", "threads": "threads"}


def jobs_per_second(server: Server, slots: str, jobs: int) -> float:
    """Return the rate of one worker after its warm-up."""
    with (
        server.database(OURS.schema()) as database,
        database.connect() as conn,
        OURS.start(database, slots, jobs) as worker,
    ):
        worker.next_time()
        conn.execute("vacuum analyze")
        conn.execute("checkpoint")
        worker.proceed()
        start, end = worker.next_time(), worker.next_time()
        wait_until(conn, f"select not exists (select from {OURS.unfinished})")
    return (jobs - jobs // 10) / (end - start)


def measure(server: Server, scale: float) -> Round:
    """Return the jobs per second with child processes and with threads."""
    jobs = max(10, round(JOBS * scale))
    return {name: jobs_per_second(server, SLOTS[name], jobs) for name in shuffled(SLOTS)}


SCENARIOS = [
    Scenario(
        "task-processes",
        measure,
        # A child process adds about 0.2 ms to a job, which is three times a no-op job in a thread.
        [Row("no-op tasks in 2 processes", "processes=2", "threads", 0.25)],
    )
]
