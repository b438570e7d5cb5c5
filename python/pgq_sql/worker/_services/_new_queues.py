"""Decides which queues to create and in which order, and creates those of a worker."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from graphlib import CycleError, TopologicalSorter
from typing import Any

from ..._db._conninfo import Connection
from ...client import Client
from ...errors import InvalidArgument, NotAllowed, QueueNotFound
from .._handlers._consumers import is_pattern
from .._options import Options, QueueSettings
from .._runtime._log import log

CREATE_HINT = (
    "Create the queues with Tasks.create_queues() or `pgq create`, or start the worker with"
    " --create-queues (create_queues=True in Python)."
)


@contextmanager
def with_create_hint() -> Iterator[None]:
    """Replace the server's hint for a missing queue with `CREATE_HINT`."""
    try:
        yield
    except QueueNotFound as error:
        raise QueueNotFound(str(error), detail=error.detail, hint=CREATE_HINT) from error.__cause__


def creation_order(
    queues: Iterable[str], settings: QueueSettings, defaults: Mapping[str, Any]
) -> dict[str, dict[str, Any]]:
    """Return the arguments of `create_queue` for the queues, each after its dead-letter queue."""
    order: TopologicalSorter[str] = TopologicalSorter()
    for name in sorted({*queues, *settings}):
        dead_letter_queue = settings.get(name, {}).get("dead_letter_queue")
        order.add(name, *filter(None, [dead_letter_queue]))
    try:
        return {name: {**defaults, **settings.get(name, {})} for name in order.static_order()}
    except CycleError as error:
        cycle = ", ".join(error.args[1][1:])
        raise InvalidArgument(f"dead-letter queues form a cycle: {cycle}") from None


def may_not_create(queue: str) -> NotAllowed:
    """Return the error for a role that may not call `create_queue`."""
    return NotAllowed(
        f"the role may not create queue {queue}",
        hint="Create the queues as a role with the admin capability, or grant it to this role.",
    )


def create_queues(
    client: Client,
    queues: Iterable[str],
    options: Options,
    connection: Callable[[], AbstractContextManager[Connection | None]] = nullcontext,
) -> None:
    """Create the missing queues of a worker. Only a missing queue requires a privilege."""
    names = [name for name in queues if not is_pattern(name)]
    names += [one.queue for one in options.schedules]
    settings = options.tasks.queue_settings if options.tasks else {}
    defaults = options.tasks.queue_defaults if options.tasks else {}
    for name, arguments in creation_order(names, settings, defaults).items():
        try:
            with connection() as conn:
                if client.create_queue(name, **arguments, conn=conn):
                    log.info("queue %s: created", name)
        except NotAllowed as error:
            try:
                with connection() as conn:
                    client.next_run_at(name, conn=conn)
            except QueueNotFound:
                raise may_not_create(name) from error
