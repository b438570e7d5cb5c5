"""Lets parallel test processes create their databases on one server."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import psycopg
from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.base import BaseDatabaseWrapper
from psycopg.conninfo import make_conninfo

from ..testing._install_slots import install_slot
from . import _settings
from ._migrating import before_upgrade


@contextmanager
def room_for_migrations() -> Iterator[None]:
    """Make each installation of the schema in the block wait for room in the server's lock table.

    The project's own migrations have separate transactions, so they do not wait.
    """

    def reserve(connection: BaseDatabaseWrapper) -> None:
        # The migration has begun its transaction, which is idle during the wait.
        with connection.cursor() as cursor:
            cursor.execute("set local idle_in_transaction_session_timeout = 0")
        # The role may have no access to this database, which all processes have in common.
        with suppress(ImproperlyConfigured, psycopg.OperationalError):
            dsn = make_conninfo(_settings.unchecked_conninfo(), dbname="postgres")
            slot.enter_context(install_slot(dsn))
        connection.on_commit(slot.close)

    token = before_upgrade.set(reserve)
    try:
        with ExitStack() as slot:
            yield
    finally:
        before_upgrade.reset(token)
