"""The round trips of a client's calls, each of which costs the delay of the network."""

import asyncio
import tracemalloc

import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks
from support.postgres.round_trips import RoundTrips


@pytest.fixture
def trips(client, database):
    with RoundTrips(database) as trips:
        yield trips


@pytest.fixture
def counted(trips):
    """A client whose connection is already open."""
    with Client(trips.dsn) as client:
        client.schema_version()
        trips.clear()
        yield client


def test_enqueue_claim_and_ack_take_one_each(counted, trips):
    counted.enqueue("q", 1)
    counted.enqueue_many("q", list(range(100)))
    (job,) = counted.claim("q", "w")
    assert counted.ack(job.job_id, job.token) == "acked"
    assert trips.total == 4, str(trips)


def test_an_async_client_takes_as_many(trips):
    async def run():
        async with AsyncClient(trips.dsn) as client:
            await client.schema_version()
            trips.clear()
            await client.enqueue("q", 1)
            (job,) = await client.claim("q", "w")
            await client.ack(job.job_id, job.token)

    asyncio.run(run())
    assert trips.total == 3, str(trips)


def test_the_enqueue_of_a_task_takes_one(counted, trips):
    @Tasks(counted).task(queue="q")
    def greet() -> None: ...

    greet.enqueue()
    assert trips.total == 1, str(trips)


def test_an_enqueue_adds_one_to_the_callers_transaction(counted, trips, connect):
    with connect(trips.dsn) as conn, conn.transaction():
        trips.clear()
        counted.enqueue("q", 1, conn=conn)
        assert trips.total == 1, str(trips)


@pytest.mark.parametrize(("kwargs", "expected"), [({}, 3), ({"autocommit": True}, 1)])
def test_an_enqueue_through_a_pool(trips, kwargs, expected):
    with ConnectionPool(trips.dsn, min_size=1, kwargs=kwargs) as pool, Client(pool) as client:
        client.enqueue("q", 1)
        trips.clear()
        client.enqueue("q", 2)
        assert trips.total == expected, str(trips)


def test_an_export_fetches_many_short_lines_at_once(client, counted, trips, conn):
    client.enqueue_many("q", ["x" * 20_000 if n % 500 == 0 else n for n in range(2500)])
    assert list(counted.export_jobs()) == list(client.export_jobs(conn=conn))
    assert trips.total <= 10, str(trips)


def test_an_export_holds_few_long_lines_even_after_short_ones(client, conn):
    conn.execute("""
        create or replace function pgq_sql.export_jobs(
          queues text[] default null, options jsonb default '{}')
        returns setof text language sql as $$
          select repeat('x', case when n > 3000 then 1000000 else 1 end)
          from generate_series(1, 3060) n $$""")
    tracemalloc.start()
    try:
        assert sum(map(len, client.export_jobs())) == 60_003_000
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 40_000_000  # two fetches
