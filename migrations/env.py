"""The Alembic environment: runs the prelude, the revisions and the postlude in one transaction.

The prelude creates the schema that holds Alembic's version table, and takes the migration lock
before Alembic reads that table.

If config.attributes["connection"] is set, the migration joins that SQLAlchemy connection's
transaction. Otherwise it connects with PGQ_DSN or libpq's variables. The URL never passes through a
configuration file, so a password can contain `%`. This module does not configure logging.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import nullcontext
from functools import partial
from typing import Any

from alembic import context
from alembic.runtime.migration import MigrationContext
from alembic.util import CommandError
from sqlalchemy import Connection, NullPool, create_engine
from sqlalchemy.exc import DBAPIError

# In a clone, this file can be newer than the installed package, which supplies the SQL.
REINSTALL = "Reinstall the package from this clone: pip install '.[alembic]'"

try:
    from pgq_sql._schema import _install, _warnings
    from pgq_sql._schema._releases import BASE, path
    from pgq_sql.alembic import execute
    from pgq_sql.errors import PgqError
except ImportError as error:
    if not (error.name or "").startswith("pgq_sql"):
        raise
    raise CommandError(f"the package pgq_sql is missing or too old. {REINSTALL}") from error

config = context.config
options = {"schema": _install.SCHEMA, **context.get_x_argument(as_dictionary=True)}
schema = options.pop("schema")
force = options.pop("force", "false")
if options:
    raise CommandError(
        f"unknown option -x {', '.join(options)}: there are schema=NAME and force=true"
    )
if force not in ("true", "false"):
    raise CommandError(f"-x force must be true or false, not {force}")


def offline() -> None:
    """Print the SQL."""
    run(dialect_name="postgresql", dialect_opts={"paramstyle": "named"})


def online() -> None:
    """Run in the caller's transaction, or in a new one."""
    connection: Connection | None = config.attributes.get("connection")
    if connection is None:
        engine = create_engine(
            "postgresql+psycopg://",
            creator=_install.connect,
            poolclass=NullPool,
            isolation_level="READ COMMITTED",
        )
        with engine.begin() as connection:
            run(connection=connection)
    else:
        with nullcontext() if connection.in_transaction() else connection.begin():
            run(connection=connection)


def run(**target: Any) -> None:
    """Run the Alembic command between prelude and postlude."""
    reached: list[Collection[str]] = []
    context.configure(
        version_table_schema=schema,
        on_version_apply=lambda ctx, step, heads, run_args: reached.append(heads),  # noqa: ARG005
        **target,
    )
    migration = context.get_context()
    if migration.opts.get("dont_mutate"):  # `alembic current` is read-only
        context.run_migrations()
        return
    require_in_package(context.script.get_current_head())
    with context.begin_transaction():
        if migration.as_sql:
            execute(migration, _install.READ_COMMITTED)
        is_stamp = migration.opts["fn"].__name__ == "do_stamp"
        check(migration, _install.prelude(schema, stamping=is_stamp))
        reached.append(migration.get_current_heads())
        if migration.as_sql or not is_past_head(migration, reached[-1]):
            check(migration, _install.prepare(*span(migration, reached[-1]), force=force == "true"))
            context.run_migrations()
        check(migration, (*(() if reached[-1] else _install.remove()), *_install.postlude()))
        if not migration.as_sql:
            _warnings.report(partial(execute, migration))


def span(migration: MigrationContext, heads: Collection[str]) -> tuple[str, str]:
    """Return the releases at which the command starts and ends; `base` twice if it runs no step."""
    plan = migration.opts["fn"]
    steps = plan(heads, migration) if plan.__name__ in ("upgrade", "downgrade") else []
    if not steps:
        return BASE, BASE
    return min(heads, default=BASE), min(steps[-1].to_revisions, default=BASE)


def require_in_package(release: str | None) -> None:
    """Reject a revision whose SQL the installed package lacks."""
    if release not in path():
        raise CommandError(
            f"revision {release} is newer than the installed package pgq_sql, whose last "
            f"release is {path()[-1]}. {REINSTALL}"
        )


def is_past_head(migration: MigrationContext, heads: Collection[str]) -> bool:
    """Return whether an upgrade finds a newer schema that supports this package.

    Raises VersionMismatch for an unknown release in all other cases.
    """
    found = ", ".join(sorted(heads)) or BASE
    if migration.opts["fn"].__name__ == "upgrade":
        return _install.is_newer(partial(execute, migration), schema, found)
    _install.reject_unknown(found, schema)
    return False


def check(migration: MigrationContext, statements: Iterable[str]) -> None:
    """Run statements that can reject the migration, and report that in one line as Alembic does."""
    try:
        for statement in statements:
            execute(migration, statement)
    except DBAPIError as error:
        raise CommandError(_install.with_hint(error.orig or error)) from error


try:
    offline() if context.is_offline_mode() else online()
except PgqError as error:
    raise CommandError(_install.with_hint(error)) from error
