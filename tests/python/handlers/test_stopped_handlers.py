"""A worker names each job whose lease it loses, or whose handler it stops at a shutdown."""

import logging

import pytest

from pgq_sql import Client, Consumer
from pgq_sql.worker._internal import lost_leases
from support.postgres.servers import wait_until
from support.worker.handlers import (
    SECOND,
    WAIT_TIMEOUT,
    every_worker,
    hang,
    in_runners,
    note,
    outcomes,
    own_transaction,
    resolved,
    transaction,
    until_noted,
    wait_for_note,
)
from support.worker.workers import messages, set_timings

QUEUE_OPTIONS = {"max_attempts": 2}
STOPS = "the worker stops before the handler has finished"


@pytest.fixture
def proxied(client, proxy, monkeypatch):
    set_timings(monkeypatch, first_backoff=0.02, max_backoff=0.1)
    with Client(proxy.dsn) as proxied:
        yield proxied


def warnings_about(job_id, caplog):
    prefix = f"job {job_id} in queue q: "
    found = messages(caplog.records, logging.WARNING)
    return [one.removeprefix(prefix) for one in found if one.startswith(prefix)]


def begin_outage(proxy):
    proxy.refuse()
    proxy.cut()


@every_worker
def test_an_outage_that_outlasts_the_lease(mode, client, conn, proxied, proxy, caplog):
    job_id = client.enqueue("q", visibility_timeout=2 * SECOND).job_id
    with mode.running(proxied, hang) as worker:
        wait_for_note(conn, job_id, "started")
        begin_outage(proxy)
        wait_until(lambda: warnings_about(job_id, caplog), WAIT_TIMEOUT)
        during_outage = warnings_about(job_id, caplog)
        assert during_outage == ["lease lost while the handler was running"]
        # The worker must not take another consumer's ack for its own.
        wait_until(lambda: client.sweep() and client.get_job_errors(job_id), WAIT_TIMEOUT)
        (job,) = client.claim("q", "other")
        client.ack(job.job_id, job.token)
        proxy.accept()
        wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"lost": 1}
    assert lost_leases(worker) == 1
    assert warnings_about(job_id, caplog).count(during_outage[0]) == 1


@in_runners("loop")
def test_a_timeout_whose_retry_never_arrives(mode, client, conn, proxied, proxy, caplog):
    job_id = client.enqueue("q", visibility_timeout=4 * SECOND, max_attempts=1).job_id
    with mode.running(proxied, Consumer(hang, timeout=2 * SECOND)) as worker:
        wait_for_note(conn, job_id, "started")
        begin_outage(proxy)
        wait_until(lambda: warnings_about(job_id, caplog), WAIT_TIMEOUT)
        wait_until(lambda: client.sweep() and client.get_job_errors(job_id), WAIT_TIMEOUT)
        proxy.accept()
        wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"lost": 1}
    assert warnings_about(job_id, caplog) == [
        "lease lost before the job was settled",
        "retry returned gone after pgq_sql.errors.HandlerTimeout: the handler timed out after 2 s",
    ]


async def finish_on_request(job):
    note(job.job_id, "started")
    await until_noted(job, "go")


@in_runners("threads")
def test_a_job_that_cannot_be_settled(mode, client, conn, proxied, proxy, caplog):
    job_id = client.enqueue("q", visibility_timeout=4 * SECOND).job_id
    with mode.running(proxied, finish_on_request) as worker:
        wait_for_note(conn, job_id, "started")
        begin_outage(proxy)
        note(job_id, "go")
        wait_until(lambda: warnings_about(job_id, caplog), WAIT_TIMEOUT)
    assert worker.report.left == 1
    assert warnings_about(job_id, caplog) == [
        "lease lost before the job was settled",
        "not settled, because ack got no response",
    ]


async def ack_and_hang(job):
    if job.payload == "transaction":
        async with transaction(job):
            pass
    elif job.payload == "own connection":
        async with own_transaction(job) as conn:
            await resolved(job.ack(conn=conn))
    await hang(job)


@every_worker
def test_a_shutdown_names_acked_jobs_apart(mode, client, conn, caplog):
    client.alter_queue("q", visibility_timeout=600 * SECOND)
    jobs = [client.enqueue("q", way).job_id for way in ("none", "transaction", "own connection")]
    options = {"concurrency": 3, "drain_timeout": 0 * SECOND, "listen": False}
    with mode.running(client, ack_and_hang, **options) as worker:
        for job_id in jobs:
            wait_for_note(conn, job_id, "started")
    assert outcomes(worker.report) == {"released": 1, "acked": 2}
    assert [warnings_about(job_id, caplog) for job_id in jobs] == [
        [f"{STOPS}; the job will run again"],
        [f"{STOPS}; the job is acked, so the work after the ack is not retried"],
        [f"{STOPS}; if its ack has committed, the work after the ack is not retried"],
    ]
    assert "unfinished jobs will run again: 1" in caplog.text
    assert "unfinished handlers have sent an ack: 2" in caplog.text
