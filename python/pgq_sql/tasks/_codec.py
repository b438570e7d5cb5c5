"""Converts a function's arguments and result to and from JSON, by their annotations.

Encoding decodes the value again, in the form in which jsonb returns it. A value that arrives
changed causes a warning if its dump stays the same, and an error otherwise.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from types import NoneType
from typing import Any

from .._db._json import Unstorable
from .._text._warnings import Location, warn
from .._values._field import Field
from ..errors import InvalidArgument, InvalidJson, ValueChangedWarning
from ._clients import Clients
from ._definition import annotations_of, bound_keywords, location_of, signature


class Codec:
    """Converts the calls of one function. `hint_for` may say how to replace a rejected argument."""

    def __init__(
        self,
        name: str,
        function: Callable[..., object],
        hint_for: Callable[[object], str | None] = lambda _: None,
    ) -> None:
        self._hint_for = hint_for
        self._location = location_of(function)
        self._label = label = f"task {name}"
        declared, hints = signature(function), annotations_of(name, function)
        self._fields: dict[str, Field] = {}
        for key in declared.parameters:
            try:
                self._fields[key] = Field(f"{label}: argument {key}", hints.get(key, Any))
            except TypeError:
                # A call may override a partial's keyword, unless that is a resource.
                if key not in bound_keywords(function):
                    raise
        parameters = [declared.parameters[key] for key in self._fields]
        self._signature = declared.replace(parameters=parameters)
        self._positional = [one.name for one in parameters if one.kind is not one.KEYWORD_ONLY]
        self._required = {one.name for one in parameters if one.default is one.empty}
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
            field = self._fields[key]
            try:
                payload[key] = encoded = field.encode(one)
                if clients.custom_round_trips:
                    _check_clients(field, encoded, clients, key)
            except InvalidArgument as error:
                try:
                    payload[key] = _encode_changed(field, one, error, clients)
                except InvalidArgument as final:
                    if hint := self._hint_for(one):
                        raise type(final)(str(final), hint=hint) from final.__cause__
                    raise
        return payload

    def encode_result(self, value: object, clients: Clients) -> object:
        """Return the JSON value for a result, or `Unstorable` if it must not be stored.

        Raises InvalidArgument if the value does not match the return annotation.
        """
        if (field := self.result) is None:
            return value
        if value is None and not self.returns_value:
            return None
        valid = field.validate(value)
        try:
            encoded = field.encode_valid(value, valid)
            _check_clients(field, encoded, clients)
        except InvalidArgument as error:
            try:
                return _encode_changed(field, value, error, clients, self._location)
            except InvalidArgument as final:  # also the warning, if a filter raises it
                return Unstorable(str(final))
        return encoded

    def decode(self, payload: object) -> dict[str, object]:
        """Return the keyword arguments that a payload holds."""
        if not isinstance(payload, Mapping):
            raise InvalidArgument(f"{self._label}: the payload must be a JSON object")
        return {key: self._fields[key].decode(one) for key, one in self._bind((), payload).items()}

    def completed(self, payload: Mapping[str, object]) -> dict[str, object]:
        """Return a payload with all fields of its models, whether or not they were set."""
        return {
            key: self._fields[key].completed(one) if key in self._fields else one
            for key, one in payload.items()
        }

    def same_call(self, payload: Mapping[str, object], other: object) -> bool:
        """Return whether two payloads have equal arguments."""
        return (
            isinstance(other, Mapping)
            and payload.keys() == other.keys() <= self._fields.keys()
            and all(self._fields[key].same(one, other[key]) for key, one in payload.items())
        )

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
        field.check_loaded(encoded, loaded)


def _encode_changed(
    field: Field,
    value: object,
    error: InvalidArgument,
    clients: Clients,
    location: Location | None = None,
) -> object:
    """Return the JSON value and warn of the change that `error` describes, or else raise it."""
    encoded = field.encode_changed(value, error)
    if not clients.can_store({"value": encoded}):
        raise error
    try:
        warn(ValueChangedWarning(field.summary(error)), location)
    except ValueChangedWarning:
        # A filter has turned the warning into an error, which can show the path of the change.
        raise ValueChangedWarning(str(error), hint=error.hint) from error.__cause__
    return encoded
