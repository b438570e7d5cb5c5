"""Converts a function's arguments and result to and from JSON, by their annotations.

Encoding decodes the value again, in the form in which jsonb returns it. A value that would
arrive changed is an error.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from inspect import Parameter
from types import NoneType
from typing import Any, NoReturn

from .._values._field import Field
from ..errors import InvalidArgument, InvalidJson, ResultNotKept
from ._annotations import TaskField, of_variadic
from ._clients import Clients
from ._definition import annotation_of, bound_keywords, signature

ARGS = "*"
"""The payload's key for the values of `*args`. Those of `**kwargs` have their own names."""
RESULT_ERROR = "pgq_result_error"
"""The only key of the object that is stored in place of a result that does not fit."""
_KWARGS = "**"
_VARIADIC: dict[object, str] = {Parameter.VAR_POSITIONAL: ARGS, Parameter.VAR_KEYWORD: _KWARGS}
_EMPTY = Parameter.empty


class Codec:
    """Converts the calls of one function."""

    def __init__(self, name: str, function: Callable[..., object]) -> None:
        self._name, self._function = name, function
        self._label = label = f"task {name}"
        self._signature = signature(function)
        declared = self._signature.parameters.values()
        self._parameters = {_VARIADIC.get(one.kind, one.name): one for one in declared}
        named = [one for one in declared if one.kind not in _VARIADIC]
        self._named = [one.name for one in named]
        self._positional = [one.name for one in named if one.kind is not one.KEYWORD_ONLY]
        self._required = {one.name for one in named if one.default is _EMPTY}
        # An optional parameter needs a field only if a call passes it, so it may have any type.
        self._field = lru_cache(1024)(self._new_field)
        for key in sorted(self._required, key=self._named.index):
            self._field(key)
        self.result: TaskField | None = None
        if (returned := annotation_of(name, function, "return", _EMPTY)) is not _EMPTY:
            self.result = TaskField(f"{label}: result", returned, "result")
        self.returns_value = returned is not NoneType
        self.promises_result = returned not in (_EMPTY, Any, NoneType, NoReturn)

    def encode(
        self, args: Sequence[object], kwargs: Mapping[str, object], clients: Clients
    ) -> dict[str, object]:
        """Return the payload of a call that one of `clients` will enqueue."""
        payload = {}
        for key, given in self._bind(args, kwargs).items():
            field = self._field(key)
            one = field.repeatable(given) if field.replaced else given
            try:
                payload[key] = encoded = field.encode(one)
                if clients.custom_round_trips:
                    _check_clients(field, encoded, clients, key)
            except InvalidArgument as error:
                parameter = self._parameter(key)
                if parameter.annotation is _EMPTY and not isinstance(error, InvalidJson):
                    message = f"{error}; annotate parameter {parameter.name} with its type"
                    raise type(error)(message, hint=error.hint) from error.__cause__
                raise
        return payload

    def encode_result(self, value: object, clients: Clients) -> object:
        """Return the JSON value for a result. Raises InvalidArgument if it does not fit."""
        if (field := self.result) is None:
            return value
        if value is None and not self.returns_value:
            return None
        encoded = field.encode(value)
        _check_clients(field, encoded, clients)
        if _result_error(encoded) is not None:
            raise InvalidArgument(f"{field.label}: the key {RESULT_ERROR} is reserved")
        return encoded

    def decode_result(self, data: object) -> object:
        """Return the value for a stored result. Raises ResultNotKept if it did not fit."""
        if (error := _result_error(data)) is not None:
            raise ResultNotKept(f"the job is done, but stored no result: {error}")
        return data if self.result is None else self.result.decode(data)

    def decode(self, payload: object) -> dict[str, Any]:
        """Return the keyword arguments that a payload holds, and any positional ones in `ARGS`."""
        if not isinstance(payload, Mapping):
            raise InvalidArgument(f"{self._label}: the payload must be a JSON object")
        keywords = dict(payload)
        rest = keywords.pop(ARGS, [])
        bound = self._bind((), keywords)
        found = {key: self._field(key).decode(one, whole=True) for key, one in bound.items()}
        if rest != []:
            first = [found.pop(key, self._parameters[key].default) for key in self._positional]
            found[ARGS] = [*first, *self._field(ARGS).decode(rest, whole=True)]
        return found

    def omitted_defaults(self, payload: Mapping[str, object]) -> dict[str, object]:
        """Return the defaults of the arguments that a payload lacks, if they convert to JSON."""
        defaults = {}
        for key in set(self._named) - self._required - payload.keys():
            default = self._parameters[key].default
            # None is a usual default even where the annotation does not allow it.
            with suppress(InvalidArgument):
                defaults[key] = None if default is None else self._field(key).encode(default)
        return defaults

    def field_of(self, key: str) -> Field:
        """Return the field for a key of the payload. Raises InvalidArgument if there is none."""
        return self._field(key)

    def _bind(self, args: Sequence[object], kwargs: Mapping[str, object]) -> Mapping[str, object]:
        """Return the given arguments by their keys in a payload, in the order of the parameters."""
        given = {**dict(zip(self._positional, args, strict=False)), **kwargs}
        bound = {key: given[key] for key in self._named if key in given}
        if len(bound) == len(args) + len(kwargs) and bound.keys() >= self._required:
            return bound
        # Signature.bind is several times slower, but explains what is wrong.
        try:
            self._signature.bind(*args, **kwargs)
        except TypeError as error:
            raise InvalidArgument(f"{self._label}: {error}") from None
        if ARGS in kwargs:
            raise self._unexpected(ARGS)
        rest = tuple(args[len(self._positional) :])
        return bound | ({ARGS: rest} if rest else {}) | given

    def _parameter(self, key: str) -> Parameter:
        found = self._parameters.get(key) or (key != ARGS and self._parameters.get(_KWARGS))
        if not found:
            raise self._unexpected(key)
        return found

    def _new_field(self, key: str) -> TaskField:
        parameter = self._parameter(key)
        label = f"{self._label}: argument {parameter.name if key == ARGS else key}"
        try:
            annotation = annotation_of(self._name, self._function, parameter.name, Any)
            if parameter.kind in _VARIADIC:
                annotation = of_variadic(annotation, None if key == ARGS else key)
            field = TaskField(label, annotation, "argument")
        except TypeError as error:
            if key in self._required:
                advice = f"If a decorator supplies the argument, give {key} a default, such as None"
                raise TypeError(f"{error}. {advice}") from error.__cause__
            if key in bound_keywords(self._function):
                raise self._unexpected(key) from error
            hint = "Omit the argument, or give the parameter a type that converts to JSON."
            raise InvalidArgument(str(error), hint=hint) from error
        return field

    def _unexpected(self, key: str) -> InvalidArgument:
        return InvalidArgument(f"{self._label}: got an unexpected keyword argument {key!r}")


def _check_clients(field: Field, encoded: object, clients: Clients, key: str | None = None) -> None:
    """Raise if a client's own `dumps` and `loads` change a result, or the argument `key`."""
    for round_trip in clients.custom_round_trips:
        try:
            loaded: Any = round_trip(encoded if key is None else {key: encoded})
            loaded = loaded if key is None else loaded[key]
        except Exception as error:
            raise InvalidJson(
                f"{field.label}: the client's dumps or loads raised {type(error).__name__}"
            ) from error
        if repr(loaded) != repr(encoded):  # == would ignore a change of a number's class
            try:
                field.require_same(field.decode(encoded), field.decode(loaded))
            except InvalidArgument:
                message = f"{field.label}: the client's dumps or loads changes the value"
                raise InvalidArgument(message) from None


def _result_error(data: object) -> object:
    return data.get(RESULT_ERROR) if isinstance(data, dict) and len(data) == 1 else None
