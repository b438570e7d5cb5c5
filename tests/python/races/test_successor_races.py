"""Concurrent producers and failing consumers never run an older payload after a newer one."""

import random
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from support.postgres.sql import scalar

KEYS = 3
REQUEST = """
with saved as (update document set version = version + 1 where id = %s returning *)
select pgq_sql.enqueue('q', jsonb_build_array(id, version), dedup_key => id::text,
  dedup_mode => 'replace', group_key => %s)
from saved"""
CLAIM = "select job_id, token, payload from pgq_sql.claim('q', 'w')"


@pytest.mark.parametrize("requests", [100, pytest.param(2000, marks=pytest.mark.lab)])
@pytest.mark.parametrize("group_key", [None, "g"])
def test_the_latest_payload_runs_last(conn, connect, group_key, requests):
    conn.execute(
        "select pgq_sql.create_queue('q', max_attempts => 1000, retry_delay => '0',"
        " group_limit => 2, visibility_timeout => '1 h')"
    )
    conn.execute("create table document (id integer primary key, version integer)")
    conn.execute("insert into document select generate_series(1, %s), 0", [KEYS])
    produced = Event()
    events = {key: [] for key in range(1, KEYS + 1)}

    def produce(session, chance):
        for _ in range(requests):
            with session.transaction(force_rollback=chance.random() < 0.1):
                session.execute(REQUEST, [chance.randint(1, KEYS), group_key])
                session.execute("select pg_sleep(%s)", [chance.random() / 200])

    def consume(session, chance):
        while not produced.is_set() or scalar(session, "select count(*) from pgq_sql.jobs"):
            for job_id, token, (key, version) in session.execute(CLAIM).fetchall():
                action = chance.choice(["ack", "retry", "release"])
                events[key].append((version, "start"))
                session.execute("select pg_sleep(%s)", [chance.random() / 100])
                events[key].append((version, action))
                session.execute(f"select pgq_sql.{action}(%s, %s)", [job_id, token])

    with ThreadPoolExecutor(5) as pool:
        producers = [pool.submit(produce, connect(), random.Random(n)) for n in range(2)]
        consumers = [pool.submit(consume, connect(), random.Random(n)) for n in range(3)]
        try:
            for producer in producers:
                producer.result()
        finally:
            produced.set()
        for consumer in consumers:
            consumer.result()

    for key, latest in conn.execute("select id, version from document"):
        versions = [version for version, _ in events[key]]
        assert versions == sorted(versions)
        assert {what for _, what in events[key][::2]} == {"start"}
        assert events[key][-1] == (latest, "ack")
