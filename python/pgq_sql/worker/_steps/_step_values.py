"""Converts the values of steps and signals, so that a replay returns what the first run did."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from functools import lru_cache
from types import NoneType
from typing import Any

from ..._db import _json
from ..._db._payload_with_defaults import PayloadWithDefaults
from ...errors import InvalidArgument, InvalidJson

_SCALARS = (str, int, float, bool, NoneType)
_HINT = "Return a JSON value, or pass type= to store any type that pydantic can convert."


class StepValue:
    """The conversion of one value. Errors start with `label` and omit the value."""

    def __init__(self, label: str, annotation: object, loads: _json.Loads | None = None) -> None:
        self._label, self._loads = label, loads or _json.loads
        self._field = None
        if annotation is not None:
            build = _cached_field if isinstance(annotation, Hashable) else _field
            try:
                self._field = build(annotation)
            except TypeError as error:
                raise TypeError(f"{label}: pydantic cannot convert {annotation}") from error

    def encode(self, value: object) -> str:
        """Return the JSON text, or raise InvalidArgument if `decode` would change the value."""
        if self._field is not None:
            with self._labelled():
                return _json.dumps(self._field.encode(value))
        try:
            text = _json.dumps(value)
            _require_exact_types(value, "$")
        except InvalidJson as error:
            raise InvalidJson(f"{self._label}: {error}", hint=_HINT) from None
        return text

    def decode(self, text: str) -> Any:
        """Return the value for the JSON text that the database has stored."""
        if self._field is None:
            return self._loads(text)
        with self._labelled():
            return self._field.decode(_json.loads(text))

    @contextmanager
    def _labelled(self) -> Iterator[None]:
        try:
            yield
        except InvalidArgument as error:
            raise type(error)(f"{self._label}: {error}", hint=error.hint) from None


def _field(annotation: object) -> Any:
    # Only a handler that passes type= needs pydantic.
    from ..._values._field import Field

    return Field("$", annotation, "step")


_cached_field = lru_cache(maxsize=256)(_field)


def _require_exact_types(value: object, path: str) -> None:
    """Reject a subclass of a JSON type, such as an enum, which would arrive as its base class."""
    # The loops skip valid scalars, because formatting their paths would take most of the time.
    if type(value) is list:
        for index, item in enumerate(value):
            if type(item) not in _SCALARS:
                _require_exact_types(item, f"{path}[{index}]")
    elif type(value) is dict or type(value) is PayloadWithDefaults:
        for key, item in value.items():
            if type(key) not in _SCALARS or type(item) not in _SCALARS:
                _require_exact_types(key, f"{path}: a key")
                _require_exact_types(item, f"{path}.{key}")
    elif type(value) not in _SCALARS:
        raise InvalidJson(f"{path}: {type(value).__name__} is not JSON")
