"""Lets a job's calls wait for a connection while the server refuses new ones."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from ..._db._waiting_borrowers import Borrower
from ...client._internal import database_of, with_database
from ._held_job import HeldJob, context_of, lease_lost, set_shared_state
from ._out_of_time import stop_if_out_of_time

MAX_WAIT = 30.0
"""Seconds without a returned connection after which a handler stops waiting."""
SHARE_OF_TIMEOUT = 0.1
"""The part of its remaining time for which a handler waits. It may need the rest for its work, and
a timeout during a transaction closes that connection, which may be the last one."""


def borrower_for(jobs: Sequence[HeldJob]) -> Borrower:
    """The wait ends with `job.lost`, which a cancel, a timeout and the end of the drain set."""
    stop_if_out_of_time(jobs)

    def require_running() -> None:
        for job in jobs:
            if job.lost:
                raise lease_lost(job, "job.lost was set while the handler waited for a connection.")

    def waits_for_server() -> bool:
        # If handlers failed at once, they would use up the attempts of the whole backlog. A worker
        # that is stopping starts no further job, and the wait would only delay its exit.
        return time.monotonic() < context_of(jobs[0]).shutdown.starts_at

    def set_refused(is_refused: bool) -> None:
        if is_refused != jobs[0]._state.is_refused:
            set_shared_state(jobs[0], "is_refused", is_refused)

    now = time.monotonic()
    deadline = now + (jobs[0]._state.times_out_at - now) * SHARE_OF_TIMEOUT
    return Borrower(MAX_WAIT, deadline, jobs[0].key, require_running, waits_for_server, set_refused)


def database_for(jobs: Sequence[HeldJob]) -> Any:
    """Return the sync or async database for the calls of a job or a batch."""
    return database_of(context_of(jobs[0]).client).for_borrower(borrower_for(jobs))


def client_for(job: HeldJob) -> Any:
    """Return the sync or async client for the calls of a job."""
    return with_database(context_of(job).client, database_for([job]))
