"""The handles that calls of tasks return."""

from __future__ import annotations

import logging
import re
from contextlib import suppress
from traceback import format_exception
from typing import TYPE_CHECKING, Any
from uuid import UUID

from .. import Client, JobFailed, QueueNotFound, ResultNotKept, WaitTimeout
from ..tasks import TaskJob, Tasks
from . import _current, _json, _stored, _unsupported, exceptions

log = logging.getLogger("pgq_sql.client")


class AsyncResult:
    """The job that has an id, in the queues of the latest `App` or of Django."""

    def __init__(self, id: str | UUID) -> None:  # noqa: A002
        self.id = self.task_id = str(id)
        self._tasks: Tasks | None = None
        self._job: TaskJob[Any] | None = None
        self._is_ignored = False

    def __str__(self) -> str:
        return self.id

    def __repr__(self) -> str:
        return f"<AsyncResult {self.id}>"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, AsyncResult | str) and self.id == str(other)

    def __hash__(self) -> int:
        return hash(self.id)

    def __getstate__(self) -> dict[str, Any]:
        # A handle in a cache or a session finds its job again by the id.
        return {**vars(self), "_tasks": None, "_job": None}

    @property
    def state(self) -> str:
        """PENDING, STARTED, RETRY, SUCCESS, FAILURE, IGNORED or REVOKED.

        An unknown id is PENDING.
        """
        return self._read()[0]

    @property
    def result(self) -> Any:
        """The task's result or exception, or None if it has neither yet."""
        return self._read()[1]

    @property
    def traceback(self) -> str | None:
        """The traceback of a task that has failed, or None."""
        state, error = self._read()
        if state != "FAILURE":
            return None
        for one in (error.__cause__, error):
            if isinstance(one, JobFailed) and one.error:
                return one.error  # from the worker
        return "".join(format_exception(error))

    status = state
    info = result

    def ready(self) -> bool:
        """Return whether the job has ended."""
        return self.state in ("SUCCESS", "FAILURE", "IGNORED", "REVOKED")

    def successful(self) -> bool:
        """Return whether the state is SUCCESS."""
        return self.state == "SUCCESS"

    def failed(self) -> bool:
        """Return whether the state is FAILURE."""
        return self.state == "FAILURE"

    def get(self, timeout: float | None = None, propagate: bool = True, **options: object) -> Any:
        """Wait for the result. Raises the task's exception, or returns it without `propagate`.

        The exception is `JobFailed` if this process has not imported the original's class.
        """
        _unsupported.reject_options(options)
        if self._is_ignored:
            return None
        state, value = self._wait(timeout)
        if propagate and state == "FAILURE":
            raise value
        return value

    wait = get
    forget = _unsupported.method("forget")

    def revoke(self, *, terminate: bool = False, **options: object) -> None:
        """Cancel the job. Cancelling a running job requires `terminate`."""
        _unsupported.reject_options(options)
        if (job_id := self._job_id()) is None:
            log.warning("task %s is not revoked, because no job has that id", self.id)
        elif not terminate and self.state == "STARTED":
            log.warning("task %s is not revoked, because it runs; pass terminate=True", self.id)
        else:
            self._client().cancel(job_id, cascade=True)

    def _client(self) -> Client:
        return (self._tasks or _current.require()).get_client()

    def _job_id(self) -> int | None:
        if self._job:
            return self._job.job_id
        for queue in (self._tasks or _current.require()).queues:
            with suppress(QueueNotFound):
                if job := self._client().get_job_by_external_id(queue, self.id):
                    # A job in another queue is the dead letter of the one that had the id.
                    return job.job_id if job.queue == queue else int(job.payload["job_id"])
        numbered = re.fullmatch(_stored.JOB_PREFIX + r"(\d{1,18})", self.id)
        return int(numbered[1]) if numbered else None

    def _read(self) -> tuple[str, Any]:
        """Return the state, and the result or the exception."""
        client, job_id = self._client(), self._job_id()
        if job_id is None or (found := client.get_result(job_id)) is None:
            return "PENDING", None
        if found.state == "done":
            return _decoded(found.result)
        if found.state == "cancelled" or found.error == _stored.EXPIRED:
            return "REVOKED", exceptions.TaskRevokedError(f"task {self} is revoked", job_id=job_id)
        job = client.get_job(job_id)
        saved = _stored.own_part(job and job.progress)
        if found.state == "dead":
            headline = (found.error or str(found.reason)).partition("\n")[0]
            failed = JobFailed(
                f"job {job_id} is dead: {headline}",
                job_id=job_id,
                reason=found.reason,
                error=found.error,
                letter_id=found.letter_id,
            )
            if (original := _stored.decode_exception(saved.get("failed_with", {}))) is None:
                return "FAILURE", failed
            original.__cause__ = failed  # it shows the worker's traceback
            return "FAILURE", original
        if job and job.state == "running":
            return "STARTED", None
        if saved.get("retries"):
            return "RETRY", _stored.decode_exception(saved.get("retried_for", {}))
        return "PENDING", None

    def _wait(self, timeout: float | None) -> tuple[str, Any]:
        """Like `_read`, after the job has ended."""
        if (job_id := self._job_id()) is None:
            raise ResultNotKept(f"no job has the id {self.id}")
        try:
            # In eager mode, only the wait of a TaskJob runs a job that is due later.
            value = self._job.result(timeout) if self._job else self._client().wait(job_id, timeout)
        except WaitTimeout as error:
            raise exceptions.TimeoutError(str(error), hint=error.hint) from None
        except JobFailed as error:
            return "FAILURE", self.result if self.ready() else error
        return _decoded(value)


class EagerResult(AsyncResult):
    """The outcome of `Task.apply`, or of an eager call with `ignore_result`."""

    def __init__(self, task_id: str, value: object, state: str) -> None:
        super().__init__(task_id)
        self._outcome = state, value

    def _job_id(self) -> None:
        return None

    def _read(self) -> tuple[str, Any]:
        return self._outcome

    def _wait(self, timeout: float | None) -> tuple[str, Any]:  # noqa: ARG002
        return self._outcome


def _decoded(stored: Any) -> tuple[str, Any]:
    """Return the state and the result of a job that is done."""
    if stored == _stored.IGNORED:
        return "IGNORED", None
    return "SUCCESS", None if stored is None else _json.decode(stored)["result"]


if not TYPE_CHECKING:
    __getattr__ = _unsupported.reject_import
