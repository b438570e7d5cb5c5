"""Temporary servers and databases for the pytest plugin."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from typing import LiteralString
from urllib.parse import quote

import psycopg
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict

from .._db._dsn_errors import hiding_password
from .._local_server._launcher import Cluster

# pytest would print the arguments of these functions, which contain the password.
__tracebackhide__ = True

# Test data need not survive a power failure.
NON_DURABLE = {"fsync": "off", "full_page_writes": "off", "synchronous_commit": "off"}


def new_name(kind: str) -> str:
    """Return a database name that is unique across test processes and sessions."""
    return f"pgq_{kind}_{os.environ.get('PYTEST_XDIST_WORKER', 'main')}_{secrets.token_hex(6)}"


@contextmanager
def database(server: str, name: str, template: str = "template0") -> Iterator[str]:
    """Create a database, yield its URI, and drop it even if sessions are still connected."""
    _execute(server, "create database {} template {}", name, template)
    try:
        yield uri(server, name)
    finally:
        _execute(server, "drop database if exists {} with (force)", name)


def uri(server: str, name: str) -> str:
    """Return the URI of database `name` on `server`, valid for both libpq and SQLAlchemy."""
    given = {key: quote(str(value), safe="") for key, value in conninfo_to_dict(server).items()}
    user, password = given.pop("user", ""), given.pop("password", "")
    given.pop("dbname", None)
    account = f"{user}:{password}@" if password else f"{user}@" if user else ""
    options = "&".join(f"{key}={value}" for key, value in given.items())
    return f"postgresql://{account}/{quote(name, safe='')}" + (f"?{options}" if options else "")


@contextmanager
def temporary() -> Iterator[str]:
    """Start a temporary server and yield its URI. Raises NoServer if none is installed."""
    with Cluster(settings=NON_DURABLE) as cluster:
        # The application may need these variables for another server, so they stay set.
        dsn = cluster.uri
        if os.environ.get("PGHOSTADDR"):  # libpq would prefer that address to the socket.
            dsn += "&hostaddr="
        if os.environ.get("PGCHANNELBINDING") == "require":  # That needs TLS and a password.
            dsn += "&channel_binding=disable"
        yield dsn


def _execute(server: str, statement: LiteralString, *names: str) -> None:
    try:
        with hiding_password(server):
            conn = psycopg.connect(server, application_name="pgq_sql.testing", autocommit=True)
    except (psycopg.Error, UnicodeError) as error:
        raise error.with_traceback(None) from None  # psycopg's frames have the password too
    with conn:
        conn.execute(sql.SQL(statement).format(*map(sql.Identifier, names)))
