"""Keeps the password of a connection string out of errors.

libpq and psycopg quote the text that they reject, and the host, port or database that they cannot
reach. In a malformed string, any of these can be part of the password.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict

_PASSWORD = re.compile(
    r"://[^/:]*:.*@|(?<![\w.])(?:(?:ssl)?password|pwd)\s*=", re.IGNORECASE | re.DOTALL
)
_SECRET_NAME = re.compile(r"pass|pwd|secret|_key", re.IGNORECASE)

_MALFORMED = (
    "the connection string seems malformed, and the details could show its password. Write"
    " postgresql://user:password@host:5432/dbname?sslmode=require with percent-encoded values, or"
    " host=db dbname=app password='a b'. Use only libpq's options"
)


def has_password(text: str) -> bool:
    """Return whether a text looks like a connection string with a password."""
    return _PASSWORD.search(text) is not None


def parse_dsn(text: str) -> dict[str, Any]:
    """Like `conninfo_to_dict`, but its ProgrammingError does not quote the text."""
    with suppress(psycopg.ProgrammingError, UnicodeError):
        return conninfo_to_dict(text)
    del text  # pytest prints the arguments of the last frame
    raise psycopg.ProgrammingError(_MALFORMED)


@contextmanager
def hiding_password(dsn: str) -> Iterator[None]:
    """Wrap an attempt to connect, and replace an error that could quote a part of the password.

    An unusual name can be correct, so the string is examined only after the attempt has failed.
    """
    try:
        yield
    except (psycopg.Error, UnicodeError) as error:
        if not _may_show_password(dsn, error):
            raise
        kind = type(error) if isinstance(error, psycopg.Error) else psycopg.ProgrammingError
        hidden = kind(f"connection failed: {_MALFORMED}")
        try:
            raise hidden from None
        finally:
            hidden.__context__ = None  # `from None` keeps it, where error reporters can find it


def _may_show_password(dsn: str, error: Exception) -> bool:
    try:
        given = parse_dsn(dsn)
    except psycopg.ProgrammingError:
        # A connection class with a syntax of its own gets as far as the server.
        return not isinstance(error, psycopg.OperationalError)
    host = given.get("host", "")
    # After an @ or / in a URL's password, libpq reads the rest as the host, port or database.
    # A socket's directory may contain @, and the name of an abstract socket begins with it.
    return (
        ("@" in host[1:] and not host.startswith("/"))
        or "@" in given.get("dbname", "")
        or not re.fullmatch(r"[\d\s,+]*", given.get("port", ""))
        or any(has_password(one) for name, one in given.items() if not _SECRET_NAME.search(name))
    )
