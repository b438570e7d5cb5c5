"""Fixtures that run programs on the release that the parameter `release` names."""

import pytest

from support.install.programs import Runner
from support.install.releases import MAIN, installation


@pytest.fixture
def runner(request, release, server, tmp_path):
    """A `Runner` with the package of `release`, and a new database with that release's schema."""
    installed = installation(release)
    dsn = request.getfixturevalue("database" if release == MAIN else "empty_database")
    runner = Runner(installed, dsn, server.dsn(), tmp_path)
    if release != MAIN:
        runner.call("pgq", "migrate")
    return runner
