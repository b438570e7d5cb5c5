"""Gives a handler's transaction its reserved slot, or makes it wait for one."""

from __future__ import annotations

import asyncio
import concurrent.futures
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

from ...client import Client
from ...client._internal import database_of, running_loop
from .._runtime._transaction_slots import SlotRequest
from ._held_job import HeldJob, context_of, lease_lost

MIN_PAUSE, MAX_PAUSE = 0.01, 1.0
"""The bounds of the seconds between a waiting handler's checks of its job."""

_enclosing: ContextVar[SlotRequest | None] = ContextVar("pgq_sql.transaction", default=None)


def slot_request(jobs: Sequence[HeldJob]) -> SlotRequest:
    """Return the request for a transaction of these jobs."""

    def counts() -> bool:
        # A lost job's thread may hang for ever, and an awaited job may itself need a slot.
        return not all(job.lost or job._state.waited_in_transaction for job in jobs)

    return SlotRequest(jobs[0].queue, counts)


class TransactionSlot:
    """The place of one transaction within the limit. It is free again when the context exits."""

    def __init__(self, jobs: Sequence[HeldJob]) -> None:
        self._jobs, self._context = jobs, context_of(jobs[0])
        self._request: SlotRequest | None = None

    def __enter__(self) -> TransactionSlot:
        return self

    def __exit__(self, *error: object) -> None:
        if self._request is not None and self._context.transaction_slots is not None:
            self._context.transaction_slots.release(self._request)

    async def acquire(self) -> None:
        """Wait for the slot. For a synchronous job, this blocks instead of suspending."""
        slots, client = self._context.transaction_slots, self._context.client
        state = self._jobs[0]._state
        self._request, state.reserved_slot = state.reserved_slot, None
        if self._request is not None:
            _enclosing.set(self._request)
            return
        has_pool = not isinstance(database_of(client).conninfo, str)
        # A nested transaction must not wait, because the enclosing one could then never end.
        if slots is None or has_pool or _enclosing.get() in slots:
            return
        is_blocking = isinstance(client, Client)
        if is_blocking and running_loop() is not None:
            return  # the wait would block the coroutines that have the slots
        self._request = slot_request(self._jobs)
        while (wakeup := slots.acquire(self._request)) is not None:
            with self._timeout_suspended() as pause:
                if is_blocking:
                    concurrent.futures.wait([wakeup], pause)
                else:
                    await asyncio.wait([asyncio.wrap_future(wakeup)], timeout=pause)
            for job in self._jobs:
                if job.lost:
                    raise lease_lost(job, "job.lost was set before the transaction began.")
        _enclosing.set(self._request)

    @contextmanager
    def _timeout_suspended(self) -> Iterator[float]:
        """Yield the seconds for which the block may wait, and add its duration to the timeout."""
        left = self._jobs[0]._state.times_out_at - time.monotonic()
        yield min(max(left / 2, MIN_PAUSE), MAX_PAUSE)
        for job in self._jobs:
            # If a parallel step of the job has a slot and hangs, only the timeout frees that slot.
            if not job._state.abortable:
                job._state.times_out_at = max(job._state.times_out_at, time.monotonic() + left)
