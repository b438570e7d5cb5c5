"""The database calls of a handler that counts its own retries, as the Celery adapter does."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from ..._db import _json
from ...client._internal import database_of
from .._earlier_schemas._retry_state import has_retry_state
from .._job._held_job import context_of
from .._job._jobs import RunningJob
from .._job._sync_and_async import run_blocking
from ._state import StepState
from ._step_calls import StepCalls

_READ = """\
select p.progress::text, r.retries, r.state::text
from {schema}.get_progress(%(id)s::bigint) p (progress)
left join {schema}.get_retry_state(%(id)s::bigint) r on true"""


class EarlierRuns(NamedTuple):
    """What a job's earlier runs have stored."""

    progress: Any
    retries: int | None
    """None if no run has called `save_retry_state`."""
    state: Any


class OwnRetries:
    """Reads and saves the retry state of one running job."""

    def __init__(self, job: RunningJob) -> None:
        self._job = job
        self._context = context_of(job)

    def read(self) -> EarlierRuns | None:
        """Return the stored values, or None if the schema or the role lacks the functions."""
        client = self._context.client
        if not has_retry_state(client):
            return None
        database = database_of(client)
        ((progress, retries, state),) = database.select(None, _READ, {"id": self._job.job_id})
        return EarlierRuns(json.loads(progress or "null"), retries, json.loads(state or "null"))

    def save(self, retries: int, state: object, error: str | None, *, repeat: bool) -> None:
        """Call `save_retry_state`. If the lease has ended, the job's settlement reports that.

        With `repeat`, wait for a locked job or a lost connection while the lease lasts. Without
        it, these raise OperationalError.
        """
        job = self._job
        if job.lost or job._claim.outcome:
            return
        arguments: dict[str, object] = {
            "job_id": job.job_id,
            "token": job.token,
            "retries": retries,
            "state": _json.dumps(state),
            "error": error,
        }
        if self._context.savepoints is not None:
            # The handler may have aborted the test's transaction. The drain makes the call after
            # its rollback.
            others = [call for call in job._state.step_calls if call[0] != "save_retry_state"]
            job._state.step_calls = (*others, ("save_retry_state", arguments))
            return
        calls = StepCalls(job, StepState())
        send = calls.retrying if repeat else calls.trying_once
        run_blocking(send(lambda _: calls.call(None, "save_retry_state", **arguments)))
