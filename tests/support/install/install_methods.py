"""The install methods. Each runs the same commands that a user runs.

A method installs the newest release, removes it, and migrates between two releases.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from textwrap import dedent
from types import MappingProxyType

import psycopg

from pgq_sql._schema import _releases
from support.commands.forked import run_module
from support.postgres import servers
from support.postgres.servers import ROOT, SINGLE_FILE

NEWEST = _releases.path()[-1]

# A schema name with every character that needs quoting somewhere.
ODD_SCHEMA = 'Odd %s "q" :x {1} $$ a.b \' \\ Ü'


@dataclass(frozen=True)
class Done:
    """The exit code and output of a command."""

    code: int
    out: str
    err: str


def run(
    *command: str | Path,
    dsn: str | None = None,
    text: str | None = None,
    cwd: Path = ROOT,
    fails: bool = False,
    env: Mapping[str, str] = MappingProxyType({}),
) -> Done:
    """Run a command, and assert that it succeeds or, with `fails`, that it fails."""
    done = subprocess.run(
        [str(part) for part in command],
        input=text,
        cwd=cwd,
        env=_environment(dsn, env),
        capture_output=True,
        text=True,
        encoding="utf-8",
        check=False,
    )
    return _checked(command, Done(done.returncode, done.stdout, done.stderr), fails)


def alembic(dsn, *arguments, cwd=ROOT, fails=False):
    """Run Alembic with the alembic.ini in `cwd`."""
    result = run_module("alembic", arguments, text=None, cwd=cwd, env=_environment(dsn, {}))
    return _checked(arguments, Done(*result), fails)


def pgq(dsn, *arguments, text=None, cwd=None, fails=False, env=MappingProxyType({})):
    """Run `pgq`, by default outside the source tree."""
    cwd = cwd or Path(tempfile.gettempdir())
    if any(name.startswith(("PYTHON", "LC_", "TZ")) for name in env):  # read at start-up only
        command = (sys.executable, "-m", "pgq_sql", *arguments)
        return run(*command, dsn=dsn, text=text, cwd=cwd, fails=fails, env=env)
    words = [str(argument) for argument in arguments]
    result = run_module("pgq_sql", words, text=text, cwd=cwd, env=_environment(dsn, env))
    return _checked(arguments, Done(*result), fails)


def _environment(dsn, extra):
    inherited = {name: value for name, value in os.environ.items() if name != "PGQ_DSN"}
    database = {} if dsn is None else {"PGQ_DSN": dsn}
    return {**inherited, **database, "PYTHONWARNINGS": "error", **extra}


def _checked(command, done, fails):
    assert (done.code != 0) == fails, f"{command} exited with {done.code}\n{done.out}{done.err}"
    return done


def psql(dsn: str, *arguments: str | Path, text: str | None = None, fails: bool = False) -> Done:
    """Run psql. A script in `text` stops at its first error."""
    program = servers.psql()
    assert program is not None
    return run(
        program, "-X", "-q", "-v", "ON_ERROR_STOP=1", *arguments, dsn, text=text, fails=fails
    )


@dataclass(frozen=True)
class InstallMethod:
    """The commands that install, remove and migrate a schema."""

    up: Callable[[str, str, Path], Done]
    down: Callable[..., Done]
    """Takes the arguments of `up`, and optionally `force`."""
    migrate: Callable[[str, str, str, Path], Done]
    """Upgrades or downgrades schema pgq_sql. Arguments: DSN, start release, end release, folder."""


def _migrate_sql(dsn: str, start: str, end: str, _: Path) -> Done:
    return _sql(dsn, "pgq_sql", "--from", start, "--to", end)


def _migrate_plain(dsn: str, start: str, end: str, _: Path) -> Done:
    return _plain(dsn, "pgq_sql", "--from", start, "--to", end)


def _migrate_cli(dsn: str, start: str, end: str, _: Path) -> Done:
    return pgq(dsn, "migrate", "--to", end, *(["--downgrade"] if end < start else []))


def _migrate_alembic(dsn: str, start: str, end: str, _: Path) -> Done:
    return alembic(dsn, _direction(start, end), end)


def _migrate_alembic_offline(dsn: str, start: str, end: str, _: Path) -> Done:
    return _alembic_offline(dsn, "pgq_sql", _direction(start, end), f"{start}:{end}")


def _migrate_application(driver: str, dsn: str, start: str, end: str, folder: Path) -> Done:
    """Apply or revert an application's revision. A downgrade must follow the matching upgrade."""
    old, new = sorted((start, end))
    project = folder / "upgrading_application"
    if not project.exists():
        alembic_project(project, driver)
        up = f"pgq_sql.alembic.upgrade(op, to={new!r}, from_={old!r})"
        down = f"pgq_sql.alembic.downgrade(op, to={old!r}, from_={new!r})"
        revision(project, "app_1", None, up, down)
    if driver == "none":
        # An offline script that starts at base creates the application's version table.
        if start < end:
            psql(dsn, "-c", "drop table if exists public.alembic_version")
        span = "head" if start < end else "app_1:base"
        return psql(dsn, text=alembic(None, _direction(start, end), span, "--sql", cwd=project).out)
    return alembic(dsn, _direction(start, end), "head" if start < end else "base", cwd=project)


def _direction(start: str, end: str) -> str:
    return "upgrade" if start < end else "downgrade"


def _sql(dsn: str, schema: str, *arguments: str) -> Done:
    return psql(dsn, text=pgq(None, "sql", "--schema", schema, *arguments).out)


def _plain(dsn: str, schema: str, *arguments: str) -> Done:
    script = pgq(None, "sql", "--no-transaction", "--schema", schema, *arguments).out
    notices = []
    with psycopg.connect(dsn) as conn:
        conn.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        conn.execute(script.encode())
    return Done(0, "", "\n".join(notices))


def _alembic_offline(dsn: str, schema: str, *arguments: str) -> Done:
    return psql(dsn, text=alembic(None, "-x", f"schema={schema}", *arguments, "--sql").out)


def _removal(force: bool) -> list[str]:
    return ["--from", NEWEST, "--to", "base", *["--force"] * force]


def _x(force: bool) -> list[str]:
    return ["-x", "force=true"] * force


def _application(driver: str) -> InstallMethod:
    return InstallMethod(
        lambda dsn, schema, folder: alembic(
            dsn, "upgrade", "head", cwd=application(folder, schema, driver)
        ),
        lambda dsn, schema, folder, force=False: alembic(
            dsn, *_x(force), "downgrade", "base", cwd=application(folder, schema, driver)
        ),
        partial(_migrate_application, driver),
    )


def _application_offline(dsn: str, schema: str, folder: Path, *arguments: str) -> Done:
    project = application(folder, schema, "none")
    return psql(dsn, text=alembic(None, *arguments, "--sql", cwd=project).out)


INSTALL_METHODS = {
    "psql -f pgq_sql.sql": InstallMethod(
        lambda dsn, schema, _: psql(dsn, "-v", f"schema={schema}", "-f", SINGLE_FILE),
        lambda dsn, schema, _, force=False: _sql(dsn, schema, *_removal(force)),
        _migrate_sql,  # The single file only installs.
    ),
    "pgq sql": InstallMethod(
        lambda dsn, schema, _: _sql(dsn, schema),
        lambda dsn, schema, _, force=False: _sql(dsn, schema, *_removal(force)),
        _migrate_sql,
    ),
    "plain SQL": InstallMethod(
        lambda dsn, schema, _: _plain(dsn, schema),
        lambda dsn, schema, _, force=False: _plain(dsn, schema, *_removal(force)),
        _migrate_plain,
    ),
    "pgq migrate": InstallMethod(
        lambda dsn, schema, _: pgq(dsn, "migrate", "--schema", schema),
        lambda dsn, schema, _, force=False: pgq(
            dsn, "migrate", "--schema", schema, "--downgrade", "--to", "base", *["--force"] * force
        ),
        _migrate_cli,
    ),
    "alembic": InstallMethod(
        lambda dsn, schema, _: alembic(dsn, "-x", f"schema={schema}", "upgrade", "head"),
        lambda dsn, schema, _, force=False: alembic(
            dsn, "-x", f"schema={schema}", *_x(force), "downgrade", "base"
        ),
        _migrate_alembic,
    ),
    "alembic --sql": InstallMethod(
        lambda dsn, schema, _: _alembic_offline(dsn, schema, "upgrade", "head"),
        lambda dsn, schema, _, force=False: _alembic_offline(
            dsn, schema, *_x(force), "downgrade", f"{NEWEST}:base"
        ),
        _migrate_alembic_offline,
    ),
    "application, psycopg": _application("psycopg"),
    "application, psycopg2": _application("psycopg2"),
    "application, asyncpg": _application("asyncpg"),
    "application --sql": InstallMethod(
        lambda dsn, schema, folder: _application_offline(dsn, schema, folder, "upgrade", "head"),
        lambda dsn, schema, folder, force=False: _application_offline(
            dsn, schema, folder, *_x(force), "downgrade", "app_3:base"
        ),
        partial(_migrate_application, "none"),
    ),
}


def application(folder: Path, schema: str, driver: str) -> Path:
    """Create an Alembic project with three revisions; the second installs the queue."""
    folder = folder / "application"
    if folder.exists():
        return folder
    alembic_project(folder, driver)
    for number, up, down in (
        (1, 'op.create_table("app_before", sa.Column("id", sa.Integer))',
         'op.drop_table("app_before")'),
        # A table created after the queue in the same revision belongs in the application's schema.
        (2, f'pgq_sql.alembic.upgrade(op, to="{NEWEST}", schema={schema!r})\n'
            '    op.create_table("app_after", sa.Column("id", sa.Integer))',
         'from alembic import context\n'
         '    force = "force=true" in context.get_x_argument()\n'
         f'    pgq_sql.alembic.downgrade(op, from_="{NEWEST}", schema={schema!r}, force=force)\n'
         '    op.drop_table("app_after")'),
        (3, 'op.add_column("app_after", sa.Column("note", sa.Text))',
         'op.drop_column("app_after", "note")'),
    ):  # fmt: skip
        before = repr(f"app_{number - 1}") if number > 1 else None
        revision(folder, f"app_{number}", before, up, down)
    return folder


def alembic_project(folder: Path, driver: str) -> None:
    """Create an Alembic project without revisions."""
    (folder / "migrations/versions").mkdir(parents=True)
    (folder / "alembic.ini").write_text("[alembic]\nscript_location = %(here)s/migrations\n")
    (folder / "migrations/env.py").write_text(ENV.replace("DRIVER", driver))


def revision(folder: Path, name: str, before: str | None, up: str, down: str = "pass") -> None:
    """Write a revision of an application."""
    (folder / f"migrations/versions/{name}.py").write_text(
        dedent(
            f"""\
            import sqlalchemy as sa
            from alembic import op
            import pgq_sql.alembic

            revision = {name!r}
            down_revision = {before}

            def upgrade():
                UP

            def downgrade():
                DOWN
            """
        )
        .replace("UP", up)
        .replace("DOWN", down)
    )


# A short form of Alembic's env.py templates.
ENV = """\
import asyncio
import os

from alembic import context
from sqlalchemy import create_engine, pool

DSN = os.environ.get("PGQ_DSN")
NAME = "DRIVER"


def run(connection):
    context.configure(connection=connection)
    with context.begin_transaction():
        context.run_migrations()


async def run_async():
    import asyncpg
    from sqlalchemy.ext.asyncio import create_async_engine

    engine = create_async_engine(
        "postgresql+asyncpg://", async_creator=lambda: asyncpg.connect(DSN), poolclass=pool.NullPool
    )
    async with engine.connect() as connection:
        await connection.run_sync(run)
    await engine.dispose()


if context.is_offline_mode():
    context.configure(dialect_name="postgresql", literal_binds=True)
    with context.begin_transaction():
        context.run_migrations()
elif NAME == "asyncpg":
    asyncio.run(run_async())
else:
    driver = __import__(NAME)
    engine = create_engine(
        f"postgresql+{NAME}://", creator=lambda: driver.connect(DSN), poolclass=pool.NullPool
    )
    with engine.connect() as connection:
        run(connection)
"""
