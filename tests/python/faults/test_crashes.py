"""A server that crashes or restarts keeps exactly the committed work, and clients reconnect.

`make lab ARGS=crashes` and `make lab ARGS=mixed` are the long forms.
"""

import asyncio
from contextlib import ExitStack, closing

import psycopg
import pytest
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from harness.load.actors import create_queue, rows
from harness.load.crashes import KINDS, Crashes, crash
from harness.load.mixed import MixedLoad
from pgq_sql import AsyncClient, Client
from support.fixtures import dbname_of


@pytest.mark.parametrize("kind", KINDS)
def test_recovery_keeps_exactly_the_committed_work(private, private_database, kind):
    with Client(private_database) as client, closing(psycopg.connect(private_database)) as conn:
        create_queue(conn, "q", lease=600)
        conn.execute("create table effect (payload text)")
        conn.commit()
        client.enqueue_many("q", ["acked", "running", "ready"])
        acked, running = client.claim("q", "w", 2)
        conn.execute("insert into effect values ('acked')")
        client.ack(acked.job_id, acked.token, conn=conn)
        conn.commit()
        conn.execute("insert into effect values ('running')")
        client.ack(running.job_id, running.token, conn=conn)
        client.enqueue("q", "uncommitted", conn=conn)
        # This commit also flushes the WAL of the open transaction.
        client.enqueue("q", "last")

        crash(private.node, kind, conn.info.backend_pid)
    private.node.start()

    with Client(private_database) as client, psycopg.connect(private_database) as conn:
        assert rows(conn, "select payload from effect") == [("acked",)]
        assert [job.payload for job in client.claim("q", "w", 10)] == ["ready", "last"]
        assert client.ack(acked.job_id, acked.token) == "gone"
        assert client.ack(running.job_id, running.token) == "acked"


@pytest.mark.parametrize("mode", ["fast", "immediate"])
def test_at_most_one_call_fails_after_a_restart(private, private_database, mode):
    with (
        Client(private_database) as direct,
        ConnectionPool(private_database, min_size=4, open=True) as pool,
    ):
        pool.wait()
        direct.create_queue("q")
        # A client keeps as many idle connections as it has used at the same time.
        with ExitStack() as stack:
            for _ in range(4):
                stack.enter_context(direct._database.borrow())

        private.restart(mode)

        for client in (direct, Client(pool)):
            failures = 0
            for _ in range(20):
                try:
                    client.enqueue("q")
                except psycopg.OperationalError:
                    failures += 1
            assert failures <= 1
            assert client.claim("q", "w", 30)


def test_at_most_one_async_call_fails_after_a_restart(private, private_database):
    async def count_failures():
        async with AsyncConnectionPool(private_database, min_size=4, open=False) as pool:
            await pool.wait()
            client = AsyncClient(pool)
            await client.create_queue("q")
            await asyncio.to_thread(private.restart, "fast")
            results = []
            for _ in range(10):
                results += await asyncio.gather(client.enqueue("q"), return_exceptions=True)
            return sum(isinstance(result, Exception) for result in results)

    assert asyncio.run(count_failures()) <= 1


@pytest.mark.lab
def test_crashes_under_load(private, private_database):
    run = Crashes(private, private_database, seed=1)

    run.run(len(KINDS))

    assert not any(run.violations.values()), run.violations
    assert run.crashes == dict.fromkeys(KINDS, 1)
    assert len(run.ledger.acked) >= 150
    assert private.node.amcheck(dbname_of(private_database)) == []


@pytest.mark.lab
def test_a_crash_under_a_mixed_load(private, private_database):
    totals = MixedLoad(private, private_database, seed=1, duration=8).run(crashes=1)

    assert totals.jobs > 1000
    assert totals.unrecorded > 3, "the schedule enqueued too few jobs"
    assert totals.lost == totals.duplicated == totals.dead == 0


@pytest.mark.lab
def test_amcheck_detects_a_corrupt_index(private):
    with private.server.database() as name:
        with private.server.admin(name) as admin:
            define = "create or replace function sort_key(integer) returns integer immutable"
            admin.execute(f"{define} return $1")
            admin.execute("create table t as select generate_series(1, 9) n")
            admin.execute("create index on t (sort_key(n))")
            admin.execute(f"{define} return -$1")
        assert private.node.amcheck(name)
