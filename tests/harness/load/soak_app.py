"""The application that the soak's workers run. Its tasks append their events to a file."""

import json
import os
import time
from datetime import timedelta
from pathlib import Path

from harness.load.attempts import recorded
from pgq_sql import AbandonLease, Client
from pgq_sql.tasks import Failure, Tasks, current_job

QUEUE = "mails"
TIMEOUT = timedelta(seconds=10)
EVENTS_VARIABLE = "SOAK_EVENTS"
"""The environment variable that names the file."""

# How many of 1,000 jobs have each behaviour.
SUCCEEDING = {"succeeds": 924, "fails once": 50, "abandons once": 10}
DYING = {"is rejected": 10, "always fails": 5, "always abandons": 1}

tasks = Tasks(Client(), application="soak", middleware=[recorded])


class Rejected(Exception):
    """An error that is not retried."""


def behave(behaviour, is_first):
    """Raises the exception, if any, that ends this attempt of a job with the behaviour."""
    if behaviour == "is rejected":
        raise Rejected("the mail has no recipient")
    if behaviour == "always fails" or (behaviour == "fails once" and is_first):
        raise ConnectionError("the mail was not accepted")
    if behaviour == "always abandons" or (behaviour == "abandons once" and is_first):
        raise AbandonLease


def record(event, value):
    with Path(os.environ[EVENTS_VARIABLE]).open("a") as events:
        events.write(json.dumps([event, value]) + "\n")


@tasks.task(queue=QUEUE, timeout=TIMEOUT)
def give_up(failure: Failure) -> None:
    record("followed up", failure.arguments["number"])


@tasks.task(queue=QUEUE, timeout=TIMEOUT, on_failure=give_up, dead_letter_on=(Rejected,))
def send(number: int, behaviour: str, enqueued_at: float) -> int:
    is_first = current_job().attempt == 1
    if is_first:
        record("started", [number, time.monotonic(), enqueued_at])
    try:
        behave(behaviour, is_first)
    except ConnectionError:
        record("failed", number)
        raise
    except AbandonLease:
        record("abandoned", number)
        raise
    record("succeeded", number)
    return number


@tasks.task(queue=QUEUE, timeout=TIMEOUT)
def hang_once() -> None:
    if current_job().attempt == 1:
        time.sleep(1.5 * TIMEOUT.total_seconds())


@tasks.task(queue=QUEUE, timeout=TIMEOUT)
def tick() -> None:
    record("ticked", None)


tasks.schedule(tick.prepare(), cron="0 */6 * * *")
