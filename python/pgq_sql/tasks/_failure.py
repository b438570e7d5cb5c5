"""The option `on_failure`, and the argument of the task that it names."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from .._db._job_options import plain_tree, with_options
from .._sql_interface._catalog import OPTIONS
from ..errors import InvalidArgument

FOLLOW_UP_OPTIONS = frozenset(
    """queue headers priority delay max_attempts visibility_timeout expires_in retry_backoff
    retry_factor retry_delay retry_max_delay retry_jitter options""".split()  # noqa: SIM905
) | {name for name, option in OPTIONS.items() if option.in_follow_up}


@dataclass(frozen=True, slots=True)
class Failure:
    """A job that has failed for good. The task named by `on_failure` receives it as `failure`."""

    job_id: int
    queue: str
    task: str | None
    """The name of the job's task, if it has one."""
    arguments: Any
    """The job's payload. For a task, this is a dict of its arguments as JSON values."""
    reason: str
    """Why the job is dead: failed, max attempts exceeded, expired or parent died."""
    error: str | None
    """The error of the last attempt, with its traceback."""


def follow_up(name: str, options: Mapping[str, Any]) -> dict[str, object]:
    """Return the SQL option `on_failure` for a task that has these options."""
    given = {key: one for key, one in options.items() if one is not None}
    if unsupported := given.keys() - FOLLOW_UP_OPTIONS:
        raise InvalidArgument(
            f"task {name} cannot run on failure, because it has the option {min(unsupported)}",
            hint=f"Write on_failure=task.using({min(unsupported)}=None).",
        )
    return plain_tree(given)


def with_follow_up(options: dict[str, Any]) -> dict[str, Any]:
    """Move `on_failure` to the argument `options` of a client method, and return the arguments."""
    if (hook := options.pop("on_failure", None)) is not None:
        added = {"on_failure": follow_up(hook.name, hook._merged)}
        options["options"] = with_options(options.get("options"), added)
    return options
