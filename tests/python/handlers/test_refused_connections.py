"""Handlers wait, and share the open connections, while the server refuses new ones."""

import time
from contextlib import suppress
from dataclasses import dataclass

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import AsyncRunningJob, BatchConsumer, Client, Consumer
from pgq_sql._db._waiting_borrowers import WaitingBorrowers
from pgq_sql.worker._job import _borrowing
from pgq_sql.worker._process import _refusals
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.handlers import (
    HOUR,
    NOTE,
    SECOND,
    WAIT_TIMEOUT,
    connect,
    every_worker,
    in_runners,
    note,
    notes,
    outcomes,
    resolved,
    transaction,
    until_noted,
    wait_for_note,
    write,
)

WARNING = "cannot open a further connection"
WAITS_FOR_SERVER = "cannot open a connection, so a handler waits"
PAUSES = "takes no job until it can connect"


async def handle(job):
    try:
        if job.payload == "step":
            await resolved(job.transactional_step("write", writer(job)))
        elif job.payload == "plain step":
            await resolved(job.step("plain", lambda: None))
        elif job.payload == "no connection":
            pass
        elif job.payload == "catches":
            with suppress(psycopg.OperationalError):
                async with transaction(job):
                    pass
        elif job.payload == "reads":
            await resolved(job.get_progress())
            await resolved(job.child_results())
        else:
            async with transaction(job) as conn:
                if job.payload == "holds":
                    note(job.job_id, "holds")
                    await until_noted(job, "go")
                await write(conn, job)
    except BaseException as error:
        note(job.job_id, type(error).__name__)
        raise


def writer(job):
    if isinstance(job, AsyncRunningJob):
        return lambda conn: write(conn, job)
    return lambda conn: conn.execute(NOTE, [job.job_id, "written"]).rowcount


@dataclass
class Scene:
    """The test's side of a worker whose role can lose the right to log in."""

    client: Client
    conn: psycopg.Connection
    caplog: pytest.LogCaptureFixture
    for_worker: Client
    user: str
    refused_jobs: list
    deadlines: list

    def allow_logins(self, allowed):
        self.conn.execute(f"alter role {self.user} {'login' if allowed else 'nologin'}")

    def open_the_connection_for_steps(self):
        job_id = self.client.enqueue("q", "plain step").job_id
        self.wait_for(job_id, "done")

    def occupy_the_only_connection(self):
        job_id = self.client.enqueue("q", "holds").job_id
        wait_for_note(self.conn, job_id, "holds")
        self.allow_logins(False)
        return job_id

    def refuse_the_first_connection(self):
        self.wait_for(self.client.enqueue("q", "no connection").job_id, "done")
        self.allow_logins(False)

    def logged(self, text):
        return [message for message in self.caplog.messages if text in message]

    def wait_for_log(self, text):
        wait_until(lambda: self.logged(text), WAIT_TIMEOUT)

    def add_waiting_job(self, payload=None, queue="q"):
        job_id = self.client.enqueue(queue, payload).job_id
        wait_until(lambda: self.refused_jobs, WAIT_TIMEOUT)
        return job_id

    def wait_for(self, job_id, state):
        wait_until(lambda: self.client.get_job(job_id).state == state, WAIT_TIMEOUT)


@pytest.fixture
def scene(client, conn, admin, role, caplog, monkeypatch):
    monkeypatch.setattr(_borrowing, "MAX_WAIT", 10 * WAIT_TIMEOUT)
    monkeypatch.setattr(_refusals, "MAX_PAUSE", 10 * WAIT_TIMEOUT)
    dsn = role()
    user = conninfo_to_dict(dsn)["user"]
    conn.execute("select pgq_sql.grant_access(%s, 'worker')", [user])
    conn.execute(f"grant all on notes, notes_id_seq to {user}")
    refused_jobs, deadlines, waits_after = [], [], WaitingBorrowers.waits_after

    def record(self, request, refusal):
        waits = waits_after(self, request, refusal)
        if waits and request.borrower.job:
            deadlines.append(request.borrower.deadline)
            refused_jobs.append(request.borrower.job)
        return waits

    monkeypatch.setattr(WaitingBorrowers, "waits_after", record)
    with Client(dsn) as for_worker:
        yield Scene(client, admin, caplog, for_worker, user, refused_jobs, deadlines)


@in_runners("threads", "loop")
@pytest.mark.parametrize("first", ["transaction", "step", "reads"])
def test_a_burst_runs_on_one_connection(mode, scene, first):
    with mode.running(scene.for_worker, handle, concurrency=4) as worker:
        scene.open_the_connection_for_steps()
        holder = scene.occupy_the_only_connection()
        waiting = scene.add_waiting_job(first)
        scene.client.enqueue_many("q", ["transaction", "step"] * 5)
        wait_until(lambda: worker.report.claimed >= 5, WAIT_TIMEOUT)
        note(holder, "go")
        wait_until(lambda: worker.report.acked == 13, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"acked": 13}
    warnings = [text for text in scene.caplog.messages if WARNING in text]
    assert len(warnings) <= 3  # for transactions, steps and the worker's own calls
    assert "is not permitted to log in" in warnings[0]
    if first == "transaction":
        order = "select array_agg(job_id order by id) from notes where text = 'written'"
        assert scalar(scene.conn, order)[:2] == [holder, waiting]


@in_runners("threads", "loop")
def test_a_waiting_handler_keeps_its_lease_and_connects_when_it_can(mode, scene):
    with mode.running(scene.for_worker, handle, concurrency=2, renew_interval=SECOND / 5):
        holder = scene.occupy_the_only_connection()
        waiting = scene.add_waiting_job()
        before = scene.client.get_job(waiting).lease_until
        wait_until(lambda: scene.client.get_job(waiting).lease_until > before, WAIT_TIMEOUT)
        scene.allow_logins(True)
        scene.wait_for(waiting, "done")
        note(holder, "go")


@in_runners("threads", "loop")
@pytest.mark.parametrize("cause", ["cancel", "timeout", "drain"])
def test_a_handler_that_must_stop_does_not_wait(mode, scene, cause):
    scene.client.create_queue("r", max_attempts=1)
    handlers = {
        "q": handle,
        "r": Consumer(handle, timeout=30 * SECOND if cause == "timeout" else HOUR),
    }
    options = {"concurrency": 2, "renew_interval": SECOND / 5, "drain_timeout": SECOND / 10}
    with mode.running(scene.for_worker, handlers, **options) as worker:
        holder = scene.occupy_the_only_connection()
        waiting = scene.add_waiting_job(queue="r")
        if cause == "cancel":
            scene.client.cancel(waiting)
        elif cause == "drain":
            worker.stop()
        wait_until(lambda: notes(scene.conn, waiting), WAIT_TIMEOUT)
        note(holder, "go")
    # The wait ends before the timeout, which would close a connection that the handler then has.
    expected = {"OperationalError"} if cause == "timeout" else {"LeaseLost", "CancelledError"}
    assert set(notes(scene.conn, waiting)) <= expected


@in_runners("threads", "loop")
@pytest.mark.parametrize("cause", ["time limit", "last connection lost"])
def test_the_wait_ends_with_the_refusal(mode, scene, monkeypatch, cause):
    monkeypatch.setattr(_borrowing, "MAX_WAIT", 2.0)
    with mode.running(scene.for_worker, handle, concurrency=2):
        holder = scene.occupy_the_only_connection()
        waiting = scene.add_waiting_job()
        if cause == "last connection lost":
            scene.conn.execute(
                "select pg_terminate_backend(pid, 10000) from pg_stat_activity"
                " where usename = %s and state = 'idle in transaction'",
                [scene.user],
            )
            note(holder, "go")
        scene.wait_for(waiting, "dead")
        note(holder, "go")
    assert "is not permitted to log in" in scene.client.get_job(waiting).last_error


@in_runners("threads", "loop")
def test_a_handler_does_not_wait_for_its_own_connection(mode, scene):
    async def nests(batch):
        async with transaction(batch[0]):
            scene.allow_logins(False)
            with pytest.raises(psycopg.OperationalError):
                async with transaction(batch[1]):
                    pass

    scene.client.enqueue_many("q", [1, 2])
    report = mode.run(scene.for_worker, BatchConsumer(nests), concurrency=2)
    assert outcomes(report) == {"acked": 2}
    assert not scene.refused_jobs


@in_runners("threads", "loop")
def test_a_waiting_transaction_leaves_the_connection_for_steps_alone(mode, scene):
    with mode.running(scene.for_worker, handle, concurrency=3):
        scene.open_the_connection_for_steps()
        holder = scene.occupy_the_only_connection()
        waiting = scene.add_waiting_job("holds")
        scene.wait_for(scene.client.enqueue("q", "plain step").job_id, "done")
        assert not notes(scene.conn, waiting)
        note(holder, "go")
        note(waiting, "go")
        scene.wait_for(waiting, "done")


@in_runners("threads", "loop")
def test_the_wait_leaves_a_handler_most_of_its_time(mode, scene):
    """The handler can still snooze its job, or do its work, before the timeout."""
    scene.client.create_queue("r", max_attempts=1)
    handlers = {"q": handle, "r": Consumer(handle, timeout=20 * SECOND)}
    with mode.running(scene.for_worker, handlers, concurrency=2):
        holder = scene.occupy_the_only_connection()
        before = time.monotonic()
        scene.add_waiting_job(queue="r")
        [deadline] = set(scene.deadlines)
        assert before + 1 < deadline < time.monotonic() + 2
        note(holder, "go")


@every_worker
@pytest.mark.parametrize("first", ["transaction", "step", "reads"])
def test_a_handler_waits_for_the_first_connection_of_its_process(mode, scene, first):
    with mode.running(scene.for_worker, handle) as worker:
        scene.refuse_the_first_connection()
        scene.client.enqueue_many("q", [first] * 3)
        scene.wait_for_log(WAITS_FOR_SERVER)
        scene.allow_logins(True)
        wait_until(lambda: worker.report.acked == 4, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"acked": 4}
    [warning] = scene.logged(WAITS_FOR_SERVER)
    assert "is not permitted to log in" in warning


@every_worker
def test_a_stop_ends_the_wait_for_the_first_connection(mode, scene):
    with mode.running(scene.for_worker, handle, drain_timeout=HOUR):
        scene.refuse_the_first_connection()
        waiting = scene.client.enqueue("q", "transaction").job_id
        scene.wait_for_log(WAITS_FOR_SERVER)
    assert notes(scene.conn, waiting) == ["OperationalError"]


@in_runners("processes")
def test_a_child_that_catches_the_refusal_keeps_its_time_and_its_slot(mode, scene):
    with mode.running(scene.for_worker, Consumer(handle, timeout=10 * SECOND)):
        scene.refuse_the_first_connection()
        scene.wait_for(scene.client.enqueue("q", "catches").job_id, "done")
    assert not scene.logged(PAUSES)


@in_runners("processes", "loop in processes")
@pytest.mark.parametrize("first", ["transaction", "plain step"])
def test_a_refused_child_takes_no_job_until_it_can_connect(mode, scene, first):
    """The transaction raises. The step waits until the timeout, which replaces the child."""
    with mode.running(scene.for_worker, Consumer(handle, timeout=3 * SECOND)) as worker:
        scene.refuse_the_first_connection()
        scene.client.enqueue_many("q", [first] * 4)
        scene.wait_for_log(PAUSES)
        scene.allow_logins(True)
        wait_until(lambda: worker.report.acked == 4, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"acked": 4, "dead": 1}


@in_runners("processes")
def test_the_other_child_runs_the_backlog(mode, scene):
    handlers = {"q": handle, "r": Consumer(handle, timeout=3 * SECOND)}
    scene.client.create_queue("r", max_attempts=1)
    with mode.running(scene.for_worker, handlers, concurrency=2) as worker:
        holder = scene.occupy_the_only_connection()
        scene.client.enqueue_many("r", ["transaction"] * 10)
        scene.wait_for_log(PAUSES)
        note(holder, "go")
        wait_until(lambda: worker.report.acked == 10, WAIT_TIMEOUT)
    assert (worker.report.acked, worker.report.dead) == (10, 1)


@in_runners("processes")
def test_a_child_that_stays_refused_runs_jobs_again(mode, scene, monkeypatch):
    monkeypatch.setattr(_refusals, "MAX_PAUSE", 0.1)
    with mode.running(scene.for_worker, Consumer(handle, timeout=3 * SECOND)):
        scene.refuse_the_first_connection()
        scene.client.enqueue("q", "transaction")
        scene.wait_for_log(PAUSES)
        scene.wait_for(scene.client.enqueue("q", "no connection").job_id, "done")


@in_runners("processes")
def test_a_stop_ends_the_pause_and_leaves_the_backlog_its_attempts(mode, scene):
    with mode.running(scene.for_worker, Consumer(handle, timeout=3 * SECOND), drain_timeout=HOUR):
        scene.refuse_the_first_connection()
        scene.client.enqueue_many("q", ["transaction"] * 4)
        scene.wait_for_log(PAUSES)
    states = [scene.client.get_job(job_id).state for job_id in range(2, 6)]
    assert sorted(states) == ["dead", "ready", "ready", "ready"]


async def returns_when_told(job):
    note(job.job_id, "started")
    await until_noted(job, "go")


@in_runners("threads")
def test_the_ack_of_a_locked_job_waits_on_a_pooled_connection(mode, scene):
    """The lock also blocks the renewals, so the ack must have begun to wait before the expiry."""
    client, conn = scene.client, scene.conn
    locked = client.enqueue("q", visibility_timeout=9 * SECOND).job_id
    conn.execute(f"alter role {scene.user} connection limit 1")
    with mode.running(scene.for_worker, returns_when_told, concurrency=4, listen=False) as worker:
        wait_for_note(conn, locked, "started")
        with connect() as holder, holder.transaction(force_rollback=True):
            client.cancel(locked, conn=holder)
            note(locked, "go")
            expired = "select lease_until + '0.5 s' < now() from pgq_sql.job"
            wait_until(lambda: scalar(conn, expired), WAIT_TIMEOUT)
        wait_until(lambda: worker.report.acked + worker.report.lost, WAIT_TIMEOUT)
    assert client.get_job(locked).state == "done"
    assert "no connection to wait for a locked job" in scene.caplog.text
