"""The system checks. What `migrate` can correct is a warning, because an error would stop it.

Deployments fail on warnings, so a check that can apply to a working project has the level Info.
An id never changes, because projects silence it. Its letter therefore need not match its level.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from importlib.util import find_spec
from typing import Any

import django
from django.apps import apps
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections, transaction
from django.db.backends.base.base import BaseDatabaseWrapper

from .._db._job_options import check_type
from .._schema import _install
from .._schema._releases import BASE
from ..client._internal import database_of
from ..client._limit import Limit
from ..client._new_queues import creation_order, require_queues
from ..errors import NotAllowed, PgqError, QueueNotFound, VersionMismatch
from ..tasks._registry import QUEUE_KEYWORDS
from . import _celery_checks, _migrating, _queues, _setting_functions, _settings
from ._connections import client
from ._discovery import discover, skipped
from ._registry import tasks
from ._temporary_connection import temporary_connection


def check_configuration(**_: Any) -> list[checks.CheckMessage]:
    """Check `PGQ`, the database's engine and the tasks, without a connection."""
    if faults := list(setting_faults()):
        return [checks.Error(fault, id="pgq_sql.E001") for fault in faults]
    try:
        _settings.require_postgresql(connections[_settings.current().database])
    except ImproperlyConfigured as error:
        if _settings.has_backend() or _settings.current().database != DEFAULT_DB_ALIAS:
            return [checks.Error(str(error), id="pgq_sql.E002")]
        hint = "No task of pgq_sql.django.tasks can be enqueued. Silence this in test settings."
        accepted = "pgq_sql.E002" in settings.SILENCED_SYSTEM_CHECKS
        kind = checks.Info if accepted else checks.Warning
        return [kind(str(error), hint=hint, id="pgq_sql.W004")]
    return [] if is_migrate() else _import_errors() or [*_annotation_errors(), *_function_errors()]


def check_database(databases: Collection[str] | None = None, **_: Any) -> list[checks.CheckMessage]:
    """Check the schema and the queues, if the command names the app's database."""
    if not databases or is_migrate() or check_configuration():
        return []
    if (alias := _settings.current().database) not in databases:
        return []
    with temporary_connection(alias) as connection:
        return list(_schema_warnings(connection)) or list(_queue_warnings(connection))


def check_environment(**_: Any) -> list[checks.CheckMessage]:
    """Report what makes a valid configuration behave otherwise than its author would expect."""
    if is_migrate() or any(one.is_serious() for one in check_configuration()):
        return []
    return [*_environment_messages(), *_celery_checks.messages()]


def _environment_messages() -> Iterator[checks.CheckMessage]:
    for module, error in skipped.items():
        yield checks.Warning(
            f"{module} is ignored, because it cannot be imported: {error}",
            hint='To import only your own task modules, list them in PGQ["TASK_MODULES"].',
            id="pgq_sql.W003",
        )
    if django.VERSION < (6,) and _settings.has_backend() and not apps.is_installed("django_tasks"):
        yield checks.Info(
            "django_tasks is not installed as an app, so it neither checks nor logs tasks",
            hint='Add "django_tasks" to INSTALLED_APPS.',
            id="pgq_sql.W006",
        )
    if find_spec("psycopg2") and _migrating.is_postgresql(_settings.alias()):
        yield checks.Info(
            "psycopg2 is installed, but Django's ORM uses psycopg 3, which pgq_sql requires",
            hint="Test the code that imports psycopg2 or runs raw SQL. Then uninstall psycopg2.",
            id="pgq_sql.W007",
        )


def is_migrate() -> bool:
    """`migrate` runs the checks just before it corrects the database, which tasks may need."""
    return sys.argv[1:2] == ["migrate"]


def _import_errors() -> list[checks.CheckMessage]:
    """Import the tasks. Django rejects one whose backend does not know its queue."""
    try:
        with tasks._undoing_on_error():
            discover()
    except Exception as error:
        # The class cannot be imported in a project without Django's tasks.
        if not type(error).__name__.startswith("InvalidTask"):
            raise
        return [checks.Error(f"a task is not valid: {error}", id="pgq_sql.E003")]
    return []


def _function_errors() -> Iterator[checks.Error]:
    return (checks.Error(fault, id="pgq_sql.E001") for fault in _function_faults())


def _function_faults() -> Iterator[str]:
    """Yield what is wrong with the functions that `PGQ` names."""
    try:
        tasks._get_lifespan()
    except (ImportError, TypeError) as error:
        yield f'PGQ["LIFESPAN"]: {error}'
    for load in (_setting_functions.headers, _setting_functions.middleware):
        try:
            load()
        except ImproperlyConfigured as error:
            yield str(error)


def _annotation_errors() -> Iterator[checks.Error]:
    """Report the typed tasks that cannot be enqueued and would keep a worker from starting."""
    for task in list(tasks._tasks.values()):
        try:
            task._codec()
        except TypeError as error:
            hint = (
                "Arguments and results are stored as JSON. Use a primary key instead of a model"
                " instance, and import the types outside of TYPE_CHECKING."
            )
            yield checks.Error(str(error), hint=hint, id="pgq_sql.E004")


def setting_faults() -> Iterator[str]:
    """Yield what is wrong with `PGQ`."""
    if not isinstance(given := getattr(settings, "PGQ", {}), Mapping):
        yield f"PGQ must be a dict, not {type(given).__name__}"
        return
    try:
        current = _settings.current()
    except ImproperlyConfigured as error:
        yield str(error)
        return
    if not isinstance(current.database, str) or current.database not in connections:
        yield f'PGQ["DATABASE"] is {current.database!r}, which is not a key of DATABASES'
    if not isinstance(current.schema, str) or not 0 < len(current.schema.encode()) < 64:
        yield f'PGQ["SCHEMA"] must be a name of 1 to 63 bytes, not {current.schema!r}'
    yield from _application_faults(current.application)
    modules = [] if current.task_modules is None else current.task_modules
    if not isinstance(modules, list | tuple) or not all(isinstance(one, str) for one in modules):
        yield f'PGQ["TASK_MODULES"] must be a list of module names, not {modules!r}'
    yield from _queue_faults(current.queues)
    yield from _limit_faults(current.limits)
    yield from _dashboard_faults(current.dashboard)


def _application_faults(name: Any) -> Iterator[str]:
    if name is None:
        return
    if not isinstance(name, str) or not 0 < len(name.encode()) <= 200:
        yield f'PGQ["APPLICATION"] must be a name of 1 to 200 bytes, not {name!r}'
    elif name == "django" or name.startswith("default:"):
        yield f'PGQ["APPLICATION"] is {name!r}, which counts as no name; choose another'


def _queue_faults(queues: Any) -> Iterator[str]:
    if not isinstance(queues, Mapping) or not all(
        isinstance(name, str) and isinstance(one, Mapping) for name, one in queues.items()
    ):
        yield 'PGQ["QUEUES"] must map names to settings, as in {"mail": {"max_attempts": 3}}'
        return
    for name, keywords in queues.items():
        for key, value in keywords.items():
            where = f'PGQ["QUEUES"]["{name}"]'
            if key not in QUEUE_KEYWORDS:
                yield f"{where} has no key {key!r}; use {', '.join(sorted(QUEUE_KEYWORDS))}"
                continue
            try:
                check_type("create_queue", key, value)
            except (PgqError, TypeError, ValueError) as error:
                yield f"{where}: {error}"
    try:
        with suppress(TypeError):  # a dead_letter_queue of the wrong type is reported above
            creation_order((), queues)
    except PgqError as error:
        yield f'PGQ["QUEUES"]: {error}'


def _limit_faults(limits: Any) -> Iterator[str]:
    if not isinstance(limits, Mapping) or not all(
        isinstance(one, Mapping) and one.keys() == {"amount", "per"} for one in limits.values()
    ):
        yield (
            'PGQ["LIMITS"] must map names to an amount and an interval, as in'
            ' {"api": {"amount": 500, "per": timedelta(minutes=1)}}'
        )
        return
    for name, keywords in limits.items():
        try:
            Limit(name, **keywords)
        except (PgqError, TypeError) as error:
            yield f'PGQ["LIMITS"]: {error}'


def _dashboard_faults(dashboard: Any) -> Iterator[str]:
    if not isinstance(dashboard, Mapping):
        yield f'PGQ["DASHBOARD"] must be a dict, not {type(dashboard).__name__}'
        return
    for key, value in dashboard.items():
        if key not in (known := _settings.DASHBOARD_KEYS):
            yield f'PGQ["DASHBOARD"] has no key {key!r}; use {", ".join(known)}'
        elif key != "AUTH" and not isinstance(value, bool):
            yield f'PGQ["DASHBOARD"]["{key}"] must be True or False, not {value!r}'
        elif key == "AUTH" and not isinstance(value, str | None):
            yield f'PGQ["DASHBOARD"]["AUTH"] must be the dotted path of a function, not {value!r}'


def _schema_warnings(connection: BaseDatabaseWrapper) -> Iterator[checks.Warning]:
    schema, alias = _settings.current().schema, connection.alias
    with _migrating.runner(connection) as run:
        try:
            if _install.has_reached(run, schema, _migrating.NEWEST):
                return
        except VersionMismatch as error:
            yield checks.Warning(str(error), hint=error.hint, id="pgq_sql.W001")
            return
        found = _install.reported(run, schema)
    state = "missing or not accessible" if found == BASE else f"at release {found}"
    if not _migrating.holds_schema(alias):
        hint = "A database router forbids the migrations of pgq_sql here. Allow them, or run"
        hint += " manage.py pgq migrate."
    else:
        hint = f"A migration of pgq_sql is not applied. Run {_settings.migrate_command()}."
    yield checks.Warning(
        f'schema "{schema}" of database {alias!r} is {state}; pgq_sql needs {_migrating.NEWEST}',
        hint=hint,
        id="pgq_sql.W001",
    )


def _queue_warnings(connection: BaseDatabaseWrapper) -> Iterator[checks.Warning]:
    def any_is_missing(*names: str) -> bool:
        try:
            with transaction.atomic(connection.alias):
                require_queues(database_of(client), names, connection)
        except NotAllowed:
            return False  # this role cannot find out
        except QueueNotFound:
            return True
        return False

    declared = _queues.declared()
    # Each start of a worker runs this check, so the usual case takes one query.
    if any_is_missing(*declared):
        for name in filter(any_is_missing, declared):
            yield checks.Warning(
                f"queue {name} is declared, but unknown in database {connection.alias!r}",
                hint=f"Run {_settings.migrate_command()}.",
                id="pgq_sql.W002",
            )
