"""A worker learns of a job's end from a notification, long before it would renew the lease."""

import threading
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Worker
from support.postgres.servers import wait_until
from support.worker.handlers import (
    WAIT_TIMEOUT,
    assert_stopped,
    every_worker,
    hang,
    in_runners,
    outcomes,
    wait_for_note,
)
from support.worker.workers import running, set_timings

QUEUE_OPTIONS = {"visibility_timeout": timedelta(hours=1)}
"""With this lease, no renewal is due during a test."""


def wait_for_listener(conn):
    """The listener takes an idle lock after it has subscribed to the ends of jobs."""
    query = (
        "select from pg_locks l join pg_database d on d.oid = l.database"
        " where d.datname = current_database() and locktype = 'advisory' and mode = 'ShareLock'"
    )
    wait_until(lambda: conn.execute(query).rowcount, WAIT_TIMEOUT)


def end_running_job(mode, client, conn, enqueue, end):
    with mode.running(client, hang) as worker:
        wait_for_listener(conn)
        job_id = enqueue()
        wait_for_note(conn, job_id, "started")
        end(job_id)
        wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
        assert_stopped(mode, conn, job_id)
    assert outcomes(worker.report) == {"lost": 1}


@every_worker
def test_a_cancel_stops_the_handler(mode, client, conn):
    end_running_job(mode, client, conn, lambda: client.enqueue("q").job_id, client.cancel)


@in_runners("loop")
@pytest.mark.parametrize("how", ["filter", "tree", "parent dies", "drop", "last lease"])
def test_every_end_from_outside_stops_the_handler(mode, client, conn, how):
    client.create_queue("parents")
    parent = client.enqueue("parents").job_id
    limit = timedelta(minutes=5) if how == "last lease" else None
    ends = {
        "filter": lambda _: client.change_jobs("cancel", {"queue": "q"}),
        "tree": lambda _: client.cancel_tree(parent),
        "parent dies": lambda _: client.dead_letter_job(parent),
        "drop": lambda _: client.drop_queue("q", force=True),
        "last lease": client.cancel,
    }

    def enqueue():
        return client.enqueue("q", parent_id=parent, max_run_time=limit).job_id

    end_running_job(mode, client, conn, enqueue, ends[how])


def test_only_the_end_of_a_running_job_from_outside_is_notified(client, conn, database):
    client.create_queue("quiet", notify=False)
    client.enqueue_many("q", [1, 2, 3, 4])
    acked, failed, cancelled = client.claim("q", "w", 3)
    client.enqueue("quiet")
    (quiet,) = client.claim("quiet", "w", 1)
    with psycopg.connect(database, autocommit=True) as listener:
        listener.execute('listen "pgq_ended"')
        client.ack(acked.job_id, acked.token)
        client.retry(failed.job_id, failed.token)
        client.cancel(quiet.job_id)
        client.change_jobs("cancel", {"queue": "q"})
        conn.execute("select pg_notify('pgq_ended', 'last')")
        received = [one.payload for one in listener.notifies(timeout=WAIT_TIMEOUT, stop_after=2)]
    assert received == [str(cancelled.job_id), "last"]


def test_a_false_notification_ends_no_job(client, conn):
    go, jobs = threading.Event(), []

    def handle(job):
        jobs.append(job)
        go.wait(WAIT_TIMEOUT)

    worker = Worker(client, {"q": handle})
    with running(worker):
        wait_for_listener(conn)
        job_id = client.enqueue("q").job_id
        wait_until(lambda: jobs, WAIT_TIMEOUT)
        (job,) = jobs
        for payload in (str(job_id), "no number"):
            conn.execute("select pg_notify('pgq_ended', %s)", [payload])
        wait_until(lambda: client.get_job(job_id).lease_until > job.lease_until, WAIT_TIMEOUT)
        go.set()
    assert outcomes(worker.report) == {"acked": 1}


def test_cancelled_handlers_that_keep_their_slots_are_reported(client, conn, monkeypatch, caplog):
    set_timings(monkeypatch, lost_grace=0.05, first_report=0.05)
    go, started = threading.Event(), []

    def handle(job):
        started.append(job.job_id)
        go.wait(WAIT_TIMEOUT)

    def problem():
        return " ".join(worker.health().problems)

    options = {"concurrency": 2, "prefetch": 0, "report_interval": timedelta(seconds=1)}
    worker = Worker(client, {"q": handle}, **options)
    with running(worker):
        try:
            wait_for_listener(conn)
            first, second, third = (one.job_id for one in client.enqueue_many("q", [1, 2, 3]))
            wait_until(lambda: len(started) == 2, WAIT_TIMEOUT)
            client.cancel(first)
            wait_until(lambda: "still occupy a slot: 1" in problem(), WAIT_TIMEOUT)
            assert worker.health().ready
            client.cancel(second)
            wait_until(lambda: "still occupy a slot: 2" in problem(), WAIT_TIMEOUT)
            assert (worker.health().live, worker.health().ready) == (True, False)
            wait_until(lambda: client.list_workers()[0].problem == problem(), WAIT_TIMEOUT)
            (finding,) = [one for one in client.doctor() if one.finding == "stalled worker"]
            assert finding.severity == "warning"
            assert "restart the worker" in finding.detail
            assert caplog.text.count("use --processes") == 2
            assert third not in started
        finally:
            go.set()
        wait_until(lambda: worker.report.acked and not problem(), WAIT_TIMEOUT)
        assert worker.health().ready
