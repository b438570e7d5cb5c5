"""Worker: running jobs, finding new ones, and validating arguments."""

import logging
import threading
from datetime import timedelta

import psycopg_pool
import pytest

import pgq_sql
from pgq_sql import Client, Report, Worker
from support.postgres.servers import wait_until
from support.worker.workers import (
    NEVER,
    SECOND,
    WAIT_TIMEOUT,
    Record,
    listening,
    messages,
    running,
    states,
)

pytestmark = pytest.mark.core


class TestRun:
    def test_runs_every_job_once(self, client):
        client.enqueue_many("q", list(range(1000)))
        record = Record()
        report = Worker(client, {"q": record}).run(until_idle=True)
        assert sorted(record.payloads) == list(range(1000))
        assert report == Report(claimed=1000, acked=1000)
        assert client.next_run_at("q") is None

    def test_job_fields(self, client):
        enqueued = client.enqueue("q", {"a": 1}, headers={"h": 2}, priority=3)
        record = Record()
        Worker(client, {"q": record}, worker="me").run(until_idle=True)
        (job,) = record.jobs
        assert isinstance(job, pgq_sql.Job)
        assert (job.job_id, job.queue, job.payload) == (enqueued.job_id, "q", {"a": 1})
        assert (job.headers, job.priority, job.attempt) == ({"h": 2}, 3, 1)
        assert not job.lost.is_set()

    def test_label(self, client, conn):
        seen = []

        def handle(_):
            seen.extend(conn.execute("select worker from pgq_sql.jobs").fetchall())

        client.enqueue("q")
        worker = Worker(client, {"q": handle})
        worker.run(until_idle=True)
        assert seen == [(worker.worker,)]
        assert worker.worker != Worker(client, {"q": handle}).worker

    def test_priority_first(self, client):
        client.enqueue_many("q", [0, 1, 2], priorities=[0, 1, 2])
        record = Record()
        Worker(client, {"q": record}, concurrency=1).run(until_idle=True)
        assert record.payloads == [2, 1, 0]

    def test_handlers_run_concurrently(self, client):
        together = threading.Barrier(4)
        client.enqueue_many("q", list(range(4)))
        worker = Worker(client, {"q": lambda _: together.wait(WAIT_TIMEOUT)}, concurrency=4)
        assert worker.run(until_idle=True).acked == 4

    def test_concurrency_limit(self, client):
        slots = threading.BoundedSemaphore(2)
        failed = []

        def handle(job):
            if not slots.acquire(blocking=False):
                failed.append(job.payload)
            threading.Event().wait(0.005)
            slots.release()

        client.enqueue_many("q", list(range(50)))
        assert Worker(client, {"q": handle}, concurrency=2).run(until_idle=True).acked == 50
        assert failed == []

    def test_no_prefetch_for_slow_handlers(self, client, conn):
        held = []

        def handle(_):
            threading.Event().wait(0.1)
            held.append(sum(state == "running" for state, _ in states(conn)))

        client.enqueue_many("q", list(range(8)))
        Worker(client, {"q": handle}, concurrency=1).run(until_idle=True)
        assert max(held) <= 2

    def test_several_queues(self, client):
        queues = ["q", "r", "s"]
        for name in queues:
            client.create_queue(name)
            client.enqueue_many(name, list(range(50)))
        records = {name: Record() for name in queues}
        # With one thread, the first queue must not starve the others.
        worker = Worker(client, records, concurrency=1, prefetch=0)
        assert worker.run(until_idle=True).acked == 150
        for record in records.values():
            assert record.payloads == list(range(50))

    def test_a_busy_queue_does_not_starve_another(self, client):
        client.create_queue("r")
        record = Record()

        def endless(_):
            if not record.jobs:
                client.enqueue("q")

        with running(Worker(client, {"q": endless, "r": record}, concurrency=1)):
            client.enqueue("q")
            client.enqueue("r")
            record.wait(1)

    def test_handlers_may_enqueue(self, client):
        client.create_queue("r")
        record = Record()

        def handle(job):
            if job.payload:
                client.enqueue("q", job.payload - 1)
            client.enqueue("r", job.payload)

        client.enqueue("q", 5)
        Worker(client, {"r": record, "q": handle}).run(until_idle=True)
        assert sorted(record.payloads) == list(range(6))

    def test_two_workers_share_a_queue(self, client):
        client.enqueue_many("q", list(range(500)))
        record = Record()
        with running(Worker(client, {"q": record})), running(Worker(client, {"q": record})):
            record.wait(500)
        assert sorted(record.payloads) == list(range(500))

    def test_until_idle_ignores_scheduled_jobs(self, client):
        client.enqueue("q", delay=60 * SECOND)
        worker = Worker(client, {"q": Record()})
        assert worker.run(until_idle=True) == Report()
        client.enqueue("q")
        assert worker.run(until_idle=True) == Report(claimed=1, acked=1)

    @pytest.mark.parametrize("autocommit", [True, False])
    def test_pool(self, database, client, autocommit):
        client.enqueue_many("q", list(range(100)))
        record = Record()
        kwargs = {"autocommit": autocommit}
        with (
            psycopg_pool.ConnectionPool(database, min_size=1, max_size=2, kwargs=kwargs) as pool,
            Client(pool) as pooled,
            running(Worker(pooled, {"q": record})),
        ):
            record.wait(100)
        assert sorted(record.payloads) == list(range(100))


class TestFind:
    @pytest.mark.usefixtures("no_polling")
    def test_woken_by_a_notification(self, client, conn):
        record = Record()
        with running(Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))):
            for count in range(1, 4):
                wait_until(lambda: listening(conn))
                client.enqueue("q", count)
                record.wait(count)
        assert record.payloads == [1, 2, 3]

    @pytest.mark.usefixtures("no_polling")
    def test_job_enqueued_before_listen(self, client):
        started, go = threading.Event(), threading.Event()
        connect = client._database.connect

        def late():
            started.set()
            go.wait(WAIT_TIMEOUT)
            return connect()

        record = Record()
        worker = Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))
        worker._connect_listener = late
        with running(worker):
            started.wait(WAIT_TIMEOUT)
            # Wait for an empty poll while the listener is not yet connected.
            wait_until(lambda: worker._dispatcher)
            wait_until(lambda: worker._dispatcher._pollers["q"].policy.is_drained)
            client.enqueue("q")
            go.set()
            record.wait(1)

    def test_polls_with_listen_disabled(self, client, conn):
        record = Record()
        worker = Worker(client, {"q": record}, poll_interval=timedelta(seconds=0.05), listen=False)
        with running(worker):
            client.enqueue("q")
            record.wait(1)
            assert listening(conn) == []

    @pytest.mark.usefixtures("no_polling")
    def test_sleeps_until_a_delayed_job(self, client, conn):
        record = Record()
        with running(Worker(client, {"q": record}, poll_interval=timedelta(seconds=NEVER))):
            wait_until(lambda: listening(conn))
            client.enqueue("q", delay=SECOND / 2)
            record.wait(1)
        (job,) = record.jobs
        assert job.observed_at >= job.run_at

    def test_busy_workers_are_not_notified(self, client, conn):
        # The worker releases the idle lock when jobs keep waiting for its slot.
        done = threading.Event()

        def handle(_):
            if not done.is_set():
                client.enqueue("q")

        with running(Worker(client, {"q": handle}, concurrency=1, prefetch=0)):
            wait_until(lambda: listening(conn))
            client.enqueue("q")
            wait_until(lambda: not listening(conn))
            done.set()
            wait_until(lambda: listening(conn))

    def test_listener_dsn(self, client, conn, database):
        name = "listener-of-the-test"
        worker = Worker(client, {"q": Record()}, listener_dsn=f"{database}&application_name={name}")
        with running(worker):
            wait_until(lambda: listening(conn))
            (pid,) = listening(conn)
            row = conn.execute(
                "select application_name from pg_stat_activity where pid = %s", [pid]
            ).fetchone()
            assert row == (name,)


class TestValidation:
    def test_arguments(self, client):
        async def handle(_): ...

        record = Record()
        with pytest.raises(TypeError, match="requires an AsyncWorker"):
            Worker(client, {"q": handle})
        with pytest.raises(TypeError, match="must be callable"):
            Worker(client, {"q": None})
        with pytest.raises(TypeError, match=r"handlers must map queue names.*tasks\.worker"):
            Worker(client, handle)
        wrong = [
            {"concurrency": 0},
            {"prefetch": -1},
            {"poll_interval": timedelta(0)},
            {"drain_timeout": timedelta(seconds=-1)},
        ]
        for options in wrong:
            with pytest.raises(pgq_sql.InvalidArgument):
                Worker(client, {"q": record}, **options)
        with pytest.raises(TypeError, match="poll_interval must be timedelta, not int"):
            Worker(client, {"q": record}, poll_interval=5)
        with pytest.raises(pgq_sql.InvalidArgument, match="handler"):
            Worker(client, {})

    def test_unknown_queue(self, client, caplog):
        """A worker may be deployed before its queue exists. It logs one error and waits."""
        record = Record()
        worker = Worker(
            client, {"q": record, "late": record}, poll_interval=timedelta(seconds=0.02)
        )
        with running(worker):
            wait_until(lambda: messages(caplog.records, logging.ERROR))
            client.enqueue("q", 1)
            record.wait(1)
            client.create_queue("late")
            client.enqueue("late", 2)
            record.wait(2)
        (message,) = messages(caplog.records, logging.ERROR)
        assert message.startswith("queue late: cannot claim: QueueNotFound:")

    def test_unknown_queue_with_until_idle(self, client):
        with pytest.raises(pgq_sql.QueueNotFound) as caught:
            Worker(client, {"q": Record(), "no": Record()}).run(until_idle=True)
        assert caught.value.detail == 'queue "no"'

    def test_no_schema(self, empty_database):
        with Client(empty_database) as client, pytest.raises(pgq_sql.VersionMismatch):
            Worker(client, {"q": Record()}).run()

    def test_run_twice(self, client):
        record = Record()
        worker = Worker(client, {"q": record})
        client.enqueue("q")
        with running(worker):
            record.wait(1)
            with pytest.raises(pgq_sql.Closed, match="already running"):
                worker.run()
        with pytest.raises(pgq_sql.Closed, match="has been stopped"):
            worker.run()

    def test_stop_before_run(self, client):
        worker = Worker(client, {"q": Record()})
        client.enqueue("q")
        worker.stop()
        assert worker.run() == Report()
