"""Converts a function's arguments and result to and from JSON, by their annotations.

Encoding decodes the value again, in the form in which jsonb returns it. So a worker accepts every
payload that a producer with the same annotations has accepted.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import fields, is_dataclass
from decimal import Decimal
from functools import partial
from types import GenericAlias, NoneType
from typing import Any

from .._db._json import Unstorable, as_stored
from ..errors import InvalidArgument, InvalidJson
from ._clients import Clients
from ._definition import annotations_of, signature

try:
    from pydantic import BaseModel, ConfigDict, PydanticUserError, TypeAdapter, ValidationError
    from pydantic_core import to_json
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(
        "pgq_sql.tasks needs pydantic: pip install 'pgq_sql[tasks]'", name=error.name
    ) from error

from . import _unset
from ._comparison import Comparison

CONFIG = ConfigDict(ser_json_bytes="base64", val_json_bytes="base64")

_UNSET_KEY = to_json(_unset.KEY)
_EXACT_FLOAT = 2**53
_HINT = (
    "Annotate it with its exact type, and give the classes of a union a Literal field that"
    " distinguishes them. Secret types cannot be stored."
)


class Field:
    """Converts one argument or result. Errors omit the value, which may be confidential."""

    def __init__(self, label: str, annotation: object, *, tuples_as_lists: bool = False) -> None:
        self.label = label
        self._comparison = partial(Comparison, tuples_as_lists=tuples_as_lists)
        self._annotation = annotation
        # pydantic rejects a configuration for a model, but accepts one for a list of models.
        container: Any = GenericAlias(list, (annotation,))
        try:
            self._adapter: TypeAdapter[list[Any]] = TypeAdapter(container, config=CONFIG)
            self._adapter.rebuild()
        except (PydanticUserError, NameError) as error:
            raise TypeError(f"{label}: pydantic cannot convert {annotation}") from error

    def encode(self, value: object) -> object:
        """Return the JSON value, after checking that `decode` restores the original from it."""
        if type(value) is self._annotation and _is_plain(value):
            return value
        return self.encode_valid(value, self.validate(value))

    def validate(self, value: object) -> object:
        """Return the value as its annotation reads it, such as 1.0 for the `float` 1."""
        try:
            return self._adapter.validate_python([value], strict=True)[0]
        except ValueError as error:
            raise self._rejection(error) from None

    def encode_valid(self, value: object, valid: object) -> object:
        """Like `encode`, for a value for which `validate` has returned `valid`."""
        if valid is not value and _loses_digits(value, valid):
            raise InvalidArgument(f"{self.label}: a float cannot hold all digits of the integer")
        first: Exception | None = None
        for omit in _unset.Omit:
            try:
                (encoded,) = self._adapter.dump_python(
                    [value], mode="json", by_alias=True, round_trip=True, warnings=False
                )
                if isinstance(encoded, dict | list):
                    _unset.record(value, encoded, omit)
                self._require_same(valid, self.decode(as_stored(encoded)))
            except Exception as error:  # the application's validators may raise anything
                first = first or error
            else:
                return encoded
        assert first is not None
        # Validation turns a dict into a model, whose generated defaults then differ each time.
        found = Comparison(None).difference(value, valid) or ""
        path, is_dict, model = found.partition(": dict would arrive as ")
        if is_dict:
            raise InvalidArgument(f"{self.label}{path}: expected {model}, got dict")
        raise self._rejection(first) from first.__cause__

    def decode(self, value: object) -> Any:
        """Return the Python value for a JSON value."""
        try:
            text = to_json([value])
            decoded = self._adapter.validate_json(text)[0]
        except ValueError as error:
            raise self._rejection(error) from None
        if _UNSET_KEY in text:
            _unset.restore(decoded, value)
        if _has_rounded_decimal(value, decoded):
            raise InvalidArgument(f"{self.label}: send a Decimal of over 15 digits as a string")
        return decoded

    def check_loaded(self, encoded: object, loaded: object) -> None:
        """Raise unless what a client's own `dumps` and `loads` made of a JSON value is as good."""
        if Comparison(None).difference(encoded, loaded):
            try:
                self._require_same(self.decode(encoded), self.decode(loaded))
            except InvalidArgument:
                raise InvalidArgument(
                    f"{self.label}: the client's dumps or loads changes the value"
                ) from None

    def _require_same(self, sent: object, arrived: object) -> None:
        comparison = self._comparison(self._adapter.core_schema)
        found = comparison.difference(sent, arrived)
        if not found and comparison.incomplete:
            # The serializers of the annotation may turn such objects into comparable ones.
            comparison = self._comparison(self._adapter.core_schema)
            dump = self._adapter.dump_python
            dumps = [dump([one], round_trip=True, warnings=False)[0] for one in (sent, arrived)]
            found = comparison.difference(*dumps)
            if comparison.incomplete:
                found = ": the value cannot be compared with its copy, because it has no __eq__"
        if found:
            raise InvalidArgument(self.label + found, hint=_HINT)

    def _rejection(self, error: Exception) -> InvalidArgument:
        if isinstance(error, InvalidJson):
            return InvalidJson(self.label + str(error).removeprefix("$"))
        if isinstance(error, InvalidArgument):
            return error
        if isinstance(error, ValidationError):
            first = error.errors()[0]
            path = "".join(f".{part}" for part in first["loc"][1:])
            return InvalidArgument(f"{self.label}{path}: {first['msg']}")
        return InvalidArgument(
            f"{self.label}: cannot be converted to JSON and back ({type(error).__name__})"
        )


class Codec:
    """Converts the calls of one function. `hint_for` may say how to replace a rejected argument."""

    def __init__(
        self,
        name: str,
        function: Callable[..., object],
        hint_for: Callable[[object], str | None] = lambda _: None,
    ) -> None:
        self._hint_for = hint_for
        self._label = label = f"task {name}"
        self._signature = signature(function)
        hints = annotations_of(name, function)
        self._fields = {
            key: Field(f"{label}: argument {key}", hints.get(key, Any))
            for key in self._signature.parameters
        }
        self.result: Field | None = None
        if "return" in hints:
            # Rejecting a result loses it, whereas a list loses none of a tuple's items.
            self.result = Field(f"{label}: result", hints["return"], tuples_as_lists=True)
        self.returns_value = hints.get("return") is not NoneType

    def encode(
        self, args: Sequence[object], kwargs: Mapping[str, object], clients: Clients
    ) -> dict[str, object]:
        """Return the payload of a call that one of `clients` will enqueue."""
        payload = {}
        for key, one in self._bind(args, kwargs).items():
            try:
                payload[key] = self._fields[key].encode(one)
            except InvalidArgument as error:
                if hint := self._hint_for(one):
                    raise type(error)(str(error), hint=hint) from error.__cause__
                raise
        for round_trip in clients.custom_round_trips:
            for key, one in payload.items():
                field = self._fields[key]
                try:
                    loaded: Any = round_trip({key: one})
                    loaded = loaded[key]
                except Exception as error:
                    raise _refused_by_client(field, error) from error
                field.check_loaded(one, loaded)
        return payload

    def encode_result(self, value: object, clients: Clients) -> object:
        """Return the JSON value for a result, or `Unstorable` if the result would arrive changed.

        Raises InvalidArgument if the value does not match the return annotation.
        """
        if (field := self.result) is None:
            return value
        if value is None and not self.returns_value:
            return None
        valid = field.validate(value)
        try:
            encoded = field.encode_valid(value, valid)
            for round_trip in clients.custom_round_trips:
                try:
                    loaded = round_trip(encoded)
                except Exception as error:
                    raise _refused_by_client(field, error) from error
                field.check_loaded(encoded, loaded)
        except InvalidArgument as error:
            return Unstorable(str(error))
        return encoded

    def decode(self, payload: object) -> dict[str, object]:
        """Return the keyword arguments that a payload holds."""
        if not isinstance(payload, Mapping):
            raise InvalidArgument(f"{self._label}: the payload must be a JSON object")
        return {key: self._fields[key].decode(one) for key, one in self._bind((), payload).items()}

    def _bind(self, args: Sequence[object], kwargs: Mapping[str, object]) -> Mapping[str, object]:
        try:
            return self._signature.bind(*args, **kwargs).arguments
        except TypeError as error:
            raise InvalidArgument(f"{self._label}: {error}") from None


def _refused_by_client(field: Field, error: Exception) -> InvalidJson:
    return InvalidJson(f"{field.label}: the client's dumps or loads raised {type(error).__name__}")


def _is_plain(value: object) -> bool:
    """Return whether a value is its own JSON value and needs no check."""
    if type(value) is str:
        return value.isascii() and "\0" not in value
    return type(value) in (int, bool) and -_EXACT_FLOAT < value < _EXACT_FLOAT  # type: ignore[operator]


def _loses_digits(value: object, valid: object) -> bool:
    """Return whether validation has rounded an integer to a float."""
    with suppress(Exception):  # an array's == has no truth value
        if value == valid:
            return False
    floats = {one for one in _parts(valid) if isinstance(one, float) and abs(one) >= _EXACT_FLOAT}
    large = (one for one in _parts(value) if isinstance(one, int) and one.bit_length() < 1024)
    return bool(floats) and any(float(one) in floats and float(one) != one for one in large)


def _has_rounded_decimal(data: object, decoded: object) -> bool:
    """Return whether a Decimal was read from a JSON number that a float may have rounded."""
    if not (numbers := [one for one in _parts(data) if _may_be_rounded(one)]):
        return False
    parts = list(_parts(decoded))
    converted = Counter(numbers) - Counter(one for one in parts if isinstance(one, float))
    rounded = {Decimal(repr(one)) for one in converted}
    return any(isinstance(one, Decimal) and one in rounded for one in parts)


def _may_be_rounded(value: object) -> bool:
    """Return whether a JSON number had more digits than the float that it was parsed into holds."""
    return isinstance(value, float) and (abs(value) >= 1e14 or float(f"{value:.15g}") != value)


def _parts(value: object) -> Iterator[object]:
    """Yield a value and everything that it contains."""
    yield value
    if isinstance(value, str | int | float | None):
        return
    if isinstance(value, Mapping):
        value = list(value.values())
    elif isinstance(value, BaseModel):
        value = list(value.__dict__.values())
    elif is_dataclass(value):
        value = [getattr(value, one.name) for one in fields(value) if one.init]
    if isinstance(value, list | tuple | set | frozenset):
        for item in value:
            yield from _parts(item)
