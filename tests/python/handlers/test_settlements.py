"""How a handler's result or exception determines the job's outcome and error text."""

from datetime import UTC, datetime

import pytest

from pgq_sql import DeadLetter, QueueNotFound, Retry, Snooze
from support.worker.handlers import HOUR, SECOND, every_runner, every_worker, outcomes

QUEUE_OPTIONS = {"max_attempts": 3}
ERROR_LIMIT = 4000


def settle(job):
    match job.payload:
        case "fails once" if job.attempt == 1:
            raise ValueError(f"no good: {job.payload}")
        case "always fails":
            raise OSError("again")
        case "retries later":
            raise Retry(HOUR, "not yet") from KeyError("cause")
        case "retries twice" if job.attempt < 3:
            raise Retry
        case "rejects":
            raise DeadLetter("never")
        case "snoozes":
            raise Snooze(HOUR)
    return {"did": job.payload}


@every_runner
def test_exceptions(mode, client, conn):
    expected = {
        "succeeds": ("done", 1),
        "fails once": ("done", 2),
        "always fails": ("dead", 3),
        "retries later": ("scheduled", 1),
        "retries twice": ("done", 3),
        "rejects": ("dead", 1),
        "snoozes": ("scheduled", 0),
    }
    ids = {name: client.enqueue("q", name).job_id for name in expected}
    report = mode.run(client, settle)
    assert outcomes(report) == {"acked": 3, "retried": 6, "dead": 2, "released": 1}
    jobs = {name: client.get_job(job_id) for name, job_id in ids.items()}
    assert {name: (job.state, job.attempt) for name, job in jobs.items()} == expected
    assert client.wait(ids["succeeds"], 0) == {"did": "succeeds"}

    lines = jobs["fails once"].last_error.splitlines()
    assert lines[:2] == ["ValueError: no good: fails once", "Traceback (most recent call last):"]
    assert lines[-3].endswith("in settle")
    assert lines[-2].strip().startswith('raise ValueError(f"no good')
    assert jobs["retries later"].last_error.startswith("not yet\ncaused by KeyError: 'cause'\n")
    for name in ("retries later", "snoozes"):
        assert jobs[name].run_at > datetime.now(UTC) + 3500 * SECOND

    exhausted, rejected = conn.execute(
        "select reason, error from pgq_sql.dead_jobs order by job_id"
    ).fetchall()
    assert exhausted[0] == "max attempts exceeded"
    assert exhausted[1].startswith("OSError: again\n")
    assert rejected == ("failed", "never")


def make_result(job):
    return {"odd": object(), "large": "x" * 2_000_000}.get(job.payload, "kept")


@every_runner
def test_a_result_that_cannot_be_stored_is_dropped(mode, client, conn):
    client.enqueue_many("q", ["odd", "large", "plain"])
    assert outcomes(mode.run(client, make_result)) == {"acked": 3}
    results = conn.execute("select result from pgq_sql.done_jobs order by job_id").fetchall()
    assert results == [(None,), (None,), ("kept",)]


@pytest.mark.parametrize("control", [Retry, Snooze])
def test_the_delay_is_validated(control):
    with pytest.raises(ValueError, match="from 0 to"):
        control(-SECOND)
    with pytest.raises(TypeError, match="timedelta"):
        control(5)


class Unprintable(Exception):
    def __str__(self):
        raise RuntimeError("no text")


class Quiet(BaseException):
    pass


def recurse():
    recurse()


ERRORS = {
    "its str fails": (Unprintable, "(message unavailable)"),
    "NUL": (lambda: ValueError("a\0b"), "ValueError: a\\0b"),
    "lone surrogate": (lambda: ValueError("a\ud800b"), "ValueError: a\\ud800b"),
    "huge": (lambda: ValueError("x" * 10_000_000), "ValueError: xxx"),
    "no message": (ValueError, "ValueError\n"),
    "SystemExit": (lambda: SystemExit(3), "SystemExit: 3"),
    "KeyboardInterrupt": (KeyboardInterrupt, "KeyboardInterrupt"),
    "GeneratorExit": (GeneratorExit, "GeneratorExit"),
    "StopIteration": (lambda: StopIteration(1), "StopIteration: 1"),
    "BaseException": (lambda: Quiet("hush"), "test_settlements.Quiet: hush"),
    "group": (lambda: ExceptionGroup("two", [ValueError(1), OSError(2)]), "ExceptionGroup: two"),
    "endless recursion": (recurse, "RecursionError"),
    "our own": (lambda: QueueNotFound("gone"), "pgq_sql.errors.QueueNotFound: gone"),
    "invalid delay": (lambda: Snooze(-SECOND), "ValueError: delay must be from 0"),
}


def throw(job):
    make, _ = ERRORS[job.payload]
    raise make()


@every_worker
def test_error_text(mode, client, conn):
    client.enqueue_many("q", list(ERRORS), max_attempts=1)
    assert outcomes(mode.run(client, throw)) == {"dead": len(ERRORS)}
    errors = dict(conn.execute("select payload, error from pgq_sql.dead_jobs").fetchall())
    for name, (_, text) in ERRORS.items():
        assert text in errors[name], name
        assert len(errors[name]) <= ERROR_LIMIT, name
