"""How a job stores a call, its retries and its exception.

The payload has the arguments by name, as that of a typed task does. The header `celery` has the
id, the expiry and the names of the arguments that were passed by position. The key `celery` of
the progress has what one run leaves for the next run and for `AsyncResult`.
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


def own_part(stored: object) -> dict[str, Any]:
    """Return the adapter's part of a job's headers or progress."""
    return dict(stored.get(KEY, {})) if isinstance(stored, dict) else {}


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


def encode_exception(error: BaseException) -> dict[str, Any]:
    """Describe an exception. Its message replaces arguments that are long or cannot be stored."""
    limit = 2000
    kind = {"module": type(error).__module__, "class": type(error).__qualname__}
    with suppress(EncodeError):
        if len(str(whole := _json.encode({**kind, "args": error.args}))) <= limit:
            return whole
    return _json.encode({**kind, "args": [str(error)[:limit]]})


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
