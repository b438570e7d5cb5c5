"""A faulty job, handler or session does not affect other jobs."""

import logging
import threading
from datetime import timedelta

import psycopg_pool
import pytest

from pgq_sql import AsyncClient, AsyncWorker, BatchConsumer, Client, Consumer, Report, Worker
from pgq_sql.worker._core._exchange import Exchange
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.workers import SECOND, WAIT_TIMEOUT, Gate, Record, messages, running


class TestPayloads:
    """SQL can enqueue what Python cannot decode."""

    @pytest.mark.parametrize(
        "payload",
        ["('1' || repeat('0', 5000))::jsonb", "(repeat('[', 3000) || repeat(']', 3000))::jsonb"],
        ids=["digits", "depth"],
    )
    def test_undecodable_payload(self, client, conn, payload):
        client.enqueue_many("q", [1, 2])
        conn.execute(f"select pgq_sql.enqueue('q', {payload}, max_attempts => 1)".encode())
        client.enqueue_many("q", [3, 4])
        record = Record()
        report = Worker(client, {"q": record}).run(until_idle=True)
        assert sorted(record.payloads) == [1, 2, 3, 4]
        assert report == Report(claimed=5, acked=4, dead=1)
        error = scalar(conn, "select error from pgq_sql.dead_jobs")
        assert str(error).startswith("cannot decode the payload\n")

    def test_undecodable_headers(self, client, conn):
        conn.execute(
            "select pgq_sql.enqueue('q', '1', max_attempts => 1, headers =>"
            " jsonb_build_object('n', ('1' || repeat('0', 5000))::jsonb))"
        )
        assert Worker(client, {"q": Record()}).run(until_idle=True).dead == 1

    def test_custom_decoder_raises(self, database, client):
        def loads(text):
            if text == "13":
                raise KeyError(text)
            return text

        with Client(database, loads=loads) as mine:
            client.enqueue_many("q", [12, 13, 14], max_attempts=1)
            record = Record()
            assert Worker(mine, {"q": record}).run(until_idle=True).dead == 1
        assert sorted(record.payloads) == ["12", "14"]


BRIEF_LOCK = """
    create function brief_lock() returns trigger language plpgsql as $$
    begin
      if current_setting('lock_timeout')::interval between '1 ms' and '10 ms' then
        raise lock_not_available;
      end if;
      return old;
    end $$;
    create trigger brief_lock before delete on pgq_sql.job
    for each row when (old.id = {job_id}) execute function brief_lock()"""
"""Makes the ack of a job fail as if another session always held its lock for 10 ms more."""


class TestLocks:
    """Another session holds a lock on one job's row."""

    @pytest.fixture(autouse=True)
    def short_timeouts(self, set_call_timeout):
        set_call_timeout(1.0)

    def test_other_leases_are_renewed(self, client, conn, connect):
        gate = Gate()
        client.enqueue_many("q", list(range(8)), visibility_timeout=6 * SECOND)
        worker = Worker(client, {"q": gate})
        with running(worker):
            gate.wait(8)
            held = gate.jobs[3]
            holder = connect(autocommit=False)
            holder.execute("select from pgq_sql.job where id = %s for update", [held.job_id])
            renewed = "select count(*) from pgq_sql.jobs where lease_until > %s"
            first_expiry = max(job.lease_until for job in gate.jobs)
            wait_until(lambda: scalar(conn, renewed, first_expiry) >= 7, WAIT_TIMEOUT)
            assert [job.payload for job in gate.jobs if job.lost] in ([], [held.payload])
            gate.open.set()
            wait_until(lambda: worker.report.acked >= 7, WAIT_TIMEOUT)
            holder.rollback()
        assert len({job.job_id for job in gate.jobs}) == 8

    def test_other_jobs_are_acked(self, client, connect):
        gate = Gate()
        client.enqueue_many("q", list(range(8)), visibility_timeout=60 * SECOND)
        worker = Worker(client, {"q": gate})
        with running(worker):
            gate.wait(8)
            holder = connect(autocommit=False)
            holder.execute(
                "select from pgq_sql.job where id = %s for update", [gate.jobs[3].job_id]
            )
            gate.open.set()
            wait_until(lambda: worker.report.acked == 7, WAIT_TIMEOUT)
            holder.rollback()
            wait_until(lambda: worker.report.acked + worker.report.lost == 8, WAIT_TIMEOUT)

    @pytest.mark.fresh
    def test_a_brief_lock_does_not_wait_for_a_lasting_one(self, client, conn, connect):
        added = client.enqueue_many("q", [0, 1], visibility_timeout=60 * SECOND)
        lasting, brief = (one.job_id for one in added)
        conn.execute(BRIEF_LOCK.format(job_id=brief))
        holder = connect(autocommit=False)

        def handle(jobs):
            holder.execute("select from pgq_sql.job where id = %s for update", [lasting])

        worker = Worker(client, {"q": BatchConsumer(handle, size=2)})
        with running(worker):
            try:
                wait_until(lambda: worker.report.acked == 1, WAIT_TIMEOUT)
            finally:
                holder.rollback()
        assert worker.report.acked == 2

    def test_statement_timeout_is_not_an_outage(self, client, database, connect, caplog):
        gate = Gate()
        client.enqueue_many("q", list(range(4)), visibility_timeout=60 * SECOND)
        with Client(f"{database}&options=-c%20statement_timeout%3D300") as mine:
            worker = Worker(mine, {"q": gate})
            with running(worker):
                gate.wait(4)
                holder = connect(autocommit=False)
                holder.execute(
                    "select from pgq_sql.job where id = %s for update", [gate.jobs[0].job_id]
                )
                gate.open.set()
                wait_until(lambda: worker.report.acked == 3, WAIT_TIMEOUT)
                holder.rollback()
        assert not any("database unavailable" in one.getMessage() for one in caplog.records)


class TestConnections:
    """Handlers take all connections of the client."""

    def test_worker_has_its_own_connections(self, client, conn):
        entered = threading.Barrier(9, timeout=WAIT_TIMEOUT)
        conn.execute("begin")
        conn.execute("select pgq_sql.enqueue('q', '0', dedup_key => 'k', delay => '1 h')")

        def handle(_):
            entered.wait()
            client.enqueue("q", dedup_key="k", delay=SECOND * 3600)

        client.enqueue_many("q", list(range(8)), visibility_timeout=2 * SECOND)
        worker = Worker(client, {"q": handle}, concurrency=8)
        with running(worker):
            entered.wait()
            # Keep the handlers blocked for longer than their leases.
            threading.Event().wait(2.5)
            conn.execute("rollback")
            wait_until(lambda: worker.report.acked == 8, WAIT_TIMEOUT)
        assert worker.report.lost == 0

    def test_worker_bypasses_exhausted_pool(self, client, database):
        def handle(job):
            with job.transaction() as mine:
                mine.execute("select pg_sleep(1.2)")

        client.enqueue_many("q", [1, 2], visibility_timeout=SECOND)
        with psycopg_pool.ConnectionPool(database, min_size=1, max_size=1) as pool:
            worker = Worker(Client(pool), {"q": handle}, concurrency=2)
            assert worker.run(until_idle=True) == Report(claimed=2, acked=2)


class TestQueues:
    def test_missing_queue_does_not_split_ack_batches(self, client, monkeypatch):
        sizes = []
        run = Exchange._send

        def watched(exchange, settlements, *rest):
            sizes.append(len(settlements))
            run(exchange, settlements, *rest)

        monkeypatch.setattr(Exchange, "_send", watched)
        client.enqueue_many("q", list(range(400)))
        record = Record()
        worker = Worker(client, {"q": record, "no": record}, poll_interval=SECOND / 2)
        with running(worker):
            wait_until(lambda: worker.report.acked == 400, WAIT_TIMEOUT)
        # Acking each job separately would take 400 calls.
        assert sum(size == 1 for size in sizes) < 200

    def test_until_idle_returns_after_queue_is_dropped(self, client, caplog):
        client.create_queue("r")
        client.enqueue("q")

        def handle(_):
            client.drop_queue("r")

        worker = Worker(client, {"q": handle, "r": Record()}, poll_interval=timedelta(seconds=0.05))
        assert worker.run(until_idle=True).acked == 1
        assert any("cannot claim" in one for one in messages(caplog.records, logging.ERROR))


class TestWrongClients:
    def test_rejected(self, client):
        with pytest.raises(TypeError, match="client must be a Client"):
            Worker(AsyncClient(""), {"q": Record()})
        with pytest.raises(TypeError, match="client must be an AsyncClient"):
            AsyncWorker(client, {})


def test_result_mutated_after_return(client):
    """The result is serializable when the handler returns, but not when the ack is sent."""
    shared = {}

    def handle(_):
        shared.clear()
        threading.Timer(0.001, lambda: shared.update({"x": object()})).start()
        return shared

    client.enqueue_many("q", list(range(50)))
    worker = Worker(client, {"q": handle}, concurrency=2)
    report = worker.run(until_idle=True)
    assert (report.claimed, report.acked) == (50, 50)


def test_extreme_weights(client):
    client.create_queue("r")
    for queue in ("q", "r"):
        client.enqueue_many(queue, list(range(20)))
    heavy, light = Consumer(Record(), weight=1_000_000), Consumer(Record(), weight=1e-300)
    report = Worker(client, {"q": heavy, "r": light}, concurrency=1).run(until_idle=True)
    assert report.acked == 40
