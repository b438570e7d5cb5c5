"""Repeats the warning about refused schedules, until they are as the worker declared them."""

from __future__ import annotations

import threading
from collections.abc import Collection
from functools import partial

from .._core._access import DatabaseAccess
from .._options import Options
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import one_line
from ._schedules import differing_schedules


class RefusedSchedules:
    """Warns from its own thread, which only a worker with refused schedules has."""

    def __init__(self, access: DatabaseAccess, queues: Collection[str], options: Options) -> None:
        self._access, self._queues, self._options = access, queues, options
        self._closed = threading.Event()

    def start(self, refused: set[str]) -> None:
        """Start warning about the schedules with these names."""
        if refused:
            run = partial(self._run, refused)
            new_thread(run, "pgq-refused-schedules", self._access.watchdog.fail).start()

    def close(self) -> None:
        """Stop warning."""
        self._closed.set()

    def _run(self, refused: set[str]) -> None:
        while refused and not self._closed.wait(self._access.timings.refusal_reminder):
            try:
                # Another worker may have restored them.
                refused = refused & differing_schedules(self._access, self._queues, self._options)
            except Exception as error:
                # The last comparison still holds, and jobs do not depend on this one.
                log.debug("cannot compare the schedules: %s", one_line(error))
            for name in sorted(refused):
                log.warning(
                    "schedule %s: still not as this worker's code declares it;"
                    " after a rollback, start one worker with --force-schedules"
                    " (force_schedules=True in Python)",
                    name,
                )
