"""Compares the durable steps of typed tasks with those of DBOS workflows."""

from __future__ import annotations

import time
from functools import cache
from importlib.metadata import PackageNotFoundError, version

from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server, wait_until
from bench.harness.steps_main import STEPS
from bench.harness.workers import Library

JOBS = 400
KINDS = ("no-op", "transactional")
EFFECTS = "create table effect (job integer, step integer, primary key (job, step));"
OURS = Library("pgq_sql", program="steps_main.py")
DBOS = Library(
    "DBOS", "dbos.workflow_status where status <> 'SUCCESS'", lambda: "", program="steps_main.py"
)


@cache
def dbos_version() -> str | None:
    """Return the version of DBOS, or None with a message if it is not installed."""
    try:
        return version("dbos")
    except PackageNotFoundError:
        print("skipping DBOS: it needs the extra bench-peers")
        return None


def steps_per_second(server: Server, scale: float) -> Round:
    """Return each library's steps per second, from the start of the first job to the last end."""
    jobs = max(2, round(JOBS * scale))
    libraries = [OURS, DBOS] if dbos_version() else [OURS]
    result = {}
    for kind in KINDS:
        for library in shuffled(libraries):
            with (
                server.database(library.schema() + EFFECTS) as database,
                database.connect() as conn,
                library.start(database, kind, jobs) as worker,
            ):
                worker.next_time()
                conn.execute("vacuum analyze")
                conn.execute("checkpoint")
                worker.proceed()
                start = worker.next_time()
                worker.next_time()
                wait_until(conn, f"select not exists (select from {library.unfinished})", 0.005)
                result[f"{library.name}, {kind}"] = jobs * STEPS / (time.monotonic() - start)
                [(rows,)] = conn.execute("select count(*) from effect")
                if rows != (jobs * STEPS if kind == "transactional" else 0):
                    raise RuntimeError(f"{library.name} inserted {rows} rows in {jobs} {kind} jobs")
    return result


SCENARIOS = [
    Scenario(
        "steps",
        steps_per_second,
        [
            Row(f"tasks with {STEPS} {kind} steps", f"{OURS.name}, {kind}", f"{DBOS.name}, {kind}")
            for kind in KINDS
        ],
        unit="steps/s",
    )
]
