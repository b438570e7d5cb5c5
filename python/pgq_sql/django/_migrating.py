"""Runs the SQL of the schema releases in Django's migrations."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from itertools import groupby
from typing import Any

from django.core.management import CommandError
from django.db import DatabaseError, connections, migrations, router, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.base.schema import BaseDatabaseSchemaEditor
from django.db.migrations.loader import MigrationLoader
from django.db.migrations.operations.base import Operation
from django.db.migrations.recorder import MigrationRecorder

from .._db._timeouts import LIFT_DURATION_LIMITS
from .._schema import _install, _releases
from .._schema._releases import BASE
from ..errors import PgqError
from . import _settings

LABEL = "pgq_sql"
NEWEST = _install.resolve(_install.HEAD)

Plan = Sequence[tuple[migrations.Migration, bool]]
"""The migrations that `migrate` runs, and whether each runs backwards."""

before_upgrade: ContextVar[Callable[[BaseDatabaseWrapper], None] | None] = ContextVar(
    "before_upgrade", default=None
)
"""A function that runs in the transaction of an installation or upgrade, before its first lock."""


class Migration(migrations.Migration):
    """The migration to the release whose number begins the migration's name."""

    def __init__(self, name: str, app_label: str) -> None:
        super().__init__(name, app_label)
        self.release = Release(name.partition("_")[0])
        self.operations = [self.release]


class Release(Operation):
    """Upgrades the schema to a release, or downgrades it to the one before."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.previous = _releases.before(name)
        # `combine_steps` sets these from the plan of `migrate`.
        self.end: str | None = None
        self.removal_follows = False

    def describe(self) -> str:
        return f"Schema release {self.name} of pgq_sql"

    def state_forwards(self, *_: Any, **__: Any) -> None:
        """Leave the state as it is, because the schema has no models."""

    def database_forwards(self, _: str, editor: BaseDatabaseSchemaEditor, *__: Any) -> None:
        if not holds_schema(editor.connection.alias):
            return
        if editor.collect_sql:
            _collect(editor, self.previous, self.name)
        else:
            upgrade(editor.connection, self.end or self.name)

    def database_backwards(self, _: str, editor: BaseDatabaseSchemaEditor, *__: Any) -> None:
        if not holds_schema(editor.connection.alias):
            return
        if editor.collect_sql:
            _collect(editor, self.name, self.previous)
            return
        end, schema = self.end or self.previous, _settings.current().schema
        with _command_errors(), runner(editor.connection) as run:
            for statement in _begin(schema, removing=self.removal_follows):
                run(statement)
            _install.apply(run, schema, partial(_install.at_most, end))


def combine_steps(plan: Plan = (), **_: Any) -> None:
    """Make the first of several migrations do the work of all, as `pgq migrate` does.

    Django commits each migration separately. Running calls survive one committed change of release,
    but not two in quick succession, and a failure must not leave a release in between.
    """
    ours = [one.release for one, _ in plan if isinstance(one, Migration)]
    if not ours:
        return
    if not plan[0][1]:
        ours[0].end = ours[-1].name
        return
    ours[0].removal_follows = ours[-1].previous == BASE
    # Another app's migration that is reversed between two of these may need the schema.
    for _, adjacent in groupby((one for one, _ in plan), key=lambda one: one.app_label):
        if releases := [one.release for one in adjacent if isinstance(one, Migration)]:
            releases[0].end = releases[-1].previous


def catch_up(using: str, plan: Plan = (), **_: Any) -> None:
    """Install or upgrade the schema if Django has no migration left that would do it.

    The migrations can be turned off, as in tests. Django also records them where they do nothing,
    and the settings or the routers can select that database later.
    """
    if not holds_schema(using) or any(isinstance(one, Migration) for one, _ in plan):
        return
    connection = connections[using]
    if MigrationLoader.migrations_module(LABEL)[0] is None or _all_recorded(connection):
        with transaction.atomic(using):
            upgrade(connection, NEWEST)


def holds_schema(alias: str) -> bool:
    """Return whether the migrations run on a database. Tests may replace it with SQLite."""
    if alias != _settings.alias() or not (is_postgresql(alias) or _settings.has_backend()):
        return False
    return router.allow_migrate(alias, LABEL)


def is_postgresql(alias: str) -> bool:
    """Return whether a database can hold the schema."""
    return connections[alias].vendor == "postgresql"


def _all_recorded(connection: BaseDatabaseWrapper) -> bool:
    """Return whether Django has recorded the newest migration as applied."""
    applied = MigrationRecorder(connection).applied_migrations()
    return any(label == LABEL and name.startswith(NEWEST) for label, name in applied)


def upgrade(connection: BaseDatabaseWrapper, end: str) -> None:
    """Upgrade the schema in a transaction that has just begun, unless it is at `end` or later."""
    schema = _settings.current().schema
    with _command_errors(), runner(connection) as run:
        for statement in _begin(schema):
            run(statement)
        # Without work to do, the role does not have to own the schema.
        if not _install.has_reached(run, schema, end) or _install.is_renamed(run, schema):
            if prepare := before_upgrade.get():
                prepare(connection)
            _install.apply(run, schema, partial(_install.at_least, end))


@contextmanager
def runner(connection: BaseDatabaseWrapper) -> Iterator[_install.Run]:
    """Yield a function that runs a statement verbatim on one of Django's connections."""
    _settings.require_postgresql(connection)
    with connection.cursor() as cursor:

        def run(statement: str) -> Any:
            cursor.execute(statement)
            return cursor

        yield run


@contextmanager
def _command_errors() -> Iterator[None]:
    """Show the message and the hint of an error. Its context can have thousands of lines."""
    try:
        yield
    except PgqError as error:
        raise CommandError(_install.with_hint(error)) from error
    except DatabaseError as error:
        raise CommandError(_install.with_hint(error.__cause__ or error)) from error


def _begin(schema: str, *, removing: bool = False) -> Iterator[str]:
    yield _install.READ_COMMITTED
    yield f"{LIFT_DURATION_LIMITS};"
    # Django commits each step, so a refusal in the last one would leave an old release.
    if removing:
        yield from (*_install.prelude(schema), *_install.reject_jobs(), *_install.postlude())


def _collect(editor: BaseDatabaseSchemaEditor, start: str, end: str) -> None:
    """Add one step to the output of `sqlmigrate`."""
    _settings.require_postgresql(editor.connection)
    schema = _settings.current().schema
    editor.collected_sql += _begin(schema)
    editor.collected_sql += _install.script(schema, start, end)
