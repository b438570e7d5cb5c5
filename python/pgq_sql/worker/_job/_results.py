"""Encodes a handler's result.

A result that cannot be stored is dropped and its job is still acked, because the handler's work is
done and a retry would repeat it.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import psycopg

from ..._db._diagnostics import can_store
from ..._db._json import Unstorable, as_stored, within_limit
from ..._db._records import ENCODING_QUERY, server_encoding
from ..._db._statements import JsonText
from ...client._internal import database_of
from ...errors import InvalidArgument, InvalidJson, PayloadTooLarge
from .._runtime._log import log_job
from ._held_job import HeldJob, context_of
from ._sync_and_async import resolved

ACKED_WITHOUT_RESULT = "acked without result"
"""The outcome of `settle_and_claim` for a result that is too large."""

_LACKS_CHARACTER = "database encoding {} lacks one of its characters"
_CONVERT_TEXT = "select n from pg_catalog.length(%(text)s::text) n"


async def encode_given(
    job: HeldJob,
    value: object,
    convert: Callable[[object], object] | None,
    database: Any,
    conn: object,
) -> JsonText | None:
    """Return the result of a handler's ack on `conn`, as if the handler had returned `value`."""
    if value is ...:  # the ack has no result
        return None
    if isinstance(value, BaseException):
        raise value  # a handler may return its failure
    job._state.gave_result = True
    convert = convert or job._state.convert_result
    text = encode_result(job, convert(value) if convert else value)
    if text and not text.isascii() and (problem := await _problem_on(database, conn, text)):
        log_dropped_result(job, problem)
        return None
    return text


def encode_result(job: HeldJob, result: object) -> JsonText | None:
    """Return the result as JSON text, or None if there is none to store."""
    if isinstance(result, Unstorable):
        log_dropped_result(job, result.reason)
        result = result.replacement
    if result is None:
        return None
    database = database_of(context_of(job).client)
    try:
        text = within_limit("result", database.encode(result))
        if database.dumps and any(word in text for word in ("NaN", "Infinity", "\\u")):
            as_stored(json.loads(text))  # the application's `dumps` may write what jsonb rejects
    except PayloadTooLarge:
        reason = "too large"
    except InvalidJson as error:
        reason = f"not JSON serializable: {error}"
    except BaseException as error:  # the application's `dumps` may raise anything
        # The message may contain the value, which may be confidential.
        reason = f"not JSON serializable: dumps raised {type(error).__name__}"
    else:
        return JsonText(text)
    log_dropped_result(job, reason)
    return None


def encoding_problem(text: str, encoding: str) -> str | None:
    """Return why the database cannot store a text. In an EUC encoding, only the server knows."""
    if encoding.startswith("EUC") or can_store(text, encoding):
        return None
    return _LACKS_CHARACTER.format(encoding)


def problem_in(session: Any, text: str) -> str | None:
    """Like `encoding_problem`, but ask the server on a worker's own session if necessary."""
    encoding = session.encoding()
    if _only_server_knows(text, encoding):
        try:
            session.select(_CONVERT_TEXT, text=str(text))
        except (InvalidArgument, psycopg.errors.UntranslatableCharacter):
            return _LACKS_CHARACTER.format(encoding)
    return encoding_problem(text, encoding)


def _only_server_knows(text: str, encoding: str) -> bool:
    return encoding.startswith("EUC") and not can_store(text, encoding)


def log_dropped_result(job: HeldJob, reason: str) -> None:
    """Log why the job is acked without its result."""
    with suppress(BaseException):  # the application's log filters may raise anything
        log_job(logging.WARNING, job, "result dropped: %s", reason, logger=context_of(job).log)


async def _problem_on(database: Any, conn: object, text: str) -> str | None:
    """Like `encoding_problem`, for the database of `conn`, whose transaction must not fail."""
    if isinstance(conn, psycopg.Connection | psycopg.AsyncConnection) and not conn.closed:
        encoding = server_encoding(conn)
    else:
        ((encoding,),) = await resolved(database.select(conn, ENCODING_QUERY, {}))
    if not _only_server_knows(text, encoding):
        return encoding_problem(text, encoding)
    # The handler may hold the last connection of a pool.
    with suppress(psycopg.OperationalError):  # without a second connection, the ack may still work
        other = await resolved(database.connect())
        try:
            await resolved(database.select(other, _CONVERT_TEXT, {"text": str(text)}))
        except InvalidArgument:
            return _LACKS_CHARACTER.format(encoding)
        finally:
            await resolved(other.close())
    return None
