"""Describe a router by calling each function and view and noting which shards the call reaches."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from typing import Any

import psycopg

from pgq_sql import router

from .catalog import describe_sql
from .text import Interface

Connection = psycopg.Connection[Any]

# The queue "one" is on shard 1, and this job id belongs to shard 2.
JOB = (2 << 46) + 1
ROUTING_ARGUMENTS = {
    "queue": "'one'",
    "queues": "'{one}'",
    "dead_letter_queue": "'one'",
    "tree": """'{"queue": "one"}'""",
    "filter": """'{"queue": "one"}'""",
    "job_id": f"{JOB}",
    "job_ids": f"'{{{JOB}}}'",
    "dead_ids": f"'{{{JOB}}}'",
    "parent_id": f"{JOB}",
    "depends_on": f"'{{{JOB}}}'",
    "after bigint": f"{JOB}",
}
"""Arguments that can select a shard. A function is called once with each that it takes."""

VALID = {
    "action": "'promote'",
    "capability": "'observer'",
    "cron": "'@yearly'",
    "filter": """'{"group_key": "none"}'""",
    "name": "'s'",
    "role": "'pg_monitor'",
    "topic": "'t'",
}
"""Every call gets these arguments, because an error on one shard would hide the later shards."""

LAST_CALL = """
    select max(query_start) from pg_stat_activity
    where datname = current_database() and application_name = 'pgq-router'"""


def describe_router(dsn: str, shard_dsns: Sequence[str]) -> Interface:
    """Return the public objects of a router that has three shards, and how each is routed."""
    router.place(dsn, "one", 1)
    with ExitStack() as stack:
        conn, *shards = (
            stack.enter_context(psycopg.connect(one, autocommit=True)) for one in (dsn, *shard_dsns)
        )
        on_shard, found = describe_sql(shards[0]), {}
        for heading, lines in describe_sql(conn).items():
            _, kind, name = heading.split()
            shared = heading in on_shard
            entry = ["declared as on a shard"] if on_shard.get(heading) == lines else lines
            if shared and kind != "type":
                calls = _calls(lines) if kind == "function" else [("a query", "")]
                for label, arguments in calls:
                    shards[1].execute("select pgq_sql.create_queue('one')")
                    entry.append(f"{label} {_observe(conn, shards, name + arguments)}")
            found[f"router {kind} {name}"] = entry
    return found


def _calls(signature: list[str]) -> Iterator[tuple[str, str]]:
    """Yield a label and an argument list for each call of a function."""
    base: dict[str, str] = {}
    variants: list[dict[str, str]] = [{}]
    for line in signature:
        name, kind = line.split()[:2]
        if name in ("OUT", "returns"):
            continue
        routing = ROUTING_ARGUMENTS.get(name) or ROUTING_ARGUMENTS.get(f"{name} {kind}")
        if name in VALID or "DEFAULT" not in line:
            base[name] = VALID.get(name) or routing or "null"
        if routing and routing != base.get(name):
            variants.append({name: routing})
    for variant in variants:
        arguments = ", ".join(f"{name} => {value}" for name, value in (base | variant).items())
        yield " with ".join(["a call", *variant]), f"({arguments})"


def _observe(conn: Connection, shards: Sequence[Connection], source: str) -> str:
    before = [shard.execute(LAST_CALL).fetchone() for shard in shards]
    outcome = "is answered by the router"
    try:
        conn.execute(f"select from pgq_sql.{source}".encode())
    except psycopg.Error as error:
        outcome = f"raises {error.sqlstate}"
    after = [shard.execute(LAST_CALL).fetchone() for shard in shards]
    reached = [str(number) for number, last in enumerate(after) if last != before[number]]
    return f"reaches shard {', '.join(reached)}" if reached else outcome
