"""A handler's local variables are freed when its attempt ends, without a garbage collection."""

import asyncio
import gc
import logging
import traceback
import weakref
from contextlib import suppress
from pathlib import Path

import pytest

from pgq_sql import Client, DeadLetter, Snooze
from support.postgres.servers import wait_until
from support.worker.handlers import HOUR, WAIT_TIMEOUT, every_drain
from support.worker.mode_tasks import task
from support.worker.modes import MODES

WORKERS = [mode for mode in MODES if not mode.is_drain]


class Document:
    """Stands for a large value. Its file tells a test in any process whether it is in memory."""

    def __init__(self, path):
        gc.disable()
        Path(path).write_text("alive")
        weakref.finalize(self, Path(path).write_text, "freed")


@pytest.fixture(autouse=True)
def logged_locals(monkeypatch):
    """The variable names in each logged traceback. pytest's own handler would keep the frames."""
    found = []

    def read_and_drop(record):
        if record.exc_info:
            found.append(names_in(record.exc_info[2]))
        record.msg, record.args, record.exc_info = record.getMessage(), (), None
        return False

    logger, handler = logging.getLogger("pgq_sql.worker"), logging.Handler()
    handler.addFilter(read_and_drop)
    monkeypatch.setattr(logger, "handlers", [handler])
    yield found
    gc.enable()


def names_in(frames):
    return {name for frame, _ in traceback.walk_tb(frames) for name in frame.f_locals}


def fail(*_, kind=ConnectionError):
    raise kind("the storage is down")


def snooze(_):
    raise Snooze(HOUR)


def fail_in_transaction(job):
    with job.transaction():
        fail()


async def async_fail_in_transaction(job):
    async with job.transaction():
        fail()


def fail_in_client(_):
    with Client() as client:
        client.enqueue("missing", None)


def catch_step(job):
    with suppress(ConnectionError):
        job.step("first", fail)
    job.step("second", int)


def replay_step(job):
    catch_step(job)
    fail()


async def fail_in_another_task(job):
    await asyncio.create_task(job.step("upload", fail))


def fail_when_cancelled(job):
    job.lost.wait(WAIT_TIMEOUT)
    fail()


async def async_fail_when_cancelled(_):
    try:
        await asyncio.sleep(WAIT_TIMEOUT)
    finally:
        fail()


SHARED_ENDINGS = {
    "error": fail,
    "dead letter": lambda _: fail(kind=DeadLetter),
    "queue error": fail_in_client,
    "invalid argument": lambda _: task.prepare("name", object()),
    "snooze": snooze,
    "step": lambda job: job.step("upload", fail),
    "step's StopIteration": lambda job: job.step("upload", lambda: fail(kind=StopIteration)),
    "step's retry": lambda job: job.step("upload", fail, max_attempts=2),
    "step's last attempt": lambda job: job.step("upload", fail, max_attempts=1),
    "step's invalid result": lambda job: job.step("upload", object),
    "step's large result": lambda job: job.step("upload", lambda: "x" * 2**21),
    "transactional step": lambda job: job.transactional_step("upload", fail),
    "wait": lambda job: job.sleep("pause", HOUR),
}
ENDINGS = SHARED_ENDINGS | {
    "transaction": fail_in_transaction,
    "caught step": catch_step,
    "replayed step": replay_step,
    "cancel": fail_when_cancelled,
}
ASYNC_ENDINGS = SHARED_ENDINGS | {
    "transaction": async_fail_in_transaction,
    "step in another task": fail_in_another_task,
    "cancel": async_fail_when_cancelled,
}


def function(job, path):
    _document = Document(f"{path} {job.attempt}")
    ENDINGS[Path(path).name](job)


async def coroutine(job, path):
    _document = Document(f"{path} {job.attempt}")
    await ASYNC_ENDINGS[Path(path).name](job)


def wait_for_state(file, state):
    message = f"{file.name!r} to be {state}"
    wait_until(lambda: file.exists() and file.read_text() == state, WAIT_TIMEOUT, message=message)


@pytest.mark.parametrize(
    ("mode", "handler"),
    [
        (mode, handler)
        for mode in WORKERS
        for handler in (function, coroutine)
        if mode.typed or mode.is_async == (handler is coroutine)
    ],
    ids=lambda value: getattr(value, "__name__", str(value)),
)
def test_an_idle_worker_keeps_no_local_variable(client, mode, handler, tmp_path):
    with mode.running(client):
        for ending in ENDINGS if handler is function else ASYNC_ENDINGS:
            if ending == "cancel" and mode.in_child:
                continue  # the worker may kill the child
            attempts = 2 if ending == "replayed step" else 1
            job_id = mode.enqueue(client, handler, str(tmp_path / ending), max_attempts=attempts)
            file = tmp_path / f"{ending} {attempts}"
            if ending == "cancel":
                wait_for_state(file, "alive")
                client.cancel(job_id)
            wait_for_state(file, "freed")


@pytest.mark.parametrize(
    "mode", [one for one in WORKERS if one.typed and not one.in_child], ids=str
)
def test_a_log_record_has_the_local_variables(client, mode, tmp_path, logged_locals):
    for handler in (function, coroutine):
        for ending in ("error", "step"):
            mode.enqueue(client, handler, str(tmp_path / ending))
    mode.run(client)
    assert ["_document" in names for names in logged_locals] == [True] * 4


@every_drain
def test_the_exception_of_a_drain_keeps_the_local_variables(client, mode, tmp_path):
    mode.enqueue(client, coroutine if mode.is_async else function, str(tmp_path / "step"))
    (run,) = mode.run(client).runs
    assert "_document" in names_in(run.exception.__traceback__)
