"""Each call starts with a clean context, and a failure is stored and logged with its traceback."""

import decimal
import json
import logging
from contextvars import ContextVar, copy_context

import pytest

from pgq_sql import DeadLetter

user = ContextVar("user", default=None)


def encode(value):
    return json.dumps({"a": [[[[[[[{value}]]]]]]]}, indent=1)


def fail(job, value):
    user.set(value)
    decimal.getcontext().prec = 3
    try:
        encode(value)
    except TypeError as error:
        raise LookupError(f"no invoice for {value}") from error


async def async_fail(job, value):
    fail(job, value)


def reject(job, value):
    user.set(value)
    try:
        encode(value)
    except TypeError as error:
        raise DeadLetter("no invoice") from error


def read_context(job, value):
    return [user.get(), decimal.getcontext().prec]


async def async_read_context(job, value):
    return read_context(job, value)


def add_user(record):
    record.user = user.get()
    record.frames = []
    entry = record.exc_info and record.exc_info[2]
    while entry:
        record.frames.append(entry.tb_frame.f_code.co_name)
        entry = entry.tb_next
    return True


def install_filter(job, value):
    """Add the filter in the process that runs the handlers."""
    logging.getLogger("pgq_sql.worker").addFilter(add_user)


@pytest.fixture(autouse=True)
def _remove_filter():
    yield
    logging.getLogger("pgq_sql.worker").removeFilter(add_user)


def test_context_traceback_and_log(mode, client, caplog):
    mode.enqueue(client, install_filter)
    failed, readers = {}, []
    for function, reader in (
        (fail, read_context),
        (async_fail, async_read_context),
        (reject, read_context),
    ):
        failed[function.__name__] = mode.enqueue(client, function, function.__name__)
        readers.append(mode.enqueue(client, reader))
    precision = decimal.getcontext().prec
    context = copy_context()

    assert context.run(mode.run, client).dead == 3

    assert [client.wait(job_id, 0) for job_id in readers] == [[None, precision]] * 3
    assert context.run(read_context, None, None) == [None, precision]
    for name, job_id in failed.items():
        (entry,) = client.get_job_errors(job_id)
        (record,) = [one for one in caplog.records if getattr(one, "job_id", None) == job_id]
        first, kind = (
            ("no invoice", "TypeError")
            if name == "reject"
            else (f"LookupError: no invoice for {name}", "LookupError")
        )
        assert entry.error.startswith(first + "\n")
        assert entry.details == {"exception": f"builtins.{kind}"}
        assert "pgq_sql/" not in entry.error.replace(__file__.partition("tests/")[0], "")
        for text in (entry.error, record.exc_text):
            for part in ("Traceback (most", "direct cause", "in encode\n", f"in {name}\n"):
                assert part in text
        assert record.getMessage().endswith(f"dead-lettered: {first}")
        assert record.levelno == logging.ERROR
        assert name in record.frames
        # The plain synchronous handler of these modes runs a coroutine in a context of its own.
        if mode.typed or mode.is_async or name != "async_fail":
            assert record.user == name
