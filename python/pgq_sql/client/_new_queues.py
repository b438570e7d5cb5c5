"""The order in which declared queues are created, and the errors for queues that are missing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from graphlib import CycleError, TopologicalSorter
from typing import Any, TypeAlias

from .._db._caller_transaction import Joinable
from .._db._statements import text_array
from .._sql_interface._catalog import CAPABILITIES
from .._sql_interface._error_fields import SAME_SHARD, violated_constraint
from ..errors import InvalidArgument, NotAllowed, QueueNotFound
from ._sync.database import Database

QueueSettings: TypeAlias = Mapping[str, Mapping[str, Any]]
"""The keyword arguments of `Client.create_queue`, by queue."""

CREATE_HINT = (
    "Create the queues with Tasks.create_queues() or `pgq create`, or in a migration. Or start the"
    " worker with --create-queues (create_queues=True in Python)."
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


def may_not_create(queue: str) -> NotAllowed:
    """Return the error for a role that may not call `create_queue`."""
    error = NotAllowed(
        f"the role may not create queue {queue}",
        hint="Create the queues in your deployment, as a role with the admin capability.",
    )
    error._explain(CAPABILITIES["create_queue"])
    return error
