"""Prepares the process that `forked` forks, so that no command repeats this work."""

import gc

import alembic.config  # noqa: F401
import asyncpg  # noqa: F401
import psycopg2  # noqa: F401
import pytest  # noqa: F401 (multiprocessing imports the parent's main module in each child)
import sqlalchemy.dialects.postgresql
import sqlalchemy.ext.asyncio  # noqa: F401
import typer

from pgq_sql._schema import _install, _releases
from pgq_sql.cli import app

# The package caches its commands and the statements of its releases.
list(typer.main.get_group(app).commands.values())
list(_install.script(_install.SCHEMA, _releases.BASE, _releases.path()[-1]))

# Otherwise the garbage collector of each child would write to, and so copy, all inherited pages.
gc.freeze()
