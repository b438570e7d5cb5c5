"""The cost of groups, of round robin and of a rate per group.

The rate of `group-rate`, 100,000 per second, is never reached. `held-group` is measured after
claims have parked the backlog of an exhausted group. Until then, each claim also parks about 1,000
jobs.
"""

from __future__ import annotations

import json
import time
from contextlib import ExitStack
from dataclasses import replace
from statistics import median

from bench.harness.contenders import (
    claim,
    enqueue_many,
)
from bench.harness.pgbench import Load
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server
from bench.scenarios.sql import pair

ROUND_ROBIN = """, options => '{"group_order": "round_robin"}'"""
GROUP_RATE = """, options => '{"group_rate_limit": 100000}'"""
GROUP_ORDERS = ("fifo", "round_robin")
GROUP_KEYS = """, group_keys => array(
    select mod((select coalesce(max(id), 0) from pgq_sql.job) + n, 10000)::text
    from generate_series(1, 1000) n)"""


def grouped(settings: str = "") -> Load:
    """Claim and ack ten jobs of 10,000 groups."""
    # Only one session claims, and the groups take turns. Otherwise claims can return short batches.
    return replace(claim(10, settings), fill=enqueue_many(1000, GROUP_KEYS), clients=1)


def new_group_delay(server: Server, scale: float) -> Round:
    """Return the median milliseconds that one consumer needs to reach the job of a new group."""
    fill = enqueue_many(1000, ", group_keys => array_fill('large'::text, '{1000}')")
    run = "select group_key, pgq_sql.ack(job_id, token) from pgq_sql.claim('bench', 'w')"
    result = {}
    for size in shuffled([1000, 100_000]):
        with (
            server.database(claim(1, ROUND_ROBIN).schema()) as database,
            database.connect() as conn,
        ):
            for _ in range(max(1, round(size * min(scale, 1) / fill.jobs))):
                conn.execute(fill.script.encode())
            seconds = []
            for _ in range(50):
                conn.execute("select pgq_sql.enqueue('bench', group_key => 'new')")
                start = time.monotonic()
                while conn.execute(run).fetchall()[0][0] != "new":
                    pass
                seconds.append(time.monotonic() - start)
        result[f"behind {size:,} jobs"] = 1000 * median(seconds)
    return result


def delay_behind_held_group(server: Server, scale: float) -> Round:
    """Return the median milliseconds from an enqueue to the claim, beside a throttled backlog."""
    fill = enqueue_many(1000, ", group_keys => array_fill('large'::text, '{1000}')")
    run = b"select pgq_sql.ack(job_id, token) from pgq_sql.claim('bench', 'w')"
    with ExitStack() as stack:
        sessions = {}
        for order in GROUP_ORDERS:
            options = {"group_order": order, "group_rate_limit": 1, "group_rate_interval": "1 h"}
            load = claim(1, f", options => '{json.dumps(options)}'")
            for name, batches in ((order, max(1, round(100 * scale))), (f"{order}, empty", 0)):
                database = stack.enter_context(server.database(load.schema()))
                conn = sessions[name] = stack.enter_context(database.connect())
                for _ in range(batches):
                    conn.execute(fill.script.encode())
                # Claims park the backlog, as an idle worker's would.
                while conn.execute("select pgq_sql.next_run_at('bench') < now()").fetchall()[0][0]:
                    conn.execute(run)
        seconds: dict[str, list[float]] = {name: [] for name in sessions}
        for tenant in range(200):
            for name, conn in shuffled(sessions.items()):
                conn.execute("select pgq_sql.enqueue('bench', group_key => %s)", (str(tenant),))
                start = time.monotonic()
                while not conn.execute(run).fetchall():
                    pass
                seconds[name].append(time.monotonic() - start)
    return {name: 1000 * median(each) for name, each in seconds.items()}


SCENARIOS = [
    pair(
        "groups",
        Row("claim and ack of 10 in 10,000 groups, 1 client", "groups", "no groups"),
        grouped(),
        replace(claim(10), clients=1),
        long=True,
    ),
    pair(
        "round-robin",
        Row("round robin: claim and ack of 10 in 10,000 groups", "round_robin", "fifo", 0.8),
        grouped(ROUND_ROBIN),
        grouped(),
        long=True,
    ),
    pair(
        "group-rate",
        Row("claim and ack of 10 in 10,000 groups with a rate", "rate", "no rate", 0.7),
        grouped(GROUP_RATE),
        grouped(),
        long=True,
    ),
    Scenario(
        "held-group",
        delay_behind_held_group,
        [
            Row(f"{order}: start behind 100,000 throttled jobs", order, f"{order}, empty", 1.5)
            for order in GROUP_ORDERS
        ],
        unit="ms",
        lower_is_better=True,
        long=True,
    ),
    Scenario(
        "fairness",
        new_group_delay,
        [Row("round robin: start of a new group", "behind 100,000 jobs", "behind 1,000 jobs", 2.0)],
        unit="ms",
        lower_is_better=True,
        long=True,
    ),
]
