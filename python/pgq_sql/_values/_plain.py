"""Recognizes values that are their own JSON value, and so need neither pydantic nor a comparison.

The types must match exactly. Anything else, valid or not, is left to the caller's full conversion.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from types import NoneType, UnionType
from typing import Any, TypeAlias, Union, get_args, get_origin

from .._db._json import is_storable_text

Copier: TypeAlias = Callable[[Any], object]
"""Returns a copy of a plain value, which later changes do not affect, or raises NotPlain."""

EXACT_FLOAT = 2**53
_MAX_DEPTH = 50
"""A deeper value gets the full conversion. pydantic may reject it, or it may contain itself."""
_ONLY_STR = frozenset({str})


class NotPlain(Exception):
    """The value needs the full conversion."""


def copier(annotation: object) -> Copier | None:
    """Return the copier for an annotation, or None if its values always need a conversion."""
    origin, arguments = get_origin(annotation), get_args(annotation)
    if origin is None:
        return next((copy for kind, copy in _COPIERS.items() if kind is annotation), None)
    if origin is list and len(arguments) == 1:
        return (item := copier(arguments[0])) and _list_of(item)
    if origin is dict and len(arguments) == 2 and arguments[0] is str:
        return (item := copier(arguments[1])) and _dict_of(item)
    if origin in (Union, UnionType) and len(arguments) == 2 and NoneType in arguments:
        (other,) = (one for one in arguments if one is not NoneType)
        return (item := copier(other)) and _optional(item)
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
        if -EXACT_FLOAT < value < EXACT_FLOAT:
            return value
    elif kind is list:
        if levels_left:
            return [copy_json(one, levels_left - 1) for one in value]
    elif kind is bool or value is None:
        return value
    raise NotPlain


def _string(value: object) -> object:
    if type(value) is str and is_storable_text(value):
        return value
    raise NotPlain


def _integer(value: object) -> object:
    if type(value) is int and -EXACT_FLOAT < value < EXACT_FLOAT:
        return value
    raise NotPlain


def _float(value: object) -> object:
    if type(value) is float and math.isfinite(value):
        return value
    raise NotPlain


def _boolean(value: object) -> object:
    if type(value) is bool:
        return value
    raise NotPlain


def _list_of(item: Copier) -> Copier:
    def copy(value: object) -> object:
        if type(value) is list:
            return list(map(item, value))
        raise NotPlain

    return copy


def _dict_of(item: Copier) -> Copier:
    def copy(value: object) -> object:
        if type(value) is dict:
            return {_string(key): item(one) for key, one in value.items()}
        raise NotPlain

    return copy


def _optional(item: Copier) -> Copier:
    return lambda value: None if value is None else item(value)


_COPIERS: dict[object, Copier] = {
    str: _string,
    int: _integer,
    float: _float,
    bool: _boolean,
    Any: copy_json,
    dict: _dict_of(copy_json),
    list: _list_of(copy_json),
}
