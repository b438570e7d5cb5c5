"""Creates the missing queues of a worker's tasks, or waits until someone else has created them."""

from __future__ import annotations

import threading
from functools import partial

from ...client._new_queues import QueueSettings, declared_limit_names
from ...errors import NotAllowed
from .._core._access import DatabaseAccess
from .._core._exchange import UNAVAILABLE
from .._options import Options, Schedule
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import one_line
from ._new_queues import (
    create_limits,
    create_queues,
    missing_limits,
    queues_of_schedule,
    queues_of_tasks,
    without_existing,
)
from ._schedules import DeclaredSchedules

# `set_shard` limits the job ids to a range below 2^53.
_IS_SHARD = """\
select 1 from pg_catalog.pg_sequence where seqmax < 2 ^ 53 and seqrelid =
  pg_catalog.to_regclass(pg_catalog.quote_ident(%(schema)s::text) || '.job_id_seq')"""


class MissingQueues:
    """The queues of the tasks that do not exist, and the schedules that wait for them."""

    def __init__(self, access: DatabaseAccess, options: Options) -> None:
        self._access, self._options = access, options
        self._closed = threading.Event()
        self.queues: QueueSettings = {}

    def create(self) -> None:
        """Create the missing limits and queues if the worker may. Otherwise log what to run."""
        access, tasks, placed = self._access, self._options.tasks, self._options.placed_queues
        if tasks is None:
            return
        named = queues_of_tasks(self._options)
        here = {name: named[name] for name in named if placed is None or name in placed}
        try:
            self.queues = without_existing(access, here)
            limits = missing_limits(access, self._options)
        except NotAllowed:
            return  # the role may not claim either, which the first claim reports
        # A second limit of the same name would allow its amount again, so only a router places one.
        if limits and placed is None and not self._is_shard():
            try:
                create_limits(access.client, limits, access.connection)
            except NotAllowed:
                log.error(
                    "the role may not create these missing limits: %s. As a role with the admin"
                    " capability, run: %s",
                    ", ".join(one.name for one in limits),
                    tasks.migrate_command,
                )
        if not self.queues:
            return
        if placed is None and self._is_shard():
            # A second queue of the same name would receive jobs that no worker serves.
            log.info(
                "these queues are not on this shard, and only a router can place them: %s",
                ", ".join(self.queues),
            )
            return
        # If the router has placed a queue's limit on another shard, the migration explains that.
        elsewhere = set() if placed is None else {one.name for one in limits}
        skipped = {
            name: one for name, one in self.queues.items() if elsewhere & declared_limit_names(one)
        }
        try:
            wanted = {name: one for name, one in self.queues.items() if name not in skipped}
            create_queues(access.client, wanted, access.connection)
        except NotAllowed:
            log.error(
                "the role may not create these missing queues: %s. Their jobs and schedules start"
                " when they exist. As a role with the admin capability, run: %s",
                ", ".join(self.queues),
                tasks.migrate_command,
            )
        else:
            self.queues = skipped

    def declarable(self) -> list[Schedule]:
        """Return the worker's schedules, except those that wait for a queue."""
        return [
            one
            for one in self._options.schedules
            if self.queues.keys().isdisjoint(queues_of_schedule(one))
        ]

    def declare_later(self, schedules: DeclaredSchedules) -> None:
        """Declare each waiting schedule once its queues exist. Claims find a queue themselves."""
        if (declared := len(self.declarable())) < len(self._options.schedules):
            run = partial(self._wait, schedules, declared)
            new_thread(run, "pgq-missing-queues", self._access.watchdog.fail).start()

    def close(self) -> None:
        """Stop waiting."""
        self._closed.set()

    def _wait(self, schedules: DeclaredSchedules, declared: int) -> None:
        pause = self._options.poll_interval.total_seconds()
        while declared < len(self._options.schedules) and not self._closed.wait(pause):
            try:
                self.queues = without_existing(self._access, self.queues)
                if len(ready := self.declarable()) > declared:
                    schedules.declare(ready)
                    declared = len(ready)
            except UNAVAILABLE as error:  # the main loop reports the outage
                log.debug("cannot declare the waiting schedules: %s", one_line(error))
            except Exception:
                # Any other error stops the worker, as at its start, unless it closed the client.
                if not self._closed.is_set():
                    raise

    def _is_shard(self) -> bool:
        with self._access.session() as session:
            return bool(session.select(_IS_SHARD, schema=self._access.client.schema))
