"""Describes a program that runs the commands with its own settings, as Django's manage.py does."""

import re
from collections.abc import Callable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass


@dataclass(frozen=True)
class Host:
    """What the commands take from such a program."""

    name: str
    """The words that replace `pgq` on the command line."""
    database: Callable[[], tuple[str, str]]
    """Returns the values that replace `--dsn` and `--schema`."""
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


def with_host_name(message: str) -> str:
    """Rewrite the commands that a message suggests, except those for a router, for the host."""
    if host := current_host.get():
        # Commands also occur in the hints of the schema and the router, which know no host.
        return re.sub(r"(?<=: | `)pgq(?= (?!router)[a-z])", lambda _: host.name, message)
    return message
