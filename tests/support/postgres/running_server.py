"""Checks a server that the user has selected, before any test uses it."""

import os

import psycopg
import pytest

from pgq_sql._db._conninfo import CONNECT_TIMEOUT
from pgq_sql._local_server._launcher import LIBPQ_VARIABLES, MIN_MAJOR

MAX_PROCESSES = 4
"""With PostgreSQL's default settings, more would run out of locks or connections."""

REQUIREMENTS = {
    f"it is older than PostgreSQL {MIN_MAJOR}": (
        f"current_setting('server_version_num')::int >= {MIN_MAJOR}0000"
    ),
    "the role is not a superuser": "current_setting('is_superuser') = 'on'",
    "it is read-only": "current_setting('transaction_read_only') = 'off'",
    "its default encoding is not UTF8": (
        "pg_encoding_to_char(encoding) = 'UTF8' from pg_database where datname = 'template0'"
    ),
}
"""The query that each cause makes false."""


def require_usable(dsn):
    """Stop pytest with the cause and the remedy if the tests cannot run on the server."""
    try:
        with psycopg.connect(dsn, **CONNECT_TIMEOUT) as conn:
            causes = [
                cause
                for cause, query in REQUIREMENTS.items()
                if conn.execute(f"select {query}").fetchone() != (True,)
            ]
    except psycopg.Error as error:
        causes = [str(error).strip()]
    if causes:
        names = " and ".join(name for name in ("PGQ_DSN", *LIBPQ_VARIABLES) if os.environ.get(name))
        raise pytest.UsageError(
            f"the tests cannot use the selected server: {', and '.join(causes)}\n"
            f"To use a temporary server, unset {names}."
        )
