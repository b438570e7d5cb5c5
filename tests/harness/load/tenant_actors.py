"""The actors of a tenant run. Each records what it did in the transaction that does it."""

import json
import time
from random import Random
from typing import Any

from psycopg.types.json import Jsonb

from harness.load.actors import maybe_sleep
from harness.load.tenant_checks import UNLIMITED
from support.postgres.servers import Connection
from support.postgres.sql import scalar

HOUR = 3600
TENANTS = 4
"""The number of groups that receive jobs. The first two never have their own number of slots."""
BACKLOG = 120
"""Producers wait while the queue has more jobs than this."""

TABLES = """
create table started (
  job_id bigint, token bigint, group_key text, function text, at timestamptz,
  lease_until timestamptz, claim xid8 default pg_current_xact_id(),
  began timestamptz default statement_timestamp(), returned timestamptz default clock_timestamp());
create table settled (
  job_id bigint, token bigint, outcome text, began timestamptz default statement_timestamp());
create table changed (
  id serial primary key, function text, group_key text, arguments jsonb,
  began timestamptz default statement_timestamp(), committed timestamptz default 'infinity')
"""

_RECORD_STARTS = """
insert into started (job_id, token, group_key, function, at, lease_until)
select job_id, token, group_key, %(function)s, observed_at, lease_until from result
"""
_RECORD_OUTCOMES = """
insert into settled (job_id, token, outcome)
select (%(ids)s::bigint[])[ordinal], (%(tokens)s::bigint[])[ordinal], outcome
from result where outcome <> 'claimed'
"""
CLAIMS = {
    "claim": f"""with result as (select * from pgq_sql.claim('q', %(worker)s, %(n)s))
        {_RECORD_STARTS} returning job_id, token""",
    "claim_group": f"""with result as (select * from pgq_sql.claim_group('q', %(worker)s, %(n)s))
        {_RECORD_STARTS} returning job_id, token""",
    "pop": f"""with result as (select * from pgq_sql.pop('q', %(n)s)), starts as ({_RECORD_STARTS})
        insert into settled (job_id, token, outcome) select job_id, token, 'acked' from result
        returning job_id, token""",
    "settle_and_claim": f"""with result as (
          select * from pgq_sql.settle_and_claim(
            array['q'], %(worker)s, %(n)s, %(ids)s::bigint[], %(tokens)s::bigint[])
        ), outcomes as ({_RECORD_OUTCOMES})
        {_RECORD_STARTS} where outcome = 'claimed' returning job_id, token""",
}
SETTLEMENTS = {
    "ack(%(id)s, %(token)s)": 30,
    "retry(%(id)s, %(token)s)": 2,
    "retry(%(id)s, %(token)s, delay => '50 ms')": 2,
    "release(%(id)s, %(token)s)": 3,
    None: 0.5,
}
"""The calls and their weights. None lets the lease expire."""
CONTROLS = {
    "pause_group": "'q', %(key)s, duration => %(duration)s::float * interval '1 s'",
    "resume_group": "'q', %(key)s",
    "set_group_limits": "'q', %(key)s, %(slots)s, %(rate)s, %(interval)s::float * interval '1 s'",
    "alter_queue": "'q', options => %(options)s",
}
STOPPED = f"""
select case when paused_until = 'infinity' then 'resume_group' else 'set_group_limits' end,
  group_key
from pgq_sql.group_setting where paused_until = 'infinity' or rate_interval = '{HOUR} s'
order by group_key
"""

Lease = tuple[int, int]


def random_group(rng: Random) -> tuple[str, int]:
    """Groups are replaced every two seconds, so new jobs cannot unblock a stuck one."""
    tenant = rng.randrange(TENANTS)
    return f"{int(time.monotonic() / 2)}/{tenant}", tenant


def produce(conn: Connection, rng: Random) -> None:
    """The producers of a group take turns, so that the ids of its jobs give their order."""
    time.sleep(rng.uniform(0, 0.04))
    if scalar(conn, "select count(*) from pgq_sql.job") > BACKLOG:
        return
    key, tenant = random_group(rng)
    with conn.transaction(force_rollback=rng.random() < 0.1):
        conn.execute("select pg_advisory_xact_lock(1, %s)", [tenant])
        conn.execute(
            """select from pgq_sql.enqueue_many('q', array_fill('1'::jsonb, array[%(n)s::int]),
                group_keys => array_fill(%(key)s::text, array[%(n)s::int]))""",
            {"n": rng.choice([1, 1, 3, 10]), "key": key},
        )
        maybe_sleep(rng, 0.2, 0.05)


def claim(
    conn: Connection, function: str, n: int, done: list[Lease] | None = None, worker: str = "w"
) -> list[Lease]:
    """Returns the leases to settle. settle_and_claim first acks those in `done`."""
    ids, tokens = map(list, zip(*done, strict=True)) if done else (None, None)
    params = {"function": function, "worker": worker, "n": n, "ids": ids, "tokens": tokens}
    leases = conn.execute(CLAIMS[function], params).fetchall()
    return [] if function == "pop" else leases


def consume(conn: Connection, rng: Random) -> None:
    function = rng.choice(list(CLAIMS))
    leases: list[Lease] = []
    for _ in range(3 if function == "settle_and_claim" else 1):
        rollback = rng.random() < 0.1
        with conn.transaction(force_rollback=rollback):
            claimed = claim(conn, function, rng.choice([1, 2, 10]), leases, f"w{rng.randrange(99)}")
            maybe_sleep(rng, 0.2, 0.02)
        leases = leases if rollback else claimed
    time.sleep(rng.uniform(0, 0.02))
    for job_id, token in leases:
        if call := rng.choices(list(SETTLEMENTS), list(SETTLEMENTS.values()))[0]:
            with conn.transaction():
                conn.execute(
                    f"insert into settled values (%(id)s, %(token)s, pgq_sql.{call})",
                    {"id": job_id, "token": token},
                )
                maybe_sleep(rng, 0.1, 0.02)


def control(
    conn: Connection, function: str, key: str | None, hold: float = 0, **arguments: Any
) -> None:
    """Calls a control function in a transaction that stays open for `hold` seconds."""
    params = dict.fromkeys(("duration", "slots", "rate", "interval")) | arguments
    options = {"group_rate_limit": params["rate"], "group_rate_interval": f"{params['interval']} s"}
    with conn.transaction():
        record = "insert into changed (function, group_key, arguments) values (%s, %s, %s)"
        change = scalar(conn, f"{record} returning id", function, key, Jsonb(params))
        conn.execute(
            f"select pgq_sql.{function}({CONTROLS[function]})",
            params | {"key": key, "options": json.dumps(options)},
        )
        time.sleep(hold)
    conn.execute("update changed set committed = clock_timestamp() where id = %s", [change])


def administer(conn: Connection, rng: Random) -> None:
    """Only one may run, because the checks assume that changes do not overlap."""
    time.sleep(rng.uniform(0, 0.15))
    key, tenant = random_group(rng)
    hold = rng.choice([0, 0, 0.05])
    stopped = conn.execute(STOPPED).fetchall()
    choice = rng.random()
    if stopped and rng.random() < 0.4:
        function, key = rng.choice(stopped)
        control(conn, function, key, hold)
    elif choice < 0.4:
        control(conn, "pause_group", key, hold, duration=rng.choice([None, 0.05, 0.3]))
    elif choice < 0.5:
        control(conn, "resume_group", key, hold)
    elif choice < 0.9:
        rate, interval = rng.choice(
            [(None, None), (1, 0.05), (3, 0.2), (10, 0.3), (2, HOUR), (UNLIMITED, None)]
        )
        slots = rng.choice([None, 1, 2, UNLIMITED]) if tenant >= 2 else None
        control(conn, "set_group_limits", key, hold, slots=slots, rate=rate, interval=interval)
    else:
        rate, interval = rng.choice([(None, 1), (2, 0.1), (5, 0.2)])
        control(conn, "alter_queue", None, hold, rate=rate, interval=interval)
