"""Gives a job the retry settings and `on_failure` of its task, if its producer has not."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from ..._db import _json
from ..._db._statements import JsonText
from ...client._internal import Row, database_of
from ...errors import UnknownOption, translated
from ._held_job import HeldJob, context_of, ids_and_tokens

FUNCTION = "apply_task_options"


@dataclass(slots=True, eq=False)
class TaskOptions:
    """The options of one task in one worker. SQL decides which of them a job gets."""

    task: str
    as_json: Callable[[], object]
    has_logged: bool = False

    def arguments(self, jobs: Sequence[HeldJob]) -> dict[str, Any]:
        """Return the arguments of the SQL function."""
        custom = database_of(context_of(jobs[0]).client).dumps
        text = (_json.checked(custom) if custom else _json.dumps)(self.as_json())
        return {**ids_and_tokens(jobs), "options": JsonText(text)}

    def apply(self, jobs: Sequence[HeldJob], call: Callable[..., list[Row]]) -> None:
        """Make the call. Invalid options must not keep the jobs from being settled."""
        context, problem = context_of(jobs[0]), None
        try:
            with translated():
                rows = call(**self.arguments(jobs))
        except (UnknownOption, TypeError, ValueError) as error:
            if context.is_test:
                raise  # the error may have aborted the test's transaction
            rows, problem = [], f"its options, which are invalid: {error}"
        update_attempts(jobs, rows)
        if any(is_denied for *_, is_denied in rows):
            problem = "its on_failure, because the worker's role lacks the capability producer"
        if problem and not self.has_logged:
            self.has_logged = True
            context.log.error("a failed job of task %s did not get %s", self.task, problem)


def update_attempts(jobs: Iterable[HeldJob], rows: Iterable[Row]) -> None:
    """Copy the result of the SQL function to the jobs, so that `is_last_attempt` agrees with it."""
    limits = {job_id: limit for job_id, limit, _ in rows}
    for job in jobs:
        object.__setattr__(job, "max_attempts", limits.get(job.job_id, job.max_attempts))
