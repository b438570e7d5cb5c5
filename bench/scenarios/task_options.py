"""Measures the server's CPU time for the enqueue of a task with its own options.

These are `retry_for`, `keep_done`, and an `on_failure` task in another queue. A bare task has no
options. Each enqueue uses `conn=` and commits. procrastinate's SQL function gets the same job.

On a warm connection, the contenders alternate in slices of 100 calls. A new connection first
inserts a row, as a request would, and then enqueues once. The value is the median CPU time of the
server's process per enqueue. Commits do not wait for the disk.
"""

from __future__ import annotations

import statistics
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import timedelta
from importlib.metadata import distribution

from psycopg.types.json import Jsonb

from bench.compare import TREE, schema_script
from bench.harness import task_queues
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Connection, Server, server_microseconds
from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks

SLICES = 40
CALLS = 100
"""The calls in a slice."""
DAY = timedelta(days=1)
ARGUMENT = "customer@example.com"
ITEMS = ["keyboard", "mouse", "cable"]
APPLICATION = """create table orders (id serial primary key);
select format('alter database %I set synchronous_commit = off', current_database()) \\gexec
"""
DEFER = """select unnest(procrastinate_defer_jobs_v1(
    array[row('mails', 'send_receipt', 0, null, null, %s, null)::procrastinate_job_to_defer_v1]))"""


@dataclass(frozen=True)
class Producer:
    """A database, and a function that enqueues one job on a connection to it."""

    database: Server
    enqueue: Callable[[Connection], object]


def send_receipt(order_id: int, address: str, items: list[str], urgent: bool = False) -> None:
    """The task, which never runs."""


def give_up(failure: Failure) -> None:
    """The follow-up task, which never runs."""


def _our_producers(stack: ExitStack, server: Server) -> tuple[Producer, Producer]:
    """Return the producers of the bare task and of the one with options."""
    database = stack.enter_context(server.database(APPLICATION + schema_script(TREE).decode()))
    tasks = Tasks(stack.enter_context(Client(database.dsn)))
    bare = tasks.task(name="bare", queue="mails")(send_receipt)
    follow_up = tasks.task(queue="failures")(give_up)
    with_options = tasks.task(
        name="with_options", queue="mails", retry_for=DAY, keep_done=DAY, on_failure=follow_up
    )(send_receipt)
    tasks.create_queues()
    return (
        Producer(database, lambda conn: bare.using(conn=conn).enqueue(7, ARGUMENT, ITEMS)),
        Producer(database, lambda conn: with_options.using(conn=conn).enqueue(7, ARGUMENT, ITEMS)),
    )


def _procrastinate(stack: ExitStack, server: Server) -> Producer:
    schema = distribution("procrastinate").locate_file("procrastinate/sql/schema.sql").read_text()
    database = stack.enter_context(server.database(APPLICATION + schema))
    arguments = Jsonb({"order_id": 7, "address": ARGUMENT, "items": ITEMS})
    return Producer(database, lambda conn: conn.execute(DEFER, [arguments]).fetchone())


def _microseconds_per_call(producer: Producer, conn: Connection, calls: int) -> float:
    before = server_microseconds(conn)
    for _ in range(calls):
        producer.enqueue(conn)
    return (server_microseconds(conn) - before) / calls


def measure(server: Server, scale: float) -> Round:
    """Return each contender's server CPU time per call, on a warm and on a new connection."""
    times: dict[str, list[float]] = defaultdict(list)
    with ExitStack() as stack:
        bare, with_options = _our_producers(stack, server)
        producers = {"bare": bare, "task options": with_options}
        if "procrastinate" in task_queues.peer_versions():
            producers["procrastinate"] = _procrastinate(stack, server)
        warm = {name: stack.enter_context(it.database.connect()) for name, it in producers.items()}
        for name, producer in producers.items():
            _microseconds_per_call(producer, warm[name], CALLS)  # compiles and plans
        for _ in range(max(round(SLICES * scale), 1)):
            for name in shuffled(producers):
                producer = producers[name]
                times[name].append(_microseconds_per_call(producer, warm[name], CALLS))
                with producer.database.connect() as conn:
                    conn.execute("insert into orders default values")
                    times[f"{name}, new"].append(_microseconds_per_call(producer, conn, 1))
    return {name: statistics.median(each) for name, each in times.items()}


WARM = "server CPU of an enqueue with task options"
NEW = "the same on a new connection"

SCENARIOS = [
    Scenario(
        "task-options",
        measure,
        [
            Row(WARM, "task options", "procrastinate"),
            Row(NEW, "task options, new", "procrastinate, new", 3),
            Row("bare task on a warm connection", "bare", "procrastinate"),
            Row("bare task on a new connection", "bare, new", "procrastinate, new", 1.6),
        ],
        unit="µs/job",
        lower_is_better=True,
    )
]
