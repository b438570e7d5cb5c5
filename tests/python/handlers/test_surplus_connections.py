"""A worker closes the connections that its handlers have stopped using."""

import threading
from functools import partial
from types import SimpleNamespace

import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import Client, Worker
from pgq_sql._db import _surplus
from pgq_sql.client._async import connections as async_connections
from pgq_sql.client._sync import connections
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.mode_tasks import async_task, task
from support.worker.modes import Mode
from support.worker.workers import WAIT_TIMEOUT, running

pytestmark = pytest.mark.fresh

BURST = 4
MAX_IDLE = 0.02
WRITE = "insert into sessions select pg_backend_pid() from pg_advisory_xact_lock_shared(1)"
BLOCKED = (
    "select count(*) from pg_stat_activity where pg_backend_pid() = any(pg_blocking_pids(pid))"
)
OPENED = "select count(distinct n) from sessions"
OPEN = "select count(*) from pg_stat_activity where pid in (select n from sessions)"


@pytest.fixture(autouse=True)
def sessions(conn):
    conn.execute("create table sessions (n integer)")


@pytest.fixture
def clock(monkeypatch):
    """Connections age only when the test raises `clock.now`."""
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    for module in (_surplus, connections, async_connections):
        monkeypatch.setattr(module, "time", clock)
    monkeypatch.setattr(_surplus, "MAX_IDLE", MAX_IDLE)
    return clock


def write(job, _value):
    with job.transaction() as conn:
        conn.execute(WRITE)


async def async_write(job, _value):
    async with job.transaction() as conn:
        await conn.execute(WRITE)


def run_together(worker, conn, enqueue, count):
    """Run jobs whose transactions are all open at the same time."""
    expected = worker.report.acked + count
    conn.execute("select pg_advisory_lock(1)")
    for _ in range(count):
        enqueue()
    wait_until(lambda: scalar(conn, BLOCKED) == count, WAIT_TIMEOUT)
    conn.execute("select pg_advisory_unlock(1)")
    wait_until(lambda: worker.report.acked == expected, WAIT_TIMEOUT)


@pytest.fixture
def is_watching():
    """Returns whether a thread of this test waits to close connections."""
    before = set(threading.enumerate())
    return lambda: any(one.name == "pgq-surplus" for one in set(threading.enumerate()) - before)


@pytest.mark.parametrize("function", [write, async_write])
@pytest.mark.parametrize("runner", ["threads", "loop"])
def test_connections_follow_the_load(client, conn, clock, is_watching, runner, function):
    # Mode.enqueue would bind the tasks again, which gives them other connections.
    chosen = task if function is write else async_task
    enqueue = partial(chosen.enqueue, f"{__name__}:{function.__name__}", None)

    def run(count):
        clock.now += 0.6 * MAX_IDLE
        run_together(worker, conn, enqueue, count)

    with Mode(runner, typed=True).running(client, concurrency=BURST) as worker:
        for count in (BURST, BURST, BURST, 2, 2):
            run(count)
        wait_until(lambda: scalar(conn, OPEN) == 2, WAIT_TIMEOUT)

        clock.now += 2 * MAX_IDLE
        wait_until(lambda: scalar(conn, OPEN) == 1 and not is_watching(), WAIT_TIMEOUT)
        run(1)
        assert scalar(conn, OPENED) == BURST
        assert not is_watching()

        run(BURST)
        clock.now += 2 * MAX_IDLE
        wait_until(lambda: scalar(conn, OPEN) == 1, WAIT_TIMEOUT)
        run(2)

    client.close()
    wait_until(lambda: scalar(conn, OPEN) == 0 and not is_watching())


def test_a_stopped_worker_leaves_no_thread(client, conn, is_watching):
    worker = Worker(client, {"q": lambda job: write(job, None)})
    with running(worker):
        run_together(worker, conn, lambda: client.enqueue("q"), BURST)
        assert is_watching()
    wait_until(lambda: scalar(conn, OPEN) == 0 and not is_watching())


def test_the_pool_of_an_application_keeps_its_connections(
    client, conn, database, clock, is_watching
):
    with ConnectionPool(database, min_size=BURST) as pool:
        worker = Worker(Client(pool), {"q": lambda job: write(job, None)})
        with running(worker):
            for _ in range(2):
                run_together(worker, conn, lambda: client.enqueue("q"), BURST)
                assert not is_watching()
                clock.now += 2 * MAX_IDLE
        assert scalar(conn, OPEN) == scalar(conn, OPENED) == BURST
