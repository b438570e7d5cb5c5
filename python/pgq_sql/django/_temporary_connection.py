"""Connects for the app's own checks and commands, and leaves nothing open."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from django.db import connections
from django.db.backends.base.base import BaseDatabaseWrapper

from ._pool_login import pool_parameters


@contextmanager
def temporary_connection(alias: str) -> Iterator[BaseDatabaseWrapper]:
    """Yield Django's connection. If it is closed, it bypasses the pool and is closed again.

    Django's test runner forks after the system checks. Its children would share an open connection,
    and even an unopened pool would connect them to the original database instead of their clones.
    Closing the pool afterwards would break a project that has kept or adjusted `connection.pool`.
    """
    connection = connections[alias]
    if connection.connection is not None:
        yield connection
        return
    # All threads share this dictionary, but the wrapper belongs to the current one.
    shared = connection.settings_dict
    options = {key: value for key, value in shared["OPTIONS"].items() if key != "pool"}
    login = pool_parameters(connection)
    # These keys would override the parameters in OPTIONS.
    cleared = dict.fromkeys(("USER", "PASSWORD", "HOST", "PORT") if login else (), "")
    connection.settings_dict = {**shared, **cleared, "OPTIONS": options | login}
    try:
        yield connection
    finally:
        try:
            connection.close()
        finally:
            connection.settings_dict = shared
