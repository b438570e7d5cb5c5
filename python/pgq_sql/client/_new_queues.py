"""Creates and updates declared queues and limits, and words the errors for missing queues."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING, Any, Literal, TypeAlias

from .._db._caller_transaction import Joinable
from .._db._statements import text_array
from .._sql_interface._catalog import CAPABILITIES
from .._sql_interface._error_fields import SAME_SHARD, violated_constraint
from ..errors import InvalidArgument, NotAllowed, PgqError, QueueNotFound
from ._limit import Limit
from ._sync.database import Database

if TYPE_CHECKING:
    from . import Client

QueueSettings: TypeAlias = Mapping[str, Mapping[str, Any]]
"""The keyword arguments of `Client.create_queue`, by queue."""
QueueChanges: TypeAlias = dict[str, Literal["created", "changed"]]

CREATE_HINT = (
    "Create the queue with `pgq create`, or start the worker with --create-queues"
    " (create_queues=True in Python)."
)
SERVE_HINT = (
    "If no task has the queue as its own, also name it in a worker's --queue, together with that"
    " worker's other queues."
)

# Workers may call this function, whereas they may not read the view of queues.
_FIND_EACH = "select {schema}.next_run_at(q) is null from pg_catalog.unnest(%(queues)s::text[]) q"


def require_queues(database: Database, queues: Iterable[str], conn: Joinable | None) -> None:
    """Raise QueueNotFound for the first queue that is missing. This takes one statement."""
    if names := text_array(queues):
        database.select(conn, _FIND_EACH, {"queues": names})


@contextmanager
def with_create_hint(hint: str = CREATE_HINT) -> Iterator[None]:
    """Replace the server's hint for a missing queue."""
    try:
        yield
    except QueueNotFound as error:
        if violated_constraint(error) == SAME_SHARD:
            raise  # creating the queue is not the remedy
        raise QueueNotFound(str(error), detail=error.detail, hint=hint) from error.__cause__


def creation_order(queues: Iterable[str], settings: QueueSettings) -> dict[str, dict[str, Any]]:
    """Return the arguments of `create_queue` for the queues, each after its dead-letter queue."""
    order: TopologicalSorter[str] = TopologicalSorter()
    for name in sorted({*queues, *settings}):
        order.add(name)
        if dead_letter_queue := settings.get(name, {}).get("dead_letter_queue"):
            order.add(name, dead_letter_queue)
    try:
        return {name: dict(settings.get(name, {})) for name in order.static_order()}
    except CycleError as error:
        cycle = ", ".join(error.args[1][1:])
        raise InvalidArgument(f"dead-letter queues form a cycle: {cycle}") from None


def given_settings(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return a queue's declared settings and options that are not None."""
    options = settings.get("options")
    pairs = [*(options.items() if isinstance(options, Mapping) else ()), *settings.items()]
    return {name: value for name, value in pairs if value is not None and name != "options"}


def declared_limit_names(settings: Mapping[str, Any]) -> set[str]:
    """Return the names of the limits in a queue's settings. The database reports another type."""
    limits = given_settings(settings).get("limits")
    return set(map(str, limits)) if isinstance(limits, list | tuple) else set()


def apply_limits(client: Client, limits: Iterable[Limit], conn: Joinable | None) -> QueueChanges:
    """Create the missing limits, and give the others their declared values."""
    changes: QueueChanges = {}
    for one in limits:
        with naming(f"limit {one.name}"):
            if client.create_limit(one.name, one.amount, one.per, conn=conn):
                changes[one.name] = "created"
            elif client.set_limit(one.name, one.amount, one.per, conn=conn):
                changes[one.name] = "changed"
    return changes


def apply_settings(client: Client, queues: QueueSettings, conn: Joinable | None) -> QueueChanges:
    """Create the missing queues in this order, and give the others their declared settings."""
    changes: QueueChanges = {}
    for name, settings in queues.items():
        reset = [key for key, value in settings.items() if value is None and key != "options"]
        with naming(f"queue {name}"):
            if client.create_queue(name, **settings, conn=conn):
                changes[name] = "created"
            elif settings and client.alter_queue(name, **settings, reset=reset, conn=conn):
                changes[name] = "changed"
    return changes


def describe_changes(limits: QueueChanges, queues: QueueChanges) -> list[str]:
    """Return a line of output for each limit and queue."""
    verbs = {"created": "Created", "changed": "Changed the settings of"}
    return [
        f"{verbs[change]} {kind} {name}"
        for kind, changes in (("limit", limits), ("queue", queues))
        for name, change in changes.items()
    ]


@contextmanager
def naming(subject: str) -> Iterator[None]:
    """Add the name of a queue or a limit to an error in its declaration."""
    try:
        yield
    except NotAllowed:
        raise  # the role is at fault, not the declaration
    except PgqError as error:
        error.args = (f"{subject}: {error}",)
        raise
    except TypeError as error:
        raise InvalidArgument(f"{subject}: {error}") from error


def may_not_create(name: str, kind: str = "queue") -> NotAllowed:
    """Return the error for a role that may not call `create_queue` or `create_limit`."""
    error = NotAllowed(
        f"the role may not create {kind} {name}",
        hint="Create the queues in your deployment, as a role with the admin capability.",
    )
    error._explain(CAPABILITIES["create_queue"])
    return error
