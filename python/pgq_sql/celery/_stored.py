"""How a job stores a call, its retries and its exception.

The payload has the arguments by name, as that of a typed task does. The header `celery` has the
id, the expiry and the names of the arguments that were passed by position. Its `fits_inner` says
that the producer's function, behind its decorator, had a parameter for each argument.

The saved values are what one run leaves for the next run and for `AsyncResult`:

    retries       the number of retries
    call          the arguments, if `retry` has changed them
    retried_for   the argument `exc` of the last retry
    failed_with   the final exception
    report        the arguments of the last `update_state` since the last retry
    has_result    true if the task has returned a result that the database may not store
"""

import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Any

from . import _json
from .exceptions import EncodeError

KEY = "celery"
REST = "*"
"""The payload's key for the positional arguments that have no name."""
JOB_PREFIX = "job-"
"""With the job id, this is the id of a job that was not enqueued by `apply_async`."""
IGNORED = {"ignored": True}
"""The stored result of a task that has raised `Ignore`."""
EXPIRED = "the task has expired"
"""The error of a job that did not start before `expires`."""
REVOKE_SIGNAL = "pgq_sql.celery.revoke"
"""The signal that `revoke` sends to a running job, so that its retry does not start."""
REVOKED = "the task was revoked before its retry"
"""The error of such a job."""

Outcomes = dict[int, tuple[object, str]]
"""The result or exception and the state of each job that has ended, by job id."""

TEXT_LIMIT = 2000
"""The length of an exception's stored arguments or message, in characters."""


def own_part(stored: object) -> dict[str, Any]:
    """Return the adapter's part of a job's headers or progress."""
    part = stored.get(KEY) if isinstance(stored, dict) else None
    return dict(part) if isinstance(part, dict) else {}


def saved_values(progress: object, retries: int | None, state: object) -> dict[str, Any]:
    """Return the saved values from the retry state, unless the progress has a later retry.

    Package 0.6 stored the values in the progress, and packages up to 0.12 kept a copy there.
    """
    in_progress = own_part(progress)
    if retries is None or retries < in_progress.get("retries", 0):
        return in_progress
    return {**(state if isinstance(state, dict) else {}), "retries": retries}


def encode_report(state: str, meta: object) -> dict[str, Any]:
    """Describe a call of `update_state`."""
    if isinstance(meta, BaseException):
        return {"state": state, "exception": encode_exception(meta)}
    return _json.encode({"state": state, "meta": meta})


def reported(saved: Mapping[str, Any]) -> tuple[object, str] | None:
    """Return the `meta` and the state that the job's latest run has reported, if any."""
    report = saved.get("report")
    if report is None:
        return None
    if "exception" in report:
        return decode_exception(report["exception"]), report["state"]
    return _json.decode(report)["meta"], report["state"]


def is_wrapped_result(stored: object) -> bool:
    """Return whether a job's result has exactly the form in which the adapter stores one."""
    match stored:
        case {"result": None, "dropped": str(), **rest} | {"result": _, **rest}:
            return rest.keys() <= {_json.TYPES}
    return False


def dropped_result(error: Exception) -> dict[str, Any]:
    """Return what is stored in place of a result that could not be encoded."""
    return _json.encode(
        {"result": None, "dropped": str(error).partition("\n")[0][:200]}, in_ascii=True
    )


def encode_call(
    parameters: Sequence[str], args: Sequence[object], kwargs: Mapping[str, object]
) -> tuple[dict[str, Any], list[str]]:
    """Return the payload of a call, and the names that its positional arguments have there."""
    if REST in kwargs:
        raise EncodeError(f"the name {REST} is reserved")
    # A keyword can repeat the name of a parameter that is positional-only or behind a decorator.
    names = list(takewhile(lambda name: name not in kwargs, parameters[: len(args)]))
    values = {**dict(zip(names, args, strict=False)), **kwargs}
    if rest := args[len(names) :]:
        values[REST] = rest
    return _json.encode(values), names


def decode_call(
    payload: Mapping[str, Any], positional: Sequence[str]
) -> tuple[list[Any], dict[str, Any]]:
    """Return the positional and keyword arguments that `encode_call` was given."""
    kwargs = _json.decode(payload)
    return [*(kwargs.pop(name) for name in positional), *kwargs.pop(REST, ())], kwargs


def encode_exception(error: object) -> dict[str, Any]:
    """Describe an exception. Its message replaces arguments that are long or cannot be stored."""
    if not isinstance(error, BaseException):
        return {}  # see `_base._as_exception`
    kind = {"module": type(error).__module__, "class": type(error).__qualname__}
    with suppress(EncodeError):
        if len(str(whole := _json.encode({**kind, "args": error.args}))) <= TEXT_LIMIT:
            return whole
    return _json.encode({**kind, "args": [str(error)[:TEXT_LIMIT]]})


def decode_exception(stored: Mapping[str, Any]) -> Exception | None:
    """Return the exception, if its class is already imported and accepts the arguments."""
    with suppress(Exception):
        described = _json.decode(stored)
        kind: Any = sys.modules[described["module"]]
        for name in described["class"].split("."):
            kind = vars(kind)[name]  # getattr could import a module
        if issubclass(kind, Exception):
            error: Exception = kind(*described["args"])
            error.args = tuple(described["args"])  # the constructor may have formatted them again
            return error
    return None


def celery_exception(meta: object) -> Exception | None:
    """Return the exception that `meta` describes in the form that Celery requires for FAILURE."""
    if not (isinstance(meta, dict) and "exc_type" in meta):
        return None
    message = meta.get("exc_message", [])
    return decode_exception(
        {
            "module": meta.get("exc_module") or "builtins",
            "class": meta["exc_type"],
            "args": list(message) if isinstance(message, list | tuple) else [message],
        }
    )
