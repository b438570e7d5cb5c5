"""Fixtures for tests that inject faults or generate load."""

import pytest

from harness.load.actor_pool import ActorPool
from support.fixtures import CHOICE
from support.postgres.private_server import PrivateServer, bindir_for
from support.postgres.servers import install


@pytest.fixture(scope="session")
def server_programs(request):
    return bindir_for(request.config.stash[CHOICE]) or pytest.skip("no PostgreSQL server programs")


@pytest.fixture(scope="module")
def private(server_programs):
    with PrivateServer(server_programs) as private:
        yield private


@pytest.fixture(scope="module")
def private_template(private):
    with private.server.database(prefix="pgq_template") as name:
        install(private.server.dsn(name, private.server.owner))
        yield name


@pytest.fixture
def private_database(private, private_template):
    """The URI of a new database with the schema on the private server."""
    with private.server.database(private_template) as name:
        yield private.server.dsn(name, private.server.owner)


@pytest.fixture
def pool(database):
    """An actor pool whose sessions have pgq_sql on their search_path."""
    return ActorPool(f"{database}&options=-csearch_path%3Dpgq_sql", seed=1, reconnect=False)


@pytest.fixture(autouse=True)
def usual_releases(prefetch_releases):
    """The guarantees must also hold while workers release the jobs that start late."""
