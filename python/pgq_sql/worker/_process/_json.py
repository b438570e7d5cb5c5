"""Passes JSON through the parent as text, so that payloads and results need not be picklable."""

from __future__ import annotations

import json
import logging

from ...client import AsyncClient, Client
from ...client._internal import database_of, with_database
from ...models import Unreadable
from .._handlers._settlements import Settlement
from .._runtime._encoded import Encoded
from .._runtime._log import log_job


def passing_json_through(client: Client) -> Client:
    """Return a copy of the client that reads JSON as `Encoded`, and also accepts that type."""
    database = database_of(client)

    def encode(value: object) -> str:
        return value.text if isinstance(value, Encoded) else database.encode(value)

    return with_database(client, database.with_codec(encode, Encoded))


def decode(client: Client | AsyncClient, value: object) -> object:
    """Decode a column of a claimed job if it is JSON."""
    if not isinstance(value, Encoded):
        return value
    try:
        return (database_of(client).loads or json.loads)(value.text)
    except Exception as error:
        return Unreadable(value.text, error)


def encode_result(client: Client | AsyncClient, settlement: Settlement) -> Encoded | None:
    """Encode the settlement's result, or drop it if the client cannot."""
    if settlement.result is None:
        return None
    try:
        return Encoded(database_of(client).encode(settlement.result))
    except Exception:
        log_job(logging.WARNING, settlement.job, "result dropped: not JSON serializable")
        return None
