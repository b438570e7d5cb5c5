"""The form in which the parent process holds payloads, headers and results."""

import json
from contextlib import suppress
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Encoded:
    """A JSON value as text."""

    text: str


def decoded(value: object) -> object:
    """Decode an `Encoded` value if possible. The child process reports any failure."""
    if isinstance(value, Encoded):
        with suppress(ValueError, RecursionError):
            return json.loads(value.text)
    return value
