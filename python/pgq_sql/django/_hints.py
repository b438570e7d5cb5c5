"""Gives the errors of tasks the hints that apply in a Django project."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from django.apps import apps
from django.db import DEFAULT_DB_ALIAS
from django.db.models import Model, QuerySet
from django.utils.functional import LazyObject, Promise

from .._sql_interface._error_fields import SAME_SHARD, violated_constraint
from ..client._new_queues import SERVE_HINT
from ..errors import MIGRATE, PgqError, QueueNotFound, VersionMismatch
from . import _settings

_INSTEAD = {
    Model: "Instead of a model instance, pass its primary key, and load it in the task.",
    LazyObject: "Instead of a lazy object, such as request.user, pass its primary key.",
    QuerySet: "Instead of a QuerySet, pass a list of primary keys.",
    Promise: "Convert a lazy string with str().",
}


def migrate_command(alias: str, program: str = "manage.py") -> str:
    """Return the command that migrates a database."""
    return f"{program} migrate" + ("" if alias == DEFAULT_DB_ALIAS else f" --database {alias}")


@contextmanager
def for_enqueue() -> Iterator[None]:
    """Name `manage.py migrate` if the schema or the queue is missing."""
    try:
        yield
    except QueueNotFound as error:
        if violated_constraint(error) == SAME_SHARD:
            raise  # creating the queue is not the remedy
        migrate = migrate_command(_settings.current().database)
        hint = f'Name the queue in PGQ["QUEUES"] or in a task in tasks.py, and run {migrate}.'
        raise _replaced(error, f"{hint} {SERVE_HINT}") from error.__cause__
    except VersionMismatch as error:
        if error.hint != MIGRATE:
            raise
        hint = f"Run {migrate_command(_settings.current().database)}."
        if not apps.is_installed(str(__package__)):
            hint = f'Add "pgq_sql.django" to INSTALLED_APPS. {hint}'
        raise _replaced(error, hint) from error.__cause__


def for_argument(value: object) -> str | None:
    """Return what to pass instead of an object of Django, or of a collection that holds one."""
    items: list[Any] = [value]
    seen = set()  # a collection may contain itself
    for item in items:
        # isinstance() would evaluate a lazy object.
        if type(item) in (dict, list, tuple, set) and id(item) not in seen:
            seen.add(id(item))
            items += item.values() if isinstance(item, dict) else item
        for kind, hint in _INSTEAD.items():
            if issubclass(type(item), kind):
                return hint
    return None


def _replaced(error: PgqError, hint: str) -> PgqError:
    return type(error)(str(error), sqlstate=error.sqlstate, detail=error.detail, hint=hint)
