"""A worker's log says that a job has expired, and not only that its lease is lost."""

import logging

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from support.postgres.servers import wait_until
from support.worker.handlers import (
    SECOND,
    WAIT_TIMEOUT,
    every_worker,
    hang,
    in_runners,
    note,
    outcomes,
    transaction,
    until_noted,
    wait_for_note,
)
from support.worker.workers import messages

QUEUE_OPTIONS = {"max_attempts": 2}
EXPIRED = "the job expired before it finished, and is dead"
OFTEN = {"renew_interval": SECOND / 10}


def expire(client, conn, job_id):
    """Move the deadline once the handler runs. A short one could pass before the claim."""
    wait_for_note(conn, job_id, "started")
    conn.execute("update pgq_sql.job set expires_at = now() where id = %s", [job_id])
    wait_until(lambda: client.sweep() and not is_live(conn, job_id), WAIT_TIMEOUT)


def is_live(conn, job_id):
    return conn.execute("select from pgq_sql.jobs where job_id = %s", [job_id]).rowcount


def expiries(caplog):
    found = messages(caplog.records, logging.ERROR)
    return [one.partition(":")[0] for one in found if EXPIRED in one]


@every_worker
def test_a_renewal_finds_the_job_expired(mode, client, conn, caplog):
    job_id = client.enqueue("q").job_id
    with mode.running(client, hang, **OFTEN) as worker:
        expire(client, conn, job_id)
        wait_until(lambda: expiries(caplog), WAIT_TIMEOUT)
    assert expiries(caplog) == [f"job {job_id} in queue q"]
    assert outcomes(worker.report) == {"lost": 1}


async def finish(job):
    note(job.job_id, "started")
    await until_noted(job, "go")


async def fail(job):
    await finish(job)
    raise ValueError


async def commit(job):
    await finish(job)
    async with transaction(job):
        pass


@in_runners("threads")
@pytest.mark.parametrize("handler", [finish, fail, commit])
def test_a_settlement_finds_the_job_expired(mode, client, conn, caplog, handler):
    job_id = client.enqueue("q", visibility_timeout=600 * SECOND).job_id
    with mode.running(client, handler, listen=False) as worker:
        expire(client, conn, job_id)
        note(job_id, "go")
    assert expiries(caplog) == [f"job {job_id} in queue q"]
    assert outcomes(worker.report) == {"lost": 1}


@in_runners("threads")
def test_an_expired_job_that_went_to_a_dead_letter_queue(mode, client, conn, caplog):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    job_id = client.enqueue("q").job_id
    with mode.running(client, hang, **OFTEN):
        expire(client, conn, job_id)
        wait_until(lambda: expiries(caplog), WAIT_TIMEOUT)
    assert expiries(caplog) == [f"job {job_id} in queue q"]


@in_runners("threads")
def test_a_cancelled_job_has_not_expired(mode, client, conn, caplog):
    job_id = client.enqueue("q", expires_in=600 * SECOND).job_id
    with mode.running(client, hang, **OFTEN) as worker:
        wait_for_note(conn, job_id, "started")
        client.cancel(job_id)
        wait_until(lambda: worker.report.lost, WAIT_TIMEOUT)
    assert "lease lost" in caplog.text
    assert "expired" not in caplog.text


@in_runners("threads")
def test_a_role_that_cannot_read_the_end_of_a_job(mode, client, conn, role, caplog):
    dsn = role()
    conn.execute("select pgq_sql.grant_access(%s, 'worker')", [conninfo_to_dict(dsn)["user"]])
    job_id = client.enqueue("q").job_id
    with Client(dsn) as restricted, mode.running(restricted, hang, **OFTEN):
        expire(client, conn, job_id)
        wait_until(lambda: "lease lost" in caplog.text, WAIT_TIMEOUT)
    assert not expiries(caplog)
