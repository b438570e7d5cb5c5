"""The option `on_failure`, and the argument of the task that it names."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from .._db._job_options import plain_options, plain_tree, with_options
from .._db._payload_with_defaults import PayloadWithDefaults
from .._sql_interface._catalog import OPTIONS
from ..errors import InvalidArgument
from ._context_headers import Headers

FOLLOW_UP_OPTIONS = frozenset(
    """queue headers priority delay max_attempts visibility_timeout expires_in retry_backoff
    retry_factor retry_delay retry_max_delay retry_jitter options""".split()  # noqa: SIM905
) | {name for name, option in OPTIONS.items() if option.in_follow_up}

FAILURE_OPTIONS = frozenset(
    """max_attempts retry_for retry_backoff retry_factor retry_delay retry_max_delay retry_jitter
    on_failure""".split()  # noqa: SIM905
)
"""The options that the worker passes with a failure."""

KEEPS_OPTIONS = "task_options"
"""The header that is false for a job whose caller has removed one of these options."""


@dataclass(frozen=True, slots=True)
class Failure:
    """A job that has failed for good. The task named by `on_failure` receives it as `failure`.

    Without this annotation, the task receives a dict.
    """

    # A later schema may add a key.
    __pydantic_config__: ClassVar[Any] = {"extra": "ignore"}

    job_id: int
    queue: str
    task: str | None
    """The name of the job's task, if it has one."""
    arguments: Any
    """The job's payload. For a task, this is a dict of its arguments as JSON values.

    `arguments[name]` also finds the default of an argument that the caller has omitted, if both
    tasks belong to one `Tasks`. `get`, `in` and iteration do not. Serialize `dict(arguments)`.
    """
    reason: str
    """Why it died: failed, max attempts exceeded, max crashes reached, expired or parent died."""
    error: str | None
    """The error of the last attempt, with its traceback."""


def with_defaults(
    failure: Any, omitted: Callable[[str, Mapping[str, object]], Mapping[str, object]]
) -> object:
    """Return `failure` with the defaults that are `omitted` for its task and payload."""

    def completed(task: str, payload: dict[str, object]) -> dict[str, object]:
        arguments = PayloadWithDefaults(payload)
        arguments.defaults = omitted(task, payload)
        return arguments if arguments.defaults else payload

    match failure:
        case Failure(task=str(task), arguments=dict(payload)):
            return replace(failure, arguments=completed(task, payload))
        case {"job_id": _, "reason": _, "task": str(task), "arguments": dict(payload)}:
            return {**failure, "arguments": completed(task, payload)}
    return failure


def follow_up(name: str, options: Mapping[str, Any]) -> dict[str, object]:
    """Return the SQL option `on_failure` for a task that has these options."""
    given = {key: one for key, one in options.items() if one is not None}
    if unsupported := given.keys() - FOLLOW_UP_OPTIONS:
        raise InvalidArgument(
            f"task {name} cannot run on failure, because it has the option {min(unsupported)}",
            hint=f"Write on_failure=task.using({min(unsupported)}=None).",
        )
    return plain_tree(given)


def with_follow_up(options: dict[str, Any], context: Headers) -> dict[str, Any]:
    """Move `on_failure` to the argument `options` of a client method, and return the arguments.

    The follow-up job gets the headers in `context`, unless its task has them too.
    """
    if (hook := options.pop("on_failure", None)) is not None:
        headers = {**context, **hook._merged["headers"]}
        added = {"on_failure": follow_up(hook.name, {**hook._merged, "headers": headers})}
        options["options"] = with_options(options.get("options"), added)
    return options


def failure_keys(options: Mapping[str, Any]) -> frozenset[str]:
    """Return the `FAILURE_OPTIONS` that have a value, as a keyword or in `options`."""
    nested = options.get("options")
    layers = (options, nested) if isinstance(nested, Mapping) else (options,)
    return FAILURE_OPTIONS & {key for one in layers for key in one if one[key] is not None}


def failure_options(options: Mapping[str, Any]) -> dict[str, object]:
    """Return the argument `options` of the SQL function `apply_task_options`."""
    given = {key: options.get(key) for key in (*FAILURE_OPTIONS, "options")}
    node: Any = plain_tree(with_follow_up(given, {}) | {"options": plain_options(given["options"])})
    return {
        key: one for key, one in (node | node.get("options", {})).items() if key in FAILURE_OPTIONS
    }
