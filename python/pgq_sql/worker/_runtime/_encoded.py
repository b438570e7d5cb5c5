"""Passes JSON through a process as text, so that payloads and results need not be picklable."""

import json
from contextlib import suppress
from dataclasses import dataclass

from ...client import Client
from ...client._internal import database_of, with_database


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


def passing_json_through(client: Client) -> Client:
    """Return a copy of the client that reads JSON as `Encoded`, and also accepts that type."""
    database = database_of(client)

    def encode(value: object) -> str:
        return value.text if isinstance(value, Encoded) else database.encode(value)

    return with_database(client, database.with_codec(encode, Encoded))
