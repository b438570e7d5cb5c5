"""Looks up the shard of a worker's queues on a router."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from contextlib import suppress
from typing import TypeAlias

from ..._db._statements import text_array
from ...client import Client
from ...client._internal import database_of
from ...client._new_queues import declared_limit_names
from ...errors import InvalidArgument, NotAllowed
from ...models import ShardAddress
from .._job._consumers import is_pattern
from .._options import Options, Schedule
from .._runtime._log import log
from .._runtime._outage import UNREACHABLE, Outage, needs_migration
from ._new_queues import (
    create_limits,
    create_queues,
    needed_queues,
    queues_of_tasks,
)

STOP_CHECK_INTERVAL = 0.05
Placement: TypeAlias = tuple[ShardAddress, tuple[Schedule, ...], frozenset[str]]
"""A worker's shard, and those of its schedules and of its tasks' queues that are on that shard."""

_SHARDS = """\
select queue, s.shard, s.conninfo, s.schema
from pg_catalog.unnest(%(queues)s::text[]) queue, {schema}.queue_shard(queue) s"""


def find_placement(
    router: Client,
    queues: Collection[str],
    options: Options,
    outage: Outage,
    *,
    until_idle: bool,
    stopping: Callable[[], bool],
) -> Placement | None:
    """Wait for the router's answer. Return None if it is not a router or the worker stops first."""
    retry_at = 0.0
    while not stopping():
        if time.monotonic() < retry_at:
            time.sleep(STOP_CHECK_INTERVAL)
            continue
        try:
            placement = _look_up(router, queues, options)
        except Exception as error:
            if not ((needs_migration(error) and not until_idle) or isinstance(error, UNREACHABLE)):
                raise
            retry_at = time.monotonic() + outage.failed("router", error)
        else:
            outage.recovered("router")
            return placement
    return None


def _look_up(router: Client, queues: Collection[str], options: Options) -> Placement | None:
    if not router.is_router():
        return None
    router.check()
    named = [queue for queue in queues if not is_pattern(queue)]
    found = {shard: queue for queue, shard in _shards(router, named).items()}
    if not found:
        raise InvalidArgument(
            "a queue pattern does not identify a shard",
            hint="Add the name of one queue of the shard, or connect to the shard directly.",
        )
    if len(found) > 1:
        raise InvalidArgument(
            "a worker's queues must be on one shard",
            detail=", ".join(f'"{queue}" is on shard {one.shard}' for one, queue in found.items()),
            hint="Run a worker for each shard.",
        )
    (shard,) = found
    limits = options.tasks.limits if options.tasks else ()
    if options.create_queues:
        with suppress(NotAllowed):  # this matters only if a queue is missing, which is reported
            create_limits(router, limits)
        # The router places each queue, including those of schedules on other shards.
        create_queues(router, needed_queues(queues, options))
    log.info("connecting to shard %d", shard.shard)
    local = []
    shards = _shards(router, [schedule.queue for schedule in options.schedules])
    for schedule in options.schedules:
        if shards[schedule.queue] == shard:
            local.append(schedule)
        else:
            log.info("schedule %s: skipped, because its queue is on another shard", schedule.name)
    of_tasks = queues_of_tasks(options)
    placed = frozenset(name for name, one in _shards(router, of_tasks).items() if one == shard)
    # The other limits may be on a shard that is down, which must not delay this worker.
    used = {name for queue in placed for name in declared_limit_names(of_tasks[queue])}
    with suppress(NotAllowed):
        create_limits(router, [one for one in limits if one.name in used])
    return shard, tuple(local), placed


def _shards(router: Client, queues: Collection[str]) -> dict[str, ShardAddress]:
    rows = database_of(router).query(_SHARDS, queues=text_array(queues)) if queues else []
    return {queue: ShardAddress(*address) for queue, *address in rows}
