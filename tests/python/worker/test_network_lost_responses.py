"""Answers that the network swallows: what was carried out counts once, what was not is redone."""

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
from support.proxied_worker import PATIENCE, Work, all_done, async_in_lab, at_work, both, effects
from support.servers import wait_until
from support.workers import SECOND, states

QUEUE_OPTIONS = {"visibility_timeout": 60 * SECOND, "max_attempts": 3}

either_way = pytest.mark.parametrize("carried_out", [True, False])


def first_run(error):
    def act(job):
        if job.attempt == 1:
            raise error

    return act


class TestEnds:
    """The other ends of a run than an ack; `test_network` has that."""

    @async_in_lab
    @either_way
    @pytest.mark.parametrize("error", [ValueError(), Retry()], ids=["error", "Retry"])
    def test_retry(self, client, conn, proxy, kind, error, carried_out):
        """It costs one attempt, not two."""
        client.enqueue("q")
        trap = proxy.trap("retry_many", carried_out=carried_out)
        work = Work(act=first_run(error))
        with at_work(kind, proxy.dsn, work) as worker:
            trap.wait()
            worker.wait(acked=1)
        assert [job.attempt for job in work.jobs] == [1, 2]
        report = worker.report
        assert (report.claimed, report.retried, report.acked, report.lost) == (2, 1, 1, 0)
        all_done(conn)

    @async_in_lab
    @either_way
    def test_last_retry(self, client, conn, proxy, kind, carried_out):
        """After it the job is dead, and counted as such."""
        client.enqueue("q", max_attempts=1)
        trap = proxy.trap("retry_many", carried_out=carried_out)
        with at_work(kind, proxy.dsn, Work(act=first_run(ValueError("no")))) as worker:
            trap.wait()
            worker.wait(dead=1)
        report = worker.report
        assert (report.claimed, report.retried, report.lost) == (1, 0, 0)
        assert conn.execute("select reason from pgq_sql.dead_jobs").fetchall() == [
            ("max attempts exceeded",)
        ]

    @async_in_lab
    @either_way
    def test_dead_letter(self, client, conn, proxy, kind, carried_out):
        client.enqueue("q")
        trap = proxy.trap("dead_letter_many", carried_out=carried_out)
        with at_work(kind, proxy.dsn, Work(act=first_run(DeadLetter("no")))) as worker:
            trap.wait()
            worker.wait(dead=1)
        assert (worker.report.claimed, worker.report.lost) == (1, 0)
        rows = conn.execute("select error from pgq_sql.dead_jobs").fetchall()
        assert rows == [("no",)]

    @async_in_lab
    @either_way
    def test_snooze(self, client, conn, proxy, kind, carried_out):
        client.enqueue("q")
        trap = proxy.trap("release_many", carried_out=carried_out)
        with at_work(kind, proxy.dsn, Work(act=first_run(Snooze(timedelta(hours=1))))) as worker:
            trap.wait()
            worker.wait(released=1)
        assert (worker.report.claimed, worker.report.lost) == (1, 0)
        assert states(conn) == [("scheduled", 0)]


class TestTransaction:
    """`job.transaction()`: business effect and ack commit together."""

    @both
    def test_the_commit_was_carried_out(self, client, conn, proxy, kind):
        """The effect is there once, the job is gone, and nothing runs again."""
        client.enqueue_many("q", list(range(3)))
        trap = proxy.trap("COMMIT", carried_out=True, times=3)
        work = Work(transaction=True)
        with at_work(kind, proxy.dsn, work) as worker:
            for _ in range(3):
                trap.wait()
            all_done(conn)
            wait_until(lambda: worker.report.acked + worker.report.lost == 3, PATIENCE)
        assert (worker.report.claimed, worker.report.retried) == (3, 0)
        assert set(work.runs.values()) == {1}
        assert sorted(effects(conn).values()) == [1, 1, 1]

    @both
    @pytest.mark.parametrize("text", ["require_lease", "insert into effects", ".ack(", "COMMIT"])
    def test_the_commit_did_not_come_through(self, client, conn, proxy, kind, text):
        """Neither effect nor ack: the job runs again."""
        client.enqueue_many("q", list(range(3)))
        trap = proxy.trap(text, carried_out=False, times=2)
        work = Work(transaction=True)
        with at_work(kind, proxy.dsn, work) as worker:
            trap.wait()
            trap.wait()
            worker.wait(acked=3)
        report = worker.report
        assert (report.claimed, report.retried, report.lost) == (5, 2, 0)
        assert sorted(effects(conn).values()) == [1, 1, 1]
        all_done(conn)


def produce(kind, dsn, count, **options):
    """Enqueue some jobs, each by a call of its own; what was answered, or raised."""

    async def produce_async():
        answers = []
        async with AsyncClient(dsn) as client:
            for number in range(count):
                try:
                    answers.append(await client.enqueue("q", number, **options))
                except psycopg.OperationalError as error:
                    answers.append(error)
        return answers

    if kind == "async":
        return asyncio.run(produce_async())
    answers = []
    with Client(dsn) as client:
        for number in range(count):
            try:
                answers.append(client.enqueue("q", number, **options))
            except psycopg.OperationalError as error:
                answers.append(error)
    return answers


@pytest.mark.usefixtures("client")
class TestEnqueue:
    @both
    @either_way
    def test_alone(self, conn, proxy, kind, carried_out):
        """The caller learns that nothing is known; the next call has a new connection."""
        proxy.trap(".enqueue(", carried_out=carried_out)
        first, second = produce(kind, proxy.dsn, 2)
        assert isinstance(first, psycopg.OperationalError)
        assert isinstance(second, Enqueued)
        assert len(states(conn)) == (2 if carried_out else 1)

    @both
    @either_way
    def test_with_a_dedup_key(self, conn, proxy, kind, carried_out):
        """With a key the call can be made again, whatever became of the first."""
        proxy.trap(".enqueue(", carried_out=carried_out)
        first, second = produce(kind, proxy.dsn, 2, dedup_key="k")
        assert isinstance(first, psycopg.OperationalError)
        assert isinstance(second, Enqueued)
        assert second.outcome == ("existing" if carried_out else "inserted")
        assert len(states(conn)) == 1

    @either_way
    def test_in_the_callers_transaction(self, client, conn, proxy, carried_out):
        """Business row and job are both there, or both not."""
        trap = proxy.trap("COMMIT", carried_out=carried_out)
        with closing(psycopg.connect(proxy.dsn)) as mine:
            mine.execute("insert into effects values (0)")
            client.enqueue("q", conn=mine)
            with pytest.raises(psycopg.OperationalError):
                mine.commit()
        trap.wait()
        there = 1 if carried_out else 0
        assert len(states(conn)) == there
        assert len(effects(conn)) == there
