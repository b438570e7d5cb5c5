"""The tests in this folder run in every mode, so that the modes cannot behave differently."""

from datetime import timedelta

import pytest

from support.modes import MODES, QUEUE


@pytest.fixture(params=MODES, ids=str)
def mode(request):
    return request.param


@pytest.fixture
def client(client, database, monkeypatch):
    """A client whose queue makes one attempt and keeps results. `Client()` finds its database."""
    client.alter_queue(QUEUE, max_attempts=1, keep_done=timedelta(hours=1))
    monkeypatch.setenv("PGQ_DSN", database)
    return client
