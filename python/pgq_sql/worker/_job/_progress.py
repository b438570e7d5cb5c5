"""Checks the progress that a handler reports, and converts it to and from JSON text."""

from __future__ import annotations

import json
from typing import Any, TypeVar

from ..._db import _json
from ...client import AsyncClient, Client
from ...client._internal import database_of, with_database
from ...errors import PayloadTooLarge
from ._held_job import ACK_COMMITTED, RELEASED, HeldJob

GET_PROGRESS_RELEASE = "0003"
MAX_BYTES = 65536
"""The limit of `heartbeat`, which applies to the text that the server prints."""

C = TypeVar("C", Client, AsyncClient)


def send_progress(job: HeldJob, client: Client | AsyncClient, value: object) -> bool:
    """Pass the value to the worker, and return whether the handler still holds the job."""
    text = _encode(client, value)
    if job.lost or job._transaction.ack is ACK_COMMITTED or job._progress is None:
        return False
    if job._transaction.release is RELEASED:
        return False
    job._transaction.progress = text
    job._progress.report(job, text)
    return True


def _encode(client: Client | AsyncClient, value: object) -> str:
    """Return the value as JSON text, or raise the error that the server would."""
    text = database_of(client).encode(value)
    plain = json.loads(text)
    if database_of(client).dumps is not None:
        _json.dumps(plain)  # an application's encoder may write NUL or NaN
    if (size := len(json.dumps(plain, ensure_ascii=False).encode())) > MAX_BYTES:
        raise PayloadTooLarge(f"progress has {size} bytes as JSON text; the limit is {MAX_BYTES}")
    return text


def decode_progress(client: Client | AsyncClient, text: str) -> Any:
    """Return the value as a read from the database would."""
    return (database_of(client).loads or json.loads)(text)


def sending_text(client: C) -> C:
    """Return a copy of the client whose JSON arguments are already encoded."""
    return with_database(client, database_of(client).with_codec(str, str))
