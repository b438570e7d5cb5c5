"""The situations in which a healthy worker could call a step's function twice, and waits."""

import asyncio
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from enum import Enum
from http import HTTPMethod, HTTPStatus
from io import BytesIO
from types import SimpleNamespace
from urllib.error import HTTPError

import anyio
import pytest
from psycopg_pool import ConnectionPool

import support.worker.unusual_exceptions  # noqa: F401  # a replay must tolerate these loaded classes
from pgq_sql import Client, Consumer, Retry, SignalTimeout, Worker
from support.postgres.servers import wait_until
from support.worker.handlers import (
    HOUR,
    SECOND,
    WAIT_TIMEOUT,
    connect,
    every_runner,
    every_worker,
    in_runners,
    note,
    notes,
    outcomes,
    resolved,
    wait_for_note,
    without_children,
)

QUEUE_OPTIONS = {"max_attempts": 3}
in_a_loop = in_runners("loop", "loop in processes", "async drain")


def fails_once(job, name, error):
    with connect() as conn:
        is_first = name not in notes(conn, job.job_id)
    note(job.job_id, name)
    if is_first:
        raise error
    return name


async def many_steps(job):
    async def send(number):
        await asyncio.sleep(0.01)
        return number

    await asyncio.gather(*(job.step(f"mail {n}", lambda n=n: send(n)) for n in range(10)))
    with connect() as conn:
        sessions = "select count(*) from pg_stat_activity where datname = current_database()"
        return conn.execute(sessions + " and application_name like 'pgq_sql %'").fetchone()[0]


@in_runners("loop")
def test_plain_steps_share_a_few_connections(mode, client):
    jobs = client.enqueue_many("q", [{}] * 30)
    assert outcomes(mode.run(client, many_steps, concurrency=30)) == {"acked": 30}
    assert max(client.wait(job.job_id, 0) for job in jobs) <= 4 + 3 + 1


async def cancelled_during_the_save(job):
    def charge():
        note(job.job_id, "charged")
        scope.cancel()

    with anyio.CancelScope() as scope:
        await job.step("charge", charge)
    if job.attempt == 1:
        raise ValueError


@in_a_loop
def test_a_cancellation_does_not_interrupt_a_save(mode, client, conn):
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, cancelled_during_the_save)) == {"retried": 1, "acked": 1}
    assert notes(conn, job_id) == ["charged"]


async def fails_beside_a_step(job):
    async def charge():
        await asyncio.sleep(0.3)
        note(job.job_id, "charged")

    async def two_steps():
        await job.step("charge", charge)
        await job.step("ship", lambda: note(job.job_id, f"shipped in attempt {job.attempt}"))

    await asyncio.gather(two_steps(), job.step("crm", lambda: fails_once(job, "crm", OSError())))


@in_a_loop
def test_a_failed_handler_ends_its_running_steps_and_begins_no_others(mode, client, conn):
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, fails_beside_a_step)) == {"retried": 1, "acked": 1}
    assert sorted(notes(conn, job_id)) == ["charged", "crm", "crm", "shipped in attempt 2"]


async def long_job(job):
    for number in range(job.payload):
        with suppress(BaseException):  # even so, the job must not be acked
            await resolved(job.step(f"page {number}", lambda n=number: work_on(job, n)))


def work_on(job, number):
    note(job.job_id, f"began {number}")
    time.sleep(0.1)
    note(job.job_id, f"ended {number}")


@every_worker
def test_a_shutdown_releases_a_long_job_between_two_steps(mode, client, conn):
    job_id = client.enqueue("q", 500).job_id
    with mode.running(client, long_job, drain_timeout=4 * SECOND) as worker:
        wait_for_note(conn, job_id, "began 0")
    job, saved = client.get_job(job_id), len(client.get_steps(job_id))
    assert (outcomes(worker.report), job.state, job.attempt) == ({"released": 1}, "ready", 0)
    assert notes(conn, job_id) == [f"{e} {n}" for n in range(saved) for e in ("began", "ended")]


@in_runners("threads")
def test_a_short_job_finishes_during_a_shutdown(mode, client, conn):
    job_id = client.enqueue("q", 4).job_id
    with mode.running(client, long_job) as worker:
        wait_for_note(conn, job_id, "began 0")
    assert outcomes(worker.report) == {"acked": 1}


class DetailedError(Exception):
    def __init__(self, response):
        super().__init__("refused", 7)
        self.response, self.status = response, 503


async def catches(job):
    class LocalError(LookupError):
        pass

    errors = {
        "detailed": DetailedError(object()),
        "system": FileNotFoundError(2, "missing"),
        "local": LocalError("gone"),
        "group": ExceptionGroup("both", [KeyError("a"), ValueError("b")]),
        "http": HTTPError("http://localhost", 402, "Payment Required", {}, BytesIO()),
        "unstorable": ValueError("\0"),
    }
    errors["http"].close()
    try:
        name = "x" * 200
        await resolved(job.step(name, lambda: fails_once(job, "call", errors[job.payload])))
    except Exception as error:
        note(job.job_id, ascii((type(error).__name__, error.args, getattr(error, "status", None))))
    await resolved(job.sleep("later", HOUR))


@without_children
def test_a_replay_raises_an_equal_exception(mode, client, conn):
    kinds = ["detailed", "system", "local", "group", "http", "unstorable"]
    jobs = {kind: client.enqueue("q", kind).job_id for kind in kinds}
    mode.run(client, catches)
    for job_id in jobs.values():
        client.signal(job_id, "later")
    assert outcomes(mode.run(client, catches)) == {"acked": 6}
    for kind, job_id in jobs.items():
        call, first, replayed = notes(conn, job_id)
        expected = "('ValueError', (), None)" if kind == "unstorable" else first
        assert (call, replayed) == ("call", expected)


async def catches_and_fails(job):
    try:
        return await resolved(job.step("call", lambda: fails_once(job, "call", DetailedError(1))))
    except DetailedError as error:
        await resolved(job.step("alert", lambda: note(job.job_id, "alert")))
        match job.payload:
            case "raise":
                raise
            case "from":
                raise RuntimeError from error
            case "retry":
                raise Retry from None
        if job.attempt == 1:
            raise KeyError("unrelated") from None
        return "fallback"


@every_runner
def test_only_a_failure_that_ends_the_handler_retries_its_step(mode, client, conn):
    jobs = {how: client.enqueue("q", how).job_id for how in ("raise", "from", "retry", "other")}
    assert outcomes(mode.run(client, catches_and_fails)) == {"retried": 4, "acked": 4}
    assert notes(conn, jobs.pop("other")) == ["call", "alert"]
    assert [notes(conn, job_id) for job_id in jobs.values()] == [["call", "alert", "call"]] * 3


async def needs_the_response(job):
    try:
        await resolved(job.step("call", lambda: fails_once(job, "call", DetailedError({1}))))
    except DetailedError as error:
        assert error.response.pop()  # noqa: PT017
    await resolved(job.wait_for("go"))


@in_runners("threads")
def test_a_step_is_retried_if_its_record_lacks_what_the_handler_reads(mode, client, conn):
    job_id = client.enqueue("q").job_id
    mode.run(client, needs_the_response)
    client.signal(job_id, "go")
    assert outcomes(mode.run(client, needs_the_response)) == {"retried": 1, "acked": 1}
    assert notes(conn, job_id) == ["call", "call"]


async def reads_the_response(job):
    refusal = DetailedError(SimpleNamespace(status_code=402, text="no funds"))
    try:
        job.step("primary", lambda: fails_once(job, "primary", refusal))
    except DetailedError as error:
        found = getattr(error.response, job.payload)
        job.step("backup", lambda: note(job.job_id, f"backup {found}"))
    job.wait_for("go")


@in_runners("threads")
def test_a_step_is_never_retried_after_a_saved_fallback(mode, client, conn):
    kept, lost = (client.enqueue("q", name).job_id for name in ("status_code", "text"))
    mode.run(client, reads_the_response)
    for job_id in (kept, lost):
        client.signal(job_id, "go")
    assert outcomes(mode.run(client, reads_the_response)) == {"acked": 1, "retried": 2, "dead": 1}
    assert notes(conn, kept) == ["primary", "backup 402"]
    assert notes(conn, lost) == ["primary", "backup no funds"]


def reads_the_response_last(job):
    try:
        job.step("primary", lambda: fails_once(job, "primary", DetailedError({1})))
    except DetailedError as error:
        job.wait_for("go")
        job.step("backup", lambda: note(job.job_id, "backup"))
        error.response.pop()


@in_runners("threads")
def test_a_step_is_not_retried_after_a_fallback_that_the_replay_has_saved(mode, client, conn):
    job_id = client.enqueue("q").job_id
    mode.run(client, reads_the_response_last)
    client.signal(job_id, "go")
    mode.run(client, reads_the_response_last)
    assert notes(conn, job_id) == ["primary", "backup"]


class Refusal(Enum):
    DECLINED = object()


DETAILS = [HTTPStatus.PAYMENT_REQUIRED, HTTPMethod.POST, Refusal.DECLINED]


def branches_on_a_detail(job):
    refusal = DetailedError(DETAILS[job.payload])
    refusal.limits = SimpleNamespace(timeout=math.inf)  # JSON cannot store this number
    try:
        job.step("primary", lambda: fails_once(job, "primary", refusal))
    except DetailedError as error:
        branch = "backup" if error.response is DETAILS[job.payload] else "other"
        job.step(branch, lambda: note(job.job_id, branch))
    job.wait_for("go")


@in_runners("threads")
def test_a_replay_keeps_the_enum_members_of_a_failure(mode, client, conn):
    jobs = [client.enqueue("q", index).job_id for index in range(len(DETAILS))]
    mode.run(client, branches_on_a_detail)
    for job_id in jobs:
        client.signal(job_id, "go")
    assert outcomes(mode.run(client, branches_on_a_detail)) == {"acked": 3}
    assert [notes(conn, job_id) for job_id in jobs] == [["primary", "backup"]] * 3


async def agent(job):
    for number in range(5):
        name = f"turn {number}"
        call = job.step(
            name, lambda n=name: fails_once(job, n, OSError()), restart_attempts=job.payload
        )
        await resolved(call)


@every_runner
def test_a_saved_step_can_restart_the_attempts(mode, client):
    restarts, counts = (client.enqueue("q", one).job_id for one in (True, False))
    assert outcomes(mode.run(client, agent)) == {"retried": 7, "acked": 1, "dead": 1}
    assert [client.get_job(one).state for one in (restarts, counts)] == ["done", "dead"]


async def uses_a_key(job):
    note(job.job_id, await resolved(job.step("key", lambda: str(time.time_ns()))))
    raise OSError


@in_runners("threads")
def test_a_key_from_a_step_survives_retries_and_a_dead_letter_queue(mode, client, conn):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue("q")
    mode.run(client, uses_a_key)
    client.redrive_queue("letters")
    mode.run(client, uses_a_key)
    counts = "select count(distinct job_id), count(*), count(distinct text) from notes"
    assert conn.execute(counts).fetchone() == (1, 6, 1)


async def race(job):
    waits = {asyncio.create_task(job.wait_for(name, HOUR)): name for name in ("ok", "error")}
    done, pending = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    await asyncio.gather(*done)
    await job.wait_for("finish")
    return sorted(waits[task] for task in done)


@in_a_loop
def test_the_second_of_two_waits_can_win_and_stays_the_winner(mode, client):
    job_id = client.enqueue("q").job_id
    for signal in ("error", "ok", "finish"):
        mode.run(client, race)
        client.signal(job_id, signal)
    mode.run(client, race)
    assert client.wait(job_id, 0) == ["error"]


async def reminds(job):
    async def remind():
        await job.sleep("delay", SECOND / 5)
        await job.step("remind", lambda: note(job.job_id, "reminded"))

    await asyncio.gather(job.wait_for("approved"), remind())


@in_runners("loop")
def test_a_sleep_ends_beside_a_longer_wait(mode, client, conn):
    job_id = client.enqueue("q").job_id
    with mode.running(client, reminds):
        wait_for_note(conn, job_id, "reminded")
        client.signal(job_id, "approved")
        client.wait(job_id, WAIT_TIMEOUT)
    assert notes(conn, job_id) == ["reminded"]


async def until_a_time(job):
    when = datetime.fromisoformat(job.payload)
    await resolved(job.sleep("by duration", when - datetime.now(UTC) + 2 * SECOND))
    await resolved(job.sleep("by time", when))
    with pytest.raises(SignalTimeout, match="'a' or 'b'"):
        await resolved(job.wait_for_any("late", ["a", "b"], when))


@in_runners("threads", "loop")
def test_a_time_in_the_past_and_a_duration_that_has_become_negative(mode, client):
    job_id = client.enqueue("q", datetime.now(UTC).isoformat()).job_id
    with mode.running(client, until_a_time) as worker:
        wait_until(lambda: client.get_job(job_id).state in ("done", "dead"), WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"released": 1, "acked": 1}


async def repeats_after_a_cancellation(job):
    def charge():
        note(job.job_id, "charged")
        scope.cancel()
        return 7

    with anyio.CancelScope() as scope:
        await job.step("charge", charge)
    return await job.step("charge", charge)


@in_runners("loop")
def test_a_step_that_was_cancelled_during_its_save_is_not_called_again(mode, client, conn):
    job_id = client.enqueue("q").job_id
    mode.run(client, repeats_after_a_cancellation)
    assert (notes(conn, job_id), client.wait(job_id, 0)) == (["charged"], 7)


async def fails_before_its_first_step(job):
    charge = asyncio.create_task(job.step("charge", lambda: note(job.job_id, "charged")))
    if job.attempt == 1:
        charge.add_done_callback(lambda _: note(job.job_id, repr(charge.exception())))
        raise OSError
    await charge


@in_runners("loop")
def test_a_first_step_cannot_begin_after_the_handler_has_ended(mode, client, conn):
    job_id = client.enqueue("q").job_id
    mode.run(client, fails_before_its_first_step)
    refusal, charged = notes(conn, job_id)
    assert ("after its handler has ended" in refusal, charged) == (True, "charged")


async def pages_beside_a_charge(job):
    async def charge():
        note(job.job_id, "began")
        await asyncio.sleep(2.6)
        await job.step("receipt", lambda: None)

    async def pages():
        for number in range(500):
            await job.step(f"page {number}", lambda: asyncio.sleep(0.05))

    async with asyncio.TaskGroup() as group:
        group.create_task(job.step("charge", charge))
        group.create_task(pages())


@in_runners("loop")
def test_a_shutdown_does_not_make_a_task_group_cancel_a_running_step(mode, client, conn):
    job_id = client.enqueue("q").job_id
    with mode.running(client, pages_beside_a_charge, drain_timeout=4 * SECOND) as worker:
        wait_for_note(conn, job_id, "began")
    assert outcomes(worker.report) == {"released": 1}
    assert "charge" in [one.name for one in client.get_steps(job_id)]


def pages_beside_a_thread(job):
    stopped = threading.Event()

    def charge():
        note(job.job_id, "began")
        stopped.wait(WAIT_TIMEOUT)
        job.step("receipt", lambda: None)

    with ThreadPoolExecutor() as pool:
        pool.submit(job.step, "charge", charge)
        try:
            for number in range(500):
                job.step(f"page {number}", lambda: time.sleep(0.05))
        finally:
            stopped.set()


@in_runners("threads")
def test_a_shutdown_does_not_stop_a_step_in_another_thread(mode, client, conn):
    job_id = client.enqueue("q").job_id
    with mode.running(client, pages_beside_a_thread, drain_timeout=4 * SECOND) as worker:
        wait_for_note(conn, job_id, "began")
    assert outcomes(worker.report) == {"released": 1}
    assert "charge" in [one.name for one in client.get_steps(job_id)]


def catches_before_a_transaction(job):
    with suppress(OSError):
        job.step("call", lambda: fails_once(job, "call", OSError()))
    with connect() as conn, conn.transaction():
        conn.execute("set local idle_in_transaction_session_timeout = '5s'")
        job.step("write", lambda: None, conn=conn)
        job.step("mail", lambda: None)


@in_runners("threads")
def test_the_record_of_a_failure_does_not_block_a_step_beside_a_transaction(mode, client):
    client.enqueue("q")
    assert outcomes(mode.run(client, catches_before_a_transaction)) == {"acked": 1}


async def fails_outside_an_except_block(job):
    error = ExceptionGroup("inner", [OSError()])
    call = job.step("call", lambda: fails_once(job, "call", error))
    (result,) = await asyncio.gather(call, return_exceptions=True)
    await job.step("alert", lambda: None)
    if isinstance(result, ExceptionGroup):
        raise ExceptionGroup("outer", [result])


@in_runners("loop")
def test_a_failure_in_a_nested_group_retries_the_step(mode, client):
    job_id = client.enqueue("q").job_id
    mode.run(client, fails_outside_an_except_block)
    assert client.get_job(job_id).state == "done"


def test_a_step_does_not_wait_for_a_closed_pool(client, database):
    def handle(job):
        job.step("close", pool.close)

    job_id = client.enqueue("q", max_attempts=1).job_id
    with ConnectionPool(database, min_size=1) as pool, Client(pool) as pooled:
        Worker(pooled, {"q": Consumer(handle, timeout=5 * SECOND)}).run(until_idle=True)
    assert "PoolClosed" in client.get_job(job_id).last_error
