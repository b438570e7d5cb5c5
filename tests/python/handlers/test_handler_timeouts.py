"""At a timeout, the worker stops the handler as far as it can and fails the attempt."""

import asyncio
from contextlib import suppress

import psycopg
import pytest

from pgq_sql import BatchConsumer, Consumer, DeadLetter, HandlerTimeout
from support.postgres.servers import wait_until
from support.worker.handlers import (
    SECOND,
    WAIT_TIMEOUT,
    assert_stopped,
    every_runner,
    every_worker,
    hang,
    in_runners,
    note,
    notes,
    outcomes,
    resolved,
    transaction,
    until,
    until_noted,
    write,
)

QUEUE_OPTIONS = {"max_attempts": 3}
LIMIT = SECOND
"""Long enough for a second attempt to finish in time on a loaded machine."""
TIMEOUT_ERROR = "pgq_sql.errors.HandlerTimeout: the handler timed out after 1 s"


async def hang_once(job):
    if job.attempt == 1:
        await hang(job)
        raise DeadLetter("the worker must ignore this")


@every_worker
def test_the_handler_is_stopped_and_the_job_retried(mode, client, conn):
    jobs = [client.enqueue("q").job_id for _ in range(1 if mode.in_child else 2)]
    report = mode.run(client, Consumer(hang_once, timeout=LIMIT), concurrency=len(jobs))
    assert outcomes(report) == {"acked": len(jobs), "retried": len(jobs)}
    for job_id in jobs:
        assert client.get_job(job_id).last_error == TIMEOUT_ERROR
        assert_stopped(mode, conn, job_id)


def do_nothing(job):
    pass


@every_runner
def test_a_fast_handler_is_unaffected(mode, client):
    client.enqueue_many("q", list(range(20)))
    assert outcomes(mode.run(client, Consumer(do_nothing, timeout=60 * SECOND))) == {"acked": 20}


@pytest.mark.parametrize("listed", [HandlerTimeout, TimeoutError])
@every_worker
def test_dead_letter_on_the_timeout(mode, client, listed):
    client.enqueue("q")
    consumer = Consumer(hang, timeout=SECOND / 50, dead_letter_on=(listed,))
    assert outcomes(mode.run(client, consumer)) == {"dead": 1}


def meet_a_slow_server_once(job):
    if job.attempt == 1:
        raise TimeoutError("timed out")


@every_worker
def test_the_timeout_of_a_socket_is_not_that_of_the_handler(mode, client):
    client.enqueue("q")
    options = {"timeout": 60 * SECOND, "dead_letter_on": (HandlerTimeout,)}
    report = mode.run(client, Consumer(meet_a_slow_server_once, **options))
    assert outcomes(report) == {"retried": 1, "acked": 1}


async def hang_batch_once(batch):
    if batch[0].attempt == 1:
        with suppress(asyncio.CancelledError):
            await until(lambda: all(job.lost for job in batch))
        note(batch[0].job_id, f"{sum(job.lost.is_set() for job in batch)} lost")


@every_worker
def test_the_timeout_applies_to_a_whole_batch(mode, client, conn):
    first, *_ = client.enqueue_many("q", [1, 2, 3])
    report = mode.run(client, BatchConsumer(hang_batch_once, timeout=LIMIT))
    assert outcomes(report) == {"acked": 3, "retried": 3}
    if not mode.in_child:
        wait_until(lambda: notes(conn, first.job_id) == ["3 lost"], WAIT_TIMEOUT)


async def hang_in_transaction(job):
    try:
        async with transaction(job) as conn:
            await write(conn, job, f"attempt {job.attempt}")
            if job.attempt > 1:
                return
            if job.payload == "idle":
                await until(job.lost.is_set)
            await resolved(conn.execute("select pg_sleep(60)"))
    except (psycopg.OperationalError, asyncio.CancelledError) as error:
        note(-job.job_id, "aborted" if isinstance(error, psycopg.Error) else "cancelled")
        raise


@every_worker
def test_the_transaction_is_rolled_back_and_cannot_block_the_retry(mode, client, conn):
    jobs = [client.enqueue("q", state).job_id for state in ("idle", "in a statement")]
    report = mode.run(client, Consumer(hang_in_transaction, timeout=LIMIT))
    assert outcomes(report) == {"acked": 2, "retried": 2}
    assert [notes(conn, job_id) for job_id in jobs] == [["attempt 2"]] * 2
    if not mode.in_child:
        wait_until(lambda: all(notes(conn, -job_id) for job_id in jobs), WAIT_TIMEOUT)
        allowed = [["aborted"], ["cancelled"]] if mode.is_async else [["aborted"]]
        assert all(notes(conn, -job_id) in allowed for job_id in jobs)


async def ignore_the_timeout(job):
    note(job.job_id, "started")
    with suppress(asyncio.CancelledError):
        await until_noted(job, "go")
    await until_noted(job, "go")


@in_runners("threads", "loop")
def test_a_handler_keeps_its_slot_if_it_cannot_be_abandoned(mode, client, conn):
    jobs = [one.job_id for one in client.enqueue_many("q", [1, 2])]
    client.create_queue("other")  # a worker that can run no job at all would stop
    handlers = {"q": Consumer(ignore_the_timeout, timeout=LIMIT, limit=1), "other": do_nothing}
    with mode.running(client, handlers, concurrency=2, prefetch=0, max_abandoned=0) as worker:
        wait_until(lambda: not worker.health().live and notes(conn, jobs[0]), WAIT_TIMEOUT)
        assert [notes(conn, job_id) for job_id in jobs] == [["started"], []]
        for job_id in jobs:
            note(job_id, "go")
        wait_until(lambda: worker.report.acked == 2, WAIT_TIMEOUT)
