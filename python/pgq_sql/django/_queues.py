"""Creates the named limits and the queues that the project declares, and applies their settings."""

from __future__ import annotations

import sys
from typing import Any, TextIO

from django.core.management import CommandError
from django.db import connections, transaction

from .._schema import _install
from ..client._new_queues import apply_limits, apply_settings, describe_changes
from ..errors import NotAllowed, PgqError
from . import _migrating, _settings
from ._connections import client
from ._discovery import discover, import_views
from ._registry import tasks


def declared() -> dict[str, dict[str, Any]]:
    """Return the arguments of `create_queue` for all queues, each after its dead-letter queue."""
    discover()
    return tasks._creation_order()


def apply_declarations(
    using: str, verbosity: int = 1, stdout: TextIO | None = None, **_: Any
) -> None:
    """Create the missing queues and change the existing ones."""
    if not _migrating.holds_schema(using) or (changes := _apply_atomically(using)) is None:
        return
    changes += _apply_for_views(using)
    for change in changes if verbosity else ():
        (stdout or sys.stdout).write(f"{change}\n")


def _apply_for_views(using: str) -> list[str]:
    """Apply what the URLconf declares, if the system checks have not imported it already."""
    applied = declared(), tasks._declared_limits()
    try:
        import_views()
        is_applied = (declared(), tasks._declared_limits()) == applied
        return [] if is_applied else _apply_atomically(using) or []
    except (Exception, SystemExit) as error:
        # A project may skip the checks because its views cannot be imported during a migration.
        sys.stderr.write(
            "pgq_sql: the queues of tasks that only the URLconf imports were not created:"
            f" {type(error).__name__}: {error}\n"
        )
        return []


def _apply_atomically(using: str) -> list[str] | None:
    """Return the changes, or None if the schema or the role does not allow any."""
    connection, schema = connections[using], _settings.current().schema
    try:
        with transaction.atomic(using), _migrating.runner(connection) as run:
            run(_install.READ_COMMITTED)
            # `migrate` may have applied only the migrations of another app, or gone backwards.
            if not _install.has_reached(run, schema, _migrating.NEWEST):
                return None
            queues = declared()  # this imports the modules that declare the limits
            limits = apply_limits(client, tasks._declared_limits(), connection)
            return describe_changes(limits, apply_settings(client, queues, connection))
    except NotAllowed:
        sys.stderr.write("pgq_sql: no queue was created or changed; the role needs admin.\n")
        return None
    except PgqError as error:
        raise CommandError(_install.with_hint(error)) from error
