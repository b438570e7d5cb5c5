"""Converts a value to and from JSON by its annotation, and checks that it arrives unchanged."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from decimal import Decimal
from functools import cached_property, partial
from types import GenericAlias
from typing import Any

from .._db._json import as_stored
from ..errors import InvalidArgument, InvalidJson

try:
    from pydantic import BaseModel, ConfigDict, PydanticUserError, TypeAdapter, ValidationError
    from pydantic_core import PydanticSerializationError, to_json, to_jsonable_python
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(
        "pgq_sql.tasks needs pydantic: pip install 'pgq_sql[standard]'", name=error.name
    ) from error

from . import _ignored, _unset
from ._comparison import Comparison
from ._dumps import dump_alike
from ._equality import contains, without_records
from ._plain import EXACT_FLOAT, NotPlain, copier

CONFIG = ConfigDict(ser_json_bytes="base64", val_json_bytes="base64")

_UNSET_KEY = to_json(_unset.KEY)
_LONG_NUMBER = re.compile(rb"[\[:,]-?(?:[\d.]{15}|[\d.]+e|Infinity|NaN)")
"""Matches each number of compact JSON for which `_may_be_rounded` is true, and some other text."""
_CHANGED = "conversion to JSON and back changes the value"
_CHANGED_BY_CLIENT = "the client's dumps or loads changes the value"
_ALIAS_HINT = "If a field has only a serialization_alias or a validation_alias, use alias= instead."
_HINT = (
    "Annotate it with its exact type, and give the classes of a union a Literal field that"
    f" distinguishes them. Secret types cannot be stored. {_ALIAS_HINT}"
)


class Field:
    """Converts one value. Errors omit the value, which may be confidential."""

    def __init__(self, label: str, annotation: object, *, tuples_as_lists: bool = False) -> None:
        self.label = label
        self._comparison = partial(Comparison, tuples_as_lists=tuples_as_lists)
        self._copy_plain = copier(annotation)
        # pydantic rejects a configuration for a model, but accepts one for a list of models.
        container: Any = GenericAlias(list, (annotation,))
        try:
            self._adapter: TypeAdapter[list[Any]] = TypeAdapter(container, config=CONFIG)
            self._adapter.rebuild()
        except (PydanticUserError, NameError) as error:
            raise TypeError(f"{label}: pydantic cannot convert {annotation}") from error

    def encode(self, value: object) -> object:
        """Return the JSON value, after checking that `decode` restores the original from it."""
        if self._copy_plain:
            try:
                return self._copy_plain(value)
            except NotPlain:
                pass
        return self._convert(value, self.validate(value))

    def validate(self, value: object) -> object:
        """Return the value as its annotation reads it, such as 1.0 for the `float` 1."""
        try:
            return self._adapter.validate_python([value], strict=True)[0]
        except ValueError as error:
            raise self._rejection(error) from None

    def encode_valid(self, value: object, valid: object) -> object:
        """Like `encode`, for a value for which `validate` has returned `valid`."""
        if self._copy_plain:
            with suppress(NotPlain):
                return self._copy_plain(value)
        return self._convert(value, valid)

    def _convert(self, value: object, valid: object) -> object:
        if valid is not value and _loses_digits(value, valid):
            raise InvalidArgument(f"{self.label}: a float cannot hold all digits of the integer")
        first: Exception | None = None
        try:
            for omit in _unset.Omit:
                try:
                    encoded = self._recorded(value, omit)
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
            if isinstance(first, PydanticSerializationError):  # its message has no path
                with suppress(RecursionError):  # the value may contain itself
                    if problem := _unconvertible(value, self.label):
                        raise InvalidArgument(problem) from first.__cause__
            if type(first) is InvalidArgument and not first.hint:  # `decode` has rejected the dump
                raise InvalidArgument(str(first), hint=_ALIAS_HINT) from first.__cause__
            raise self._rejection(first) from first.__cause__
        finally:
            del first  # its traceback refers to this frame

    def encode_changed(self, value: object, error: InvalidArgument) -> object:
        """Return the JSON value for a value that `encode` has rejected with `error`.

        Raises that error again unless the value arrives with the same dump.
        """
        with suppress(Exception):  # the application's validators may raise anything
            valid = self.validate(value)
            if self._arrives_alike(valid, complete := self._dump(value)):
                recorded = (self._recorded(value, omit) for omit in _unset.Omit)
                return next((one for one in recorded if self._arrives_alike(valid, one)), complete)
        try:
            raise error
        finally:
            del error  # its traceback refers to this frame

    def summary(self, error: InvalidArgument) -> str:
        """Return the message of an error without its path, whose keys are part of the value."""
        reason = str(error).rpartition(": ")[2]
        # The message of an application's validator may contain the value.
        is_ours = error.hint == _HINT or reason == _CHANGED_BY_CLIENT
        return f"{self.label}: {reason if is_ours else _CHANGED}"

    def completed(self, data: object) -> object:
        """Return a JSON value with all fields of its models, and no lists of unset fields."""
        found = self._with_models(data)
        return without_records(data) if found is None else found[1]

    def same(self, left: object, right: object) -> bool:
        """Return whether two JSON values are equal, or stand for equal models."""
        if without_records(left) == without_records(right):
            return True
        if (one := self._with_models(left)) and (other := self._with_models(right)):
            with suppress(Exception):  # an array's == has no truth value
                # Equal sets may have different orders, and equal dumps different private values.
                return bool(one[1] == other[1] or one[0] == other[0])
        return False

    def decode(self, value: object) -> Any:
        """Return the Python value for a JSON value."""
        if self._copy_plain:
            try:
                return self._copy_plain(value)
            except NotPlain:
                pass
        try:
            text = to_json([value])
            decoded = self._validate_stored(value, text)
        except ValueError as error:
            raise self._rejection(error) from None
        if _UNSET_KEY in text:
            _unset.restore(decoded, value)
        if _LONG_NUMBER.search(text) and _has_rounded_decimal(value, decoded):
            raise InvalidArgument(f"{self.label}: send a Decimal of over 15 digits as a string")
        return decoded

    @property
    def may_ignore_fields(self) -> bool:
        """Whether `ignored_fields` can find any."""
        return self._find_ignored is not None

    def ignored_fields(self, data: object) -> _ignored.Paths:
        """Return the paths of the fields that `decode` ignores in a JSON value."""
        try:
            paths = self._find_ignored([data]) if self._find_ignored else None
        except RecursionError:  # pydantic needs no Python frames for a deeply nested value
            return {}
        # Each path begins with the index in the adapter's list.
        return {path.removeprefix(".*"): is_set for path, is_set in paths.items()} if paths else {}

    def check_loaded(self, encoded: object, loaded: object) -> None:
        """Raise unless what a client's own `dumps` and `loads` made of a JSON value is as good."""
        if Comparison(None).difference(encoded, loaded):
            try:
                self._require_same(self.decode(encoded), self.decode(loaded))
            except InvalidArgument:
                raise InvalidArgument(f"{self.label}: {_CHANGED_BY_CLIENT}") from None

    @cached_property
    def _find_ignored(self) -> _ignored.Finder | None:
        return _ignored.finder(self._adapter.core_schema)

    def _validate_stored(self, value: object, text: bytes) -> Any:
        """Validate a JSON value, given also as the text of the adapter's list."""
        try:
            return self._adapter.validate_json(text)[0]
        except ValidationError as error:
            if not _unset.is_forbidden(error):
                raise
        # A model has gained extra="forbid" since the value was stored.
        return self._adapter.validate_json(to_json([without_records(value)]))[0]

    def _dump(self, value: object) -> object:
        return self._adapter.dump_python(
            [value], mode="json", by_alias=True, round_trip=True, warnings=False
        )[0]

    def _recorded(self, value: object, omit: _unset.Omit) -> object:
        """Return the JSON value, with a record of the fields that are not set."""
        encoded = self._dump(value)
        if isinstance(encoded, dict | list):
            _unset.record(value, encoded, omit)
        return encoded

    def _arrives_alike(self, valid: object, encoded: object) -> bool:
        with suppress(Exception):
            arrived = self._adapter.validate_json(to_json([encoded]))[0]
            _unset.restore(arrived, encoded)
            return dump_alike(self._adapter, valid, arrived)
        return False

    def _with_models(self, data: object) -> tuple[object, object] | None:
        """Return the decoded value and its dump, if it holds models and has lost none of `data`."""
        with suppress(Exception):
            value = self.decode(data)
            if _unset.holds_model(value, data):
                complete = self._dump(value)
                return (value, complete) if contains(complete, without_records(data)) else None
        return None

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


def _unconvertible(value: object, path: str) -> str | None:
    """Describe the first part of a value that pydantic cannot convert, if there is one."""
    with suppress(Exception):  # the application's serializers may raise anything
        to_jsonable_python(value, bytes_mode="base64")
        return None
    parts = []
    if isinstance(value, dict | BaseModel):
        members = value if isinstance(value, dict) else vars(value)
        parts = [(one, f"{path}.{key}") for key, one in members.items()]
    elif isinstance(value, list | tuple):
        parts = [(one, f"{path}[{index}]") for index, one in enumerate(value)]
    for part, place in parts:
        if problem := _unconvertible(part, place):
            return problem
    return f"{path}: {type(value).__name__} cannot be converted to JSON"


def _loses_digits(value: object, valid: object) -> bool:
    """Return whether validation has rounded an integer to a float."""
    with suppress(Exception):  # an array's == has no truth value
        if value == valid:
            return False
    floats = {one for one in _parts(valid) if isinstance(one, float) and abs(one) >= EXACT_FLOAT}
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
