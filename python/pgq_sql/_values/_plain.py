"""Recognizes values that are their own JSON value, and so need neither pydantic nor a comparison.

The types must match exactly. Anything else, valid or not, is left to the caller's full conversion.
"""

from __future__ import annotations

from collections.abc import Callable
from types import NoneType, UnionType
from typing import Any, TypeAlias, Union, get_args, get_origin

from .._db._json import is_storable_text

Copier: TypeAlias = Callable[[Any], object]
"""Returns a copy of a plain value, which later changes do not affect, or raises NotPlain."""

_EXACT_FLOAT = 2**53
_MAX_DEPTH = 50
"""A deeper value gets the full conversion. pydantic may reject it, or it may contain itself."""
_ONLY_STR = frozenset({str})


class NotPlain(Exception):
    """The value needs the full conversion."""


def copier(annotation: object) -> Copier | None:
    """Return the copier for an annotation, or None if its values always need a conversion."""
    origin, arguments = get_origin(annotation), get_args(annotation)
    if annotation is Any:
        return copy_json
    if any(annotation is kind for kind in (str, int, float, bool, dict, list)):
        return lambda value: copy_json(_exactly(annotation, value))
    if origin in (Union, UnionType):
        arguments = tuple(one for one in arguments if one is not NoneType)
    if not arguments or (found := copier(arguments[-1])) is None:
        return None
    item: Copier = found
    if origin is list and len(arguments) == 1:
        return lambda value: list(map(item, _exactly(list, value)))
    if origin is dict and arguments[:-1] == (str,):
        return lambda value: {
            copy_json(_exactly(str, key)): item(one) for key, one in _exactly(dict, value).items()
        }
    if origin in (Union, UnionType) and len(arguments) == 1:
        return lambda value: None if value is None else item(value)
    return None


def copy_json(value: Any, levels_left: int = _MAX_DEPTH) -> Any:
    """Return a copy of a plain value of any type, or raise NotPlain."""
    kind = type(value)
    if kind is str:
        if is_storable_text(value):
            return value
    elif kind is dict:
        if (
            levels_left
            and _ONLY_STR.issuperset(map(type, value))
            and is_storable_text("".join(value))
        ):
            return {key: copy_json(one, levels_left - 1) for key, one in value.items()}
    elif kind is int or kind is float:
        if -_EXACT_FLOAT < value < _EXACT_FLOAT:
            return value
    elif kind is list:
        if levels_left:
            return [copy_json(one, levels_left - 1) for one in value]
    elif kind is bool or value is None:
        return value
    raise NotPlain


def _exactly(kind: object, value: object) -> Any:
    if type(value) is not kind:
        raise NotPlain
    return value
