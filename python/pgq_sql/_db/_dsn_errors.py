"""Describes the mistakes in a connection string without showing its password.

libpq and psycopg quote the text that they reject. In a malformed string, any of that text can be
part of the password. The messages here are therefore derived from the string, and replace theirs.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict

_SCHEME = r"postgres(?:ql)?(?:\+\w+)?://"
_BEFORE_HOST = rf"{_SCHEME}(?:[^@/]*@)?+"
_PASSWORD = re.compile(
    r"://[^/:]*:.*@|(?<![\w.])(?:(?:ssl)?password|pwd)\s*=", re.IGNORECASE | re.DOTALL
)
_SECRET_NAME = re.compile(r"pass|pwd|secret|_key", re.IGNORECASE)

MALFORMED = (psycopg.ProgrammingError, UnicodeDecodeError)
"""The errors for a malformed string. The second is for a URL with an escape such as %ab."""

_ENCODE = "In a URL's values, write % as %25, @ as %40, / as %2F, & as %26, = as %3D, space as %20"
_QUOTE = (
    r"Write a value that is empty or has spaces in single quotes, with \' for ' and \\ for \ in it"
)
_RENAME = (
    "Use libpq's names, such as host, dbname, user and password, and for TLS sslmode=verify-full or"
    " sslmode=require. Remove an option only if libpq has no equivalent"
)

_MISTAKES = {
    r"\s*['\"]": "the connection string begins with a quote. Remove the quotes around it",
    rf"\s+{_SCHEME}": "the URL begins with white space. Remove it",
    rf"(?!{_SCHEME})[^=]*:/": "the URL must begin with postgresql:// or postgres://",
    r"[\w\s]+=[^\s;']*;[\w\s]+=": "separate the settings with spaces instead of semicolons",
    rf"{_SCHEME}.*%(00|(?![0-9a-fA-F]{{2}}))": f"invalid percent-encoding in the URL. {_ENCODE}",
    rf"{_SCHEME}.* ": f"the URL contains a space. {_ENCODE}",
    # Everything before an @ can belong to the password, so no option is named in that case.
    rf"{_BEFORE_HOST}.*@": f"the URL has an @ after the start of the host. {_ENCODE}",
    # The ? that libpq takes for the start of the options can belong to such a password.
    rf"{_SCHEME}((?=[^/]*@)[^@/]*|[^?]*)(?i:password|pwd)=": (
        f"the URL has a password option before /DATABASE?. Move it to the end. {_ENCODE}"
    ),
}
"""The message for a rejected string is that of the first pattern that matches its start."""


def has_password(text: str) -> bool:
    """Return whether a text looks like a connection string with a password."""
    return _PASSWORD.search(text) is not None


def parse_dsn(text: str) -> dict[str, Any]:
    """Like `conninfo_to_dict`, but an error shows no password."""
    try:
        return conninfo_to_dict(text)
    except (psycopg.ProgrammingError, UnicodeError) as error:
        _replace_message(error, _syntax_mistake(text))
        del text  # pytest prints the arguments of the last frame
        raise error.with_traceback(None) from None


@contextmanager
def hiding_password(dsn: str) -> Iterator[None]:
    """Wrap an attempt to connect, whose error quotes the host, port, user or database name.

    An unusual name can be correct, so the string is examined only after the attempt has failed.
    """
    try:
        yield
    except (psycopg.Error, UnicodeError) as error:
        try:
            mistake = _misplaced_password(parse_dsn(dsn), error)
        except (psycopg.ProgrammingError, UnicodeError) as malformed:
            # A connection class with a syntax of its own fails for other reasons.
            mistake = _syntax_mistake(dsn) if type(error) is type(malformed) else None
        if mistake:
            _replace_message(error, mistake)
        raise


def _replace_message(error: Exception, message: str) -> None:
    """Keep the error itself, because callers depend on its class."""
    error.__cause__ = error.__context__ = None
    error.args = (message,)
    # These two classes hold the whole text that they could not convert.
    if isinstance(error, UnicodeDecodeError):
        error.object, error.reason = b"...", f"the connection string is not UTF-8. {_ENCODE}"
    elif isinstance(error, UnicodeEncodeError):
        error.object = "the connection string"
    else:
        return
    error.start, error.end = 0, len(error.object)
    error.args = (error.encoding, error.object, error.start, error.end, error.reason)


def _misplaced_password(given: Mapping[str, str], error: Exception) -> str | None:
    """Describe a setting that seems to hold a part of the password, if there is one."""
    host = given.get("host", "")
    # A socket's directory may contain @, and the name of an abstract socket begins with it.
    if "@" in host[1:] and not host.startswith("/"):
        mistake = f"the host contains @. {_ENCODE}"
    elif _has_address_in_dbname(given, error):
        mistake = f"the database name contains @. {_ENCODE}"
    elif names := [n for n, v in given.items() if has_password(v) and not _SECRET_NAME.search(n)]:
        mistake = (
            f"the value of {names[0]} contains other settings."
            f" Separate settings with spaces, or in a URL with & after /DATABASE?. {_QUOTE}"
        )
    elif not re.fullmatch(r"[\d\s,+]*", given.get("port", "")):
        mistake = f"the port is not a number. {_ENCODE}"
    else:
        return None
    return f"connection failed (the cause is omitted, as it could show the password): {mistake}"


def _has_address_in_dbname(given: Mapping[str, str], error: Exception) -> bool:
    """After a / in a URL's password, libpq takes the real address for a part of the database name.

    Callers have converted a URL to settings, so only these tell it from a name such as shop@eu.
    """
    _, at, address = given.get("dbname", "").partition("@")
    if not at:
        return False
    if "/" in address or ":" in address:
        return True
    # Such a URL has no user, or else its host is a part of the password. psycopg sets `pgconn`
    # only after it has resolved the host, in which it also succeeds for a bare number.
    host = given.get("host", "")
    host_exists = host and not host.isdigit() and getattr(error, "pgconn", None)
    return not (host_exists and "user" in given)


def _syntax_mistake(text: str) -> str:
    """Describe why libpq has rejected a string."""
    for pattern, mistake in _MISTAKES.items():
        if re.match(pattern, text, re.DOTALL):
            return mistake
    url = re.match(rf"{_BEFORE_HOST}[^?]*\??", text)
    if name := _unknown_option(text[url.end() :] if url else text):
        return f'invalid connection option "{name}". {_RENAME}'
    if url:
        form = f"postgresql://user:password@host:port/database?name=value. {_ENCODE}"
    else:
        form = f"a postgresql:// URL, or settings such as host=db dbname=app. {_QUOTE}"
    return f"the connection string has a malformed or unknown setting. Expected {form}. {_RENAME}"


def _unknown_option(settings: str) -> str | None:
    """Return the first name that libpq does not know, unless it can be the rest of a password."""
    known = [option.keyword.decode() for option in psycopg.pq.Conninfo.parse(b"")]
    # The loop ends at a value with = or :, which may contain other settings or a URL.
    while setting := re.match(r"[\s&]*([\w-]+)\s*=\s*('[^'\\=:]*'|[^\s&'=:]*)", settings):
        name, value = setting.groups()
        if name not in known and (name, value) != ("ssl", "true"):  # libpq accepts that in a URL
            return name
        if _SECRET_NAME.search(setting[0]):
            break
        settings = settings[setting.end() :]
    return None
