"""Calls the handlers of a drain, also on behalf of code that waits for a job's result."""

from __future__ import annotations

import asyncio
import inspect
import math
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import Context, copy_context
from functools import partial

from .._addon_support._django_locale import capture_locale
from ..client._internal import running_loop, wait_hook
from ..worker._inline import HeldJob, StartContext, async_execute, current_call, execute
from ..worker._internal import _django
from ._errors import Stalled
from ._inline import InlineWorker
from ._transactions import Transaction, run_in

STALL_AFTER = 10.0
"""Seconds for which a wait goes on while no job runs, in case another worker takes its job."""
MAX_POLL_GAP = 2.0
"""Seconds without a poll after which a handler no longer counts as waiting."""
MAX_DEPTH = 16
"""The number of nested handlers in one thread, which keeps them within the recursion limit."""

Outer = tuple[int, ...]
"""The ids of the jobs whose handlers wait while a handler runs, from the outermost one."""


class Calls:
    """Runs ready jobs. Coroutine handlers run in `loop`, which is None for synchronous ones."""

    def __init__(self, worker: InlineWorker, loop: asyncio.AbstractEventLoop | None) -> None:
        self.worker = worker
        self.loop = loop
        self.polled_at: dict[int, float] = {}
        """The monotonic time at which each job's handler last polled for a result."""
        self._context = StartContext()
        self._activate_locale = capture_locale()
        self._turns: defaultdict[Outer, threading.Lock] = defaultdict(threading.Lock)
        self.in_django_test = bool(worker.transaction and worker.transaction.is_django)

    def run_next(self, outer: Outer = ()) -> bool:
        """Run one job in this thread, and return whether one was ready."""
        with self._turn(outer) as taken:
            return taken and self._run_next(outer)

    async def async_run_next(self, outer: Outer = ()) -> bool:
        """Like `run_next`, for a coroutine handler."""
        with self._turn(outer) as taken:
            return taken and await self._async_run_next(outer)

    @contextmanager
    def _turn(self, outer: Outer) -> Iterator[bool]:
        """Yield whether a handler may start. The savepoints of a test's transaction must nest."""
        if self.worker.transaction is None:
            yield True
        elif not (lock := self._turns[outer]).acquire(blocking=False):
            yield False
        else:
            try:
                yield True
            finally:
                lock.release()

    def _run_next(self, outer: Outer) -> bool:
        if (job := self.worker.claim()) is None:
            return False
        call, consumer = _Call(self.worker.transaction), self.worker.consumers[job.queue]
        (settlement,) = self._context_for(job, outer).run(
            execute, consumer, [job], lambda: None, call.run
        )
        self.worker.finish(settlement, call.raised)
        return True

    async def _async_run_next(self, outer: Outer) -> bool:
        if (job := await run_in(self.worker.transaction, self.worker.claim)) is None:
            return False
        call, consumer = _Call(self.worker.transaction), self.worker.consumers[job.queue]
        calling = async_execute(consumer, [job], lambda: None, lambda: False, call.run_async)
        (settlement,) = await asyncio.create_task(calling, context=self._context_for(job, outer))
        await run_in(self.worker.transaction, partial(self.worker.finish, settlement, call.raised))
        return True

    def run_next_elsewhere(self, outer: Outer) -> Future[bool]:
        """Run one job in the handlers' event loop or, if they have none, in a new thread."""
        if self.loop is not None:
            return asyncio.run_coroutine_threadsafe(self.async_run_next(outer), self.loop)
        # Nested waits would use up the threads of a shared executor.
        executor = ThreadPoolExecutor(1, "pgq-drain")
        future = executor.submit(self.run_next, outer)
        executor.shutdown(wait=False)
        return future

    def _context_for(self, job: HeldJob, outer: Outer) -> Context:
        context = self._context.copy()
        context.run(current_call.set, job.key)
        context.run(_django.in_test.set, self.in_django_test)
        if self.in_django_test:
            # These lead to the test's thread, which a waiting handler may now be occupying.
            for variable, value in copy_context().items():
                if variable.name == "asgiref.local":
                    context.run(variable.set, value)
        if outer or not self.in_django_test:
            # This may be another thread than the drain's, or have the language of a waiting job.
            context.run(self._activate_locale)
        context.run(wait_hook.set, RunOnWait(self, (*outer, job.job_id)))
        return context


class RunOnWait:
    """The `WaitHook` that runs one ready job after each poll."""

    runs_jobs = True

    def __init__(self, calls: Calls, outer: Outer = ()) -> None:
        self._calls = calls
        self._outer = outer
        self._idle_since: dict[int, float] = {}

    @property
    def timeout_hint(self) -> str | None:
        if self._calls.worker.skipping.with_scheduled:
            return None
        return "A drain runs delayed jobs and retries early only with with_scheduled=True."

    def polled(self, job_id: int, has_timeout: bool) -> bool:
        calls, outer = self._calls, self._outer
        if calls.worker.closed:
            return False
        if calls.loop is not None and calls.loop is running_loop():
            reason = "the wait blocks the handlers' event loop; await the asyncio version instead"
            return self._check_progress(job_id, has_timeout, False, reason)
        if calls.loop is None and (calls.in_django_test or (len(outer) + 1) % MAX_DEPTH):
            ran = calls.run_next(outer)
        elif calls.in_django_test:
            from asgiref.sync import async_to_sync

            # This thread must go on serving the ORM calls of the handler.
            ran = async_to_sync(calls.async_run_next)(outer)
        else:
            ran = calls.run_next_elsewhere(outer).result()
        return self._check_progress(job_id, has_timeout, ran)

    async def async_polled(self, job_id: int, has_timeout: bool) -> bool:
        calls = self._calls
        if calls.worker.closed:
            return False
        if calls.loop is running_loop():
            ran = await calls.async_run_next(self._outer)
        elif calls.loop is None and calls.in_django_test:
            ran = await run_in(calls.worker.transaction, partial(calls.run_next, self._outer))
        else:
            ran = await asyncio.wrap_future(calls.run_next_elsewhere(self._outer))
        check = partial(self._check_progress, job_id, has_timeout, ran)
        return await run_in(calls.worker.transaction, check)

    def _check_progress(self, job_id: int, has_timeout: bool, ran: bool, reason: str = "") -> bool:
        """Return `ran`, or raise `Stalled` if nothing has run for too long."""
        now, worker, polled_at = time.monotonic(), self._calls.worker, self._calls.polled_at
        polled_at.update(dict.fromkeys(self._outer, now))
        running = worker.running.copy()
        busy = any(now - polled_at.get(one, -math.inf) > MAX_POLL_GAP for one in running)
        if ran or has_timeout or (busy and not reason):
            self._idle_since.clear()
            return ran
        if now - self._idle_since.setdefault(job_id, now) < STALL_AFTER:
            return False
        self._idle_since.pop(job_id, None)
        job = worker.client.get_job(job_id)
        if job_id in running:
            reason = reason or "its own handler is waiting; use child jobs instead of waits"
        elif job is None or job.state in ("running", "done", "dead", "cancelled"):
            return False  # another worker has it
        elif not reason and (waits := worker.waits.get(job_id)):
            reason = f"it waits for {waits[0].name!r}; send the signal first, or pass time_out="
        elif not reason:
            reason = f"it is {job.state} in queue {job.queue}; " + (
                "pass with_scheduled=True to run it early"
                if job.state == "scheduled" and not worker.skipping.with_scheduled
                else "check the drain's handlers and limit, and the queue's pause and limits"
            )
            if job.group_key is not None:
                reason += f"; group {job.group_key!r} may also be paused or at its rate limit"
        raise Stalled(f"the wait for job {job_id} cannot end: {reason}")


class _Call:
    """Calls a handler and keeps its exception. It leaves the test's Django connections open."""

    def __init__(self, transaction: Transaction | None) -> None:
        self._transaction = transaction
        self.raised: BaseException | None = None

    def run(self, handler: Callable[[object], object], work: object) -> object:
        with self._recording():
            end = self._begin()
            try:
                with self._recording():
                    return handler(work)
            finally:
                end()

    async def run_async(
        self, handler: Callable[[object], object], work: object, returned: Callable[[], None]
    ) -> object:
        with self._recording():
            end = await run_in(self._transaction, self._begin)
            try:
                with self._recording():
                    result = handler(work)
                    return await result if inspect.isawaitable(result) else result
            finally:
                returned()
                await run_in(self._transaction, end)

    def _begin(self) -> Callable[[], None]:
        """Set the handler's savepoint, and return the function that ends it."""
        _django.note_callers_blocks()
        if self._transaction is None:
            return lambda: None
        end = self._transaction.begin_handler()
        return lambda: end(self.raised is not None)

    @contextmanager
    def _recording(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            self.raised = error
            raise
