"""Settles the jobs whose handlers outlive their worker, as the last act of the process.

It cannot connect through an async pool with callbacks, whose event loop has ended by then, so the
leases of those jobs expire.
"""

from __future__ import annotations

import atexit
import os
import time
from collections.abc import Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial

from ...client import Client
from ...client._internal import database_of
from .._core._access import around_locks
from .._core._claims import Claimer, combined_call
from .._core._messages import Reply
from .._core._session import OwnSession
from .._job._held_job import HeldJob
from .._job._outcome_log import log_outcome
from .._job._settlements import Settlement, conclude
from .._runtime._failures import log_failure, new_thread
from .._runtime._log import log
from .._runtime._outage import one_line

RELEASE_DELAY = timedelta(milliseconds=50)
"""Covers the time from the release until the exiting interpreter has stopped all threads."""
TIMEOUT = 5.0
"""Seconds for which the exit waits for the database."""


def settle_at_exit(client: Client, worker: str, settlements: Sequence[Settlement]) -> None:
    """Send the settlements after all exit handlers, unless their leases have expired by then.

    An exit handler can take seconds, during which the threads of the handlers still run. Those that
    were registered earlier run later, so this cannot be an exit handler itself. But `atexit` drops
    the arguments of its handlers only after it has called all of them.
    """
    atexit.register(id, _Sender(client, worker, settlements))


class _Sender:
    """Sends the settlements when it is deleted."""

    def __init__(self, client: Client, worker: str, settlements: Sequence[Settlement]) -> None:
        self._database, self._worker, self._settlements = database_of(client), worker, settlements
        self._pid = os.getpid()

    def __del__(self) -> None:
        if os.getpid() != self._pid:
            return  # the handlers may still run in the process that has forked this one
        due = [
            one
            for one in self._settlements
            # The lease of an abandoned job must expire, so that the database records the failure.
            if one.verb != "abandon" and one.job._claim.expires_at > time.monotonic()
        ]
        if not due:
            return
        thread = new_thread(partial(self._send, due), "pgq-exit-settlements", log_failure)
        with suppress(RuntimeError):  # Python before 3.12.3 may refuse to start a thread at exit
            thread.start()
            thread.join(TIMEOUT)
        if left := sum(one.job._claim.needs_settlement for one in due):
            log.warning("unsettled claims left until their leases expire: %d", left)

    def _send(self, due: Sequence[Settlement]) -> None:
        for one in due:
            if one.verb == "release":
                one.delay = RELEASE_DELAY
        claimer, reply = Claimer(self._worker, HeldJob), Reply(time.monotonic(), [])
        try:
            with self._database.connect() as conn:
                session = OwnSession(self._database, conn)

                def send(part: Sequence[Settlement], lock_timeout: float) -> None:
                    combined_call(session, claimer, part, [], lock_timeout, reply)

                around_locks(send, due)
        except Exception as error:
            log.warning("cannot settle jobs at the exit: %s", one_line(error))
        for one, response in reply.responses.items():
            if outcome := conclude(one, response):
                log_outcome(one, outcome, response)
