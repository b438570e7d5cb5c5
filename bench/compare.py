"""Compare the hot paths of the working tree's schema with those of Git revisions.

Each schema gets a database on one server. The schemas take turns in short rounds, so that noise
affects them alike. The result is the median ratio of the time per call; above 1 the working tree
is slower.
"""

from __future__ import annotations

import argparse
import subprocess
import time
from collections import defaultdict
from contextlib import ExitStack
from dataclasses import replace
from statistics import median
from typing import Any

import psycopg

from bench.harness.contenders import NO_HISTORY
from bench.harness.server import ROOT, Connection, Server

SCHEMA_FILE = "sql/pgq_sql.sql"
TREE = "working tree"
CALLS_PER_ROUND = 20
ROUNDS_PER_SESSION = 10
"""Backend processes differ in speed by a few percent, so each schema uses many of them."""

TASK_OPTIONS = (
    """headers => '{"task": "send"}', options => '{"retry_for": "1 day", "keep_done": "1 day","""
    """ "on_failure": {"queue": "plain", "headers": {"task": "give_up"}}}'"""
)
"""The arguments of a task with its own retries, history and follow-up."""

# Name: arguments of create_queue, the call that enqueues, and the number of jobs per call.
WORKLOADS = {
    "plain": (NO_HISTORY, "enqueue(%s)", 1),
    "options": (NO_HISTORY, "enqueue(%s, priority => 1, headers => '{}')", 1),
    "dedup": (NO_HISTORY, "enqueue(%s, dedup_key => random()::text)", 1),
    "group": (NO_HISTORY, "enqueue(%s, group_key => (random() * 5)::int::text)", 1),
    "history": (", keep_done => '1 day'", "enqueue(%s)", 1),
    "task": (NO_HISTORY, f"enqueue(%s, {TASK_OPTIONS})", 1),
    "batch": (NO_HISTORY, "enqueue_many(%s, array_fill('{}'::jsonb, '{50}'))", 50),
}


def schema_script(revision: str) -> bytes:
    """Return the psql script that installs the schema of a revision or of the working tree."""
    if revision == TREE:
        return (ROOT / SCHEMA_FILE).read_bytes()
    return subprocess.check_output(["git", "show", f"{revision}:{SCHEMA_FILE}"], cwd=ROOT)


def install(server: Server, revision: str) -> None:
    """Create the server's database with the schema of a revision, and a queue per workload."""
    script = schema_script(revision)
    with psycopg.connect(server.uri, autocommit=True) as admin:
        admin.execute(f"create database {server.name}".encode())
        # Waiting for the disk would hide differences between the functions.
        admin.execute(f"alter database {server.name} set synchronous_commit = off".encode())
    subprocess.run([server.programs / "psql", "-Xq", server.dsn], input=script, check=True)
    with server.connect() as conn:
        for name, (settings, _, _) in WORKLOADS.items():
            conn.execute(f"select pgq_sql.create_queue(%s{settings})".encode(), [name])


def time_first_enqueue(conn: Connection, queue: str) -> float:
    """Return the time of an enqueue on a new connection, which must compile the functions."""
    _, enqueue, _ = WORKLOADS[queue]
    start = time.perf_counter()
    conn.execute(f"select * from pgq_sql.{enqueue}".encode(), [queue])
    return time.perf_counter() - start


def run_round(conn: Connection, queue: str) -> dict[str, float]:
    """Enqueue, claim and ack jobs, and return the total time of each function."""
    seconds: dict[str, float] = defaultdict(float)

    def timed(call: str, *values: object) -> list[Any]:
        start = time.perf_counter()
        cursor = conn.execute(f"select * from pgq_sql.{call}".encode(), values, prepare=True)
        seconds[call.partition("(")[0]] += time.perf_counter() - start
        return cursor.fetchall()

    _, enqueue, batch = WORKLOADS[queue]
    for _ in range(CALLS_PER_ROUND):
        timed(enqueue, queue)
    while jobs := timed("claim(%s, 'w', %s)", queue, batch):
        ids, tokens = [job[0] for job in jobs], [job[1] for job in jobs]
        if batch == 1:
            timed("ack(%s::bigint, %s::bigint)", *ids, *tokens)
        else:
            timed("ack_many(%s::bigint[], %s::bigint[])", ids, tokens)
    return seconds


def compare(servers: dict[str, Server], queue: str, sessions: int) -> None:
    """Measure one workload and print a row for each function."""
    times: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for _ in range(sessions):
        with ExitStack() as stack:
            turns = [(name, stack.enter_context(each.connect())) for name, each in servers.items()]
            for name, conn in turns:
                times["first enqueue"][name].append(time_first_enqueue(conn, queue))
                run_round(conn, queue)  # Compiles the functions and plans their statements.
            for _ in range(ROUNDS_PER_SESSION):
                turns.append(turns.pop(0))
                for name, conn in turns:
                    for function, seconds in run_round(conn, queue).items():
                        times[function][name].append(seconds)
    for function, rounds in times.items():
        ratios = [
            median(new / old for new, old in zip(rounds[TREE], rounds[name], strict=True))
            for name in servers
            if name != TREE
        ]
        print(f"{queue:8} {function:13}", *(f"{ratio:10.3f}" for ratio in ratios), flush=True)


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revisions", nargs="+", help="Git revisions with release 0005 or later")
    parser.add_argument("--sessions", type=int, default=12, help="per schema and workload")
    options = parser.parse_args()
    with Server.temporary() as server:
        names = [TREE, *options.revisions]
        servers = {name: replace(server, name=f"compare_{n}") for n, name in enumerate(names)}
        for name, each in servers.items():
            install(each, name)
        print(f"PostgreSQL {server.about()['server_version']}")
        print(f"{'time against':22}", *(f"{name:>10}" for name in options.revisions))
        for queue in WORKLOADS:
            compare(servers, queue, options.sessions)


if __name__ == "__main__":
    main()
