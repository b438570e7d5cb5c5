"""The stored and logged description of a handler's exception."""

import copy
import json
import logging
import traceback
from contextvars import ContextVar, copy_context
from datetime import timedelta

import pytest

from pgq_sql import BatchConsumer, Client, Retry, Worker, testing
from pgq_sql._text._controls import CONTROLS
from pgq_sql.worker._job._error_text import ERROR_LIMIT, describe
from support.worker import unusual_raisers


def error_text(error):
    return describe(error).text


def caught(function, *arguments):
    try:
        function(*arguments)
    except BaseException as error:
        return error
    raise AssertionError("nothing was raised")


class Uncopyable:
    def __deepcopy__(self, memo):
        raise ValueError("cannot copy")


def deep_in_library(depth):
    value = Uncopyable()
    for _ in range(depth):
        value = {"a": [value]}
    copy.deepcopy(value)


def translate(depth):
    try:
        deep_in_library(depth)
    except ValueError as error:
        error.add_note("while copying")
        raise KeyError("order") from error


def test_a_short_traceback_is_pythons_own():
    def fail():
        members = [caught(translate, 0), caught(int, "x")]
        try:
            {}[1]
        finally:
            raise ExceptionGroup("several", members)

    error = caught(fail)
    expected = "".join(traceback.format_exception(error)).rstrip()
    first, _, rest = error_text(error).partition("\n")
    assert first.startswith("ExceptionGroup: several (2 sub-exceptions): ")
    assert rest.split() == expected.split()
    assert describe(error).log_text is None


def test_the_middle_frames_are_dropped_first():
    text = error_text(caught(translate, 50))
    assert len(text) <= ERROR_LIMIT
    for part in ("in deep_in_library", "in __deepcopy__", "frames omitted]", "while copying"):
        assert part in text
    assert text.count("in translate") == 2
    assert text.endswith("KeyError: 'order'")


def test_recursion_keeps_both_ends():
    def ping():
        pong()

    def pong():
        ping()

    def handle():
        ping()

    text = error_text(caught(handle))
    assert len(text) <= ERROR_LIMIT
    assert all(part in text for part in ("in handle", "in ping", "frames omitted]"))


def test_messages_are_cut_before_the_last_frames():
    def fail(n):
        raise ValueError(f"member {n} " + "x" * 900)

    text = error_text(ExceptionGroup("several", [caught(fail, n) for n in range(5)]))
    assert len(text) <= ERROR_LIMIT
    assert text.count("in caught") == text.count("in fail") == text.count("x...") == 5


def test_the_first_line_of_a_group_is_bounded():
    kinds = ValueError, TypeError, OSError, EOFError
    group = ExceptionGroup("two\nlines", [kind("x" * 5000 + "\ny") for kind in kinds * 50])
    first, second, *_ = error_text(group).split("\n")
    causes = [f"{name}: {'x' * 200}"[:200] for name in ("EOFError", "OSError", "TypeError")]
    assert first == "ExceptionGroup: two: " + "; ".join([*causes, "..."])
    assert second == "lines (200 sub-exceptions)"


def test_a_huge_group_is_not_read_whole():
    error = caught(translate, 5)
    for _ in range(50):
        error = ExceptionGroup("nested", [error] * 1000)
    description = describe(error)
    assert description.text.startswith("ExceptionGroup: nested (1000 sub-exceptions): ")
    assert len(description.log_text) <= ERROR_LIMIT >= len(description.text)


def test_no_exception_puts_control_characters_in_the_log():
    texts = {}
    for name, case in unusual_raisers.ALL.items():
        if "10 MB" in name:
            continue  # slow, and no different from shorter texts
        try:
            case.act()
        except BaseException as error:
            texts[name] = describe(error).log_text or "".join(traceback.format_exception(error))
    assert [name for name, text in texts.items() if CONTROLS.search(text.replace("\n", ""))] == []
    assert [name for name, text in texts.items() if "traceback unavailable" in text] == []


def test_a_message_cannot_forge_a_log_line(client, caplog):
    def fail(job):
        raise ValueError(job.payload)

    client.enqueue("q", "a\nERROR forged\x1b[2J\rb", max_attempts=1)
    testing.drain(client, {"q": fail})
    assert "in fail\n" in caplog.text
    assert "\n    ERROR forged\\x1b[2J\\rb\n" in caplog.text
    assert isinstance(caplog.records[0].exc_info[1], ValueError)


def test_batch_results_bypass_the_clients_encoder(client, database, caplog):
    def wrap(value):
        return json.dumps({"wrapped": value})

    def handle(jobs):
        results = {ids[0]: caught(json.loads, ""), ids[1]: Retry(reason="later")}
        return [results.get(job.job_id) if job.attempt == 1 else None for job in jobs]

    ids = [client.enqueue("q", keep_done=timedelta(hours=1)).job_id for _ in range(3)]
    with Client(database, dumps=wrap) as custom:
        worker = Worker(custom, {"q": BatchConsumer(handle, size=3)}, concurrency=1)
        assert worker.run(until_idle=True).acked == 3
    failed, retried = (client.get_job_errors(job_id)[0] for job_id in ids[:2])
    assert failed.details == {"exception": "json.decoder.JSONDecodeError"}
    assert "in caught" in failed.error
    assert (retried.error, retried.details) == ("later", None)
    warnings = [one for one in caplog.records if one.levelno == logging.WARNING]
    assert [bool(one.exc_info) for one in warnings] == [True, False]


def test_another_outcome_than_the_logged_one_is_logged_too(client, caplog):
    def fail(job):
        client.release(job.job_id, job.token)
        raise ValueError("late")

    client.enqueue("q")
    testing.drain(client, {"q": fail}, limit=1)
    assert [one.rpartition("q: ")[2] for one in caplog.messages] == [
        "will be retried: ValueError: late",
        "retry returned lost",
    ]


@pytest.mark.parametrize("run", [testing.drain, lambda *both: Worker(*both).run(until_idle=True)])
def test_a_call_sees_the_context_of_the_start(client, run):
    region, seen = ContextVar("region"), []
    context = copy_context()
    context.run(region.set, "eu")
    client.enqueue("q")
    context.run(run, client, {"q": lambda _: seen.append(region.get())})
    assert seen == ["eu"]
