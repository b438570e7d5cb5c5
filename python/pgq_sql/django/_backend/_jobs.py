"""The form in which a job stores a call of a Django task.

The payload is `{"args": [...], "kwargs": {...}}`. The headers hold the task's module path, the
backend's alias and, for a deferred task, `run_after`, because each retry changes `run_at`.

They also hold the `enqueued_at` that `enqueue` has returned. Reading the job's own time would take
a second statement, and the `observer` capability.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

from django.conf import settings
from django.utils import timezone

from ..._db._json import dumps
from ..._values._plain import NotPlain, copy_json
from ...errors import InvalidArgument
from .._admins import BACKEND_HEADER as BACKEND
from ._api import base, normalize_json
from ._options import ConfiguredBackend

ENQUEUED_AT = "django_enqueued_at"
RUN_AFTER = "django_run_after"


class Codec:
    """Converts the calls of Django tasks, whose annotations have no effect."""

    result = None
    returns_value = True

    def encode(
        self, args: Sequence[object], kwargs: Mapping[str, object], _clients: object
    ) -> dict[str, object]:
        """Return the payload of a call."""
        return {"args": as_json(args), "kwargs": as_json(kwargs)}

    def encode_result(self, value: object, _clients: object) -> object:
        """Return the result, which the task's handler has already converted."""
        return value

    def decode(self, payload: object) -> dict[str, Any]:
        """Return the `args` and `kwargs` that a payload holds."""
        match payload:
            case {"args": list(args), "kwargs": dict(kwargs)}:
                return {"args": args, "kwargs": kwargs}
        raise InvalidArgument("the payload of a Django task needs the keys args and kwargs")


def as_json(value: object) -> Any:
    """Return a value as Django's backends return it from JSON. Raises if jsonb cannot store it."""
    with suppress(NotPlain):
        # The positional arguments of a call are a tuple.
        return copy_json(list(value) if type(value) is tuple else value)
    converted = json.loads(json.dumps(normalize_json(value)))
    dumps(converted)
    return converted


def job_options(
    task: base.Task[..., Any], backend: ConfiguredBackend, enqueued_at: datetime | None = None
) -> dict[str, Any]:
    """Return the options with which a backend enqueues a task."""
    headers = {BACKEND: backend.alias}
    if enqueued_at is not None:
        headers[ENQUEUED_AT] = enqueued_at.isoformat()
    if (run_at := task.run_after) is not None:
        run_at = run_at if timezone.is_aware(run_at) else timezone.make_aware(run_at)
        headers[RUN_AFTER] = run_at.isoformat()
    return {
        "queue": task.queue_name,
        "priority": int(task.priority),
        "run_at": run_at,
        "keep_done": backend.keep_results,
        "headers": headers,
    }


def alias_in(headers: object) -> str:
    """Return the alias of the backend that enqueued a job, or an empty string."""
    alias = headers.get(BACKEND) if isinstance(headers, Mapping) else None
    return alias if isinstance(alias, str) else ""


def time_in(headers: Any, name: str) -> datetime | None:
    """Return the aware time that a header holds, if it holds one."""
    with suppress(KeyError, TypeError, ValueError):
        if timezone.is_aware(time := datetime.fromisoformat(headers[name])):
            return time
    return None


def project_time(time: datetime | None) -> datetime | None:
    """Return an aware time as the ORM would: naive, if the project does not use time zones."""
    return time if time is None or settings.USE_TZ else timezone.make_naive(time)
