"""`job.transaction()` and `job.ack()` commit the handler's writes atomically with the ack."""

import asyncio
import logging

import psycopg
import pytest

from pgq_sql import BatchConsumer, Client, LeaseLost
from support.worker.handlers import (
    SECOND,
    connect,
    every_runner,
    every_worker,
    hang,
    in_runners,
    note,
    notes,
    outcomes,
    own_transaction,
    resolved,
    transaction,
    wait_for_note,
    write,
)

QUEUE_OPTIONS = {"max_attempts": 3}


async def commit(job, _):
    with connect() as observer, Client() as client:
        async with transaction(job) as conn:
            await write(conn, job)
            assert notes(observer, job.job_id) == []
        assert notes(observer, job.job_id) == ["written"]
        assert client.get_job(job.job_id).state == "done"
    note(job.job_id, "checked")


async def commit_own(job, _):
    with Client() as client:
        async with own_transaction(job) as conn:
            await write(conn, job)
            await resolved(job.ack(conn=conn))
            assert client.get_job(job.job_id).state == "running"
    note(job.job_id, "checked")


async def catch_sql_error(job, statement):
    with pytest.raises(psycopg.Error):
        async with transaction(job) as conn:
            await resolved(conn.execute(statement))


@every_runner
def test_the_writes_and_the_ack_commit_together(mode, client, conn, caplog):
    jobs = [mode.enqueue(client, function) for function in (commit, commit_own)]
    # The handler's SQL errors are not translated, and it may catch them.
    for statement in ("select no_such_function()", "select 1 / 0"):
        mode.enqueue(client, catch_sql_error, statement)
    assert outcomes(mode.run(client, prefetch=0)) == {"acked": 4}
    assert [notes(conn, job_id) for job_id in jobs] == [["written", "checked"]] * 2
    assert [job.state for job in client.list_jobs()] == ["done"] * 4
    assert [one.getMessage() for one in caplog.records if one.levelno >= logging.WARNING] == []


async def fail_once(job, how):
    async with transaction(job) as conn:
        await write(conn, job)
        if job.attempt == 1 and how == "exception":
            raise ValueError("boom")
        if job.attempt == 1 and how == "lost connection":
            with connect() as other:
                other.execute("select pg_terminate_backend(%s, 20000)", [conn.info.backend_pid])
    if how == "after the commit":
        raise ValueError("boom")


@every_runner
def test_a_failure_is_retried_only_before_the_commit(mode, client, conn):
    failures = ("exception", "lost connection", "after the commit")
    jobs = [mode.enqueue(client, fail_once, how) for how in failures]
    assert outcomes(mode.run(client, prefetch=0)) == {"acked": 3, "retried": 2}
    assert [notes(conn, job_id) for job_id in jobs] == [["written"]] * 3
    found = [(job.state, job.attempt) for job in client.list_jobs()]
    assert found == [("done", 2), ("done", 2), ("done", 1)]


async def release_first(job, own):
    if job.token == 1:  # a release uses no attempt
        with Client() as client:
            client.release(job.job_id, job.token)
    try:
        async with own_transaction(job) if own else transaction(job) as conn:
            await write(conn, job)
            if own:
                await resolved(job.ack(conn=conn))
    except LeaseLost as error:
        note(job.job_id, type(error).__name__)
        raise


@every_runner
def test_nothing_commits_without_the_lease(mode, client, conn):
    jobs = [mode.enqueue(client, release_first, own) for own in (False, True)]
    assert outcomes(mode.run(client, prefetch=0)) == {"acked": 2, "lost": 2}
    assert [notes(conn, job_id) for job_id in jobs] == [["LeaseLost", "written"]] * 2


async def let_lease_expire(job, _):
    async with transaction(job) as conn:
        await write(conn, job)
        if job.attempt == 1:
            shorten = "select pgq_sql.heartbeat(%s, %s, '1 ms')"
            await resolved(conn.execute(shorten, [job.job_id, job.token]))
            await resolved(conn.execute("select pg_sleep(0.01)"))


@every_runner
def test_a_lease_that_expires_during_the_transaction(mode, client, conn):
    job_id = mode.enqueue(client, let_lease_expire)
    assert mode.run(client).acked == 1
    assert notes(conn, job_id) == ["written"]


async def write_slowly(job):
    async with transaction(job) as conn:
        await asyncio.sleep(0.02)
        await write(conn, job)


@in_runners("threads", "loop")
def test_open_transactions_leave_connections_for_the_worker(mode, client, conn):
    client.enqueue_many("q", list(range(31)))
    assert outcomes(mode.run(client, write_slowly, concurrency=20)) == {"acked": 31}
    assert conn.execute("select count(*) from notes").fetchone() == (31,)


async def hang_in_transaction(job):
    async with transaction(job) as conn:
        await write(conn, job)
        await hang(job)
        raise ValueError("a thread cannot be cancelled")


@every_worker
def test_a_shutdown_rolls_the_transaction_back(mode, client, conn):
    job_id = client.enqueue("q").job_id
    with mode.running(client, hang_in_transaction, drain_timeout=SECOND / 10) as worker:
        wait_for_note(conn, job_id, "started")
    assert (worker.report.claimed, worker.report.acked) == (1, 0)
    assert "written" not in notes(conn, job_id)
    assert client.get_job(job_id).state in ("ready", "running")


async def ack_serializably(batch):
    async with transaction(batch) as conn:
        await resolved(conn.execute("set transaction isolation level serializable"))


@in_runners("threads", "loop", "loop in processes", "drain", "async drain")
def test_a_batch_can_choose_its_isolation_level(mode, client):
    """test_parity.py covers the runner "processes". These also run on a second Python version."""
    client.enqueue("q", max_attempts=1)
    assert outcomes(mode.run(client, {"q": BatchConsumer(ack_serializably)})) == {"acked": 1}
