"""Converts a value to and from JSON by its annotation, and checks that it arrives unchanged."""

from __future__ import annotations

import re
from contextlib import suppress
from decimal import Decimal
from types import GenericAlias
from typing import Any, Literal

from .._db._json import as_stored
from ..errors import InvalidArgument, InvalidJson

try:
    from pydantic import BaseModel, ConfigDict, PydanticUserError, TypeAdapter, ValidationError
    from pydantic_core import PydanticSerializationError, to_json
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(
        "pgq_sql.tasks needs pydantic: pip install 'pgq_sql[standard]'", name=error.name
    ) from error

from . import _unset
from ._aliases import aliases_of
from ._comparison import difference
from ._pairs import pairs
from ._plain import NotPlain, copier
from ._unknown import unknown_key

Use = Literal["argument", "result", "step"]
CONFIG = ConfigDict(ser_json_bytes="base64", val_json_bytes="base64")

_LONG_NUMBER = re.compile(rb"[\[:,]-?(?:[\d.]{15}|[\d.]+e|Infinity|NaN)")
"""Matches each number of compact JSON for which `_may_be_rounded` is true, and some other text."""
_FORMS = ((False, True), (True, True), (True, False))
"""Whether to omit unset fields, and whether to list them.

All fields are stored if possible, because defaults may differ in the worker. The other forms serve
unions and validators whose outcome depends on the keys that are present.
"""
_ALIAS_HINT = "If a field has only a serialization_alias or a validation_alias, use alias= instead."
_HINT = (
    "Annotate it with its exact type, and give the classes of a union a Literal field that"
    " distinguishes them. Secret types cannot be stored. Pass what a model does not store as"
    f" another argument. {_ALIAS_HINT}"
)


class Field:
    """Converts one value. Errors omit the value, which may be confidential."""

    def __init__(self, label: str, annotation: object, use: Use) -> None:
        self.label, self._use = label, use
        self._copy_plain = copier(annotation)
        # pydantic rejects a configuration for a model, but accepts one for a list of models.
        container: Any = GenericAlias(list, (annotation,))
        try:
            self._adapter: TypeAdapter[list[Any]] = TypeAdapter(container, config=CONFIG)
            self._adapter.rebuild()
        except (PydanticUserError, NameError) as error:
            raise TypeError(f"{label}: pydantic cannot convert {annotation}") from error
        self._aliases = aliases_of(self._adapter)

    def encode(self, value: object) -> object:
        """Return the JSON value, after checking that `decode` restores the original from it."""
        if self._copy_plain:
            try:
                return self._copy_plain(value)
            except NotPlain:
                pass
        try:
            valid = self._adapter.validate_python([value], strict=True)[0]
        except ValueError as error:
            raise self._rejection(error) from None
        parts = () if valid is value else pairs(valid, value)
        converted = [(a, b) for a, b, *_ in parts if a is not b]
        if any(type(a) is float and type(b) is int and float(b) != b for a, b in converted):
            raise InvalidArgument(f"{self.label}: a float cannot hold all digits of the integer")
        dicts = ((a, b) for a, b in converted if type(a) is dict and isinstance(b, dict))
        if self._use == "argument" and (lost := {k for a, b in dicts for k in b if k not in a}):
            try:  # unlike a TypedDict, a validator or another type of a union may want the key
                valid = self._adapter.validate_python([value], strict=True, extra="forbid")[0]
            except ValidationError as error:
                if keys := [key for one in error.errors() if (key := one["loc"][-1]) in lost]:
                    raise InvalidArgument(f"{self.label}: unknown field {keys[0]!r}") from None
        try:
            return self._encode_as(_FORMS[0], value, valid)
        except Exception as error:  # the application's validators may raise anything
            for form in _FORMS[1:]:
                with suppress(Exception):
                    return self._encode_as(form, value, valid)
            # Validation turns a dict into a model, whose generated defaults then differ each time.
            for model, given in converted:
                if isinstance(model, BaseModel) and isinstance(given, dict):
                    message = f"{self.label}: expected {type(model).__name__}, got dict"
                    raise InvalidArgument(message) from None
            if type(error) is InvalidArgument and not error.hint:  # `decode` has rejected the dump
                raise InvalidArgument(str(error), hint=_ALIAS_HINT) from error.__cause__
            raise self._rejection(error) from error.__cause__

    def decode(self, data: object, *, whole: bool = False) -> Any:
        """Return the Python value for a JSON value. With `whole`, no set field may be ignored."""
        if self._copy_plain:
            try:
                return self._copy_plain(data)
            except NotPlain:
                pass
        try:
            text = to_json([data])
            value = self._validate_stored(data, text)
        except ValueError as error:
            raise self._rejection(error) from None
        if _unset.KEY.encode() in text:
            _unset.restore(value, data, self._aliases)
        if _LONG_NUMBER.search(text) and any(
            isinstance(p.value, Decimal) and _may_be_rounded(p.data)
            for p in pairs(value, data, aliases=self._aliases)
        ):
            raise InvalidArgument(f"{self.label}: send a Decimal of over 15 digits as a string")
        if whole and b"{" in text:
            dump = None
            with suppress(PydanticSerializationError):  # a task may only read such values
                dump = self.dump(value)
            if (key := unknown_key(self._adapter, self._aliases, value, data, dump)) is not None:
                raise InvalidArgument(f"{self.label}: unknown field {key!r}")
        return value

    def dump(self, value: object) -> object:
        """Return the JSON value with all fields of its models, without any check.

        An object that pydantic cannot convert becomes null, so that the comparison finds its path.
        """
        options: Any = {"mode": "json", "by_alias": True, "round_trip": True, "warnings": False}
        return self._adapter.dump_python([value], fallback=lambda _: None, **options)[0]

    def require_same(self, sent: object, arrived: object) -> None:
        """Raise InvalidArgument if a value has not arrived as it was sent."""
        opaque: list[object] = []
        found = difference(sent, arrived, opaque, lax=self._use == "result")
        if opaque and not found:
            # The serializers of the annotation may turn such objects into comparable ones.
            dump, opaque = self._adapter.dump_python, []
            left, right = (dump([v], round_trip=True, warnings=False)[0] for v in (sent, arrived))
            found = difference(left, right, opaque)
            if opaque:
                found = ": the value cannot be compared with its copy, because it has no __eq__"
        if found:
            raise InvalidArgument(self.label + found, hint=_HINT)

    def _encode_as(self, form: tuple[bool, bool], value: object, valid: object) -> object:
        encoded = self.dump(value)
        defaults = self._use == "argument" and form == _FORMS[0]  # for `decode(whole=True)`
        _unset.record(value, encoded, omit=form[0], may_list=form[1], defaults=defaults)
        self.require_same(valid, self.decode(as_stored(encoded)))
        return encoded

    def _validate_stored(self, data: object, text: bytes) -> Any:
        """Validate a JSON value, given also as the text of the adapter's list."""
        try:
            return self._adapter.validate_json(text)[0]
        except ValidationError as error:
            if all(one["loc"][-1:] != (_unset.KEY,) for one in error.errors()):
                raise
        # A model has gained extra="forbid" since the value was stored.
        return self._adapter.validate_json(to_json([_unset.without_lists(data)]))[0]

    def _rejection(self, error: Exception) -> InvalidArgument:
        if isinstance(error, InvalidJson):
            return InvalidJson(self.label + str(error).removeprefix("$"))
        if isinstance(error, InvalidArgument):  # a copy has no reference cycle with its traceback
            return type(error)(str(error), hint=error.hint)
        if isinstance(error, ValidationError):
            first = error.errors()[0]
            path = "".join(f".{part}" for part in first["loc"][1:])
            return InvalidArgument(f"{self.label}{path}: {first['msg']}")
        return InvalidArgument(
            f"{self.label}: cannot be converted to JSON and back ({type(error).__name__})"
        )


def _may_be_rounded(value: object) -> bool:
    """Return whether a JSON number had more digits than the float that it was parsed into holds."""
    return isinstance(value, float) and (abs(value) >= 1e14 or float(f"{value:.15g}") != value)
