"""Fixtures for tests that commit nothing, and so do not need a database of their own."""

import pytest

from pgq_sql import Client


@pytest.fixture(scope="module")
def shared_database(server, template):
    """The URI of one database for the whole module, with an empty queue "q"."""
    with server.database(template) as name:
        dsn = server.dsn(name, server.owner)
        with Client(dsn) as client:
            client.create_queue("q")
        yield dsn


@pytest.fixture(scope="module")
def shared_client(shared_database):
    with Client(shared_database) as client:
        yield client
        assert client.count_jobs() == [], "a test committed a job to the shared database"
