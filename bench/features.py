"""Time operations on many jobs through SQL, the client, typed tasks and the command line.

Each figure is one run in a new database, and includes the start of Python for a command. The last
column shows work that grows faster than the input: the time per job at the largest size, divided by
that at a tenth of it. A preview, restore or redrive handles only some of many dependents at once.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from functools import partial
from typing import Any

import psycopg
from pydantic import BaseModel

from bench.harness.server import ROOT, Connection, Server
from bench.report import tables
from pgq_sql import Client, Worker
from pgq_sql.tasks import Tasks, current_job

SIZES = (10, 900, 9000)


@dataclass(frozen=True)
class Database:
    """A database with the queue `default`, and the interfaces to it."""

    dsn: str
    conn: Connection
    client: Client

    def sql(self, query: str, *values: object) -> list[Any]:
        """Run a query, and return the first column."""
        return [row[0] for row in self.conn.execute(query.encode(), values or None)]

    def pgq(self, *arguments: str, stdin: str = "") -> None:
        """Run a command."""
        command = [sys.executable, "-m", "pgq_sql", *arguments, "--dsn", self.dsn]
        subprocess.run(command, input=stdin, text=True, check=True, capture_output=True)

    def fill(self, jobs: int, arguments: str = "") -> None:
        """Enqueue jobs with further arguments of `enqueue`, in which `i` is the job's number."""
        call = f"enqueue('default', jsonb_build_object('order', i){arguments})"
        self.sql(f"select count({call}) from generate_series(1, %s::integer) i", jobs)

    def settle(self, call: str) -> None:
        """Claim all ready jobs, and settle each with this call."""
        while self.sql(f"select {call} from claim('default', 'w', 1000)"):
            pass


Ways = dict[str, Callable[[], object]]
"""The timed operation, by interface."""


def until_done(call: Callable[[], object]) -> None:
    """Repeat a call whose work is bounded, until it reports none."""
    while call():
        pass


def purge_history(db: Database, jobs: int) -> Ways:
    """Purge history."""
    db.fill(jobs)
    db.settle("ack(job_id, token)")
    return {
        "SQL": partial(until_done, lambda: db.sql("select purge_history('default')")[0]),
        "client": partial(until_done, lambda: db.client.purge_history("default")),
        "command": partial(db.pgq, "purge", "default", "--history", "--yes"),
    }


def add_dependents(db: Database, jobs: int) -> None:
    """Add job 1, and jobs that depend on it."""
    db.fill(1)
    db.fill(jobs, ", depends_on => '{1}'")


def cancel_dependents(db: Database, jobs: int) -> None:
    """Let claims cancel the dependents of job 1, which has failed."""
    while db.sql("select count(*) from done_jobs where job_id <> 1") != [jobs]:
        db.sql("select job_id from claim('default', 'w')")


def preview_cancel(db: Database, jobs: int) -> Ways:
    """Preview the cancellation of a job with dependents."""
    add_dependents(db, jobs)
    return {
        "SQL": partial(db.sql, "select count(*) from preview_cancel('{1}')"),
        "client": partial(db.client.preview_cancel, [1]),
    }


def restore(db: Database, jobs: int) -> Ways:
    """Restore a job and its cancelled dependents."""
    add_dependents(db, jobs)
    db.client.cancel(1)
    cancel_dependents(db, jobs)
    return {
        "SQL": partial(db.sql, "select restore_job(1)"),
        "client": partial(db.client.restore_job, 1),
        "command": partial(db.pgq, "restore", "1"),
    }


def redrive(db: Database, jobs: int) -> Ways:
    """Redrive a job and its cancelled dependents."""
    add_dependents(db, jobs)
    db.settle("dead_letter(job_id, token)")
    cancel_dependents(db, jobs)
    return {
        "SQL": partial(db.sql, "select count(*) from redrive(queue => 'default')"),
        "client": partial(db.client.redrive, queue="default"),
        "command": partial(db.pgq, "redrive", "--queue", "default", "--yes"),
    }


def restore_tree(db: Database, jobs: int) -> Ways:
    """Restore a cancelled parent with its children."""
    db.fill(1)
    db.fill(jobs, ", parent_id => 1")
    db.client.cancel(1, cascade=True)
    return {
        "SQL": partial(db.sql, "select restore_job(1)"),
        "client": partial(db.client.restore_job, 1),
        "command": partial(db.pgq, "restore", "1"),
    }


def consumers(db: Database, queues: list[str]) -> Ways:
    """Return the ways to finish the ready jobs of these queues."""
    ack = """select ack(job_id, token) from unnest(%s::text[]) q, claim(q, 'w', 100)"""
    handlers = dict.fromkeys(queues, lambda _job: None)
    return {
        "SQL": partial(until_done, lambda: db.sql(ack, queues)),
        "worker": partial(Worker(db.client, handlers).run, until_idle=True),
    }


def shared_limit(db: Database, jobs: int) -> Ways:
    """Run jobs in 100 queues that share a limit, which delays none."""
    queues = [f"q{n}" for n in range(100)]
    db.client.set_limit("provider", 10**9, timedelta(seconds=1))
    for queue in queues:
        db.client.create_queue(queue, limits=["provider"])
    db.sql("select count(enqueue('q' || mod(i, 100))) from generate_series(1, %s::integer) i", jobs)
    return consumers(db, queues)


def tenants(db: Database, jobs: int) -> Ways:
    """Run jobs of two priorities in round robin, with a tenant for each job."""
    db.client.alter_queue("default", group_limit=3, group_order="round_robin")
    db.fill(jobs, ", group_key => i::text, priority => mod(i, 2)")
    return consumers(db, ["default"])


def imports(db: Database, lines: list[str]) -> Ways:
    """Return the ways to import an export."""
    return {
        "SQL": partial(db.sql, "select count(*) from import_jobs(%s)", lines),
        "client": partial(db.client.import_jobs, lines),
        "command": partial(db.pgq, "import", "-", stdin="\n".join(lines)),
    }


def import_jobs(db: Database, jobs: int) -> Ways:
    """Import jobs."""
    db.fill(jobs)
    lines = list(db.client.export_jobs())
    db.client.purge_queue("default")
    return imports(db, lines)


def repeat_import(db: Database, jobs: int) -> Ways:
    """Repeat an import."""
    db.fill(jobs)
    lines = list(db.client.export_jobs())
    db.client.purge_queue("default")
    db.client.import_jobs(lines)
    return imports(db, lines)


def needs_task(db: Database, jobs: int) -> Ways:
    """Search for the jobs that need a task."""
    db.fill(jobs, """, headers => '{"task": "other"}'""")
    return {
        "SQL": partial(db.sql, """select count(*) from find_jobs('{"needs_task": "old"}')"""),
        "client": partial(db.client.find_jobs, {"needs_task": "old"}),
        "command": partial(db.pgq, "jobs", "--needs-task", "old"),
    }


def doctor(db: Database, jobs: int) -> Ways:
    """Run `doctor` beside failing jobs that hold their groups."""
    db.client.alter_queue("default", group_limit=1)
    db.fill(jobs, ", group_key => (i / 2)::text")
    db.settle("retry(job_id, token, delay => '1 hour')")
    return {"SQL": partial(db.sql, "select count(*) from doctor()"), "client": db.client.doctor}


def supersede(db: Database, jobs: int) -> Ways:
    """Retry running jobs that have successors."""
    keys = ", dedup_key => i::text, dedup_mode => 'replace'"
    db.fill(jobs, keys)
    until_done(lambda: db.sql("select job_id from claim('default', 'w', 1000, '1 hour')"))
    db.fill(jobs, keys)
    query = "select retry(job_id, token) from jobs where state = 'running'"
    return {"SQL": partial(db.sql, query)}


def declare_schedules(db: Database, jobs: int) -> Ways:
    """Declare and report one schedule for every ten jobs."""
    schedules = [
        {"name": f"s{n}", "queue": "default", "cron": "0 3 * * *"} for n in range(jobs // 10)
    ]

    def declare() -> None:
        db.client.declare_schedules("shop", schedules)
        db.client.report_schedules("w", ["default"], schedules=schedules, application="shop")

    return {"client": declare}


class Line(BaseModel):
    """An argument of a task."""

    number: int
    price: Decimal


def run(tasks: Tasks) -> None:
    """Run all ready jobs."""
    tasks.worker().run(until_idle=True)


def enqueue_models(db: Database, jobs: int) -> Ways:
    """Enqueue calls with a model each."""

    @Tasks(db.client).task
    def bill(line: Line) -> None: ...

    lines = [Line(number=n, price=Decimal(n)) for n in range(jobs)]
    values = [{"line": line.model_dump(mode="json")} for line in lines]
    return {
        "client": partial(db.client.enqueue_many, "default", values),
        "task": lambda: bill.enqueue_many(map(bill.prepare, lines)),
    }


def enqueue_list(db: Database, jobs: int) -> Ways:
    """Enqueue one call with a list of models."""

    @Tasks(db.client).task
    def bill(lines: list[Line]) -> None: ...

    lines = [Line(number=n, price=Decimal(n)) for n in range(jobs)]
    return {
        "client": lambda: db.client.enqueue("default", [x.model_dump(mode="json") for x in lines]),
        "task": partial(bill.enqueue, lines),
    }


def plain_tasks(db: Database, jobs: int) -> Ways:
    """Run tasks that return a result."""
    tasks = Tasks(db.client)

    @tasks.task
    def bill(number: int) -> int:
        return number

    bill.enqueue_many(map(bill.prepare, range(jobs)))
    return {"task": partial(run, tasks)}


def transactional_tasks(db: Database, jobs: int) -> Ways:
    """Run such tasks with `transactional=True`."""
    tasks = Tasks(db.client)

    @tasks.task(transactional=True)
    def bill(_conn: psycopg.Connection, number: int) -> int:
        return number

    bill.enqueue_many(map(bill.prepare, range(jobs)))
    return {"task": partial(run, tasks)}


def fan_out(db: Database, jobs: int) -> Ways:
    """Run such tasks as children that a handler adds and waits for."""
    tasks = Tasks(db.client)

    @tasks.task
    def bill(number: int) -> int:
        return number

    @tasks.task
    def total() -> int:
        job = current_job()

        def add(conn: psycopg.Connection[Any]) -> None:
            bill.using(parent_id=job.job_id, conn=conn).enqueue_many(map(bill.prepare, range(jobs)))

        job.transactional_step("add", add)
        return sum(map(bill.result_of, job.wait_for_children()))

    total.enqueue()
    return {"task": partial(run, tasks)}


FEATURES = [
    *(purge_history, preview_cancel, restore, redrive, import_jobs, repeat_import, needs_task),
    *(doctor, supersede, declare_schedules, enqueue_models, enqueue_list),
    *(restore_tree, shared_limit, tenants),
    *(plain_tasks, transactional_tasks, fan_out),
]


@contextmanager
def new_database(server: Server) -> Iterator[Database]:
    """Install the schema in a temporary database."""
    script = (ROOT / "sql/pgq_sql.sql").read_text() + "select pgq_sql.create_queue('default');"
    with server.database(script) as one, one.connect() as conn, Client(one.dsn) as client:
        conn.execute("set search_path = pgq_sql")
        yield Database(one.dsn, conn, client)


def measure(
    server: Server, feature: Callable[[Database, int], Ways], jobs: int
) -> dict[str, float]:
    """Return the milliseconds of each interface."""
    found: dict[str, float] = {}
    while True:
        with new_database(server) as db:
            ways = feature(db, jobs)
            interface = next(name for name in ways if name not in found)
            db.client.check()  # connect before the clock starts
            began = time.perf_counter()
            ways[interface]()
            found[interface] = 1000 * (time.perf_counter() - began)
        if len(found) == len(ways):
            return found


def main() -> None:
    """Print the milliseconds at each size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=[one.__name__ for one in FEATURES])
    only = parser.parse_args().only
    body = []
    with Server.temporary() as server:
        for feature in (one for one in FEATURES if not only or one.__name__ in only):
            times = [measure(server, feature, jobs) for jobs in SIZES]
            for interface in times[0]:
                *_, medium, large = row = [one[interface] for one in times]
                growth = tables.ratio(large / medium * SIZES[-2] / SIZES[-1])
                figures = (f"{milliseconds:,.0f}" for milliseconds in row)
                label = str(feature.__doc__).rstrip(".")
                body.append(tables.cells(label, interface, *figures, growth))
                print(body[-1], file=sys.stderr)
    sizes = [f"{jobs:,} jobs (ms)" for jobs in SIZES]
    print(tables.table(["Operation", "Interface"], [*sizes, "Growth"], body))


if __name__ == "__main__":
    main()
