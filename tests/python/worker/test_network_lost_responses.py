"""Lost responses: a committed call counts once, and an uncommitted one is repeated."""

import asyncio
from contextlib import closing
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import (
    AsyncClient,
    Client,
    DeadLetter,
    Enqueued,
    Retry,
    Snooze,
)
from support.postgres.servers import wait_until
from support.worker.proxied_worker import (
    WAIT_TIMEOUT,
    Work,
    all_done,
    async_in_lab,
    both,
    effects,
    running_worker,
)
from support.worker.workers import SECOND, states

QUEUE_OPTIONS = {"visibility_timeout": 60 * SECOND, "max_attempts": 3}

either_way = pytest.mark.parametrize("executed", [True, False])


def raise_on_first_attempt(error):
    def act(job):
        if job.attempt == 1:
            raise error

    return act


class TestSettlements:
    """Settlements other than ack, which `test_network` covers."""

    @async_in_lab
    @either_way
    @pytest.mark.parametrize("error", [ValueError(), Retry()], ids=["error", "Retry"])
    def test_retry(self, client, conn, proxy, kind, error, executed):
        """A resent retry uses only one attempt."""
        # Without a delay, the call whose response is lost would claim the job again.
        client.enqueue("q", retry_delay=SECOND / 2)
        trap = proxy.trap("actions =>", executed=executed)
        work = Work(act=raise_on_first_attempt(error))
        with running_worker(kind, proxy.dsn, work) as worker:
            trap.wait()
            worker.wait(acked=1)
        assert [job.attempt for job in work.jobs] == [1, 2]
        report = worker.report
        assert (report.claimed, report.retried, report.acked, report.lost) == (2, 1, 1, 0)
        all_done(conn)

    @async_in_lab
    @either_way
    def test_last_retry(self, client, conn, proxy, kind, executed):
        """A resent retry on the last attempt counts as dead."""
        client.enqueue("q", max_attempts=1)
        trap = proxy.trap("actions =>", executed=executed)
        with running_worker(
            kind, proxy.dsn, Work(act=raise_on_first_attempt(ValueError("no")))
        ) as worker:
            trap.wait()
            worker.wait(dead=1)
        report = worker.report
        assert (report.claimed, report.retried, report.lost) == (1, 0, 0)
        assert conn.execute("select reason from pgq_sql.dead_jobs").fetchall() == [
            ("max attempts exceeded",)
        ]

    @async_in_lab
    @either_way
    def test_dead_letter(self, client, conn, proxy, kind, executed):
        client.enqueue("q")
        trap = proxy.trap("actions =>", executed=executed)
        with running_worker(
            kind, proxy.dsn, Work(act=raise_on_first_attempt(DeadLetter("no")))
        ) as worker:
            trap.wait()
            worker.wait(dead=1)
        assert (worker.report.claimed, worker.report.lost) == (1, 0)
        rows = conn.execute("select error from pgq_sql.dead_jobs").fetchall()
        assert rows == [("no",)]

    @async_in_lab
    @either_way
    def test_snooze(self, client, conn, proxy, kind, executed):
        client.enqueue("q")
        trap = proxy.trap("actions =>", executed=executed)
        with running_worker(
            kind, proxy.dsn, Work(act=raise_on_first_attempt(Snooze(timedelta(hours=1))))
        ) as worker:
            trap.wait()
            worker.wait(released=1)
        assert (worker.report.claimed, worker.report.lost) == (1, 0)
        assert states(conn) == [("scheduled", 0)]


class TestTransaction:
    """`job.transaction()`: business effect and ack commit together."""

    @both
    def test_commit_response_lost(self, client, conn, proxy, kind):
        """The job has one effect and does not run again."""
        client.enqueue_many("q", list(range(3)))
        trap = proxy.trap("COMMIT; RESET", executed=True, times=3)
        work = Work(transaction=True)
        with running_worker(kind, proxy.dsn, work) as worker:
            for _ in range(3):
                trap.wait()
            all_done(conn)
            wait_until(lambda: worker.report.acked + worker.report.lost == 3, WAIT_TIMEOUT)
        assert (worker.report.claimed, worker.report.retried) == (3, 0)
        assert set(work.runs.values()) == {1}
        assert sorted(effects(conn).values()) == [1, 1, 1]

    @both
    @pytest.mark.parametrize(
        "text", ["require_lease", "insert into effects", ".ack(", "COMMIT; RESET"]
    )
    def test_connection_lost_before_commit(self, client, conn, proxy, kind, text):
        """The effect and the ack are rolled back, and the job runs again."""
        client.enqueue_many("q", list(range(3)))
        trap = proxy.trap(text, executed=False, times=2)
        work = Work(transaction=True)
        with running_worker(kind, proxy.dsn, work) as worker:
            trap.wait()
            trap.wait()
            worker.wait(acked=3)
        report = worker.report
        assert (report.claimed, report.retried, report.lost) == (5, 2, 0)
        assert sorted(effects(conn).values()) == [1, 1, 1]
        all_done(conn)


def produce(kind, dsn, count, **options):
    """Call enqueue `count` times, and return each result or connection error."""

    async def produce_async():
        results = []
        async with AsyncClient(dsn) as client:
            for number in range(count):
                try:
                    results.append(await client.enqueue("q", number, **options))
                except psycopg.OperationalError as error:
                    results.append(error)
        return results

    if kind == "async":
        return asyncio.run(produce_async())
    results = []
    with Client(dsn) as client:
        for number in range(count):
            try:
                results.append(client.enqueue("q", number, **options))
            except psycopg.OperationalError as error:
                results.append(error)
    return results


@pytest.mark.usefixtures("client")
class TestEnqueue:
    @both
    @either_way
    def test_without_a_dedup_key(self, conn, proxy, kind, executed):
        """The caller gets a connection error, and the next call reconnects."""
        proxy.trap(".enqueue(", executed=executed)
        first, second = produce(kind, proxy.dsn, 2)
        assert isinstance(first, psycopg.OperationalError)
        assert isinstance(second, Enqueued)
        assert len(states(conn)) == (2 if executed else 1)

    @both
    @either_way
    def test_with_a_dedup_key(self, conn, proxy, kind, executed):
        """A dedup key makes it safe to repeat the call."""
        proxy.trap(".enqueue(", executed=executed)
        first, second = produce(kind, proxy.dsn, 2, dedup_key="k")
        assert isinstance(first, psycopg.OperationalError)
        assert isinstance(second, Enqueued)
        assert second.outcome == ("existing" if executed else "inserted")
        assert len(states(conn)) == 1

    @either_way
    def test_in_the_callers_transaction(self, client, conn, proxy, executed):
        """The application's row and the job commit atomically."""
        trap = proxy.trap("COMMIT", executed=executed)
        with closing(psycopg.connect(proxy.dsn)) as mine:
            mine.execute("insert into effects values (0)")
            client.enqueue("q", conn=mine)
            with pytest.raises(psycopg.OperationalError):
                mine.commit()
        trap.wait()
        expected = 1 if executed else 0
        assert len(states(conn)) == expected
        assert len(effects(conn)) == expected
