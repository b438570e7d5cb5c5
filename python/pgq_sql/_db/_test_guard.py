"""Keeps a test that has a database of the pytest plugin from the database of the environment."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

from ..errors import InvalidState
from ._dsn_errors import parse_dsn

# pytest would print the arguments of these functions, which contain the password.
__tracebackhide__ = True

VARIABLE = "PGQ_ACTIVE_TEST_DATABASES"
"""Passes `active` to the processes that a test starts."""

active = os.environ.get(VARIABLE, "").split()
"""The names of the plugin's databases that are in use. They are random, so no host is needed."""


class EnvironmentDsn(str):
    """The value of PGQ_DSN, as opposed to an equal string that the application has passed."""

    __slots__ = ()


@contextmanager
def activated(name: str) -> Iterator[None]:
    """Count a database as in use until the block ends."""
    active.append(name)
    os.environ[VARIABLE] = " ".join(active)
    try:
        yield
    finally:
        active.remove(name)
        os.environ[VARIABLE] = " ".join(active)
        if not active:
            del os.environ[VARIABLE]


def is_from_environment(given: str | None, resolved: str) -> bool:
    """Return whether PGQ_DSN or libpq's variables choose the database, in place of `given`."""
    if given is None or isinstance(given, EnvironmentDsn):
        return True
    return not parse_dsn(resolved).keys() & {"host", "hostaddr", "port", "dbname", "service"}


def check(dsn: str) -> None:
    """Raise InvalidState if a test is running and the environment names another database."""
    if not active:
        return
    given = parse_dsn(dsn)
    # A service file takes precedence over PGDATABASE.
    has_service = "service" in given or os.environ.get("PGSERVICE")
    if given.get("dbname", None if has_service else os.environ.get("PGDATABASE")) not in active:
        raise InvalidState(
            "a test with pgq_database must not use the database in PGQ_DSN or libpq's variables",
            hint="Use tasks.bind(pgq_client), or set PGQ_DSN to pgq_database before you create the"
            " client. To use another database on purpose, pass its connection string.",
        )
