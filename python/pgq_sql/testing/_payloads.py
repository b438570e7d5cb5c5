"""Matches the payloads of tasks so that it makes no difference which fields of a model were set.

Such a payload may list a model's unset fields, or omit them. Only the task's annotations tell what
was omitted, so the comparison uses the tasks of that name that this process defines.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._text._task_names import task_name
from ..models import JobState


def may_hold_model(payload: object) -> bool:
    """Return whether a payload, or a part of one, has an argument that is an object or an array."""
    return isinstance(payload, Mapping) and any(
        isinstance(one, Mapping | list) for one in payload.values()
    )


def matches_as_call(job: JobState, whole: Any, part: Any) -> bool:
    """Return whether a task's job equals `whole` and contains `part`. None matches any payload."""
    if not (name := task_name(job.headers)) or not may_hold_model(job.payload):
        return False
    try:
        from .._values._unset import without_lists
        from ..tasks._task import codecs_of
        from ._equality import completed, contains, same_call
    except ModuleNotFoundError:  # pydantic is optional
        return False
    listed, whole, part = map(without_lists, (job.payload, whole, part))
    if (whole is None or listed == whole) and (part is None or contains(listed, part)):
        return True
    return any(
        (whole is None or same_call(codec, job.payload, whole))
        and (part is None or contains(completed(codec, job.payload), part))
        for codec in codecs_of(name)
    )
