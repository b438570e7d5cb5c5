"""Leases that are renewed, cancelled, abandoned or ended by `max_run_time` or a shutdown."""

import asyncio
import time

from pgq_sql import AbandonLease
from support.postgres.servers import wait_until
from support.worker.handlers import (
    SECOND,
    WAIT_TIMEOUT,
    assert_stopped,
    every_drain,
    every_runner,
    every_worker,
    hang,
    in_runners,
    note,
    notes,
    outcomes,
    transaction,
    until,
    until_noted,
    wait_for_note,
)

RUN_LIMIT_ERROR = "max_run_time of 1 s exceeded"


def final_error(client, job_id):
    wait_until(lambda: client.sweep() and client.get_job(job_id).state == "dead", WAIT_TIMEOUT)
    return client.get_job_errors(job_id)[-1].error


def block(job):
    time.sleep(2.2)  # in an async mode, this blocks the event loop


@every_runner
def test_the_lease_of_a_blocking_handler_is_renewed(mode, client):
    client.enqueue("q", visibility_timeout=2 * SECOND)
    assert outcomes(mode.run(client, block)) == {"acked": 1}


@in_runners("threads", "loop", "loop in processes")
def test_cancelling_the_job_stops_its_handler(mode, client, conn):
    """test_parity.py covers the runner "processes". These also run on a second Python version."""
    job_id = client.enqueue("q").job_id
    with mode.running(client, hang, renew_interval=SECOND / 5) as worker:
        wait_for_note(conn, job_id, "started")
        client.cancel(job_id)
        wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
        assert_stopped(mode, conn, job_id)
    assert outcomes(worker.report) == {"lost": 1}


async def hang_in_transaction(job):
    if job.payload == "hang":
        async with transaction(job):
            await until_noted(job, "go")


@every_worker
def test_a_hung_handler_loses_its_transaction_and_slot_at_the_limit(mode, client, caplog):
    job_id = client.enqueue("q", "hang", max_run_time=SECOND).job_id
    client.enqueue("q", "next")
    with mode.running(client, hang_in_transaction, prefetch=0) as worker:
        assert final_error(client, job_id) == RUN_LIMIT_ERROR
        wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
        note(job_id, "go")
    assert outcomes(worker.report) == {"acked": 1, "lost": 1}
    assert "max_run_time exceeded" in caplog.text


@every_worker
def test_the_limit_outlasts_renewals_and_uses_the_attempt(mode, client, conn):
    client.alter_queue("q", max_run_time=2 * SECOND)
    job_id = client.enqueue("q", visibility_timeout=1.6 * SECOND).job_id
    assert outcomes(mode.run(client, hang)) == {"lost": 1}
    assert final_error(client, job_id) == "max_run_time of 2 s exceeded"
    assert_stopped(mode, conn, job_id)


async def wait_until_lost(job):
    await until(job.lost.is_set)
    note(job.job_id, "lost")


@every_drain
def test_a_drain_only_sets_lost_at_the_limit(mode, client, conn):
    job_id = client.enqueue("q", max_run_time=SECOND).job_id
    assert outcomes(mode.run(client, wait_until_lost)) == {"lost": 1}
    assert notes(conn, job_id) == ["lost"]


def abandon(job):
    raise AbandonLease


@every_worker
def test_an_abandoned_lease_expires_while_the_worker_runs(mode, client):
    job_id = client.enqueue("q", visibility_timeout=SECOND).job_id
    with mode.running(client, abandon) as worker:
        assert final_error(client, job_id) == "lease expired"
    assert outcomes(worker.report) == {"lost": 1}


@every_drain
def test_a_drain_leaves_an_abandoned_job_running(mode, client):
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, abandon, reraise=True)) == {"lost": 1}
    assert client.get_job(job_id).state == "running"


async def finish_slowly(job):
    note(job.job_id, "started")
    await until_noted(job, "stopping")
    await asyncio.sleep(0.2)


@every_worker
def test_a_shutdown_waits_for_the_running_handler(mode, client, conn):
    first, *_ = client.enqueue_many("q", [1, 2, 3])
    with mode.running(client, finish_slowly) as worker:
        wait_for_note(conn, first.job_id, "started")
        worker.stop()
        note(first.job_id, "stopping")
    assert (worker.report.acked, worker.report.left) == (1, 0)
    found = [(job.state, job.attempt) for job in client.list_jobs()]
    assert found == [("done", 1), ("ready", 0), ("ready", 0)]


@every_worker
def test_the_drain_timeout_stops_the_handler_and_releases_its_job(mode, client, conn):
    job_id = client.enqueue("q").job_id
    with mode.running(client, hang, drain_timeout=SECOND / 10) as worker:
        wait_for_note(conn, job_id, "started")
    assert outcomes(worker.report) == {"released": 1}
    assert [(job.state, job.attempt) for job in client.list_jobs()] == [("ready", 0)]
    assert_stopped(mode, conn, job_id)


async def raise_cancelled_error_once(job):
    if job.attempt == 1:
        raise asyncio.CancelledError


@every_worker
def test_a_handlers_own_cancelled_error_is_retried(mode, client):
    client.enqueue("q", max_attempts=2)
    assert outcomes(mode.run(client, raise_cancelled_error_once)) == {"acked": 1, "retried": 1}
