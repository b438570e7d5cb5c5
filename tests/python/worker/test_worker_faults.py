"""The worker under faults: lost leases and lost sessions."""

import logging
import threading
import time
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client, Report, Worker
from pgq_sql.client._sync.connector import Connector
from pgq_sql.worker._core._leases import Leases
from pgq_sql.worker._runners._call import UNSETTLED
from pgq_sql.worker._runtime._call_timeout import CallTimeout
from pgq_sql.worker._runtime._log import log
from pgq_sql.worker._runtime._outage import Outage
from pgq_sql.worker._runtime._timings import TIMINGS
from pgq_sql.worker._runtime._watchdog import Watchdog
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    SECOND,
    WAIT_TIMEOUT,
    Gate,
    Record,
    force_prefetch,
    kill,
    listening,
    messages,
    running,
    states,
    steal,
    unreachable,
)

QUEUE_OPTIONS = {"visibility_timeout": 1.5 * SECOND}


class TestLeases:
    def test_renewed_while_the_handler_runs(self, client, conn):
        gate = Gate()
        leases = set()

        def renewed():
            (row,) = conn.execute("select lease_until from pgq_sql.jobs").fetchall()
            leases.add(row[0])
            return len(leases) > 4

        client.enqueue("q")
        worker = Worker(client, {"q": gate}, concurrency=2)
        with running(worker):
            # Four renewals take longer than the original lease.
            wait_until(renewed, WAIT_TIMEOUT)
            gate.open.set()
            wait_until(lambda: worker.report.acked)
        assert worker.report == Report(claimed=1, acked=1)

    def test_many_leases_are_renewed_together(self, client, monkeypatch):
        calls = []
        renew = Leases._renew

        def count(self, jobs, lock_timeout):
            calls.append(len(jobs))
            renew(self, jobs, lock_timeout)

        monkeypatch.setattr(Leases, "_renew", count)
        gate = Gate()
        client.enqueue_many("q", list(range(8)))
        worker = Worker(client, {"q": gate})
        with running(worker):
            wait_until(lambda: len(calls) >= 3, WAIT_TIMEOUT)
            gate.open.set()
        assert set(calls) == {8}
        assert worker.report == Report(claimed=8, acked=8)

    @pytest.mark.parametrize("fails", [False, True])
    def test_lost(self, client, caplog, fails):
        first = []

        def handle(job):
            if not first:
                first.append(job)
                assert job.lost.wait(WAIT_TIMEOUT)
                if fails:
                    raise ValueError("given up")

        client.enqueue("q")
        worker = Worker(client, {"q": handle}, concurrency=2)
        with running(worker):
            wait_until(lambda: first)
            steal(client, first[0])
            # The second claim is acked, and the first handler's outcome is ignored.
            wait_until(lambda: worker.report.acked and first[0].lost.is_set())
        assert worker.report == Report(claimed=2, acked=1, lost=1)
        assert messages(caplog.records, logging.WARNING) == [
            f"job {first[0].job_id} in queue q: lease lost while the handler was running"
        ]

    def test_lost_before_handler_starts(self, client, monkeypatch):
        force_prefetch(monkeypatch, 2)
        gate = Gate()
        client.enqueue_many("q", [1, 2])
        worker = Worker(client, {"q": gate}, concurrency=1)
        with running(worker):
            gate.wait(1)
            assert worker._dispatcher
            held = worker._dispatcher._calls.in_state(UNSETTLED)
            waiting = [job for call in held for job in call.jobs if job.payload == 2]
            steal(client, waiting[0])
            assert waiting[0].lost.wait(WAIT_TIMEOUT)
            gate.open.set()
            wait_until(lambda: worker.report.acked == 2)
        # The second job ran once, under its second claim.
        assert [(job.payload, job.token) for job in gate.jobs] == [(1, 1), (2, 2)]

    def test_lost_just_before_the_ack(self, client, conn):
        jobs = []

        def handle(job):
            jobs.append(job)
            if len(jobs) == 1:
                conn.execute("select pgq_sql.release(%s, %s, '1 hour')", [job.job_id, job.token])

        client.enqueue("q")
        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=1, lost=1)
        assert states(conn) == [("scheduled", 0)]

    def test_expires_during_outage(self, client, monkeypatch):
        gate = Gate()
        client.enqueue("q")
        worker = Worker(client, {"q": gate})
        with running(worker):
            gate.wait(1)
            with monkeypatch.context() as outage:
                outage.setattr(worker._own_client._database.source, "connection", unreachable)
                # The local clock detects the expiry.
                assert gate.jobs[0].lost.wait(WAIT_TIMEOUT)
            gate.open.set()
            wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)


class TestSessions:
    def test_all_sessions_killed_repeatedly(self, client, conn):
        record = Record()
        client.enqueue_many("q", list(range(400)), max_attempts=100)
        killed = 0
        worker = Worker(client, {"q": record}, concurrency=4, prefetch=4)
        with running(worker):
            for step in range(1, 5):
                record.wait(step * 80)
                killed += kill(conn)
            # Jobs whose claim response was lost run after their leases expire.
            wait_until(lambda: not states(conn), 3 * WAIT_TIMEOUT)
        assert killed >= 4
        assert set(record.payloads) == set(range(400))
        assert worker.report.acked + worker.report.lost <= worker.report.claimed

    def test_listener_killed(self, client, conn, caplog):
        record = Record()
        with running(Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))):
            for count in range(1, 4):
                wait_until(lambda: listening(conn))
                (pid,) = listening(conn)
                conn.execute("select pg_terminate_backend(%s)", [pid])
                wait_until(lambda: listening(conn) not in ([], [pid]))  # noqa: B023
                client.enqueue("q", count)
                record.wait(count)
        assert len(messages(caplog.records, logging.WARNING)) == 3

    @pytest.mark.usefixtures("no_polling")
    def test_job_enqueued_while_listener_reconnects(self, client, conn, monkeypatch):
        record = Record()
        worker = Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))
        go = threading.Event()

        def late():
            go.wait(WAIT_TIMEOUT)
            return worker._connect_listener()

        with running(worker):
            wait_until(lambda: listening(conn))
            assert worker._dispatcher
            assert worker._dispatcher._listener
            monkeypatch.setattr(worker._dispatcher._listener, "_connect", late)
            conn.execute("select pg_terminate_backend(%s)", listening(conn))
            wait_until(lambda: not listening(conn))
            client.enqueue("q")
            go.set()
            record.wait(1)

    def test_cannot_listen(self, client, monkeypatch, caplog):
        def refuse(*_, **__):
            raise psycopg.errors.FeatureNotSupported("cannot execute LISTEN during recovery")

        monkeypatch.setattr(client, "wait_begin", refuse)
        record = Record()
        with running(Worker(client, {"q": record}, poll_interval=timedelta(seconds=0.05))):
            for count in range(1, 4):
                client.enqueue("q")
                record.wait(count)
        (message,) = messages(caplog.records, logging.WARNING)
        assert message.startswith("cannot listen, falling back to polling")

    def test_unreachable_at_the_start(self, client, monkeypatch, caplog):
        client.enqueue("q")
        tries = iter(range(6))
        connect = Connector.open

        def late(connector):
            return unreachable() if next(tries, None) is not None else connect(connector)

        monkeypatch.setattr(Connector, "open", late)
        record = Record()
        caplog.set_level(logging.INFO, "pgq_sql.worker")
        with running(Worker(client, {"q": record})):
            record.wait(1)
            wait_until(lambda: "database available again after" in caplog.text)
        assert len(messages(caplog.records, logging.WARNING)) == 1

    def test_stops_during_outage(self, tmp_path):
        with Client(f"host={tmp_path}") as client:
            worker = Worker(client, {"q": Record()})
            with running(worker):
                wait_until(lambda: worker._dispatcher and worker._dispatcher._resume_at)


def test_outage_is_logged_once(caplog):
    caplog.set_level(logging.INFO)
    outage = Outage(logging.getLogger("pgq_sql.worker"))
    error = psycopg.OperationalError("no\nbody")
    pauses = [outage.failed("worker", error) for _ in range(20)]
    outage.failed("leases", error)
    assert pauses[0] < 0.2
    assert max(pauses) <= TIMINGS.max_backoff * 1.25
    outage.recovered("worker")
    outage.recovered("worker")
    assert messages(caplog.records, logging.INFO) == []
    outage.recovered("leases")
    assert len(messages(caplog.records, logging.INFO)) == 1
    (warning,) = messages(caplog.records, logging.WARNING)
    assert warning == "database unavailable, retrying: OperationalError: no body"
    began = time.monotonic()
    assert outage.failed("worker", error) < 0.2
    assert time.monotonic() - began < 1


def test_own_abort_is_not_an_outage(conn, caplog):
    """The abort comes after the response, so only the next call notices it."""
    watchdog = Watchdog()
    call_timeout, outage = CallTimeout(watchdog, 60), Outage(log, watchdog)
    with call_timeout.guard(conn):
        conn.execute("select 1")
        watchdog.abort()
        wait_until(lambda: all(call.abortable.aborted for call in call_timeout._calls))
    watchdog.close(WAIT_TIMEOUT)
    with pytest.raises(psycopg.OperationalError) as raised, call_timeout.guard(conn):
        pass
    assert outage.failed("listener", raised.value) < 1
    outage.recovered("listener")
    assert not caplog.records
