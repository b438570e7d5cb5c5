"""How a handler's exception determines the job's outcome and error text."""

from datetime import UTC, datetime

import pytest

import pgq_sql
from pgq_sql import DeadLetter, Report, Retry, Snooze, Worker
from pgq_sql.worker._handlers._error_text import ERROR_LIMIT
from support.workers import SECOND, states


def last_error(conn):
    (row,) = conn.execute("select last_error from pgq_sql.jobs").fetchall()
    return str(row[0])


class TestSettle:
    def run_once(self, client, handler):
        """Enqueue a job and call `handler` once. Later attempts are snoozed."""
        client.enqueue("q", {"a": 1}, max_attempts=3)
        seen = []

        def once(job):
            if not seen:
                seen.append(job)
                return handler(job)
            raise Snooze(3600 * SECOND)

        return Worker(client, {"q": once}).run(until_idle=True)

    def test_exception_causes_retry(self, client, conn):
        def fail(job):
            raise ValueError(f"no good: {job.payload}")

        assert self.run_once(client, fail).retried == 1
        lines = last_error(conn).splitlines()
        assert lines[0] == "ValueError: no good: {'a': 1}"
        assert lines[1] == "Traceback (most recent call last):"
        assert lines[-3].endswith("in fail")
        assert lines[-2].strip().startswith('raise ValueError(f"no good')

    def test_failed_last_attempt_is_dead_lettered(self, client, conn):
        def fail(_):
            raise OSError("again")

        client.enqueue("q", max_attempts=3)
        report = Worker(client, {"q": fail}).run(until_idle=True)
        assert report == Report(claimed=3, retried=2, dead=1)
        (row,) = conn.execute("select reason, attempt, error from pgq_sql.dead_jobs").fetchall()
        assert row[:2] == ("max attempts exceeded", 3)
        assert str(row[2]).startswith("OSError: again\n")

    def test_retry_after_a_delay(self, client, conn):
        def later(_):
            raise Retry(3600 * SECOND, "not yet") from KeyError("cause")

        assert self.run_once(client, later) == Report(claimed=1, retried=1)
        assert states(conn) == [("scheduled", 1)]
        assert last_error(conn).startswith("not yet\ncaused by KeyError: 'cause'\n")

    def test_retry_with_the_backoff(self, client):
        def again(job):
            if job.attempt < 3:
                raise Retry

        client.enqueue("q")
        report = Worker(client, {"q": again}).run(until_idle=True)
        assert report == Report(claimed=3, retried=2, acked=1)

    def test_dead_letter(self, client, conn):
        def reject(_):
            raise DeadLetter("never")

        assert self.run_once(client, reject) == Report(claimed=1, dead=1)
        (row,) = conn.execute("select reason, attempt, error from pgq_sql.dead_jobs").fetchall()
        assert row == ("failed", 1, "never")

    def test_snooze_costs_no_attempt(self, client, conn):
        def snooze(_):
            raise Snooze(3600 * SECOND)

        assert self.run_once(client, snooze) == Report(claimed=1, released=1)
        assert states(conn) == [("scheduled", 0)]
        (row,) = conn.execute("select run_at from pgq_sql.jobs").fetchall()
        assert isinstance(row[0], datetime)
        assert row[0] > datetime.now(UTC) + 3500 * SECOND

    @pytest.mark.parametrize("control", [Retry, Snooze])
    def test_control_exceptions_validate_delay(self, control):
        with pytest.raises(ValueError, match="from 0 to"):
            control(-SECOND)
        with pytest.raises(TypeError, match="timedelta"):
            control(5)


class Unprintable(Exception):
    def __str__(self):
        raise RuntimeError("no text")


class Quiet(BaseException):
    pass


def recurse(job):
    recurse(job)


def throw(error):
    def handle(_):
        raise error

    return handle


ERROR_CASES = {
    "its str fails": (throw(Unprintable()), "(message unavailable)"),
    "NUL": (throw(ValueError("a\0b")), "ValueError: a\\0b"),
    "lone surrogate": (throw(ValueError("a\ud800b")), "ValueError: a\\ud800b"),
    "huge": (throw(ValueError("x" * 10_000_000)), "ValueError: xxx"),
    "no message": (throw(ValueError()), "ValueError\n"),
    "SystemExit": (throw(SystemExit(3)), "SystemExit: 3"),
    "KeyboardInterrupt": (throw(KeyboardInterrupt()), "KeyboardInterrupt"),
    "GeneratorExit": (throw(GeneratorExit()), "GeneratorExit"),
    "StopIteration": (throw(StopIteration(1)), "StopIteration: 1"),
    "BaseException": (throw(Quiet("hush")), "test_worker_settle.Quiet: hush"),
    "group": (throw(ExceptionGroup("two", [ValueError(1), OSError(2)])), "ExceptionGroup: two"),
    "endless recursion": (recurse, "RecursionError"),
    "our own": (throw(pgq_sql.QueueNotFound("gone")), "pgq_sql.errors.QueueNotFound: gone"),
    "invalid delay": (lambda _: Snooze(-SECOND), "ValueError: delay must be from 0"),
}


def test_error_text(client, conn):
    def handle(job):
        handler, _ = ERROR_CASES[job.payload]
        handler(job)

    client.enqueue_many("q", list(ERROR_CASES), max_attempts=1)
    assert Worker(client, {"q": handle}, concurrency=1).run(until_idle=True).dead == len(
        ERROR_CASES
    )
    errors = dict(conn.execute("select payload, error from pgq_sql.dead_jobs").fetchall())
    for name, (_, text) in ERROR_CASES.items():
        assert text in errors[name], name
        assert len(errors[name]) <= ERROR_LIMIT, name
