"""The steps and waits of a running job. Sync jobs use these coroutines too."""

from __future__ import annotations

import inspect
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from datetime import timedelta
from functools import partial
from typing import Any

from ..._db import _fork
from ...client._internal import database_of
from ...errors import (
    InvalidArgument,
    InvalidState,
    LimitExceeded,
    PayloadTooLarge,
    PgqError,
    SignalTimeout,
)
from .._claim import Event
from ._ack import require_not_waiting
from ._held_job import (
    BegunWait,
    HeldJob,
    StepState,
    context_of,
    current_work,
    ids_and_tokens,
    lease_lost,
)
from ._outcomes import JobWaiting, checked_delay
from ._progress import progress_deferred
from ._step_calls import Enclosing, StepCalls, enclosing_step
from ._step_values import StepValue
from ._sync_and_async import Stopped, resolved

MAX_NAME_BYTES = 200
TURN_INTERVAL = 0.005
"""Seconds between the checks with which concurrent steps and waits take turns."""


class _AlreadySaved(Exception):
    """Rolls back the transaction of a step whose result another transaction has stored."""


class Steps:
    """Runs one step or wait. The state that outlasts it is the job's `StepState`."""

    def __init__(self, job: HeldJob) -> None:
        self._loads = database_of(context_of(job).client).loads
        with _fork.lock:
            self._state = job._state.steps = job._state.steps or StepState()
        self._job, self._calls = job, StepCalls(job, self._state)
        enclosing = enclosing_step.get()
        self._enclosing = enclosing if enclosing and enclosing.state is self._state else None

    async def step(self, name: str, fn: Callable[[], Any], annotation: object, conn: object) -> Any:
        value = StepValue(f"step {name!r}", annotation)
        async with self._step(name, fn, conn) as text:
            if text is None and conn is not None:
                text = await self._run_joined(name, fn, value, conn)
            elif text is None:
                sent = await self._result(name, fn, value, in_transaction=False)
                text, _ = await self._calls.retrying(lambda _: self._save(None, name, sent))
                await self._keep_in_test()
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

    async def wait_for(
        self, name: str, timeout: timedelta | None, signal: str | None, annotation: object
    ) -> Any:
        if timeout is not None:
            checked_delay(timeout, "timeout")
        if signal is not None:
            with self._permanent(InvalidArgument):
                _check_name("signal", signal)
        value = StepValue(f"wait {name!r}", annotation, self._loads)
        outcome, text = await self._wait(BegunWait(name, timeout, signal, is_sleep=False))
        with self._permanent(InvalidArgument, SignalTimeout):
            if outcome == "timed out":
                raise SignalTimeout(
                    f"wait {name!r} timed out without the signal {signal or name!r}"
                )
            return value.decode(text)

    async def sleep(self, name: str, duration: timedelta) -> None:
        await self._wait(BegunWait(name, checked_delay(duration, "duration"), None, is_sleep=True))

    # Steps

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
        while not self._begin(name, is_wait=False):
            await self._calls.pause(TURN_INTERVAL)
        try:
            self._require_usable("step", name)
            outcome, text = await self._stored(name, is_wait=False)
            yield None if outcome is None else text
        except BaseException:
            del state.used[name]
            raise
        finally:
            state.running.discard(name)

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
            return found[1]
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
        text, saved = await self._save(conn, name, sent)
        if not saved:
            raise InvalidState(
                f"step {name!r} was saved by another transaction",
                hint="Roll this transaction back. The next attempt returns the stored result.",
            )
        self._state.used[name] = transaction_id
        return text

    async def _save(self, conn: object, name: str, text: str) -> tuple[str, bool]:
        """Return the stored result, and whether this call has stored it."""
        job_id, token = self._job.key
        with self._permanent(InvalidArgument, LimitExceeded, PayloadTooLarge, name=name):
            ((stored, outcome),) = await self._calls.call(
                conn, "save_step", job_id=job_id, token=token, name=name, value=text
            )
        if outcome in ("lost", "gone"):
            self._require_held(f"step {name!r}")
            self._job.lost.set()
            raise lease_lost(self._job, f"Step {name!r} was not saved.")
        return stored, outcome == "saved"

    async def _keep_in_test(self) -> None:
        if (savepoints := self._state.savepoints) is None:
            return
        if self._calls.blocking:
            savepoints.keep_writes()
        else:
            await savepoints.async_keep_writes()

    # Waits

    async def _wait(self, wait: BegunWait) -> tuple[str, str]:
        """Return the outcome and JSON text of a wait that has ended, or raise JobWaiting."""
        state, name = self._state, wait.name
        self._require_usable("wait", name)
        self._require_may_wait(name)
        # Let steps that were started together with the wait begin first. One of them may be what
        # causes the signal.
        await self._calls.let_tasks_run()
        while not self._begin(name, is_wait=True):
            await self._calls.pause(TURN_INTERVAL)
        try:
            self._require_usable("wait", name)
            outcome, text = await self._stored(name, is_wait=True)
            if outcome is None or outcome == "waiting":
                await self._require_committed(name)
                await self._calls.let_tasks_run()
                if state.ended:
                    # The handler has failed, so releasing the job would cancel its retry.
                    raise InvalidState(f"wait {name!r} cannot run after its handler has ended")
                return await self._send_wait(wait)
        except BaseException:
            del state.used[name]
            raise
        finally:
            state.waiting = False
        return outcome, text

    def _require_may_wait(self, name: str) -> None:
        work = current_work.get(None)
        if isinstance(work, tuple) and any(one is self._job for one in work):
            raise InvalidState(
                f"wait {name!r} cannot run in a batch handler",
                hint="A wait ends the handler for all of its jobs. Use a handler for single jobs.",
            )
        # A thread that a step has started does not inherit the step's context.
        running = sorted(self._state.running.copy()) if self._calls.blocking else []
        if step := self._enclosing.name if self._enclosing else next(iter(running), None):
            with self._permanent(InvalidState):
                raise InvalidState(
                    f"wait {name!r} cannot run inside step {step!r}", hint="Wait between steps."
                )

    async def _require_committed(self, name: str) -> None:
        """Reject a wait that would block on the lock of a step in the handler's own transaction."""
        ids = set(filter(None, self._state.used.copy().values()))
        if ids and await self._in_progress(ids):
            raise InvalidState(
                f"wait {name!r} cannot run while the transaction of a step is open",
                hint="Commit the transaction that was passed as conn= before the wait.",
            )

    async def _send_wait(self, wait: BegunWait) -> tuple[str, str]:
        name, timeout, signal, _ = wait
        job, progress = self._job, self._job._state.progress

        async def send(_: bool) -> tuple[str, str]:
            if progress is not None:
                arguments = ids_and_tokens([job])
                await self._calls.call(None, "heartbeat_many", **arguments, progresses=[progress])
            is_first_call = job._claim.apply(Event.SEND_WAIT)
            ((outcome, text, _deadline),) = await self._calls.call(
                None,
                "wait_for",
                job_id=job.job_id,
                token=job.token,
                name=name,
                timeout=timeout,
                signal=signal,
            )
            if outcome in ("lost", "gone") and not is_first_call and not job.lost:
                # The lease has not expired, so the call without a response has released the job.
                return "waiting", text
            return outcome, text

        # An older value that the worker is writing must not overtake the last progress.
        with progress_deferred([] if progress is None else [job]):
            try:
                with self._permanent(InvalidArgument, LimitExceeded, name=name):
                    outcome, text = await self._calls.retrying(send)
            except PgqError:
                job._claim.apply(Event.SKIP_WAIT)
                raise
            job._claim.apply(Event.BEGIN_WAIT if outcome == "waiting" else Event.SKIP_WAIT)
        if outcome == "waiting":
            job._state.begun_wait = wait
            raise JobWaiting(f"job {job.job_id} waits for {name!r}")
        if outcome in ("lost", "gone"):
            job.lost.set()
            raise lease_lost(job, f"Wait {name!r} did not begin.")
        return outcome, text

    # Steps and waits

    def _require_usable(self, kind: str, name: str) -> None:
        with self._permanent(InvalidArgument):
            _check_name("name", name)
        self._require_held(label := f"{kind} {name!r}")
        if self._job._state.conn is not None:
            with self._permanent(InvalidState):
                raise InvalidState(
                    f"{label} cannot run inside job.transaction()",
                    hint="That transaction acks the job. Open it after the last step and wait.",
                )

    def _require_held(self, label: str) -> None:
        require_not_waiting(self._job)
        if self._job._claim.may_be_acked:
            raise InvalidState(f"{label} cannot run after the job's ack")
        if self._job.lost:
            raise lease_lost(self._job, f"The handler stopped at {label}.")

    def _begin(self, name: str, *, is_wait: bool) -> bool:
        """Reserve the name, unless it is another call's turn.

        A wait does not overlap a step, which could not be saved after the job's release.
        """
        state = self._state
        self._require_held(f"{'wait' if is_wait else 'step'} {name!r}")
        with state.lock, self._permanent(InvalidState):
            if state.waiting or (is_wait and state.running):
                return False
            if name in state.used:
                raise InvalidState(
                    f"the name {name!r} was already used in this run",
                    hint="Give each step and wait its own name. In a loop, include the index.",
                )
            state.used[name] = None
            if is_wait:
                state.waiting = True
            else:
                state.running.add(name)
        return True

    async def _stored(self, name: str, *, is_wait: bool) -> tuple[str | None, str]:
        """Return the outcome, if any, and the JSON text that an earlier run has stored."""
        if self._state.stored is None:
            self._state.stored = await self._calls.retrying(lambda _: self._read(None))
        outcome, text = self._state.stored.get(name, (None, ""))
        kind = "wait" if is_wait else "step"
        stored_kind = "step" if outcome == "saved" else "wait"
        if outcome is not None and stored_kind != kind:
            with self._permanent(InvalidState):
                raise InvalidState(
                    f"the name {name!r} belongs to a {stored_kind} of an earlier run"
                )
        return outcome, text

    async def _in_progress(self, transaction_ids: set[str]) -> bool:
        return await self._calls.retrying(lambda _: self._calls.any_in_progress(transaction_ids))

    async def _read(self, conn: object) -> dict[str, tuple[str, str]]:
        rows = await self._calls.call(conn, "get_steps", job_id=self._job.job_id)
        return {name: (outcome, text) for kind, name, outcome, text, *_ in rows if kind != "signal"}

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


def _check_name(argument: str, name: object) -> None:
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
