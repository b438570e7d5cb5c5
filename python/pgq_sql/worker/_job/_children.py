"""Runs a handler again that has read `job.children`, and has not seen its new children end."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ..._sql_interface._catalog import FUNCTIONS
from ._held_job import HeldJob
from ._sync_and_async import resolved

FUNCTION = "rerun_for_children"


async def acked_for_rerun(job: HeldJob, call: Callable[[str, Mapping[str, object]], Any]) -> bool:
    """Ack the job so that it runs again, if it has such children. Return whether it has."""
    state = job._state
    if state.known_children is None:
        return False
    ((release,),) = await resolved(call("schema_version", {}))
    if release < FUNCTIONS[FUNCTION].release:
        return False
    job_id, token = job.key
    known = max(state.known_children, state.ended_children.get(job_id, 0))
    arguments = {"job_id": job_id, "token": token, "known": known}
    ((outcome,),) = await resolved(call(FUNCTION, arguments | {"seen": [*state.ended_jobs]}))
    return bool(outcome == "acked")
