"""Describe the settings and options of a queue that was created without any."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import psycopg

from .text import Interface

Connection = psycopg.Connection[Any]

SETTINGS = """
    select key || ' = ' || value
    from queues q, jsonb_each(to_jsonb(q) - '{queue,created_at}'::text[])
    where queue = 'defaults'
    order by key"""


def describe_defaults(conn: Connection) -> Interface:
    """Return the default of each setting and option. The database is left unchanged."""
    with conn.transaction(force_rollback=True):
        conn.execute("set local search_path = pgq_sql; set local intervalstyle = postgres")
        conn.execute("select create_queue('defaults')")
        found = {"queue settings": [line for (line,) in conn.execute(SETTINGS)]}
        query = "select name, value::text from queue_options where queue = 'defaults'"
        stored = dict(conn.execute(query).fetchall())
        for name, observe in OPTIONS.items():
            with conn.transaction(force_rollback=True):
                found[f"queue option {name}"] = [stored.get(name, "not set"), observe(conn)]
    return found


def _group_order(conn: Connection) -> str:
    conn.execute("select enqueue('defaults', group_key => k) from unnest('{b,b,c,a}'::text[]) k")
    query = "select group_key, ack(job_id, token) from claim('defaults', 'w')"
    groups = [group for _ in range(4) for group, _ in conn.execute(query)]
    return f"jobs of the groups b b c a run in the order {' '.join(groups)}"


def _group_rate_limit(conn: Connection) -> str:
    conn.execute("select enqueue('defaults', group_key => 'a') from generate_series(1, 200)")
    started = conn.execute("select from claim_group('defaults', 'w', 200)").rowcount
    return f"{started} of 200 jobs of a group start at once"


def _group_rate_interval(conn: Connection) -> str:
    conn.execute("""select alter_queue('defaults', options => '{"group_rate_limit": 1}')""")
    query = "select l.rate_interval::text from queue q, _group_limits(q, 'a', now()) l"
    ((interval,),) = conn.execute(f"{query} where q.name = 'defaults' and q.current")
    return f"a rate applies to an interval of {interval}"


def _max_backlog(conn: Connection) -> str:
    query = "select finding from doctor() where subject ~ 'defaults' and finding ~ 'backlog'"
    conn.execute("select enqueue_many('defaults', array_fill('{}'::jsonb, '{2000}'))")
    verb = "reports" if conn.execute(query).rowcount else "accepts"
    return f"doctor {verb} a backlog of 2000 jobs"


def _max_crashes(conn: Connection) -> str:
    conn.execute("select enqueue('defaults', max_attempts => 20)")
    for _ in range(20):
        conn.execute("select claim('defaults', 'w', visibility_timeout => '1 ms')")
        conn.execute("select pg_sleep(0.002)")
        conn.execute("select sweep_queue('defaults')")
    ((attempts,),) = conn.execute("select attempt from dead_jobs where queue = 'defaults'")
    return f"a job with 20 attempts is dead after {attempts} expired leases"


def _max_run_time(conn: Connection) -> str:
    conn.execute("select enqueue('defaults')")
    ((days,),) = conn.execute(
        "select round(extract(epoch from lease_until - now()) / 86400)"
        " from claim('defaults', 'w', visibility_timeout => '1000 days')"
    )
    return f"a claim for 1000 days gets a lease of {days} days"


OPTIONS: dict[str, Callable[[Connection], str]] = {
    "group_order": _group_order,
    "group_rate_interval": _group_rate_interval,
    "group_rate_limit": _group_rate_limit,
    "max_backlog": _max_backlog,
    "max_crashes": _max_crashes,
    "max_run_time": _max_run_time,
}
"""No view shows the default of an option, so a function observes its effect."""
