"""Imports and checks the functions that `PGQ["HEADERS"]` and `PGQ["MIDDLEWARE"]` name."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from ..tasks._context_headers import HeadersFunction, check_headers_function
from . import _settings


def headers() -> HeadersFunction | None:
    """Return the function that provides headers for every job, if the project has one."""
    if (path := _settings.current().headers) is None:
        return None
    function = _imported("HEADERS", path)
    try:
        check_headers_function(function)
    except TypeError as error:
        raise ImproperlyConfigured(f'PGQ["HEADERS"]: {error}') from None
    return function


def middleware() -> list[Callable[[Any], Any]]:
    """Return the project's middleware, with the outermost first."""
    paths = _settings.current().middleware
    if not isinstance(paths, list | tuple):
        raise ImproperlyConfigured(
            f'PGQ["MIDDLEWARE"] must be a list of dotted paths, not {paths!r}'
        )
    return [_imported("MIDDLEWARE", path) for path in paths]


def _imported(key: str, path: object) -> Callable[..., Any]:
    try:
        function: object = import_string(path) if isinstance(path, str) else path
    except ImportError as error:
        raise ImproperlyConfigured(f'PGQ["{key}"]: {error}') from error
    if not callable(function):
        raise ImproperlyConfigured(f'PGQ["{key}"]: {path!r} is not the dotted path of a function')
    return function
