"""The steps before and after sending a settlement, shared by workers and `testing.drain`."""

from __future__ import annotations

import itertools
import logging
from collections.abc import Sequence

from .._handlers._settlements import ACKED_WITHOUT_RESULT, Settlement, from_unreadable
from .._runtime._log import log_job
from ._access import DatabaseAccess
from ._leases import Leases
from ._protocols import ClaimRequest


class Settler:
    """Keeps settlements and their leases in step. The caller does the sending.

    A result that cannot be stored is dropped and its job is still acked, because the handler's
    work is done and a retry would repeat it.
    """

    def __init__(self, access: DatabaseAccess, leases: Leases) -> None:
        self._access = access
        self._leases = leases

    def take_unreadable(self, request: ClaimRequest, sent_at: float) -> list[Settlement]:
        """Remove the jobs that cannot be decoded from `request` and return their settlements."""
        failures = [one for one in map(from_unreadable, request.jobs) if one is not None]
        if failures:
            keys = {one.job.key for one in failures}
            request.batches = [
                [job for job in batch if job.key not in keys] for batch in request.batches
            ]
            self._leases.add([one.job for one in failures], sent_at)
        return failures

    def drop_invalid_result(self, settlement: Settlement) -> None:
        """Drop the result unless the client can serialize it."""
        try:
            self._access.database.statements.call("ack", {"result": settlement.result})
        except BaseException:  # the application's `dumps` may raise anything
            self._drop_result(settlement, "not JSON serializable")

    def begin(self, settlements: Sequence[Settlement]) -> list[Settlement]:
        """Return the settlements whose claims are still held, and stop renewing their leases."""
        held = self._leases.suspend_renewal([one.job for one in settlements])
        return list(itertools.compress(settlements, held))

    def complete(self, settlements: Sequence[Settlement]) -> None:
        """Process settlements that have received a response."""
        for settlement in settlements:
            if settlement.response == ACKED_WITHOUT_RESULT:
                self._drop_result(settlement, "too large")
                settlement.response = "acked"
        self._leases.drop([one.job for one in settlements])

    def _drop_result(self, settlement: Settlement, reason: str) -> None:
        job, logger = settlement.job, self._access.log
        log_job(logging.WARNING, job, "result dropped: %s", reason, logger=logger)
        settlement.result = None
