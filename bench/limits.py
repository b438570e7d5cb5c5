"""Measure named limits.

`provider`: two default workers serve a plain, a grouped and a round-robin queue, whose jobs call a
mock provider. It allows 20 requests a second and 30,000 tokens in 6 seconds, and answers with
Retry-After every 13 seconds. Use is measured in the provider's times, without the pauses and the
first window, which starts empty.

`expensive`: the same without pauses and with 90,000 tokens. Jobs of 80,000 join one queue after the
other, among small jobs that use up the limit.

`buffers`: the buffers that a claim and ack use per job, with no, one and two limits.

`sharing`: four SQL consumers with a backlog and a queue each, under limits that they never reach.
"""

from __future__ import annotations

import argparse
import math
import os
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from statistics import median

from psycopg.types.json import Jsonb

from bench.compare import TREE, schema_script
from bench.harness.provider import RETRY_AFTER, Provider, mock_provider, window_sums
from bench.harness.server import ROOT, Connection, Server, wait_until

QUEUES = ("plain", "grouped", "round_robin")
SECONDS = 66
ENQUEUE = "select pgq_sql.enqueue(%s, %s, %s, group_key => %s, headers => %s)"
CLAIM_AND_ACK = """select count(*), (
    select count(*) from pgq_sql.ack_many(array_agg(c.job_id), array_agg(c.token)))
  from pgq_sql.claim(%s, 'w', %s) c having count(*) > 0"""


def enqueue_call(conn: Connection, queue: str, cost: int, tenant: int) -> None:
    """Enqueue a job of provider_app.call."""
    headers = {"task": "call", "cost": {"tokens": cost}}
    payload = {"queue": queue, "cost": cost}
    group = None if queue == "plain" else str(tenant)
    conn.execute(ENQUEUE, [queue, Jsonb(payload), 0, group, Jsonb(headers)])


@contextmanager
def application(
    server: Server, tokens: int, pause_every: float
) -> Iterator[tuple[Connection, Provider]]:
    """Run two default workers and the provider."""
    with ExitStack() as stack:
        database = stack.enter_context(server.database(schema_script(TREE).decode()))
        conn = stack.enter_context(database.connect())
        provider = stack.enter_context(mock_provider(pause_every))
        env = os.environ | {
            "PGQ_DSN": database.dsn,
            "BENCH_PROVIDER": provider.url,
            "BENCH_TOKENS": str(tokens),
        }
        command = [sys.executable, "-m", "pgq_sql", "worker", "bench.harness.provider_app:tasks"]
        for queue in QUEUES:
            command += ["--queue", queue]
        for _ in range(2):
            worker = subprocess.Popen(command, env=env, cwd=ROOT, stderr=subprocess.DEVNULL)
            stack.enter_context(worker)
            stack.callback(worker.terminate)
        wait_until(conn, "select count(*) = 2 from pgq_sql.workers", pause=0.1)
        yield conn, provider


def measure_provider(server: Server) -> None:
    """Print the violations and the use, once with each limit as the tighter one."""
    for highest_cost in (200, 4000):
        rng = random.Random(highest_cost)
        with application(server, 30_000, pause_every=13) as (conn, provider):
            with conn.transaction():
                for number in range(3000):
                    cost = rng.randint(20, highest_cost)
                    enqueue_call(conn, QUEUES[number % 3], cost, rng.randrange(8))
            time.sleep(SECONDS)
        times, queues, costs = zip(*provider.requests, strict=True)
        print(f"costs of 20 to {highest_cost}: {dict(Counter(queues))}")
        for name, amount, per, used in (
            ("requests", 20, 1, [1] * len(costs)),
            ("tokens", 30_000, 6, costs),
        ):
            sums = window_sums(times, used, per)
            # The pauses are subtracted only for a limit whose window does not outlast them.
            paused = RETRY_AFTER * len(provider.pauses) if per <= RETRY_AFTER else 0
            later = sum(cost for at, cost in zip(times, used, strict=True) if at > times[0] + per)
            use = later / (amount * (SECONDS - per - paused) / per)
            violations = sum(total > amount for total in sums)
            print(
                f"  {name}: {violations} violations, peak {max(sums) / amount:.0%}, use {use:.0%}"
            )
        late = [
            at - pause for pause in provider.pauses for at in times if 0 < at - pause < RETRY_AFTER
        ]
        print(
            f"  {len(provider.pauses)} pauses; {len(late)} requests arrived in one,"
            f" the latest {1000 * max(late, default=0):.0f} ms after its start"
        )


def measure_expensive(server: Server) -> None:
    """Print how many intervals a job of 80,000 waits beside the small jobs of other queues."""
    for queue in QUEUES:
        with application(server, 90_000, pause_every=math.inf) as (conn, provider):
            with conn.transaction():
                for number in range(1000):
                    other = [name for name in QUEUES if name != queue][number % 2]
                    enqueue_call(conn, other, 1000, number % 7)
            time.sleep(8)
            enqueue_call(conn, queue, 80_000, 0)
            enqueued_at = time.monotonic()
            wait_until(
                conn, f"select count(*) = 0 from pgq_sql.jobs where queue = '{queue}'", pause=0.1
            )
        (started_at,) = [request.at for request in provider.requests if request.queue == queue]
        print(f"{queue}: started after {(started_at - enqueued_at) / 6:.2f} intervals")


def create_backlog(conn: Connection, queue: str, limits: list[str], jobs: int, groups: int) -> None:
    """Create a queue under generous limits, with jobs in this many groups or in none."""
    for name in limits:
        conn.execute("select pgq_sql.set_limit(%s, 1000000000, '1 minute')", [name])
    conn.execute(
        "select pgq_sql.create_queue(%s, keep_done => '0', options => %s)",
        [queue, Jsonb({"limits": limits})],
    )
    conn.execute(
        """select count(*) from pgq_sql.enqueue_many(%(queue)s,
          array_fill(jsonb '{}', array[%(jobs)s::integer]),
          group_keys => array(
            select mod(i, nullif(%(groups)s, 0))::text from generate_series(1, %(jobs)s) i))""",
        {"queue": queue, "jobs": jobs, "groups": groups},
    )


def measure_buffers(server: Server) -> None:
    """Print the median buffers per job, for batches of 1 and 10."""
    explain = "explain (analyze, buffers, format json) " + CLAIM_AND_ACK
    for groups in (0, 10_000):
        for limits in ([], ["a"], ["a", "b"]):
            with server.database(schema_script(TREE).decode()) as database:
                figures = []
                with database.connect() as conn:
                    create_backlog(conn, "q", limits, 10_000, groups)
                    for n in (1, 10):
                        plans = [
                            conn.execute(explain, ["q", n]).fetchall()[0][0][0]["Plan"]
                            for _ in range(200)
                        ]
                        blocks = [p["Shared Hit Blocks"] + p["Shared Read Blocks"] for p in plans]
                        figures.append(f"{median(blocks) / n:.0f}")
            print(
                f"{'grouped' if groups else 'plain'}, {len(limits)} limits: {' / '.join(figures)}"
            )


def consume(database: Server, queue: str, n: int, seconds: float) -> int:
    """Claim and ack as the guide to other languages does, and return the number of jobs."""
    jobs = 0
    with database.connect() as conn:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            claim = "select job_id, token from pgq_sql.claim(%s, 'w', %s)"
            if rows := conn.execute(claim, [queue, n]).fetchall():
                ids, tokens = map(list, zip(*rows, strict=True))
                conn.execute("select from pgq_sql.ack_many(%s::int8[], %s::int8[])", [ids, tokens])
                jobs += len(rows)
            else:
                delay = conn.execute("select pgq_sql.claim_delay_ms(%s)", [queue]).fetchall()[0][0]
                time.sleep(delay / 1000)
    return jobs


def measure_sharing(server: Server) -> None:
    """Print the jobs per second of four queues together, and the lowest share of one."""
    seconds = 3
    cases = {"no limit": [], "a limit each": ["limit{}"], "one shared limit": ["shared"]}
    for n in (1, 10, 100):
        for case, limits in cases.items():
            with server.database(schema_script(TREE).decode()) as database:
                with database.connect() as conn:
                    for i in range(4):
                        names = [name.format(i) for name in limits]
                        create_backlog(conn, f"q{i}", names, 10_000 + 1500 * n, 0)
                with ThreadPoolExecutor(4) as pool:
                    runs = [pool.submit(consume, database, f"q{i}", n, seconds) for i in range(4)]
                    jobs = [run.result() for run in runs]
            rate, share = sum(jobs) / seconds, min(jobs) / sum(jobs)
            print(f"batches of {n}, {case}: {rate:,.0f} jobs/s, lowest share {share:.0%}")


PARTS = {
    "provider": measure_provider,
    "expensive": measure_expensive,
    "buffers": measure_buffers,
    "sharing": measure_sharing,
}


def main() -> None:
    """Run the measurements that the command line selects."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parts = parser.parse_args().only
    with Server.temporary() as server:
        for part in parts:
            print(f"== {part}")
            PARTS[part](server)


if __name__ == "__main__":
    main()
