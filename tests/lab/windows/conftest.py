"""A server on a loopback port, because Wine has no Unix sockets."""

import socket
from contextlib import closing
from dataclasses import replace

import pytest

from lab.windows import wine
from support.fixtures import CHOICE, LABEL
from support.postgres.private_server import bindir_for
from support.postgres.servers import Choice


@pytest.fixture(scope="session")
def server(request):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        settings = {"listen_addresses": "127.0.0.1", "port": probe.getsockname()[1]}
    choice = Choice(bindir=bindir_for(request.config.stash[CHOICE]))
    with closing(choice.start(settings=settings)) as started:
        request.config.stash[LABEL] = started.label
        yield replace(started, host="127.0.0.1")


@pytest.fixture(scope="session", autouse=True)
def _wine():
    with wine.services():
        yield


@pytest.fixture(autouse=True)
def _project(database, tmp_path, monkeypatch):
    """Runs the programs in an empty directory, with PGQ_DSN set."""
    monkeypatch.setenv("PGQ_DSN", database)
    monkeypatch.chdir(tmp_path)
