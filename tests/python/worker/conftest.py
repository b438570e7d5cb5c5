"""Fixtures for the worker tests."""

from datetime import timedelta

import pytest

from support.worker.workers import NEVER, set_timings


@pytest.fixture(autouse=True)
def check_threads(no_thread_left):
    """Applies `no_thread_left` to every test in this folder."""


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    """Workers reconnect and replace idle children sooner. Timeouts keep their defaults."""
    set_timings(monkeypatch, first_backoff=0.02, max_backoff=0.25, restart_pause=0.1)


@pytest.fixture
def client(client, conn, request):
    """A direct client whose queue "q" retries immediately and has the module's QUEUE_OPTIONS.

    The database also has a table `effects` for handlers to write to.
    """
    options = {"retry_delay": timedelta(0), **getattr(request.module, "QUEUE_OPTIONS", {})}
    client.alter_queue("q", **options)
    conn.execute("create table effects (n bigint)")
    return client


@pytest.fixture
def no_polling(monkeypatch):
    """After an empty poll, only a notification triggers the next one."""
    set_timings(monkeypatch, first_poll_pause=NEVER)


@pytest.fixture
def set_call_timeout(monkeypatch):
    """Sets the seconds that workers wait for a response from the database."""
    return lambda seconds: set_timings(monkeypatch, call_timeout=seconds)
