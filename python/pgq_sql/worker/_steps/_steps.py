"""The steps of a running job. Sync jobs use these coroutines too."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Any, cast

from ..._db import _fork
from ...errors import InvalidArgument, InvalidState, LeaseLost, LimitExceeded, PayloadTooLarge
from .._job._ack import require_not_waiting
from .._job._held_job import HeldJob, context_of, current_work, lease_lost
from .._job._sync_and_async import Stopped, resolved
from . import _step_failures
from ._state import StepFailure, StepState, Stored
from ._step_calls import Enclosing, StepCalls, enclosing_step
from ._step_failures import record_name
from ._step_values import StepValue

MAX_NAME_BYTES = 200
TURN_INTERVAL = 0.005
"""Seconds between the checks with which concurrent steps and waits take turns."""


class _AlreadySaved(Exception):
    """Rolls back the transaction of a step whose result another transaction has stored."""


class _RunSteps(StepState):
    """The state, with the methods of `RunSteps`."""

    __slots__ = ()

    def connection(self, default: object) -> Any:
        step = enclosing_step.get()
        return step.conn if step and step.state is self and step.name in self.running else default

    async def finish(self, job: HeldJob, error: BaseException | None) -> None:
        await Steps(job).finish(error)


class Steps:
    """Runs one step. The state that outlasts it is the job's `StepState`."""

    def __init__(self, job: HeldJob, *, restart_attempts: bool = False) -> None:
        with _fork.lock:
            job._state.steps = job._state.steps or _RunSteps()
        self._state = cast(StepState, job._state.steps)
        self._job, self._calls = job, StepCalls(job, self._state)
        enclosing = enclosing_step.get()
        self._enclosing = enclosing if enclosing and enclosing.state is self._state else None
        self._restart_attempts = restart_attempts
        self._caught: list[StepFailure] = []
        """The failures of other steps after which the handler has gone on to this one."""

    async def step(self, name: str, fn: Callable[[], Any], annotation: object, conn: object) -> Any:
        value = StepValue(f"step {name!r}", annotation)
        async with self._step(name, fn, conn) as text:
            if text is None and conn is not None:
                text = await self._run_joined(name, fn, value, conn)
            elif text is None:
                sent = await self._result(name, fn, value, in_transaction=False)
                text = await self._save_despite_cancellation(name, sent)
        with self._permanent(InvalidArgument):
            return value.decode(text)

    async def transactional_step(
        self, name: str, fn: Callable[[Any], Any], annotation: object
    ) -> Any:
        value = StepValue(f"step {name!r}", annotation)
        async with self._step(name, fn, None) as text:
            if text is None:
                text = await self._calls.retrying(
                    partial(self._run_in_transaction, name, fn, value)
                )
                await self._keep_in_test()
        with self._permanent(InvalidArgument):
            return value.decode(text)

    async def finish(self, error: BaseException | None) -> None:
        """Wait for the running steps, and withdraw the failures that have ended the handler."""
        state, job = self._state, self._job
        while state.running and not job.lost:
            await self._calls.pause(TURN_INTERVAL)
        if error is None or not state.failures or job.lost or job._claim.outcome:
            return
        # If this fails, the next run raises the recorded failure and withdraws it.
        with suppress(Exception):
            for failure in _step_failures.uncaught(state, error):
                name = record_name(failure.step, failure.number, withdrawn=True)
                await self._save_record(None, name, "null")
                await self._keep_in_test()

    @asynccontextmanager
    async def _step(self, name: str, fn: object, conn: object) -> AsyncIterator[str | None]:
        """Reserve the name, and yield the result that an earlier run has stored, if any."""
        state = self._state
        self._require_usable("step", name)
        if not callable(fn):
            raise TypeError(f"step {name!r}: fn must be a function, not {type(fn).__name__}")
        if self._enclosing and self._enclosing.in_transaction:
            raise InvalidState(
                f"step {name!r} cannot run inside the transaction of step {self._enclosing.name!r}"
            )
        if (earlier := state.used.get(name)) and await self._rolled_back(name, earlier, conn):
            state.used.pop(name, None)
        while not self._begin(name):
            await self._calls.pause(TURN_INTERVAL)
        try:
            self._require_usable("step", name)
            stored = await self._stored(name, "step")
            self._replay_failure(name)
            if stored is not None:
                yield stored.text
            else:
                await self._stop_for_shutdown(name, conn)
                with self._observed(name):
                    yield None
        except BaseException:
            del state.used[name]
            raise
        finally:
            state.running.discard(name)

    def _begin(self, name: str) -> bool:
        """Mark the step as running, unless a wait is being sent."""
        self._require_held(f"step {name!r}")
        with self._state.lock:
            if self._state.waiting:
                return False
            self._reserve(name)
            self._state.running.add(name)
        return True

    def _replay_failure(self, name: str) -> None:
        """Raise the failure that an earlier run has caught from this call of the step, if any."""
        state = self._state
        assert state.stored is not None
        number = _step_failures.next_number(state, name)
        if record := state.stored.get(record_name(name, number)):
            error = _step_failures.decode(record.text)
            state.failures.append(StepFailure(name, number, error, is_needed=False, is_stored=True))
            raise Stopped(error) if type(error) is StopIteration and self._calls.blocking else error

    async def _stop_for_shutdown(self, name: str, conn: object) -> None:
        """End the handler before a step that the worker's shutdown might cut short."""
        if context_of(self._job).shutdown.has_time_for(self._state.longest):
            return
        # JobWaiting would roll back an open transaction, or end the other jobs of a batch.
        if conn is None and self._enclosing is None and not self._in_batch():
            # It would also make a task group cancel the running steps, so these end first.
            self._state.running.discard(name)
            while self._state.running and not self._calls.blocking and not self._job.lost:
                await self._calls.pause(TURN_INTERVAL)
            self._job._state.stopped_between_steps = True
            require_not_waiting(self._job)

    @contextmanager
    def _observed(self, name: str) -> Iterator[None]:
        """Time a step that runs, and remember its failure in case the handler catches it."""
        state, started_at = self._state, time.monotonic()
        # A replay that finds this step saved need not repeat its own earlier failures.
        self._caught = [one for one in state.failures if one.step != name]
        try:
            yield
        except Exception as raised:
            error = raised.args[0] if isinstance(raised, Stopped) else raised
            if not isinstance(error, LeaseLost):
                state.failures.append(
                    StepFailure(name, _step_failures.next_number(state, name), error)
                )
            raise
        for failure in state.failures:
            failure.is_needed &= failure.step != name
        state.longest = max(state.longest, time.monotonic() - started_at)

    async def _rolled_back(self, name: str, transaction_id: str, conn: object) -> bool:
        """Return whether the caller has rolled back a step of this run, and may so repeat it."""
        elsewhere = conn is None or transaction_id != await self._calls.transaction_id(conn)
        if elsewhere and await self._in_progress({transaction_id}):
            return False  # saving the step again would wait for that transaction
        return name not in await self._calls.retrying(lambda _: self._read(conn))

    async def _result(
        self,
        name: str,
        fn: Callable[[], Any],
        value: StepValue,
        *,
        in_transaction: bool,
        conn: object = None,
    ) -> str:
        """Call the step's function, and return its result as JSON text."""
        token = enclosing_step.set(Enclosing(self._state, name, in_transaction, conn))
        try:
            result = fn()
            if self._calls.blocking and inspect.iscoroutine(result):
                result.close()
                raise TypeError(
                    f"step {name!r} returned a coroutine, which requires an AsyncRunningJob;"
                    " in a task, use async_current_job()"
                )
            if not self._calls.blocking:
                result = await resolved(result)
        except StopIteration as error:
            if self._calls.blocking:
                raise Stopped(error) from None
            raise
        finally:
            enclosing_step.reset(token)
        with self._permanent(InvalidArgument):
            return value.encode(result)

    async def _run_in_transaction(
        self, name: str, fn: Callable[[Any], Any], value: StepValue, repeated: bool
    ) -> str:
        if repeated and (found := (await self._read(None)).get(name)):
            return found.text
        try:
            async with self._calls.transaction() as (conn, application_code):
                with application_code:
                    sent = await self._result(
                        name, partial(fn, conn), value, in_transaction=True, conn=conn
                    )
                text, saved = await self._save(conn, name, sent)
                if not saved:
                    raise _AlreadySaved
        except _AlreadySaved:
            pass
        return text

    async def _run_joined(
        self, name: str, fn: Callable[[], Any], value: StepValue, conn: object
    ) -> str:
        transaction_id = await self._calls.transaction_id(conn)
        if transaction_id != await self._calls.transaction_id(conn):
            raise InvalidState(
                f"step {name!r}: conn has no open transaction",
                hint="Call the step in a transaction block, such as Django's atomic().",
            )
        sent = await self._result(name, fn, value, in_transaction=True)
        if transaction_id != await self._calls.transaction_id(conn):
            raise InvalidState(
                f"step {name!r} ended the transaction of conn",
                hint="Commit after the step has returned, so that its result commits too.",
            )
        # In the caller's transaction, the records would block every other step until its commit.
        with self._permanent(LimitExceeded, PayloadTooLarge, name=name):
            await self._record_failures(None, self._caught)
        text, saved = await self._save(conn, name, sent)
        if not saved:
            raise InvalidState(
                f"step {name!r} was saved by another transaction",
                hint="Roll this transaction back. The next attempt returns the stored result.",
            )
        self._state.used[name] = transaction_id
        return text

    async def _save_despite_cancellation(self, name: str, text: str) -> str:
        """Save a step whose function has returned, even if a task group cancels it meanwhile."""

        async def save() -> str:
            stored, _ = await self._calls.retrying(lambda _: self._save(None, name, text))
            await self._keep_in_test()
            return stored

        if self._calls.blocking:
            return await save()
        task, cancelled = asyncio.create_task(save()), None
        while not task.done() or task.cancelled():
            if task.cancelled():
                task = asyncio.create_task(save())  # `asyncio.run` cancels every task at its end
            try:
                await asyncio.wait([task])
            except asyncio.CancelledError as error:
                if self._job.lost:
                    task.cancel()
                    raise
                cancelled = error
        stored = task.result()
        if cancelled is not None:
            # The handler may repeat the step in this run, for example after `asyncio.timeout`.
            assert self._state.stored is not None
            self._state.stored[name] = Stored("step", "saved", stored, "")
            raise cancelled
        return stored

    async def _save(self, conn: object, name: str, text: str) -> tuple[str, bool]:
        """Return the stored result, and whether this call has stored it."""
        self._state.has_saved = True
        job_id, token = self._job.key
        with self._permanent(InvalidArgument, LimitExceeded, PayloadTooLarge, name=name):
            await self._record_failures(conn, self._caught)
            ((stored, outcome),) = await self._calls.call(
                conn, "save_step", job_id=job_id, token=token, name=name, value=text
            )
        if outcome in ("lost", "gone"):
            self._require_held(f"step {name!r}")
            self._job.lost.set()
            raise lease_lost(self._job, f"Step {name!r} was not saved.")
        if self._restart_attempts:
            await self._calls.call(conn, "restart_attempts", job_id=job_id, token=token)
            self._job._state.restarted_attempts = True
        return stored, outcome == "saved"

    async def _record_failures(self, conn: object, failures: Sequence[StepFailure]) -> None:
        for one in failures:
            if one.is_needed:
                text = _step_failures.encode(one.error)
                await self._save_record(conn, record_name(one.step, one.number), text)
                # The transaction of `conn` may roll back, so the next step records it again.
                one.is_stored, one.is_needed = True, conn is not None

    async def _save_record(self, conn: object, name: str, text: str) -> None:
        job_id, token = self._job.key
        arguments = {"job_id": job_id, "token": token, "name": name, "value": text}
        await self._calls.retrying(lambda _: self._calls.call(conn, "save_step", **arguments))

    async def _keep_in_test(self) -> None:
        if (savepoints := context_of(self._job).savepoints) is None:
            return
        if self._calls.blocking:
            savepoints.keep_writes()
        else:
            await savepoints.async_keep_writes()

    # Steps and waits

    def _require_usable(self, kind: str, name: str) -> None:
        with self._permanent(InvalidArgument):
            check_name("name", name)
        self._require_held(label := f"{kind} {name!r}")
        # A nested step belongs to one that is still running.
        if self._job._state.ended and self._enclosing is None:
            raise InvalidState(f"{label} cannot run after its handler has ended")
        if self._job._state.conn is not None:
            with self._permanent(InvalidState):
                raise InvalidState(
                    f"{label} cannot run inside job.transaction()",
                    hint="That transaction acks the job. Open it after the last step and wait.",
                )

    def _require_held(self, label: str) -> None:
        # A shutdown that has stopped another thread lets a running step end, with its nested steps.
        if self._enclosing is None or self._job._claim.is_released:
            require_not_waiting(self._job)
        if self._job._claim.may_be_acked:
            raise InvalidState(f"{label} cannot run after the job's ack")
        if self._job.lost:
            raise lease_lost(self._job, f"The handler stopped at {label}.")

    def _in_batch(self) -> bool:
        work = current_work.get(None)
        return isinstance(work, tuple) and any(one is self._job for one in work)

    def _reserve(self, name: str) -> None:
        with self._state.lock, self._permanent(InvalidState):
            if name in self._state.used:
                raise InvalidState(
                    f"the name {name!r} was already used in this run",
                    hint="Give each step and wait its own name. In a loop, include the index.",
                )
            self._state.used[name] = None

    async def _stored(self, name: str, kind: str) -> Stored | None:
        """Return the step or the wait that an earlier run has stored under this name."""
        state = self._state
        while state.stored is None:
            # Steps that begin together share one read.
            if not state.reading.acquire(blocking=False):
                await self._calls.pause(TURN_INTERVAL)
                continue
            try:
                state.stored = await self._calls.retrying(lambda _: self._read(None))
            finally:
                state.reading.release()
        stored = state.stored.get(name)
        if stored is not None and stored.kind != kind:
            with self._permanent(InvalidState):
                raise InvalidState(
                    f"the name {name!r} belongs to a {stored.kind} of an earlier run"
                )
        return stored

    async def _in_progress(self, transaction_ids: set[str]) -> bool:
        return await self._calls.retrying(lambda _: self._calls.any_in_progress(transaction_ids))

    async def _read(self, conn: object) -> dict[str, Stored]:
        rows = await self._calls.call(conn, "get_steps", job_id=self._job.job_id)
        return {
            name: Stored(kind, outcome, text, signal)
            for kind, name, outcome, text, signal, *_ in rows
            if kind != "signal"
        }

    @contextmanager
    def _permanent(self, *kinds: type[Exception], name: str | None = None) -> Iterator[None]:
        """Make these errors dead-letter the job if they end the handler. Add `name` to them."""
        try:
            yield
        except kinds as error:
            if name is not None:
                error.args = (f"{name!r}: {error}",)
            self._state.permanent.append(error)
            raise


def check_name(argument: str, name: object) -> None:
    """Reject a name before the step's function runs, as the database would afterwards."""
    if not isinstance(name, str):
        raise TypeError(f"{argument} must be str, not {type(name).__name__}")
    encoded = name.encode(errors="replace")
    if not 1 <= len(encoded) <= MAX_NAME_BYTES:
        raise InvalidArgument(
            f"{argument} must have 1 to {MAX_NAME_BYTES} bytes, not {len(encoded)}"
        )
    if "\0" in name or encoded.decode() != name:
        raise InvalidArgument(f"{argument} must not contain NUL or a lone surrogate")
