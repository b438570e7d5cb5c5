"""Lets parallel test processes create their databases on one server."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import psycopg
from django.core.exceptions import ImproperlyConfigured
from psycopg.conninfo import make_conninfo

from ..testing._install_slots import install_slot
from . import _settings


@contextmanager
def room_for_migrations() -> Iterator[None]:
    """Wait until the server's lock table has room for another installation of the schema."""
    with ExitStack() as stack:
        # The tests may use SQLite, and Django itself reports a server that it cannot reach.
        with suppress(ImproperlyConfigured, psycopg.OperationalError):
            # Django also connects to this database to create the test database.
            dsn = make_conninfo(_settings.unchecked_conninfo(), dbname="postgres")
            stack.enter_context(install_slot(dsn))
        yield
