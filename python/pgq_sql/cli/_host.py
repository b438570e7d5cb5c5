"""Describes the program that runs the commands: `pgq`, `pgq-sql` or a host such as manage.py."""

import re
import sys
from collections.abc import Callable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path

from .._db._conninfo import Login

ALIAS = "pgq-sql"
"""The second name of the command, for environments in which `pgq` belongs to another package."""


@dataclass(frozen=True)
class Host:
    """What the commands take from a program that runs them with its own settings."""

    name: str
    """The words that replace `pgq` on the command line."""
    database: Callable[[], tuple[str, str, Login]]
    """Returns the values that replace `--dsn` and `--schema`, and the source of the login."""
    time_zone: str | None
    """The default zone of cron expressions."""
    handlers: str
    """The default argument of `worker`."""
    modules: Sequence[str]
    """The application's modules, which `worker --reload` watches."""
    before_worker: Callable[[], None]
    after_migrate: Callable[[], None]
    connection_hint: str
    migrate_hint: str
    release_hint: str
    """Says how to migrate to a release other than the latest."""
    queue_hint: str
    owns_process: bool
    """Whether the process ends with the command. Otherwise its caller may handle an error."""


current_host: ContextVar[Host | None] = ContextVar("pgq_sql.cli", default=None)


def command_name() -> str:
    """Return `pgq-sql` if the user ran that command, and otherwise `pgq`."""
    return ALIAS if Path(sys.argv[0]).stem == ALIAS else "pgq"


def with_host_name(message: str) -> str:
    """Rewrite the commands that a message suggests for the program that the user ran."""
    # Commands also occur in the hints of the schema and the router, which know only `pgq`.
    if host := current_host.get():
        # A host connects to its own database, so the commands for a router keep their name.
        return re.sub(r"(?<=: | `)pgq(?= (?!router)[a-z])", lambda _: host.name, message)
    return re.sub(r"(?<=: | `)pgq(?= [a-z])", command_name(), message)
