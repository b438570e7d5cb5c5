"""An exception in the application's logging code stops no worker and changes no job's outcome."""

import asyncio
import logging
import threading
from contextlib import ExitStack, contextmanager, nullcontext
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, Consumer, Worker
from support.worker.modes import MODES
from support.worker.workers import WAIT_TIMEOUT

PLAIN_MODES = [one for one in MODES if not one.typed]
REPORT = "ConnectionRefusedError: the mail server is down"


def refuse(*_, **__):
    raise ConnectionRefusedError("the mail server is down")


class Mail(logging.Handler):
    emit = refuse


@contextmanager
def broken(part):
    """Make a part of logging raise. A log handler comes before those of pytest."""
    with ExitStack() as stack:
        if part == "factory":
            stack.callback(logging.setLogRecordFactory, logging.getLogRecordFactory())
            logging.setLogRecordFactory(refuse)
        elif part == "logger filter":
            for logger in map(logging.getLogger, ["pgq_sql.worker", "pgq_sql.testing"]):
                logger.addFilter(refuse)
                stack.callback(logger.removeFilter, refuse)
        else:
            handler = Mail()
            if part == "handler filter":
                handler.addFilter(refuse)
            logging.root.handlers.insert(0, handler)
            stack.callback(logging.root.removeHandler, handler)
        yield


def decline(job, value):
    raise ValueError("card declined")


def return_no_json(job, value):
    return object()


def break_logging(job, part):
    """Leave the part broken for the remaining life of a child process."""
    break_logging.context = broken(part)
    break_logging.context.__enter__()


def assert_outcomes(mode, client):
    bad, good = mode.enqueue(client, decline), mode.enqueue(client, return_no_json)
    mode.run(client)
    assert client.get_job(bad).last_error.startswith("ValueError: card declined\n")
    assert client.get_job(good).state == "done"


@pytest.mark.parametrize("part", ["handler", "handler filter", "logger filter", "factory"])
@pytest.mark.parametrize("mode", PLAIN_MODES, ids=str)
def test_jobs_keep_their_outcomes(mode, part, client, caplog, capfd):
    caplog.set_level(logging.DEBUG, "pgq_sql")
    # A worker does not start if only the parent has such a part.
    in_child = mode.in_child and not part.startswith("handler")
    if in_child:
        mode.enqueue(client, break_logging, part)
    with nullcontext() if in_child else broken(part):
        assert_outcomes(mode, client)
    printed = capfd.readouterr().err
    assert "--- Logging error ---" in printed
    assert REPORT in printed


def test_a_record_names_the_code_that_has_logged(client, caplog):
    assert_outcomes(PLAIN_MODES[0], client)
    (record,) = [one for one in caplog.records if one.levelno == logging.ERROR]
    assert (record.name, record.funcName, record.queue) == ("pgq_sql.worker", "log_job", "q")


def test_the_record_of_a_timeout(client, capsys):
    job, end = client.enqueue("q"), threading.Event()
    handler = Consumer(lambda _: end.wait(WAIT_TIMEOUT), timeout=timedelta(milliseconds=1))
    worker = Worker(client, {"q": handler})
    with broken("handler"):
        assert worker.run(until_idle=True).dead == 1
    end.set()
    assert client.get_job(job.job_id).state == "dead"
    assert REPORT in capsys.readouterr().err


async def fail_in_callback(job):
    break_logging(job, "handler")
    asyncio.get_running_loop().call_soon(int, "x")
    await asyncio.sleep(0.01)


def test_the_record_of_a_failed_callback_in_a_loop_of_the_worker(client, database, capfd):
    async def main():
        async with AsyncClient(database) as own:
            return await AsyncWorker(own, {"q": fail_in_callback}, processes=1).run(until_idle=True)

    client.enqueue("q")
    assert asyncio.run(main()).acked == 1
    assert REPORT in capfd.readouterr().err


def test_the_report_omits_text_that_no_filter_has_masked(client, capsys):
    client.enqueue("q", "hunter2")
    with broken("handler"):
        assert Worker(client, {"q": lambda job: int(job.payload)}).run(until_idle=True).dead == 1
    printed = capsys.readouterr().err
    assert REPORT in printed
    assert "hunter2" not in printed


def test_a_closed_stderr(client, monkeypatch, tmp_path):
    with (tmp_path / "stderr").open("w") as stream:
        monkeypatch.setattr("sys.stderr", stream)
    with broken("handler"):
        assert_outcomes(PLAIN_MODES[0], client)
