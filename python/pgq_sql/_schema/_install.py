"""Installs, upgrades and removes the schema. Every install method uses these statements."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

import psycopg
from psycopg import sql

from .._db import _test_guard
from .._db._conninfo import CONNECT_TIMEOUT, resolve_dsn
from .._db._dsn_errors import hiding_password
from .._db._timeouts import LIFT_DURATION_LIMITS
from ..errors import PgqError, VersionMismatch
from . import _releases, _shared_schema, _warnings
from ._releases import BASE
from ._storage import FIRST_RELEASE, UNCHANGED, Storage
from ._versions import require_supported

SCHEMA = "pgq_sql"
HEAD = "head"

# Alembic's own definition, so that Alembic can continue from any other install method.
VERSION_TABLE = """\
create table alembic_version (
  version_num varchar(32) not null,
  constraint alembic_version_pkc primary key (version_num)
);"""

READ_COMMITTED = "set transaction isolation level read committed;"

WHERE = "Set PGQ_DSN or libpq's variables (PGHOST, PGPORT, PGUSER, PGPASSWORD, PGDATABASE)."

Run = Callable[[str], Any]
"""Runs one statement verbatim, and returns an object that has fetchone()."""


class InstallError(PgqError):
    """The migration is not possible; the hint says what to do."""

    __module__ = "pgq_sql.alembic"


class UnknownRelease(InstallError):
    """The package has no such release."""


class Unreachable(InstallError):
    """The connection to the database failed."""


@dataclass(frozen=True, slots=True)
class Change:
    """The releases before and after a migration."""

    start: str
    end: str
    repaired: bool = False
    former_name: str = ""
    """The name that the functions of a renamed schema used before the migration."""


@dataclass(frozen=True, slots=True)
class Status:
    """The state of an installation."""

    release: str
    damaged: bool = False
    """A restore or TRUNCATE has removed privileges or installation records."""
    former_name: str = ""
    """If the schema was renamed, the name that its functions still use."""


def resolve(release: str) -> str:
    """Return the name of a release; `head` is the newest one."""
    if release == HEAD:
        return _releases.path()[-1]
    if release not in _releases.path():
        known = ", ".join([*_releases.path(), HEAD])
        raise UnknownRelease(f"there is no release {release}", hint=f"Choose one of {known}.")
    return release


def reject_unknown(found: str, schema: str) -> None:
    """Raise VersionMismatch if this package does not know the installed release."""
    if found not in _releases.path():
        raise VersionMismatch(
            f'schema "{schema}" is at {found}, this package knows up to {resolve(HEAD)}',
            hint="Upgrade the package pgq_sql.",
        )


def is_newer(run: Run, schema: str, found: str) -> bool:
    """Return whether a schema is newer than this package, as after a rollback of the code.

    Raises VersionMismatch if the release is unknown and does not support this package.
    """
    if (
        found not in _releases.path()
        and _call(run, schema, "schema_version") == found
        and (min_client := _call(run, schema, "min_client_version"))
    ):
        require_supported(found, min_client)
        return True
    reject_unknown(found, schema)
    return False


def reported(run: Run, schema: str) -> str:
    """Return the release that the schema's functions report; `base` if they cannot be called."""
    # An application that has the schema to itself can have a function of that name too.
    has_queue = run(
        "select 1 from pg_type t join pg_namespace n on n.oid = t.typnamespace"
        f" where n.nspname = {literal(schema)} and t.typname = 'claimed_job'"
    )
    if has_queue.fetchone() is None:
        return BASE
    return _call(run, schema, "schema_version") or BASE


def has_reached(run: Run, schema: str, release: str) -> bool:
    """Return whether the schema is at `release` or later. Raises as `is_newer` does."""
    found = reported(run, schema)
    return is_newer(run, schema, found) or at_least(release, found) == found


def is_renamed(run: Run, schema: str) -> bool:
    """Return whether the schema's functions still use a former name. This needs a transaction."""
    # Without the lock, a concurrent migration could make the version table appear to be wrong.
    for statement in (_select(schema), *state_checks(releases=())):
        run(statement)
    return bool(_former_name(run))


def at_least(target: str, found: str) -> str:
    """Return the release at which an upgrade ends; it never goes back."""
    return max(target, found, key=_number)


def at_most(target: str, found: str) -> str:
    """Return the release at which a downgrade ends; it never goes forward."""
    return min(target, found, key=_number)


def _number(release: str) -> int:
    return 0 if release == BASE else int(release)


def prelude(schema: str, *, stamping: bool = False) -> Iterator[str]:
    """Yield the first statements of a migration: checks, lock, schema and search_path.

    `stamping` accepts a version table that is wrong, because the caller is about to set it.
    """
    yield _select(schema)
    yield from checks(stamping=stamping)


def _select(schema: str) -> str:
    return f"set local pgq_install.schema = {literal(schema)};"


def checks(*, stamping: bool = False) -> Iterator[str]:
    """Yield the statements of the prelude that follow the choice of the schema."""
    yield from _releases.read("prelude.sql")
    yield from state_checks(() if stamping else _releases.path()[1:])


def state_checks(releases: Iterable[str]) -> Iterator[str]:
    """Yield the statements that compare the version table with the objects of these releases."""
    yield f"set local pgq_install.releases = '{{{','.join(releases)}}}';"
    yield from _releases.read("state.sql")


def reject_jobs(*, force: bool = False) -> Iterator[str]:
    """Yield the statements that refuse a removal with live or dead jobs, unless it is forced."""
    yield f"set local pgq_install.force = {'on' if force else 'off'};"
    yield from _releases.read("reject_jobs.sql")


def prepare(start: str, end: str, *, force: bool = False) -> Iterator[str]:
    """Yield the statements between the prelude and the first step."""
    if start != BASE == end:
        yield from reject_jobs(force=force)
    yield from _shared_schema.protect(start, end)
    yield from _releases.announce(start, end)


def changes(start: str, end: str, *, force: bool = False) -> Iterator[str]:
    """Yield the statements between prelude and postlude."""
    yield from prepare(start, end, force=force)
    if start == BASE != end:
        yield VERSION_TABLE
    if start == BASE and end == resolve(HEAD):
        # Running every release in turn would give the same schema, with more time and more locks.
        yield _releases.direct_installation()
        yield stamp(start, end)
        return
    for step in _releases.steps(start, end):
        yield from step.statements
        yield stamp(step.start, step.end)
    if end == BASE:
        yield from remove()


def only_changes(release: str) -> Iterable[str]:
    """Like `changes` from the release before, but without the definitions that stay the same."""
    start = _releases.before(release)
    return *prepare(start, release), *_releases.upgrade_of_changes(release), stamp(start, release)


def configure(storage: Storage, release: str) -> Iterator[str]:
    """Return the statements that set the shard number and storage of a schema at `release`."""
    if storage != UNCHANGED and at_least(FIRST_RELEASE, release) != release:
        raise InstallError(
            f"a shard number or unlogged storage needs release {FIRST_RELEASE}, not {release}",
            hint="Choose a later release.",
        )
    return storage.statements()


def remove() -> tuple[str, ...]:
    """Return the statements that drop the version table and, if possible, the schema."""
    return _releases.read("remove.sql")


def postlude() -> tuple[str, ...]:
    """Return the last statements of a migration, which repair it and restore the settings."""
    return *_releases.read("reject_rename.sql"), *_releases.read("postlude.sql")


def script(
    schema: str, start: str, end: str, storage: Storage = UNCHANGED, *, force: bool = False
) -> Iterator[str]:
    """Yield a whole migration for offline use. It rejects a schema that is not at `start`."""
    yield from prelude(schema)
    yield expect(start)
    yield from changes(start, end, force=force)
    yield from configure(storage, end)
    yield from postlude()


def apply(
    run: Run,
    schema: str,
    choose: Callable[[str], str],
    storage: Storage = UNCHANGED,
    *,
    force: bool = False,
) -> Change:
    """Migrate in the caller's transaction; `choose` maps the installed release to the target."""
    _reject_router(run, schema)
    for statement in prelude(schema):
        run(statement)
    found = run("select current_setting('pgq_install.release')").fetchone()[0]
    former_name = _former_name(run)
    if is_newer(run, schema, found) and choose(found) == found:
        steps: Iterable[str] = ()
    else:
        reject_unknown(found, schema)
        steps = changes(found, choose(found), force=force)
        if former_name:
            steps = chain(_shared_schema.follow_rename(), steps)
    for statement in _compose(run, chain(steps, configure(storage, choose(found)), postlude())):
        run(statement)
    _warnings.report(run)
    return Change(found, choose(found), former_name=former_name)


def _former_name(run: Run) -> str:
    """Return the result of state.sql."""
    return str(run("select current_setting('pgq_install.former_name')").fetchone()[0])


def _compose(run: Run, statements: Iterable[str]) -> list[str]:
    """Collect the statements with the idle timeout off. The migration has locked no table yet."""
    setting = "idle_in_transaction_session_timeout"
    timeout = run(f"select current_setting('{setting}')").fetchone()[0]
    run(f"set local {setting} = 0")
    composed = list(statements)
    run(f"set local {setting} = '{timeout}'")
    return composed


def migrate(
    dsn: str | None = None,
    *,
    to: str = HEAD,
    schema: str = SCHEMA,
    downgrade: bool = False,
    force: bool = False,
    shard: int | None = None,
    unlogged: bool = False,
) -> Change:
    """Migrate a database in one transaction. An older target requires `downgrade`.

    A removal fails while any job is live or dead, unless `force` is set.

    Also repairs the privileges and records that a restore or TRUNCATE removed, and the functions of
    a renamed schema. Any number of processes and threads can call this concurrently. `dsn` defaults
    to PGQ_DSN, then to libpq's variables.

    `shard` calls `set_shard`, and `unlogged` calls `set_storage('unlogged')`. Without them, the
    installation keeps its shard number and storage.
    """
    target = resolve(to)
    storage = Storage(shard, unlogged)

    def choose(found: str) -> str:
        if downgrade:
            return at_most(target, found)
        if found not in _releases.path():
            return found
        if at_least(target, found) != target:
            raise InstallError(
                f'schema "{schema}" is at {found}, which is later than {target}',
                hint="Pass --downgrade to return to that release.",
            )
        return target

    with connect(dsn) as conn:
        # The usual case at an application's start: nothing to do, so no lock.
        damaged = False
        # If a concurrent migration or a missing privilege makes this fail, `apply` decides.
        with suppress(psycopg.DatabaseError):
            state = status(conn, schema)
            damaged = state.damaged
            has_work = damaged or state.former_name or storage != UNCHANGED
            if choose(state.release) == state.release and not has_work:
                return Change(state.release, state.release)
        conn.rollback()  # Releases the read locks, which another migration may be waiting for.
        conn.execute(LIFT_DURATION_LIMITS)
        return replace(apply(runner(conn), schema, choose, storage, force=force), repaired=damaged)


def status(conn: psycopg.Connection[Any], schema: str) -> Status:
    """Return the state of an installation. Raises as `is_newer` and state.sql do."""
    run = runner(conn)
    with conn.transaction():
        for statement in (_select(schema), *state_checks(_releases.path()[1:])):
            run(statement)
        former_name = _former_name(run)
    recorded = installed(conn, schema)
    # The other functions of a renamed schema would fail, or examine another installation.
    if former_name:
        release = reported(run, schema) if recorded == BASE else recorded
        return Status(release, former_name=former_name)
    if recorded == BASE:
        _reject_router(run, schema)
        if not can_call(run, schema, "_finish_release"):
            return Status(BASE)
        # A concurrent installation may have committed since the first read.
        empty = installed(conn, schema) == BASE
        release = reported(run, schema)
        is_newer(run, schema, release)
        return Status(release, damaged=empty)
    if is_newer(run, schema, recorded):
        return Status(recorded)
    conn.rollback()  # A downgrade that holds other locks may need the version table.
    return Status(recorded, damaged=_call(run, schema, "_installation_findings") is not None)


def _reject_router(run: Run, schema: str) -> None:
    if can_call(run, schema, "queue_shard"):
        raise InstallError(
            f'schema "{schema}" is a router',
            hint="Connect to a shard. After migrating all shards, run `pgq router upgrade`.",
        )


def runner(conn: psycopg.Connection[Any]) -> Run:
    """Return a function that runs statements on `conn`."""
    return lambda statement: conn.execute(statement.encode())


def can_call(run: Run, schema: str, function: str) -> bool:
    """Return whether the function exists and the current role may call it."""
    found = run(
        "select 1 from pg_proc p join pg_namespace n on n.oid = p.pronamespace"
        f" where n.nspname = {literal(schema)} and p.proname = '{function}'"
        " and has_function_privilege(p.oid, 'execute')"
    )
    return found.fetchone() is not None


def _call(run: Run, schema: str, function: str) -> str | None:
    """Return the first value of a function; None if there is none or it cannot be called."""
    if not can_call(run, schema, function):
        return None
    row = run(f"select {sql.Identifier(schema, function).as_string(None)}()::text").fetchone()
    return None if row is None else str(row[0])


def installed(conn: psycopg.Connection[Any], schema: str = SCHEMA) -> str:
    """Return the release in the version table, or that of the functions if it is unreadable."""
    version_table = sql.SQL("select string_agg(version_num, ', ' order by version_num) from {}")
    query = version_table.format(sql.Identifier(_named(schema), "alembic_version"))
    # A check for existence would race with a concurrent downgrade.
    gone = suppress(psycopg.errors.UndefinedTable, psycopg.errors.InvalidSchemaName)
    try:
        with gone, conn.transaction():
            ((release,),) = conn.execute(query).fetchall()
            return release or BASE
    except psycopg.errors.InsufficientPrivilege:
        # Every capability allows schema_version().
        if (release := reported(runner(conn), schema)) == BASE:
            raise
        return release
    return BASE


def connect(dsn: str | None = None) -> psycopg.Connection[tuple[Any, ...]]:
    """Connect to `dsn`, which defaults to PGQ_DSN and then to libpq's variables."""
    try:
        text = resolve_dsn(dsn, CONNECT_TIMEOUT)
    except psycopg.ProgrammingError as error:
        raise Unreachable(f"not a connection string: {with_hint(error)}", hint=WHERE) from error
    if _test_guard.is_from_environment(dsn, text):
        _test_guard.check(text)
    try:
        with hiding_password(text):
            conn = psycopg.connect(text, client_encoding="utf8", prepare_threshold=None)
    except psycopg.OperationalError as error:
        raise Unreachable(with_hint(error), hint=WHERE) from error
    conn.isolation_level = psycopg.IsolationLevel.READ_COMMITTED
    return conn


def with_hint(error: BaseException) -> str:
    """Format an error and its hint as one line."""
    diag = getattr(error, "diag", None)  # psycopg's and psycopg2's
    message = getattr(diag, "message_primary", None) or str(error).partition("\n")[0]
    hint = getattr(error, "hint", None) or getattr(diag, "message_hint", None)
    if hint is None and getattr(diag, "sqlstate", None) == "42501":
        hint = "Connect as the owner of the schema."
    return f"{message.rstrip('.')}. {hint}" if hint else message


def expect(start: str) -> str:
    """Return a statement that rejects a schema that is not at release `start`."""
    return f"""\
do $$
begin
  if current_setting('pgq_install.release') <> '{start}' then
    raise exception 'schema % is at %, this script starts from {start}',
      quote_ident(current_setting('pgq_install.schema')), current_setting('pgq_install.release')
      using errcode = 'JQ006', hint = format('Use a script for that release: pgq sql --from %s, '
        'from_="%1$s" in a revision, or a plain file (see docs/howto/migration-tools.md).',
        current_setting('pgq_install.release'));
  end if;
end $$;"""


def stamp(start: str, end: str) -> str:
    """Return the statement that records one step in the version table, as Alembic does."""
    if start == BASE:
        return f"insert into alembic_version (version_num) values ('{end}');"
    if end == BASE:
        return f"delete from alembic_version where version_num = '{start}';"
    return f"update alembic_version set version_num = '{end}' where version_num = '{start}';"


def _named(schema: str) -> str:
    if not schema or "\0" in schema:
        raise InstallError("the schema name is empty or contains NUL", hint="Choose another.")
    return schema


def literal(schema: str) -> str:
    """Return the name of a schema as a string literal."""
    # E'…' does not depend on standard_conforming_strings.
    quoted = _named(schema).replace("\\", "\\\\").replace("'", "''")
    return f"E'{quoted}'" if "\\" in schema else f"'{quoted}'"
