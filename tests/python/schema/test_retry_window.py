"""retry_window agrees with real retries, and the command line and the dashboard show it."""

import math
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import QueueNotFound, RetryWindow
from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json

SECOND = timedelta(seconds=1)
MOST_ATTEMPTS = 2**31 - 1
# The clock stands still, except where the test moves it.
CLOCK = """
    create or replace function pgq_sql._now() returns timestamptz language sql
    return coalesce(nullif(current_setting('test.now', true), ''), '2100-01-01Z')::timestamptz"""
DUE = "select set_config('test.now', run_at::text, false) from pgq_sql.jobs where queue = %s"
FAIL = "select pgq_sql.retry(job_id, token) from pgq_sql.claim(%s, 'w')"
LIFETIME = "select dead_at - enqueued_at from pgq_sql.dead_jobs where queue = %s"


def lifetime(conn, queue):
    """Fail a new job whenever it is due, and return its age when it dies."""
    conn.execute("select pgq_sql.enqueue(%s)", [queue])
    while conn.execute(DUE, [queue]).fetchone():
        assert conn.execute(FAIL, [queue]).fetchone()
    return conn.execute(LIFETIME, [queue]).fetchone()[0]


def test_window_is_the_lifetime_of_a_failing_job(client, conn):
    conn.execute(CLOCK)
    cases = [
        {},
        {"max_attempts": 1},
        {"retry_delay": 0 * SECOND},
        {"retry_delay": 9 * SECOND, "retry_max_delay": 2 * SECOND},
        {"retry_backoff": "exponential", "retry_factor": 1},
        *(
            {"retry_backoff": kind, "max_attempts": 6, "retry_factor": 3, "retry_max_delay": cap}
            for kind in ("fixed", "linear", "exponential")
            for cap in (1.75 * SECOND, 3600 * SECOND)
        ),
    ]
    for number, settings in enumerate(cases):
        client.create_queue(f"q{number}", **settings, retry_jitter=(0.5, 2))
        window = client.retry_window(f"q{number}")
        assert window.mean == (window.shortest + window.longest) / 2
        for jitter, expected in (0.5, window.shortest), (2, window.longest):
            name = f"q{number}-{jitter}"
            client.create_queue(name, **settings, retry_jitter=(jitter, jitter))
            assert abs(lifetime(conn, name) - expected) < SECOND / 1000, (settings, jitter)


def test_many_attempts(client):
    def mean(attempts, backoff, delay, cap, factor=2):
        settings = {"retry_delay": delay * SECOND, "retry_max_delay": cap * SECOND}
        client.alter_queue(
            "q", max_attempts=attempts, retry_backoff=backoff, retry_factor=factor, **settings
        )
        return client.retry_window("q").mean.total_seconds()

    n = MOST_ATTEMPTS - 1
    assert mean(MOST_ATTEMPTS, "fixed", 1, 9) == pytest.approx(n)
    assert mean(MOST_ATTEMPTS, "exponential", 1, 2, 1000) == pytest.approx(2 * n - 1)
    assert mean(1000, "linear", 1, 10**6) == pytest.approx(sum(range(1000)))
    capped = sum(min(attempt, 30_000) for attempt in range(50_000))
    assert mean(50_000, "linear", 1, 30_000) == pytest.approx(capped, rel=0.01)
    geometric = 0.001 * math.expm1(n * math.log1p(3e-9)) / 3e-9
    slow = mean(MOST_ATTEMPTS, "exponential", 0.001, 10**6, 1 + 3e-9)
    assert slow == pytest.approx(geometric, rel=0.01)
    assert mean(MOST_ATTEMPTS, "linear", 1, 9 * 10**9) == pytest.approx(9007199254.74)


def test_expiry_ends_the_window(client):
    client.alter_queue("q", max_attempts=100, expires_in=20 * SECOND)
    assert client.retry_window("q") == RetryWindow(*[20 * SECOND] * 3)
    with pytest.raises(QueueNotFound):
        client.retry_window("missing")


def test_commands_and_queue_page_show_the_window(database):
    flags = ["--max-attempts", "4", "--retry-backoff", "fixed", "--retry-delay", "5m"]
    assert "dead after 12m to 18m of retries" in pgq(database, "create", "q", *flags).out
    seconds = {"shortest": 720, "mean": 900, "longest": 1080}
    assert pgq_json(database, "create", "q")["retry_window"] == seconds
    assert pgq_json(database, "queues")[0]["retry_window"] == seconds
    assert "12m to 18m" in pgq(database, "queues").out
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert "12m to 18m" in web.get("/queue?name=q").text
    assert "after 15m of" in pgq(database, "alter", "q", "--retry-jitter", "1,1").out
    assert "over 100y" in pgq(database, "alter", "q", "--max-attempts", str(MOST_ATTEMPTS)).out
    assert "without any delay" in pgq(database, "alter", "q", "--max-attempts", "1").out
