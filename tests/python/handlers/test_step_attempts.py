"""Steps with their own attempts, and the messages of steps without them."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from decimal import Decimal
from functools import partial

import psycopg
import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import Client, Consumer, DeadLetter, Retry, StepFailed, Worker, testing
from support.worker.handlers import (
    HOUR,
    NOTE,
    SECOND,
    WAIT_TIMEOUT,
    connect,
    in_runners,
    note,
    notes,
    outcomes,
    resolved,
    without_children,
)

in_threads = in_runners("threads")
sync_and_async = in_runners("threads", "loop")


def flaky(job, name, failures):
    """Note the call, and fail in the first calls."""
    with connect() as conn:
        calls = notes(conn, job.job_id).count(name)
    note(job.job_id, name)
    if calls < failures:
        raise ConnectionError(f"{name} is down")
    return name


def step(job, name, failures=0, **options):
    return job.step(name, partial(flaky, job, name, failures), **options)


def failures_of(client, job_id, **options):
    found = client.get_step_failures(job_id, **options)
    return {one.name: (one.outcome, one.attempts) for one in found}


async def ships(job):
    try:
        return await resolved(step(job, "ship", job.payload, max_attempts=3))
    except Exception as error:
        note(job.job_id, type(error).__name__)
        raise


@without_children
def test_a_step_retries_without_the_handler_or_the_attempts_of_the_job(mode, client, conn):
    job_id = client.enqueue("q", 2).job_id
    assert outcomes(mode.run(client, ships)) == {"released": 2, "acked": 1}
    assert (notes(conn, job_id), client.wait(job_id, 0)) == (["ship"] * 3, "ship")
    assert failures_of(client, job_id) == {"ship": ("saved", 2)}


@sync_and_async
def test_the_error_is_recorded_and_the_job_waits_for_its_backoff(mode, client):
    job_id = client.enqueue("q", 1, retry_delay=HOUR).job_id
    assert outcomes(mode.run(client, ships)) == {"released": 1}
    job = client.get_job(job_id)
    assert (job.state, job.attempt) == ("scheduled", 0)
    assert job.last_error.startswith("step 'ship': ConnectionError: ship is down")


@in_threads
def test_a_step_can_choose_its_delay(mode, client):
    def limited():
        raise Retry(delay=HOUR)

    job_id = client.enqueue("q").job_id
    mode.run(client, lambda job: job.step("call", limited, max_attempts=2))
    assert client.get_job(job_id).state == "scheduled"


@without_children
def test_an_uncaught_failure_is_fatal_and_a_redrive_gives_new_attempts(mode, client, conn):
    job_id = client.enqueue("q", 5, max_attempts=9).job_id
    assert outcomes(mode.run(client, ships)) == {"released": 2, "dead": 1}
    client.redrive([job_id])
    assert outcomes(mode.run(client, ships)) == {"released": 2, "acked": 1}
    assert notes(conn, job_id) == ["ship"] * 3 + ["StepFailed"] + ["ship"] * 3


async def charges(job):
    def charge():
        note(job.job_id, "charge")
        raise StepFailed("declined", {"codes": [51]}) if job.payload else KeyError("card")

    try:
        await resolved(job.step("charge", charge, max_attempts=5 if job.payload else 1))
    except StepFailed as error:
        with Client() as client:
            assert failures_of(client, job.job_id) == {"charge": ("failed", 1)}
        note(job.job_id, f"{error.step} {error.exception} {error.message} {error.data}")
    if job.attempt == 1:
        raise Retry


@without_children
def test_a_failure_is_saved_first_and_is_the_same_in_a_replay(mode, client, conn):
    raised, declined = (client.enqueue("q", one, max_attempts=2).job_id for one in (False, True))
    assert outcomes(mode.run(client, charges)) == {"retried": 2, "acked": 2}
    assert notes(conn, raised) == ["charge"] + ["charge KeyError 'card' None"] * 2
    assert notes(conn, declined) == ["charge"] + ["charge StepFailed declined {'codes': [51]}"] * 2


async def refunds(job):
    try:
        await resolved(step(job, "ship", 1, max_attempts=1))
    except StepFailed:
        if job.payload == "wait":
            await resolved(job.sleep("refund", 0 * SECOND))
        else:
            await resolved(step(job, "refund", job.payload))
        raise


@sync_and_async
@pytest.mark.parametrize("then", [0, 1, "wait"], ids=["saved step", "failed step", "wait"])
def test_a_redrive_replays_a_followed_failure_until_it_is_reopened(mode, client, conn, then):
    job_id = client.enqueue("q", then).job_id
    mode.run(client, refunds)
    client.redrive([job_id])
    assert outcomes(mode.run(client, refunds)) == {"dead": 1}
    assert notes(conn, job_id).count("ship") == 1
    assert client.reopen_step(job_id, "ship") == "reopened"
    client.redrive([job_id])
    assert outcomes(mode.run(client, refunds)) == {"acked": 1}


@in_threads
def test_a_failure_survives_a_dead_letter_queue(mode, client, conn):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue("q", 0)
    mode.run(client, refunds)
    client.redrive_queue("letters")
    assert outcomes(mode.run(client, refunds)) == {"dead": 1}
    assert conn.execute("select text from notes order by id").fetchall() == [("ship",), ("refund",)]


FAILURES = {"a": 1, "b": 2, "c": 0}


async def side_by_side(job):
    started = set()

    async def call(name):
        started.add(name)
        while len(started) < sum(FAILURES[one] >= run for one in FAILURES):
            await asyncio.sleep(0.005)
        return flaky(job, name, FAILURES[name])

    with connect() as conn:
        run = notes(conn, job.job_id).count("b")
    if job.payload == "threads":
        with ThreadPoolExecutor(3) as pool:
            futures = [
                pool.submit(job.step, one, lambda n=one: asyncio.run(call(n)), max_attempts=3)
                for one in FAILURES
            ]
        return [one.result() for one in futures]
    steps = [job.step(name, partial(call, name), max_attempts=3) for name in FAILURES]
    if job.payload == "task group":
        async with asyncio.TaskGroup() as group:
            steps = [group.create_task(one) for one in steps]
    return await asyncio.gather(*steps, return_exceptions=job.payload == "collect")


@sync_and_async
def test_concurrent_steps_count_separately_and_share_their_reruns(mode, client, conn):
    for how in ("gather", "collect", "task group") if mode.is_async else ("threads",):
        job_id = client.enqueue("q", how).job_id
        assert outcomes(mode.run(client, side_by_side)) == {"released": 2, "acked": 1}
        assert (sorted(notes(conn, job_id)), client.wait(job_id, 0)) == ([*"aabbbc"], [*"abc"])
        assert failures_of(client, job_id) == {"a": ("saved", 1), "b": ("saved", 2)}


async def books(job):
    cancelled = asyncio.Event()

    async def hotel():
        await cancelled.wait()
        return flaky(job, "hotel", 1)

    try:
        await asyncio.gather(
            step(job, "flight", 1, max_attempts=1), job.step("hotel", hotel, max_attempts=3)
        )
    except StepFailed as error:
        await step(job, "cancel")
        cancelled.set()
        if job.payload == "DeadLetter":
            raise DeadLetter("cancelled") from error
        if job.payload == "dead_letter_on":
            raise LookupError from error
        raise


@in_runners("loop")
@pytest.mark.parametrize("raised", ["StepFailed", "DeadLetter", "dead_letter_on"])
def test_a_step_that_is_left_running_does_not_keep_the_job_alive(mode, client, conn, raised):
    job_id = client.enqueue("q", raised).job_id
    assert outcomes(mode.run(client, Consumer(books, dead_letter_on=(LookupError,)))) == {"dead": 1}
    assert notes(conn, job_id) == ["flight", "cancel", "hotel"]
    assert failures_of(client, job_id)["hotel"][1] == 1


@in_runners("loop")
def test_collected_steps_and_compensations_keep_their_attempts(mode, client, conn):
    async def handle(job):
        steps = step(job, "flight", 1, max_attempts=1), step(job, "hotel", 1, max_attempts=2)
        failure, _ = await asyncio.gather(*steps, return_exceptions=True)
        await asyncio.gather(step(job, "cancel", 1, max_attempts=2), return_exceptions=True)
        raise failure

    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, handle)) == {"released": 2, "dead": 1}
    assert notes(conn, job_id)[2:] == ["hotel", "cancel", "cancel"]


async def writes(job):
    async def async_write(conn):
        await conn.execute(NOTE, [job.job_id, "written"])
        await conn.execute("select 1 / 0")

    def write(conn):
        conn.execute(NOTE, [job.job_id, "written"])
        conn.execute("select 1 / 0")

    fn = async_write if asyncio.iscoroutinefunction(job.step) else write
    try:
        await resolved(job.transactional_step("write", fn, max_attempts=2))
    except StepFailed as error:
        return error.exception


@without_children
def test_a_transactional_step_rolls_back_and_keeps_its_failure(mode, client, conn):
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, writes)) == {"released": 1, "acked": 1}
    assert (notes(conn, job_id), client.wait(job_id, 0)) == ([], "DivisionByZero")


@in_threads
@pytest.mark.parametrize("is_aborted", [True, False])
def test_a_failure_outlasts_the_transaction_of_conn(mode, client, conn, is_aborted):
    def write(job, own):
        own.execute(NOTE, [job.job_id, "written"])
        client.enqueue("q", parent_id=job.job_id, conn=own)
        own.execute("select 1 / %s", [int(not is_aborted)])
        raise OSError

    def handle(job):
        with connect() as own, own.transaction():
            job.step("write", partial(write, job, own), conn=own, max_attempts=2)

    job_id = client.enqueue("q").job_id
    report = mode.run(client, Consumer(handle, timeout=5 * SECOND))
    assert (outcomes(report), notes(conn, job_id)) == ({"released": 1, "dead": 1}, [])
    assert failures_of(client, job_id) == {"write": ("failed", 2)}


@pytest.mark.parametrize("how", ["plain", "aborted", "transactional", "conn"])
def test_a_drain_in_a_transaction_keeps_the_failures(client, database, how):
    calls = []

    def ship(conn=None):
        calls.append("ship")
        if conn is not None:
            conn.execute("select 1 / 0")
        raise OSError

    def handle(job):
        try:
            if how in ("plain", "aborted"):
                job.step("ship", partial(ship, own if how == "aborted" else None), max_attempts=2)
            elif how == "transactional":
                job.transactional_step("ship", ship, max_attempts=2)
            else:
                with own.transaction():
                    job.step("ship", partial(ship, own), conn=own, max_attempts=2)
        except StepFailed:
            job.step("refund", lambda: calls.append("refund"))
            raise

    with psycopg.connect(database) as own, own.transaction(force_rollback=True):
        job_id = client.enqueue("q", conn=own).job_id
        drained = testing.drain(client, {"q": handle}, conn=own, limit=5)
        assert outcomes(drained) == {"released": 1, "dead": 1}
        client.redrive([job_id], conn=own)
        assert outcomes(testing.drain(client, {"q": handle}, conn=own, limit=5)) == {"dead": 1}
        assert failures_of(client, job_id, conn=own) == {"ship": ("failed", 2)}
    assert calls == ["ship", "ship", "refund"]


@pytest.mark.parametrize("in_savepoint", [False, True])
def test_a_drain_in_a_transaction_redrives_a_failed_compensation(client, database, in_savepoint):
    def handle(job):
        with own.transaction() if in_savepoint else nullcontext():
            with suppress(StepFailed):
                job.step("ship", lambda: 1 / 0, max_attempts=1)
            job.step("refund", lambda: 1 / 0, max_attempts=1)

    with psycopg.connect(database) as own, own.transaction(force_rollback=True):
        job_id = client.enqueue("q", conn=own).job_id
        testing.drain(client, {"q": handle}, conn=own)
        client.redrive([job_id], conn=own)
        assert failures_of(client, job_id, conn=own) == {"ship": ("failed", 1)}


@in_threads
@pytest.mark.parametrize("limit", [0, True, "3"])
def test_an_invalid_limit_is_rejected_before_the_call(mode, client, conn, limit):
    job_id = client.enqueue("q").job_id
    mode.run(client, lambda job: step(job, "ship", max_attempts=limit))
    assert "max_attempts must be" in client.get_job(job_id).last_error
    assert notes(conn, job_id) == []


# Steps without max_attempts


@in_threads
def test_one_retry_serves_all_failures_in_a_thread_pool(mode, client):
    def handle(job):
        with ThreadPoolExecutor(2) as pool:
            futures = [pool.submit(step, job, str(n), int(n < 4)) for n in range(8)]
        return [one.result() for one in futures]

    client.enqueue("q", max_attempts=5)
    assert outcomes(mode.run(client, handle)) == {"retried": 1, "acked": 1}


@in_threads
@pytest.mark.parametrize(("detail", "warnings"), [(12, 0), (Decimal(12), 1)])
def test_an_exception_that_cannot_be_rebuilt_is_logged(mode, client, caplog, detail, warnings):
    def charge():
        raise ValueError("missing", detail)

    def handle(job):
        with suppress(ValueError):
            job.step("charge", charge)
        step(job, "remind")
        step(job, "close")

    client.enqueue("q")
    mode.run(client, handle)
    assert sum("'charge'" in one and "max_attempts" in one for one in caplog.messages) == warnings


@in_threads
def test_an_error_after_a_replayed_failure_names_the_step(mode, client):
    def handle(job):
        with suppress(ConnectionError):
            step(job, "ada", 1)
        step(job, "bob")
        raise Retry

    job_id = client.enqueue("q", max_attempts=2).job_id
    mode.run(client, handle)
    assert "Step 'ada' was not called again, because" in client.get_job(job_id).last_error


async def gives_a_reason(job):
    with suppress(ValueError):
        await resolved(job.step("card", partial(int, "x")))
    await resolved(job.step("invoice", list))
    if job.attempt == 1:
        raise Retry
    raise {
        "dead letter": DeadLetter("unpaid"),
        "retry": Retry(reason="unpaid"),
        "group": ExceptionGroup("one", [DeadLetter("unpaid")]),
    }[job.payload]


@in_runners("threads", "loop", "processes", "drain")
def test_a_reason_after_a_replayed_failure_is_the_first_line(mode, client):
    jobs = client.enqueue_many("q", ["dead letter", "retry", "group"], max_attempts=2)
    mode.run(client, gives_a_reason)
    for one in jobs:
        assert client.get_job(one.job_id).last_error.startswith("unpaid\nStep 'card' was not")


def test_a_step_with_conn_needs_no_other_connection(client, database):
    def handle(job):
        with pool.connection() as own, own.transaction():
            holding.wait(WAIT_TIMEOUT)
            job.step("write", lambda: None, conn=own)

    holding = threading.Barrier(2)
    client.enqueue_many("q", [{}, {}])
    with ConnectionPool(database, min_size=2) as pool, Client(pool) as pooled:
        worker = Worker(pooled, {"q": Consumer(handle, timeout=10 * SECOND)}, concurrency=2)
        assert outcomes(worker.run(until_idle=True)) == {"acked": 2}
