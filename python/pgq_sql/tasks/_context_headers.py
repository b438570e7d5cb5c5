"""The function `headers` of `Tasks`, which adds the caller's context to every job."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from typing import TypeAlias

from ..errors import InvalidJson
from ._clients import Clients

Headers: TypeAlias = Mapping[str, object]
HeadersFunction: TypeAlias = Callable[[], Headers | None]


def check_headers_function(function: object) -> None:
    """Raise TypeError unless an enqueue can call the function."""
    if not callable(function):
        raise TypeError(
            f"headers must be a function that returns a dict, not {type(function).__name__}"
        )
    if inspect.iscoroutinefunction(function):
        raise TypeError("headers must be a plain function, because enqueue cannot await it")
    try:
        inspect.signature(function, follow_wrapped=False).bind()
    except ValueError:
        pass  # some built-in functions have no signature
    except TypeError:
        raise TypeError("headers must be a function that requires no arguments") from None


def context_headers(function: HeadersFunction | None, clients: Clients) -> Headers:
    """Call the function, if there is one, and return its headers."""
    headers: object = None if function is None else function()
    if headers is None:
        return {}
    if not isinstance(headers, Mapping):
        raise TypeError(
            f"the headers function must return a dict or None, not {type(headers).__name__}"
        )
    for name, value in headers.items():
        if not isinstance(name, str):
            raise TypeError(f"the headers function returned the key {name!r}, which is not a str")
        if not (isinstance(value, str | int | None) or clients.can_store(value)):
            raise InvalidJson(
                f"the headers function returned a {type(value).__name__} for {name!r},"
                " which cannot be stored as JSON",
                hint="Convert it in the function, for example with str().",
            )
    return headers
