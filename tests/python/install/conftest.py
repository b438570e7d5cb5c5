"""Fixtures of the tests of installations and migrations."""

import psycopg
import pytest

from support.schema import catalog


@pytest.fixture
def empty(empty_database):
    """An autocommit connection to `empty_database`."""
    with psycopg.connect(empty_database, autocommit=True) as conn:
        yield conn


@pytest.fixture(scope="session")
def installed_catalog(server, template):
    """The catalog that sql/pgq_sql.sql installs. Not for modules that override `template`."""
    with server.database(template) as name, psycopg.connect(server.dsn(name, server.owner)) as conn:
        return catalog.read(conn)
