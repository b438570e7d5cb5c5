"""The options of a job, for every command that enqueues jobs or sets their defaults.

A new option needs one entry in `JOB_OPTIONS`, under the name of the client's argument. Each command
offers the entries that its client method accepts.
"""

import inspect
from collections.abc import Callable
from typing import Annotated, Any

import typer

from ...client import Client
from ...words import Backoff, DedupMode, OnDead
from .options import OptionGroup, choice_option, duration_option, integer_option, timestamp_option
from .parsers import jitter, json_object, json_value

RETRY_OPTIONS: dict[str, object] = {
    "retry_backoff": Annotated[
        Any, choice_option(Backoff, "TYPE", "Growth of retry delays: fixed, linear or exponential.")
    ],
    "retry_factor": Annotated[float | None, typer.Option(help="Base of exponential backoff.")],
    "retry_delay": Annotated[Any, duration_option("Delay before the first retry.")],
    "retry_max_delay": Annotated[Any, duration_option("Maximum retry delay.")],
    "retry_jitter": Annotated[
        Any,
        typer.Option(parser=jitter, metavar="LOW,HIGH", help="Range of a random delay multiplier."),
    ],
}

RUN_OPTIONS: dict[str, object] = {
    "max_attempts": Annotated[
        Any, integer_option("Maximum number of attempts, including the first.")
    ],
    "retry_for": Annotated[
        Any, duration_option("Keep retrying for this long. Chooses the attempts and delays.")
    ],
    "visibility_timeout": Annotated[Any, duration_option("Duration of a lease.")],
    **RETRY_OPTIONS,
    "expires_in": Annotated[
        Any, duration_option("Dead-letter a job still unfinished this long after it is due.")
    ],
    "max_run_time": Annotated[
        Any, duration_option("Fail an attempt after this long, despite heartbeats.")
    ],
    "keep_done": Annotated[
        Any, duration_option("Keep a finished job and its result for this long.")
    ],
    "keep_dead": Annotated[Any, duration_option("Keep a dead job for this long.")],
}
"""The options that are also settings of a queue."""

JOB_OPTIONS: dict[str, object] = {
    "priority": Annotated[Any, integer_option("Jobs with a higher priority run first.")],
    "delay": Annotated[Any, duration_option("Run after this delay. Overrides --run-at.")],
    "run_at": Annotated[Any, timestamp_option("Run at this time, such as 2030-01-31T12:00:00Z.")],
    **RUN_OPTIONS,
    "group_key": Annotated[
        str | None, typer.Option(help="Jobs with the same queue and group key run in order.")
    ],
    "dedup_key": Annotated[
        str | None, typer.Option(help="Deduplicate against the queue's live job with this key.")
    ],
    "dedup_mode": Annotated[
        Any, choice_option(DedupMode, "MODE", "Action on a duplicate: ignore, replace or debounce.")
    ],
    "dedup_for": Annotated[
        Any, duration_option("How long the key is reserved. With debounce: the quiet period.")
    ],
    "dedup_max_wait": Annotated[
        Any, duration_option("With debounce: the maximum delay after the first enqueue.")
    ],
    "dedup_aligned": Annotated[
        bool,
        typer.Option("--dedup-aligned", help="Align the --dedup-for window to the clock (UTC)."),
    ],
    "dedup_offset": Annotated[Any, duration_option("Start aligned windows this much later.")],
    "suspended": Annotated[
        bool, typer.Option("--suspended", help="Do not run the job until resumed.")
    ],
    "external_id": Annotated[
        str | None, typer.Option(help="Your own id for the job, unique per queue.")
    ],
    "attempt": Annotated[Any, integer_option("Number of attempts already used.")],
    "last_error": Annotated[str | None, typer.Option(help="Error of the last used attempt.")],
    "child_results": Annotated[
        Any, typer.Option(parser=json_value, metavar="JSON", help="Outcomes of ended children.")
    ],
    "parent_id": Annotated[
        Any, integer_option("Parent job, which runs after its children have finished.")
    ],
    "depends_on": Annotated[
        list[int] | None,
        typer.Option(metavar="ID", help="Wait until this live job is done. Can be repeated."),
    ],
    "on_dead": Annotated[
        Any, choice_option(OnDead, "ACTION", "Action if a dependency fails: run, cancel or hold.")
    ],
    "headers": Annotated[
        Any, typer.Option(parser=json_object, metavar="JSON", help="Metadata, as a JSON object.")
    ],
}


def _accepted_by(method: Callable[..., object]) -> OptionGroup:
    arguments = inspect.signature(method).parameters
    return OptionGroup({name: one for name, one in JOB_OPTIONS.items() if name in arguments})


EnqueueOptions = Annotated[dict[str, Any], _accepted_by(Client.enqueue)]
PublishOptions = Annotated[dict[str, Any], _accepted_by(Client.publish)]
ScheduleOptions = Annotated[dict[str, Any], _accepted_by(Client.schedule).without(*RETRY_OPTIONS)]
