"""Finds the options of a task that every enqueue would reject, without asking the server."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import timedelta
from typing import Any, get_args

from .._db._job_options import check_type
from ..errors import InvalidArgument
from ..words import Backoff, DedupMode, OnDead

_CHOICES = {"retry_backoff": Backoff, "dedup_mode": DedupMode, "on_dead": OnDead}

# The server has the full rules. These cover the values that options of other queues suggest.
_RULES: dict[str, tuple[Callable[[Any], object], str]] = {
    "queue": (re.compile(r"[\w.:/-]{1,100}", re.ASCII).fullmatch, "a valid queue name"),
    "max_attempts": (lambda count: count >= 1, "at least 1"),
    "priority": (lambda priority: -32768 <= priority <= 32767, "from -32768 to 32767"),
    "retry_for": (lambda window: window.total_seconds() >= 1, "at least 1 second"),
    "retry_factor": (lambda factor: 1 <= factor <= 1000, "from 1 to 1000"),
    "retry_jitter": (lambda pair: 0 <= pair[0] <= pair[1] <= 10, "a range within 0 to 10"),
}


def option_faults(task: str, options: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each option whose value can never work."""
    for name, value in options.items():
        if value is not None and (fault := _fault(name, value)):
            yield f"task {task} cannot be enqueued: {fault}"
    if options.get("retry_for") and options.get("max_attempts") == 1:
        yield f"task {task} cannot be enqueued: retry_for requires more than one attempt"


def _fault(name: str, value: object) -> str | None:
    if name in _CHOICES and value not in (choices := get_args(_CHOICES[name])):
        return f"{name} must be one of {', '.join(map(repr, choices))}, not {value!r}"
    try:
        with suppress(KeyError):  # JSON values and arrays have no adapter
            check_type("enqueue", name, value)
    except (TypeError, InvalidArgument) as error:
        return str(error)
    if name in _RULES and not _RULES[name][0](value):
        return f"{name} must be {_RULES[name][1]}, not {value!r}"
    if isinstance(value, timedelta) and value < timedelta(0):
        return f"{name} must not be negative"
    return None
