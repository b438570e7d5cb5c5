"""Adapts the annotations that pydantic rejects, or accepts but cannot restore from JSON."""

from __future__ import annotations

from collections import abc
from functools import partial
from types import GenericAlias, NoneType, UnionType
from typing import (
    Annotated,
    Any,
    ParamSpecArgs,
    ParamSpecKwargs,
    Union,
    Unpack,
    get_args,
    get_origin,
    get_type_hints,
)

from .._values._field import Field, Use  # isort: skip (it says how to install pydantic)

import typing_extensions  # pydantic requires it
from pydantic import BaseModel, GetCoreSchemaHandler, GetPydanticSchema, WrapSerializer
from pydantic_core import CoreSchema, core_schema

_LISTS = (abc.Iterable, abc.Collection, abc.Reversible, abc.ValuesView)
_UNSUPPORTED: dict[Any, type] = {**dict.fromkeys(_LISTS, list), abc.KeysView: frozenset}
_CONCRETE: dict[Any, type] = {
    **_UNSUPPORTED,
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), dict),
    abc.MutableSequence: list,
    abc.MutableSet: set,
    abc.Set: frozenset,
}
"""The class as which an instance of an abstract collection arrives."""


class TaskField(Field):
    """A field whose annotation may contain abstract collections."""

    def __init__(self, label: str, annotation: object, use: Use) -> None:
        self.replaced: set[type] = set()
        """The abstract classes that the annotation contains."""
        super().__init__(label, self._concrete(annotation), use)

    def repeatable(self, value: Any) -> object:
        """Return an iterator or a view of values as a list, which a field can read and inspect."""
        if isinstance(value, abc.Iterator):
            return list(value) if abc.Iterable in self.replaced else value
        is_view = isinstance(value, abc.ValuesView) and not self.replaced.isdisjoint(_LISTS)
        return list(value) if is_view else value

    def _concrete(self, annotation: Any, classes: abc.Mapping[Any, type] = _CONCRETE) -> Any:
        origin, written = get_origin(annotation) or annotation, get_args(annotation)
        is_choice = origin in (Union, UnionType) and sum(one is not NoneType for one in written) > 1
        if is_choice or origin is Annotated:
            # A validator would change which choice reads a queued job, or reject a constraint.
            classes = _UNSUPPORTED
        arguments = tuple(self._concrete(one, classes) for one in written)
        if isinstance(origin, type) and (kind := classes.get(origin)):
            self.replaced.add(origin)
            convert = partial(_converted, origin, kind)
            return Annotated[
                GenericAlias(kind, arguments) if arguments else kind,
                GetPydanticSchema(partial(_converting_schema, convert)),
                WrapSerializer(lambda value, dump: dump(convert(value))),
            ]
        if all(new is old for new, old in zip(arguments, written, strict=True)):
            return annotation
        return (Union if origin is UnionType else origin)[arguments]


def of_variadic(annotation: Any, key: str | None) -> Any:
    """Return the annotation of one key of `**kwargs`, or for None that of the tuple `*args`."""
    if get_origin(annotation) in (Unpack, typing_extensions.Unpack):
        (packed,) = get_args(annotation)
        if key is not None:
            return get_type_hints(packed).get(key, Any)
        return packed if get_origin(packed) else tuple
    each = Any if isinstance(annotation, ParamSpecArgs | ParamSpecKwargs) else annotation
    return GenericAlias(tuple, (each, ...)) if key is None else each


def _converting_schema(
    convert: abc.Callable[[Any], object], source: Any, handler: GetCoreSchemaHandler
) -> CoreSchema:
    """Convert only Python values. Behind a validator, JSON would be read by the rules of Python."""
    inner = handler(source)
    converting = core_schema.no_info_before_validator_function(convert, inner)
    return core_schema.json_or_python_schema(inner, converting)


def _converted(abstract: type, kind: type, value: Any) -> object:
    """Convert an instance of the abstract class, unless a list cannot replace it."""
    lossy = kind is list and isinstance(value, str | bytes | abc.Mapping | abc.Iterator | BaseModel)
    return kind(value) if isinstance(value, abstract) and not lossy else value
