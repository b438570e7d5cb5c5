"""The worker's handling of rejected claims and settlements."""

import logging
import threading
from datetime import timedelta

import psycopg

from pgq_sql import Client, Report, Worker
from pgq_sql.worker._core._exchange import Exchange
from pgq_sql.worker._core._leases import Leases
from support.postgres.servers import wait_until
from support.worker.workers import (
    SECOND,
    WAIT_TIMEOUT,
    Gate,
    Record,
    listening,
    messages,
    running,
    states,
    unreachable,
)


class TestRejections:
    def test_queue_deleted_while_running(self, client, conn, caplog):
        client.create_queue("r")
        record = Record()
        worker = Worker(client, {"q": record, "r": record}, poll_interval=timedelta(seconds=0.05))
        with running(worker):
            wait_until(lambda: listening(conn))
            conn.execute("delete from pgq_sql.queue where name = 'r'")
            for count in range(1, 6):
                client.enqueue("q", count)
                record.wait(count)
            wait_until(lambda: messages(caplog.records, logging.ERROR))
        assert worker.report.acked == 5
        (message,) = messages(caplog.records, logging.ERROR)
        assert message.startswith("queue r: cannot claim: QueueNotFound:")

    def test_ack_permission_revoked(self, client, conn, as_role, caplog):
        session = as_role("worker")
        user = session.info.user
        gate = Gate()
        client.enqueue("q", {"n": 1}, visibility_timeout=60 * SECOND)
        with Client(session.info.dsn + f" password={session.info.password}") as mine:
            worker = Worker(mine, {"q": gate}, poll_interval=timedelta(seconds=0.05))
            with running(worker):
                gate.wait(1)
                client.revoke_access(user, "worker")
                gate.open.set()
                # The worker gives up on this ack, and resumes once access is restored.
                wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
                client.grant_access(user, "worker")
                client.enqueue("q", {"n": 2})
                gate.wait(2)
                wait_until(lambda: worker.report.acked)
        assert gate.payloads == [{"n": 1}, {"n": 2}]
        assert any("cannot ack: NotAllowed" in m for m in messages(caplog.records, logging.ERROR))
        assert states(conn) == [("running", 1)]

    def test_one_bad_settlement_does_not_stop_the_others(self, client, monkeypatch):
        run = Exchange._send

        def reject_one(exchange, settlements, *rest):
            if any(one.job.payload == 5 for one in settlements):
                raise psycopg.ProgrammingError("not this one")
            run(exchange, settlements, *rest)

        monkeypatch.setattr(Exchange, "_send", reject_one)
        client.enqueue_many("q", list(range(10)), visibility_timeout=60 * SECOND)
        worker = Worker(client, {"q": Record()}, concurrency=10)
        with running(worker):
            wait_until(lambda: worker.report.acked == 9 and worker.report.lost == 1, WAIT_TIMEOUT)

    def test_frozen_past_its_lease(self, client, monkeypatch):
        """Simulates a suspended process: renewals stop, and the handler later returns."""
        monkeypatch.setattr(Leases, "_renew", unreachable)
        taken = threading.Event()
        jobs = []

        def handle(job):
            jobs.append(job)
            if len(jobs) == 1:
                taken.wait(WAIT_TIMEOUT)

        client.enqueue("q", max_attempts=5, visibility_timeout=SECOND)
        worker = Worker(client, {"q": handle}, concurrency=2)
        with running(worker):
            # A later claim sweeps the expired lease and gets the job.
            wait_until(lambda: len(jobs) == 2, WAIT_TIMEOUT)
            taken.set()
            wait_until(lambda: worker.report.acked + worker.report.lost == 2)
        assert worker.report == Report(claimed=2, acked=1, lost=1)
        assert jobs[1].attempt == 2
