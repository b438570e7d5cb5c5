"""Client methods for the steps, waits and signals of jobs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from uuid import UUID

from ..._db._caller_transaction import AsyncJoinable
from ..._db._job_options import sql_arguments
from ...models import (
    AnyWait,
    ChildrenWait,
    FailedStep,
    SavedStep,
    SentSignal,
    SignalStatus,
    Step,
    StepFailure,
    Wait,
    WaitState,
)
from ...words import Begun, Reopened, Rerun, Restarted, Signalled
from .base import BaseClient


class Stepping(BaseClient):
    """Saves steps, waits for signals and sends them."""

    async def save_step(
        self,
        job_id: int,
        token: int,
        name: str,
        value: object = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> SavedStep:
        """Store the JSON result of a claimed job's step. The first write under a name wins."""
        row = await self._row(conn, "save_step", job_id=job_id, token=token, name=name, value=value)
        return SavedStep(*row)

    async def fail_step(
        self,
        job_id: int,
        token: int,
        name: str,
        max_attempts: int,
        *,
        exception_name: str | None = None,
        message: str | None = None,
        data: object = None,
        error: str | None = None,
        conn: AsyncJoinable | None = None,
    ) -> FailedStep:
        """Record a failed attempt of a claimed job's step."""
        row = await self._row(conn, "fail_step", **sql_arguments("fail_step", locals()))
        return FailedStep(*row)

    async def begin_step(
        self, job_id: int, token: int, *, conn: AsyncJoinable | None = None
    ) -> Begun:
        """Record that a job goes on after a step's final failure."""
        outcome: Begun = await self._value(conn, "begin_step", job_id=job_id, token=token)
        return outcome

    async def reopen_step(
        self, job_id: int, name: str, *, conn: AsyncJoinable | None = None
    ) -> Reopened:
        """Give a failed step of a live or dead job new attempts."""
        outcome: Reopened = await self._value(conn, "reopen_step", job_id=job_id, name=name)
        return outcome

    async def get_step_failures(
        self, job_id: int, *, conn: AsyncJoinable | None = None
    ) -> list[StepFailure]:
        """Return the steps that have used their own attempts."""
        rows = await self._rows(conn, "get_step_failures", job_id=job_id)
        return [StepFailure(*row) for row in rows]

    async def get_steps(self, job_id: int, *, conn: AsyncJoinable | None = None) -> list[Step]:
        """Return the steps, waits and signals of a job, oldest first."""
        return [Step(*row) for row in await self._rows(conn, "get_steps", job_id=job_id)]

    async def get_waits(self, job_id: int, *, conn: AsyncJoinable | None = None) -> list[WaitState]:
        """Return the waits and sleeps of a job, oldest first."""
        return [WaitState(*row) for row in await self._rows(conn, "get_waits", job_id=job_id)]

    async def wait_for(
        self,
        job_id: int,
        token: int,
        name: str,
        timeout: timedelta | None = None,
        *,
        signal: str | None = None,
        conn: AsyncJoinable | None = None,
    ) -> Wait:
        """Return how a claimed job's wait has ended, or release the job until the wait can end.

        The call does not block. `signal` defaults to `name`.
        """
        row = await self._row(
            conn, "wait_for", job_id=job_id, token=token, name=name, timeout=timeout, signal=signal
        )
        return Wait(*row)

    async def wait_for_any(
        self,
        job_id: int,
        token: int,
        name: str,
        signals: Sequence[str],
        timeout: timedelta | None = None,
        *,
        until: datetime | None = None,
        options: Mapping[str, object] | None = None,
        conn: AsyncJoinable | None = None,
    ) -> AnyWait:
        """Like `wait_for`, for the first of several signals."""
        row = await self._row(conn, "wait_for_any", **sql_arguments("wait_for_any", locals()))
        return AnyWait(*row)

    async def wait_for_children(
        self,
        job_id: int,
        token: int,
        name: str = "wait for children 1",
        *,
        conn: AsyncJoinable | None = None,
    ) -> ChildrenWait:
        """Return the number of a claimed job's children, or release it until all have ended.

        The call does not block.
        """
        row = await self._row(conn, "wait_for_children", job_id=job_id, token=token, name=name)
        return ChildrenWait(*row)

    async def rerun_for_children(
        self,
        job_id: int,
        token: int,
        known: int = 0,
        seen: Sequence[int] = (),
        *,
        conn: AsyncJoinable | None = None,
    ) -> Rerun:
        """Ack a job that has new children, so that it runs again."""
        outcome: Rerun = await self._value(
            conn, "rerun_for_children", job_id=job_id, token=token, known=known, seen=seen
        )
        return outcome

    async def restart_attempts(
        self, job_id: int, token: int, *, conn: AsyncJoinable | None = None
    ) -> Restarted:
        """Count a claimed job's attempt as its first."""
        outcome: Restarted = await self._value(conn, "restart_attempts", job_id=job_id, token=token)
        return outcome

    async def signal(
        self, job_id: int, name: str, value: object = None, *, conn: AsyncJoinable | None = None
    ) -> Signalled:
        """Send a named JSON value to a live or dead job, and wake the job if it waits for it.

        A job keeps its first signal of each name, so the call is safe to repeat after a lost
        connection.
        """
        outcome: Signalled = await self._value(
            conn, "signal", job_id=job_id, name=name, value=value
        )
        return outcome

    async def signal_by_external_id(
        self,
        queue: str,
        external_id: str | int | UUID,
        name: str,
        value: object = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> SentSignal:
        """Send a signal to the job that has this external id."""
        row = await self._row(
            conn, "signal_by_external_id", **sql_arguments("signal_by_external_id", locals())
        )
        return SentSignal(*row)

    async def explain_signal(
        self, job_id: int, name: str, *, conn: AsyncJoinable | None = None
    ) -> SignalStatus:
        """Return whether a stored signal came too late, and what the job is waiting for."""
        return SignalStatus(*await self._row(conn, "explain_signal", job_id=job_id, name=name))
