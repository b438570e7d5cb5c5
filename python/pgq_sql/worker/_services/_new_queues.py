"""Creates the missing queues of a worker."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, nullcontext

from ..._db._conninfo import Connection
from ...client import Client
from ...client._new_queues import creation_order, may_not_create
from ...errors import NotAllowed, QueueNotFound
from .._job._consumers import is_pattern
from .._options import Options
from .._runtime._log import log


def create_queues(
    client: Client,
    queues: Iterable[str],
    options: Options,
    connection: Callable[[], AbstractContextManager[Connection | None]] = nullcontext,
) -> None:
    """Create the missing queues of a worker. Only a missing queue requires a privilege."""
    names = [name for name in queues if not is_pattern(name)]
    for one in options.schedules:
        names.append(one.queue)
        match one.options:
            case {"on_failure": {"queue": str(follow_up)}}:
                names.append(follow_up)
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
