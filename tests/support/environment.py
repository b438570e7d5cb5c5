"""Removes the settings of the developer's shell that would change the results of the tests."""

import locale
import os
import sys
import tempfile
from contextlib import suppress
from fnmatch import fnmatchcase

from pgq_sql._local_server._launcher import PLAIN_PATH, postgres_variables

LOCALE = "en_US.UTF-8" if sys.platform == "darwin" else "C.UTF-8"

MAX_TMPDIR_LENGTH = 30

REMOVED = {
    "colours": "*COLOR* TTY_COMPATIBLE TTY_INTERACTIVE GITHUB_ACTIONS TYPER_*",
    "size of the terminal": "COLUMNS LINES TERMINAL_WIDTH",
    "language and encoding": "LANGUAGE LC_* PYTHONIOENCODING",
    # The other variables of libpq may be needed to reach a running server.
    "sessions": "PGOPTIONS PGTZ PGDATESTYLE PGCLIENTENCODING PGGEQO PGAPPNAME PGCONNECT_TIMEOUT",
    "another project": "ALEMBIC_CONFIG DJANGO_* OTEL_* PROMETHEUS_* PGQ_TARGET_DSN PGQ_WEB_*",
}


def isolate(*, temporary_server):
    """Change the environment of this process, and so that of the processes that it starts."""
    patterns = " ".join(REMOVED.values()).split()
    if temporary_server:
        patterns += ["PGQ_DSN", *postgres_variables()]
    for name in list(os.environ):
        if any(fnmatchcase(name, pattern) for pattern in patterns):
            del os.environ[name]
    os.environ.update(LANG=LOCALE, TERM="xterm")
    # Python has read the locale at its start, and takes the default encoding of files from it.
    with suppress(locale.Error):
        locale.setlocale(locale.LC_CTYPE, LOCALE)
    # The tests put temporary paths into connection strings and the names of sockets.
    temporary = tempfile.gettempdir()
    if len(temporary) > MAX_TMPDIR_LENGTH or not PLAIN_PATH.fullmatch(temporary):
        os.environ["TMPDIR"] = tempfile.tempdir = "/tmp"
    # An HTTP proxy cannot reach the tests' own servers.
    direct = os.environ.get("no_proxy") or os.environ.get("NO_PROXY")
    os.environ["no_proxy"] = ",".join(filter(None, ["localhost", "127.0.0.1", direct]))
