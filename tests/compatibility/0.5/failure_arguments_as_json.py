"""A follow-up task passes on `failure.arguments` like any other JSON value."""

import pickle
import warnings
from typing import Any

from pgq_sql import Client, StepFailed, ValueChangedWarning
from pgq_sql.tasks import Failure, Tasks, current_job
from pgq_sql.testing import drain

warnings.simplefilter("error", ValueChangedWarning)
client = Client()
tasks = Tasks(client)
seen = []


@tasks.task()
def report(typed: dict[str, int], loose: Any, whole: Failure) -> None:
    seen.extend([typed, loose, whole.arguments])


@tasks.task(max_attempts=1)
def refund(failure: Failure) -> Any:
    def decline():
        raise StepFailed("declined", failure.arguments)

    job, arguments = current_job(), failure.arguments
    report.enqueue(arguments, arguments, failure)
    seen.append(job.step("plain", lambda: arguments))
    seen.append(job.step("typed", lambda: arguments, type=dict[str, Any]))
    try:
        job.step("decline", decline)
    except StepFailed as error:
        seen.append(error.data)
    assert b"pgq_sql" not in pickle.dumps(arguments)
    return arguments


@tasks.task(max_attempts=1, on_failure=refund)
def ship(order: int, express: bool = False) -> None:
    raise ConnectionError


tasks.create_queues()
ship.enqueue(7)
drain(client, tasks)
errors = [job.last_error for job in client.list_jobs(state="dead")]
assert len(errors) == 1, errors
assert seen == [{"order": 7}] * 6, seen
