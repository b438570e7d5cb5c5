"""Steps and waits in handlers."""

import asyncio
import enum
import logging
import math
import threading
from collections import OrderedDict
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest
import sqlalchemy
from psycopg import Connection
from pydantic import BaseModel
from sqlalchemy.orm import Session

from pgq_sql import (
    BatchConsumer,
    Client,
    Consumer,
    InvalidArgument,
    InvalidState,
    JobWaiting,
    LeaseLost,
    LimitExceeded,
    PayloadTooLarge,
    Retry,
    SignalTimeout,
    Worker,
)
from pgq_sql.metrics import timed
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import drain
from pgq_sql.tracing import traced
from pgq_sql.worker._core._exchange import Exchange
from pgq_sql.worker._core._leases import Leases
from pgq_sql.worker._steps._step_calls import StepCalls
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.schema.consumers import run_async
from support.worker.workers import SECOND, WAIT_TIMEOUT, messages, running, states, steal

QUEUE_OPTIONS = {"max_attempts": 3, "keep_done": 600 * SECOND}


@pytest.fixture
def job_id(client):
    return client.enqueue("q").job_id


def record(conn, n):
    conn.execute("insert into effects values (%s)", [n])
    return n


def order(job):
    first = job.transactional_step("first", lambda conn: record(conn, 1))
    job.set_progress("half")
    try:
        approval = job.wait_for("approved")
    except Exception:
        approval = "swallowed"
    job.sleep("nap", timedelta(0))
    return [first, approval, job.step("last", lambda: job.attempt)]


async def async_order(job):
    async def write(conn):
        await conn.execute("insert into effects values (1)")
        return 1

    first = await job.transactional_step("first", write)
    job.set_progress("half")
    try:
        approval = await job.wait_for("approved")
    except Exception:
        approval = "swallowed"
    await job.sleep("nap", timedelta(0))
    return [first, approval, await job.step("last", lambda: job.attempt)]


def effects(conn):
    return [n for (n,) in conn.execute("select n from effects order by n")]


def run(client, handler):
    return drain(client, {"q": handler}, reraise=True)


def only_run(client, handler):
    (one,) = drain(client, {"q": handler}, limit=1).runs
    return one


@pytest.mark.parametrize("kind", ["threads", "coroutines", "drain"])
def test_a_job_resumes_after_its_wait(client, database, conn, job_id, caplog, kind):
    def work():
        if kind == "drain":
            return [one.outcome for one in run(client, order).runs]
        if kind == "coroutines":
            report = run_async(database, {"q": timed(traced(async_order))})
        else:
            report = Worker(client, {"q": timed(traced(order))}).run(until_idle=True)
        return ["waiting"] * report.released + ["acked"] * report.acked + ["lost"] * report.lost

    assert work() == ["waiting"]
    assert states(conn) == [("scheduled", 0)]
    assert client.get_progress(job_id) == "half"
    client.signal(job_id, "approved", {"by": "ann"})
    assert work() == ["acked"]
    assert scalar(conn, "select result from pgq_sql.done_jobs") == [1, {"by": "ann"}, 1]
    assert effects(conn) == [1]
    assert messages(caplog.records, logging.WARNING) == []


@dataclass
class Charge:
    at: datetime
    parts: tuple[int, ...]


class Approval(BaseModel):
    by: str


class Colour(enum.StrEnum):
    RED = "red"


NOW = datetime(2030, 1, 2, tzinfo=UTC)


@pytest.mark.usefixtures("job_id")
class TestValues:
    @pytest.mark.parametrize(
        ("value", "annotation"),
        [
            (None, None),
            ({"long key": [1.0, 1e23, 10**30], "a": "é"}, None),
            ((1, "a"), tuple[int, str]),
            ({1: NOW}, dict[int, datetime]),
            (Charge(NOW, (1,)), Charge),
            (Approval(by="ann"), Approval | None),
            (Colour.RED, Colour),
        ],
    )
    def test_a_replay_returns_the_same(self, client, value, annotation):
        seen, calls = [], []

        def handle(job):
            seen.append(job.step("a", lambda: calls.append(1) or value, type=annotation))
            if job.attempt == 1:
                raise Retry

        run(client, handle)
        assert (seen, calls) == ([value, value], [1])
        assert repr(seen[0]) == repr(seen[1])
        assert type(seen[0]) is type(value)

    @pytest.mark.parametrize(
        "value", [(1,), {1: 2}, NOW, Charge(NOW, ()), [Colour.RED], OrderedDict(), float("nan")]
    )
    def test_a_value_that_would_change_dead_letters_the_job(self, client, value):
        one = only_run(client, lambda job: job.step("charge", lambda: value))
        assert one.outcome == "dead"
        assert "step 'charge': $" in one.error

    def test_a_large_value_names_its_step(self, client):
        one = only_run(client, lambda job: job.step("big", lambda: "x" * 2**20))
        assert (one.outcome, type(one.exception)) == ("dead", PayloadTooLarge)
        assert "'big'" in one.error

    def test_a_signal_is_converted(self, client, job_id):
        client.signal(job_id, "ok", {"by": "ann"})
        client.signal(job_id, "bad", 1)

        def handle(job):
            assert job.wait_for("first", signal="ok", type=Approval) == Approval(by="ann")
            job.wait_for("bad", type=Approval)

        with pytest.raises(InvalidArgument, match="wait 'bad'"):
            run(client, handle)


def in_job_transaction(job):
    with job.transaction():
        job.wait_for("a")


def ack_in_step(job):
    def write(_):
        with job.transaction():
            pass

    job.transactional_step("a", write)


def after_ack(job):
    with job.transaction():
        pass
    job.step("a", pytest.fail)


@pytest.mark.usefixtures("job_id")
@pytest.mark.parametrize(
    ("handler", "error", "message"),
    [
        (lambda job: [job.step("a", int), job.step("a", int)], InvalidState, "already used"),
        (lambda job: [job.step("a", int), job.wait_for("a")], InvalidState, "already used"),
        (lambda job: job.step("a", lambda: job.wait_for("b")), InvalidState, "inside step 'a'"),
        (
            lambda job: job.transactional_step("a", lambda _: job.step("b", int)),
            InvalidState,
            "inside the transaction of step 'a'",
        ),
        (in_job_transaction, InvalidState, "inside job.transaction"),
        (ack_in_step, InvalidState, "cannot run during step 'a'"),
        (after_ack, InvalidState, "after the job's ack"),
        (BatchConsumer(lambda jobs: jobs[0].wait_for("a"), size=2), InvalidState, "batch handler"),
        (lambda job: job.step("é" * 101, pytest.fail), InvalidArgument, "1 to 200 bytes"),
        (lambda job: job.step("a", 1), TypeError, "fn must be a function"),
        (lambda job: job.step("a", lambda: asyncio.sleep(0)), TypeError, "returned a coroutine"),
        (lambda job: job.sleep("a", 5), TypeError, "duration must be timedelta"),
        (lambda job: job.wait_for("a", -SECOND), ValueError, "timeout must be from 0"),
    ],
)
def test_misuse(client, handler, error, message):
    with pytest.raises(error, match=message):
        run(client, handler)


@pytest.mark.usefixtures("job_id")
@pytest.mark.parametrize(
    "handler",
    [
        lambda job: job.step("a" * 201, int),
        lambda job: job.wait_for("a", signal=""),
        lambda job: job.step("a", lambda: job.wait_for("b")),
        in_job_transaction,
    ],
)
def test_a_misuse_that_every_attempt_repeats_is_not_retried(client, handler):
    assert only_run(client, handler).outcome == "dead"


def test_too_many_steps(client, conn, job_id):
    def handle(job):
        query = "select pgq_sql.save_step(%s, %s, n::text) from generate_series(1, 1000) n"
        conn.execute(query, job.key)
        job.step("more", int)

    one = only_run(client, handle)
    assert (one.outcome, type(one.exception)) == ("dead", LimitExceeded)


def test_only_the_job_with_an_invalid_value_is_dead_lettered(client):
    client.enqueue_many("q", [0, 1, 0], retry_delay=600 * SECOND)

    def handle(jobs):
        jobs[1].step("a", tuple)

    report = Worker(client, {"q": BatchConsumer(handle, size=3)}).run(until_idle=True)
    assert (report.retried, report.dead) == (2, 1)


def test_a_drain_in_the_transaction_of_a_test(client, connect):
    own = connect(autocommit=False)
    job_id = client.enqueue("q", conn=own).job_id

    def handle(job):
        job.step("joined", lambda: record(own, 2), conn=own)
        return order(job)

    def work():
        return [one.outcome for one in drain(client, {"q": handle}, conn=own, reraise=True).runs]

    assert work() == ["waiting"]
    client.signal(job_id, "approved", conn=own)
    assert (work(), effects(own)) == (["acked"], [1, 2])


def test_an_uncaught_timeout_dead_letters_the_job(client, job_id):
    one = only_run(client, lambda job: job.wait_for("a", timedelta(0)))
    assert (one.outcome, type(one.exception)) == ("dead", SignalTimeout)


@pytest.mark.usefixtures("job_id")
class TestTransactions:
    def test_a_failed_step_rolls_back_and_can_be_repeated(self, client, conn):
        def handle(job):
            with suppress(ZeroDivisionError):
                job.transactional_step("a", lambda on: record(on, 1) / 0)
            job.transactional_step("a", lambda on: record(on, 2))
            assert states(conn) == [("running", 1)]

        run(client, handle)
        assert effects(conn) == [2]

    def test_a_lost_lease_rolls_back(self, client, conn):
        def handle(job):
            job.transactional_step("a", lambda on: [record(on, 1), steal(client, job)])

        one = only_run(client, handle)
        assert (one.outcome, type(one.exception), effects(conn)) == ("lost", LeaseLost, [])

    def test_the_first_write_wins(self, client, conn):
        def handle(job):
            def write(on):
                client.save_step(*job.key, "a", 7)
                return record(on, 1)

            assert job.transactional_step("a", write) == 7

        run(client, handle)
        assert effects(conn) == []

    def test_reads_in_a_step_need_no_second_connection(self, client):
        def handle(job):
            job.transactional_step("a", lambda _: [job.get_progress(), job.child_results()])

        worker = Worker(client, {"q": handle}, concurrency=1)
        with running(worker):
            wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)

    def test_a_name_is_used_while_its_transaction_is_open(self, client, connect):
        own = connect(autocommit=False)

        def handle(job):
            with own.transaction():
                with own.transaction(force_rollback=True):
                    job.step("a", int, conn=own)
                job.step("a", int, conn=own)
                with pytest.raises(InvalidState, match="already used"):
                    job.step("a", pytest.fail)

        run(client, handle)

    def test_the_callers_session(self, client, conn, database):
        engine = sqlalchemy.create_engine(
            "postgresql+psycopg://", creator=lambda: Connection.connect(database)
        )

        def handle(job):
            with Session(engine) as session:

                def write():
                    session.execute(sqlalchemy.text("insert into effects values (1)"))

                job.step("a", write, conn=session)
                if job.attempt == 1:
                    session.rollback()
                    job.step("a", write, conn=session)
                    with pytest.raises(InvalidState, match="transaction of a step is open"):
                        job.wait_for("b")
                    session.commit()
                    with pytest.raises(InvalidState, match="already used"):
                        job.step("a", write, conn=session)
                    job.sleep("b", timedelta(0))
                    raise Retry

        assert [one.outcome for one in run(client, handle).runs] == ["retried", "acked"]
        engine.dispose()
        assert effects(conn) == [1]

    def test_the_caller_must_keep_one_transaction(self, client, conn, connect):
        def handle(job):
            with pytest.raises(InvalidState, match="no open transaction"):
                job.step("a", pytest.fail, conn=conn)
            own = connect(autocommit=False)
            with pytest.raises(InvalidState, match="ended the transaction"):
                job.step("a", own.commit, conn=own)

        run(client, handle)

    def test_a_timeout_aborts_the_transaction(self, client, conn):
        def handle(job):
            job.transactional_step("a", lambda on: on.execute("select pg_sleep(60)"))

        # A cancel request misses a statement that starts just then, as one can on a busy machine.
        report = Worker(client, {"q": Consumer(handle, timeout=SECOND)}).run(until_idle=True)
        assert (report.retried, report.dead) == (2, 1)
        query = "select count(*) from pg_stat_activity where query = 'select pg_sleep(60)'"
        wait_until(lambda: scalar(conn, query) == 0, WAIT_TIMEOUT)


class TestWaits:
    def test_a_handler_that_swallows_the_wait(self, client, conn, caplog):
        client.enqueue("q")

        def handle(job):
            with suppress(JobWaiting):
                job.wait_for("a")
            with pytest.raises(JobWaiting):
                job.step("b", pytest.fail)
            with pytest.raises(JobWaiting), job.transaction():
                pass
            with pytest.raises(JobWaiting):
                job.ack(conn=conn)

        assert [one.outcome for one in run(client, handle).runs] == ["waiting"]
        assert states(conn) == [("scheduled", 0)]
        assert "caught JobWaiting" in messages(caplog.records, logging.WARNING)[0]

    def test_a_task_group_saves_its_steps_first(self, client, database, job_id, caplog):
        async def handle(job):
            async with asyncio.TaskGroup() as group:
                group.create_task(job.wait_for("a"))
                group.create_task(job.step("slow", lambda: asyncio.sleep(0.05, 1)))
                group.create_task(job.wait_for("b"))

        assert run_async(database, {"q": handle}).released == 1
        assert [one.outcome for one in client.get_steps(job_id)] == ["saved", "waiting", "waiting"]
        assert messages(caplog.records, logging.WARNING) == []

    def test_a_wait_does_not_outlive_a_failed_handler(self, client, database, conn, monkeypatch):
        client.enqueue("q", retry_delay=600 * SECOND)
        send, ended = Exchange._send, threading.Event()

        def delayed(self, settlements, *rest):
            assert not settlements or ended.wait(WAIT_TIMEOUT)
            send(self, settlements, *rest)

        async def handle(job):
            async def wait():
                try:
                    await job.wait_for("approved")
                finally:
                    ended.set()

            await asyncio.gather(job.step("ask", lambda: 1 / 0), wait())

        monkeypatch.setattr(Exchange, "_send", delayed)
        report = run_async(database, {"q": handle})
        assert (report.retried, report.released) == (1, 0)
        assert scalar(conn, "select count(*) from pgq_sql.job_step") == 0

    def test_clean_up_outlasts_the_lease_and_the_next_run(self, client, database, caplog):
        job_id = client.enqueue("q", visibility_timeout=SECOND).job_id
        events = []

        async def handle(job):
            try:
                events.append(await job.wait_for("a"))
            except JobWaiting:
                client.signal(job_id, "a", "resumed")
                await asyncio.sleep(1.2)
                events.append(job.lost.is_set())
                raise

        report = run_async(database, {"q": handle}, concurrency=2)
        assert (report.released, report.acked, report.lost) == (1, 1, 0)
        assert set(events) == {"resumed", False}
        assert messages(caplog.records, logging.WARNING) == []

    def test_a_renewal_is_rejected_before_the_wait_returns(self, client, monkeypatch, caplog):
        client.enqueue("q")
        call, renew, rejected = StepCalls.call, Leases._renew, threading.Event()

        def observed(self, jobs, lock_timeout):
            renew(self, jobs, lock_timeout)
            if jobs[0]._claim.no_renewal_before == math.inf:
                rejected.set()

        async def delayed(self, on, function, **arguments):
            rows = await call(self, on, function, **arguments)
            assert function != "wait_for" or rejected.wait(WAIT_TIMEOUT)
            return rows

        monkeypatch.setattr(Leases, "_renew", observed)
        monkeypatch.setattr(StepCalls, "call", delayed)
        worker = Worker(client, {"q": lambda job: job.wait_for("a")}, renew_interval=SECOND / 10)
        report = worker.run(until_idle=True)
        assert (report.released, report.lost) == (1, 0)
        assert messages(caplog.records, logging.WARNING) == []


@pytest.mark.parametrize("executed", [True, False])
@pytest.mark.parametrize("text", ["get_steps", "save_step", "COMMIT", "wait_for"])
def test_a_lost_connection(client, conn, proxy, job_id, text, executed):
    traps = []

    def handle(job):
        traps.append(proxy.trap(text, executed=executed))
        order(job)

    with Client(proxy.dsn) as proxied, running(worker := Worker(proxied, {"q": handle})):
        wait_until(lambda: worker.report.released, WAIT_TIMEOUT)
        traps[0].wait()
    assert (worker.report.claimed, worker.report.lost) == (1, 0)
    assert (states(conn), effects(conn)) == ([("scheduled", 0)], [1])


def test_tasks_of_both_kinds(client, database):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    def blocking() -> int:
        return current_job().step("a", lambda: 1) + current_job().wait_for("b", type=int)

    @tasks.task(queue="q")
    async def coroutine() -> int:
        job = async_current_job()
        return await job.step("a", lambda: asyncio.sleep(0, 1)) + await job.wait_for("b", type=int)

    def work():
        return run_async(database, tasks._handlers(True))

    handles = [blocking.enqueue(), coroutine.enqueue()]
    assert work().released == 2
    for handle in handles:
        client.signal(handle.job_id, "b", 2)
    assert work().acked == 2
    assert [handle.result() for handle in handles] == [3, 3]
