"""The tests in this folder run in every mode, so that the modes cannot behave differently."""

from datetime import timedelta

import pytest

from support.worker.modes import MODES, QUEUE


@pytest.fixture(params=MODES, ids=str)
def mode(request):
    return request.param


@pytest.fixture
def client(client, database, conn, monkeypatch, request):
    """A client whose queue makes one attempt and keeps results. `Client()` finds its database.

    The module's QUEUE_OPTIONS override those settings. The database has the table of
    `support.worker.handlers.note`.
    """
    options = {"max_attempts": 1, "keep_done": timedelta(hours=1), "retry_delay": timedelta(0)}
    client.alter_queue(QUEUE, **options | getattr(request.module, "QUEUE_OPTIONS", {}))
    conn.execute("create table notes (id serial, job_id bigint, text text)")
    monkeypatch.setenv("PGQ_DSN", database)
    return client
