"""Converts a function's arguments and result to and from JSON, by their annotations.

Encoding decodes the value again, in the form in which jsonb returns it. So a worker accepts every
payload that a producer with the same annotations has accepted.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from types import NoneType
from typing import Any

from .._db._json import Unstorable
from .._values._field import Field
from ..errors import InvalidArgument, InvalidJson
from ._clients import Clients
from ._definition import annotations_of, signature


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
        parameters = self._signature.parameters.values()
        self._positional = [one.name for one in parameters if one.kind is not one.KEYWORD_ONLY]
        self._required = {one.name for one in parameters if one.default is one.empty}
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
        """Return the given arguments by name, in the order of the parameters."""
        given = {**dict(zip(self._positional, args, strict=False)), **kwargs}
        bound = {key: given[key] for key in self._fields if key in given}
        if len(bound) == len(args) + len(kwargs) and bound.keys() >= self._required:
            return bound
        # Signature.bind is several times slower, but explains what is wrong.
        try:
            return self._signature.bind(*args, **kwargs).arguments
        except TypeError as error:
            raise InvalidArgument(f"{self._label}: {error}") from None


def _refused_by_client(field: Field, error: Exception) -> InvalidJson:
    return InvalidJson(f"{field.label}: the client's dumps or loads raised {type(error).__name__}")
