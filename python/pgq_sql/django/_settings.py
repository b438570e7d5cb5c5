"""Reads the `PGQ` setting, and the entry of `DATABASES` that it selects."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields
from functools import partial
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured, SynchronousOnlyOperation
from django.db import DEFAULT_DB_ALIAS, connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.utils.module_loading import import_string
from psycopg.conninfo import make_conninfo
from psycopg.pq import Conninfo

from .._db._conninfo import LOGIN, Login

DASHBOARD_KEYS = ("READ_ONLY", "HIDE_PAYLOADS", "PERMISSIONS", "AUTH")


@dataclass(frozen=True)
class Settings:
    """The keys of `PGQ`, in lower case."""

    database: str = DEFAULT_DB_ALIAS
    schema: str = "pgq_sql"
    application: str | None = None
    queues: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    limits: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    task_modules: Sequence[str] | None = None
    dashboard: Mapping[str, Any] = field(default_factory=dict)
    lifespan: str | None = None
    middleware: Sequence[str] = ()
    headers: str | None = None


def current() -> Settings:
    """Return the settings. Do not keep them, because tests override settings."""
    given = getattr(settings, "PGQ", {})
    known = [one.name.upper() for one in fields(Settings)]
    if unknown := given.keys() - known:
        raise ImproperlyConfigured(f"PGQ has no key {min(unknown)!r}; use {', '.join(known)}")
    return Settings(**{key.lower(): value for key, value in given.items()})


def alias() -> str:
    """Return the key of the queue's database in `DATABASES`."""
    if (name := current().database) not in connections:
        raise ImproperlyConfigured(f'PGQ["DATABASE"] is {name!r}, which is not in DATABASES')
    return name


def conninfo() -> str:
    """Return the connection string of the database, which is the test database during tests."""
    require_access()
    return unchecked_conninfo()


def require_access() -> None:
    """Raise the test runner's error if the running test has not asked for the database.

    The runner may not have created a test database then, and the settings name the real one.
    """
    # Django's test cases and pytest-django block access by replacing `ensure_connection`.
    probe: Any = connections.create_connection(alias())
    probe.connect = lambda: None
    with suppress(SynchronousOnlyOperation):
        probe.ensure_connection()


def require_postgresql(connection: BaseDatabaseWrapper) -> None:
    """Raise ImproperlyConfigured for another kind of database."""
    if connection.vendor != "postgresql":
        raise ImproperlyConfigured(
            f"pgq_sql needs PostgreSQL, but the database {connection.alias!r} is"
            f" {connection.display_name}; change it in DATABASES, or select another with"
            ' PGQ["DATABASE"]'
        )


def unchecked_conninfo() -> str:
    """Like `conninfo`, for a caller that calls `require_access` before it connects."""
    connection = connections[alias()]
    require_postgresql(connection)
    parameters = connection.get_connection_params()
    if role := connection.settings_dict["OPTIONS"].get("assume_role"):
        options = parameters.get("options", os.environ.get("PGOPTIONS", ""))
        escaped = re.sub(r"[\s\\]", r"\\\g<0>", role)
        parameters["options"] = f"{options} -c role={escaped}".lstrip()
    keywords = {option.keyword.decode() for option in Conninfo.get_defaults()}
    return make_conninfo(**{key: one for key, one in parameters.items() if key in keywords})


def backend_login() -> Login:
    """Return a picklable function that asks the database backend for the current login."""
    return partial(_login, alias())


def _login(name: str) -> dict[str, Any]:
    if not settings.configured:
        return {}  # a child process lacks the settings that its parent passed to `configure`
    parameters = connections[name].get_connection_params()
    return {key: one for key, one in parameters.items() if key in LOGIN}


def has_backend() -> bool:
    """Return whether `TASKS` has a `PgqBackend`, which cannot work without the queue."""
    return any(map(is_our_backend, getattr(settings, "TASKS", {}).values()))


def is_our_backend(entry: Mapping[str, Any]) -> bool:
    """Return whether an entry of `TASKS` names `PgqBackend` or a subclass."""
    # As in Django, another backend that cannot be loaded affects only the tasks that use it.
    try:
        kind = import_string(entry["BACKEND"])
    except ImportError:
        return False
    return any(base.__module__.startswith("pgq_sql.") for base in getattr(kind, "__mro__", ()))


def migrate_command(program: str = "manage.py") -> str:
    """Return the command that migrates the app's database."""
    database = current().database
    return f"{program} migrate" + (
        "" if database == DEFAULT_DB_ALIAS else f" --database {database}"
    )
