"""Prepares the process that `forked` forks, so that no command repeats this work."""

import gc
from importlib import import_module
from importlib.util import find_spec

import typer
from typer.testing import CliRunner

from pgq_sql.cli import app

for name in (
    "alembic.config",
    "asyncpg",
    "django.contrib.admin",
    "django.core.management.commands.migrate",
    "django.test",
    "pgq_sql.alembic",
    "pgq_sql.tasks",
    "pgq_sql.testing",
    "psycopg2",
    "pytest",  # multiprocessing imports the parent's main module in each child.
    "sqlalchemy.dialects.postgresql",
    "sqlalchemy.ext.asyncio",
    "support.commands.forked",
):
    if find_spec(name.partition(".")[0]):  # `make test` installs only some of them.
        import_module(name)

# The package caches its commands, and `pgq sql` also makes it read and cache the releases.
list(typer.main.get_group(app).commands.values())
CliRunner().invoke(app, ["sql"], catch_exceptions=False)

# Otherwise the garbage collector of each child would write to, and so copy, all inherited pages.
gc.freeze()
