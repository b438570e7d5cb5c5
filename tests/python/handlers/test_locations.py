"""At a timeout or a crash, a separate record says where the handler was."""

import asyncio
import ctypes
import logging
import re
import resource
import time

import pytest

from pgq_sql import BatchConsumer, Consumer
from support.worker.handlers import SECOND, WAIT_TIMEOUT, every_worker, in_runners, outcomes
from support.worker.modes import Mode

TIMED_OUT = "pgq_sql.errors.HandlerTimeout: the handler timed out after 1 s"


def located(caplog):
    """Return this file's functions in the only location, beginning with the innermost."""
    (record,) = [one for one in caplog.records if "the handler was in" in one.getMessage()]
    message = record.getMessage()
    assert (record.levelno, record.job_id, record.exc_text) == (logging.INFO, 1, None)
    assert "\n" not in message
    assert "secret" not in message
    assert "_execute.py" not in message
    return re.findall(rf"(\w+) \({re.escape(__file__)}:\d+\)", message)


def tracebacks(caplog):
    return [one.exc_info[2] for one in caplog.records if one.levelno == logging.ERROR]


@pytest.fixture(autouse=True)
def info_level(caplog):
    caplog.set_level(logging.INFO, "pgq_sql.worker")


def ask_supplier(job, password):
    job.lost.wait(WAIT_TIMEOUT)


def order(job, _=None):
    ask_supplier(job, "secret")


async def await_supplier(password):
    await asyncio.sleep(WAIT_TIMEOUT)


async def async_order(job, _=None):
    await await_supplier("secret")


@every_worker
def test_a_blocking_call(mode, client, caplog):
    """In an async mode, the handler blocks the event loop."""
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, Consumer(order, timeout=SECOND))) == {"dead": 1}
    assert located(caplog) == ["ask_supplier", "order"]
    assert client.get_job(job_id).last_error == TIMED_OUT
    failures = [one.getMessage() for one in caplog.records if one.levelno > logging.INFO]
    assert failures == [f"job {job_id} in queue q: dead-lettered: {TIMED_OUT}"]
    assert tracebacks(caplog) == [None]


@in_runners("loop", "loop in processes")
def test_a_suspended_coroutine_with_a_batch(mode, client, caplog):
    client.enqueue_many("q", [1, 2])
    mode.run(client, BatchConsumer(async_order, timeout=SECOND))
    assert located(caplog) == ["await_supplier", "async_order"]


@pytest.mark.parametrize(
    "mode",
    [Mode(one, True) for one in ("threads", "loop", "processes", "loop in processes")],
    ids=str,
)
def test_a_task_of_the_other_kind_at_its_max_run_time(mode, client, caplog):
    """The worker runs such a task in another thread, or in a shared event loop."""
    task, called = (order, ask_supplier) if mode.is_async else (async_order, await_supplier)
    # The task imports this module, which takes part of its time in a child.
    mode.enqueue(client, task, max_run_time=(6 if mode.in_child else 2) * SECOND)
    mode.run(client)
    assert located(caplog) == [called.__name__, task.__name__]


class WaitingHandler(logging.Handler):
    def emit(self, _record):
        time.sleep(WAIT_TIMEOUT)


def log_slowly(job):
    logger = logging.getLogger("slow")
    logger.addHandler(WaitingHandler())
    logger.error("waiting")


@in_runners("processes")
def test_a_log_call_shows_only_lines_that_exist(mode, client, caplog):
    client.enqueue("q")
    mode.run(client, Consumer(log_slowly, timeout=SECOND))
    assert located(caplog) == ["emit", "log_slowly"]
    assert not re.search(r"\.py:\d{6}", caplog.text)


def prüfe(job):
    re.match(r"(a+)+$", "a" * 100 + "secret")


@in_runners("processes", "loop in processes")
def test_a_call_that_holds_the_gil(mode, client, caplog):
    job_id = client.enqueue("q").job_id
    mode.run(client, Consumer(prüfe, timeout=SECOND))
    assert located(caplog) == ["prüfe"]
    assert client.get_job(job_id).last_error == TIMED_OUT


def decode(depth):
    return decode(depth - 1) if depth else ctypes.string_at(0)


def resize(job):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    decode(30)


@in_runners("processes", "loop in processes")
def test_a_segmentation_fault(mode, client, caplog, monkeypatch):
    monkeypatch.delenv("PYTHONFAULTHANDLER", raising=False)
    job_id = client.enqueue("q").job_id
    mode.run(client, resize)
    assert located(caplog) == ["decode", "resize"]
    assert client.get_job(job_id).last_error.endswith("process was killed by SIGSEGV")
    assert tracebacks(caplog) == [None]
