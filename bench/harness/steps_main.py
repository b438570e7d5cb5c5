"""Run jobs that consist of durable steps: `steps_main.py NAME URI KIND JOBS`.

KIND is `no-op` or `transactional`. The program enqueues JOBS jobs and prints the time. After a line
on standard input it starts the worker, and prints the times at which the first and last job start.
"""

from __future__ import annotations

import itertools
import os
import sys
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any

STEPS = 5
INSERT = "insert into effect (job, step) values ({}, {})"
STARTS = itertools.count(1)


def report() -> None:
    """Print the time in a single write, so that the lines of different threads stay apart."""
    os.write(1, f"{time.monotonic()}\n".encode())


def count_start() -> None:
    """Report the first and the last job."""
    if next(STARTS) in (1, JOBS):
        report()


def await_turn() -> None:
    """Report that the jobs are enqueued, and wait for a line of input."""
    report()
    if not sys.stdin.readline():
        sys.exit()


def ours() -> None:
    """Run a typed task with the default settings."""
    from pgq_sql import Client
    from pgq_sql.tasks import Tasks, current_job

    def insert(number: int, step: int, conn: Any) -> None:
        conn.execute(INSERT.format("%s", "%s"), (number, step))

    with Client(URI) as client:
        tasks = Tasks(client)

        @tasks.task(queue="bench", name="work")
        def work(number: int) -> None:
            count_start()
            job = current_job()
            for step in range(STEPS):
                if KIND == "transactional":
                    job.transactional_step(f"step {step}", partial(insert, number, step))
                else:
                    job.step(f"step {step}", lambda: None)

        work.enqueue_many(work.prepare(number) for number in range(JOBS))
        await_turn()
        tasks.worker().run()


def dbos() -> None:
    """Run a DBOS workflow from a queue."""
    # These variables can connect DBOS to its cloud service or to a telemetry collector.
    for name in [name for name in os.environ if name.startswith("DBOS")]:
        del os.environ[name]
    from dbos import DBOS, SQLAlchemyDatasource
    from sqlalchemy import text

    # The best of 2 to 32 threads over both kinds of step. A poll claims workflows for the threads
    # in advance. No thread waits for a connection, and no checkout pings the server.
    threads, claimed, interval = 4, 100, 0.1
    pool = {"pool_size": 20, "pool_pre_ping": False}
    DBOS(
        config={
            "name": "bench",
            "system_database_url": URI,
            "db_engine_kwargs": pool,
            "max_executor_threads": threads,
            "enable_otlp": False,
            "log_level": "WARNING",
        }
    )
    run_step: Callable[[int, int], None]
    if KIND == "transactional":
        source = SQLAlchemyDatasource.create(URI, engine_kwargs=pool)
        statement = text(INSERT.format(":job", ":step"))

        def insert(number: int, step: int) -> None:
            source.sql_session().execute(statement, {"job": number, "step": step})

        run_step = source.transaction(isolation_level="READ COMMITTED")(insert)
    else:
        run_step = DBOS.step(name="nothing")(lambda _number, _step: None)

    def work(number: int) -> None:
        count_start()
        for step in range(STEPS):
            run_step(number, step)

    workflow = DBOS.workflow()(work)
    DBOS.launch()
    # The workflows stay enqueued until their queue is registered.
    for number in range(JOBS):
        DBOS.enqueue_workflow("bench", workflow, number)
    await_turn()
    DBOS.register_queue("bench", worker_concurrency=claimed, polling_interval_sec=interval)
    threading.Event().wait()


if __name__ == "__main__":
    NAME, URI, KIND = sys.argv[1:4]
    JOBS = int(sys.argv[4])
    dbos() if NAME == "DBOS" else ours()
