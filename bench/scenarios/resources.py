"""The CPU time and memory of the Python workers, on Linux.

`idle` adds the CPU time of a worker and of its server processes over 10 s, after 15 s for the polls
to back off. A `Worker` with one queue runs at the same time.
"""

from __future__ import annotations

import os
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import fmean

from bench.harness.contenders import enqueue, enqueue_many
from bench.harness.cpu_time import cpu_seconds
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import Server, wait_until
from bench.harness.workers import WORKERS, Library

ONE_QUEUE = "Worker, 1 queue"
BACKENDS = """select pid from pg_stat_activity
    where datname = current_database() and backend_type = 'client backend'
      and pid <> pg_backend_pid()"""


def idle_cpu(server: Server, scale: float) -> Round:
    """Return the percentage of a core that each idle worker and its sessions use."""
    queues = round(500 * scale)
    create = f"select pgq_sql.create_queue('bench' || n) from generate_series(1, {queues - 1}) n"
    contenders = {each.name: (each, queues) for each in WORKERS}
    contenders[ONE_QUEUE] = (Library("Worker"), 1)
    with ExitStack() as stack:
        workers = []
        for library, served in contenders.values():
            database = stack.enter_context(server.database(library.schema() + create))
            conn = stack.enter_context(database.connect())
            conn.execute(enqueue().script.encode())
            worker = stack.enter_context(library.start(database, "wait", served))
            worker.next_time()
            workers.append((worker, conn))
        time.sleep(15 * scale)  # The pause between polls grows to poll_interval.
        pids = {
            name: [worker.popen.pid, *(pid for (pid,) in conn.execute(BACKENDS))]
            for name, (worker, conn) in zip(contenders, workers, strict=True)
        }
        before = {name: cpu_seconds(each) for name, each in pids.items()}
        time.sleep(seconds := max(6, 10 * scale))  # Longer than poll_interval.
        used = {name: cpu_seconds(each) - before[name] for name, each in pids.items()}
        for worker, conn in workers:  # A worker that has failed would also use little CPU.
            conn.execute(enqueue().script.encode())
            worker.next_time()
    return {name: 100 * each / seconds for name, each in used.items()}


def memory(server: Server, scale: float) -> Round:
    """Return each worker's resident MiB in the first and the last tenth of a million jobs."""
    batch, tenth = round(10_000 * scale), max(1, round(10 * scale))
    result = {}
    for library in WORKERS:
        sizes = []
        with (
            server.database(library.schema()) as database,
            database.connect() as conn,
            library.start(database, "drain", 10 * tenth * batch) as worker,
        ):
            for _ in range(10 * tenth):
                conn.execute(enqueue_many(batch).script.encode())
                wait_until(conn, "select not exists (select from pgq_sql.job)", pause=0.05)
                pages = int(Path(f"/proc/{worker.popen.pid}/statm").read_text().split()[1])
                sizes.append(pages * os.sysconf("SC_PAGE_SIZE") / 2**20)
        result[library.name] = fmean(sizes[-tenth:])
        result[f"{library.name}, first tenth"] = fmean(sizes[:tenth])
    return result


SCENARIOS = [
    Scenario(
        "idle",
        idle_cpu,
        [Row(f"{ours.name}, idle on 500 queues", ours.name, ONE_QUEUE) for ours in WORKERS],
        unit="% of a core",
        lower_is_better=True,
        long=True,
    ),
    Scenario(
        "memory",
        memory,
        [
            Row(f"{ours.name}, memory after a million jobs", ours.name, f"{ours.name}, first tenth")
            for ours in WORKERS
        ],
        unit="MiB",
        lower_is_better=True,
        long=True,
    ),
]
