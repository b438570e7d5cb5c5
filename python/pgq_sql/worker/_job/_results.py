"""Encodes a handler's result.

A result that cannot be stored is dropped and its job is still acked, because the handler's work is
done and a retry would repeat it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress

from ..._db._statements import JsonText
from ...client._internal import database_of
from .._runtime._log import log_job
from ._held_job import HeldJob, context_of

ACKED_WITHOUT_RESULT = "acked without result"
"""The outcome of `settle_and_claim` for a result that is too large."""


def encode_given(
    job: HeldJob, value: object, convert: Callable[[object], object] | None = None
) -> JsonText | None:
    """Return the result of a handler's own ack, as if the handler had returned `value`."""
    if value is ...:  # the ack has no result
        return None
    if isinstance(value, BaseException):
        raise value  # a handler may return its failure
    job._state.gave_result = True
    convert = convert or job._state.convert_result
    return encode_result(job, convert(value) if convert else value)


def encode_result(job: HeldJob, result: object) -> JsonText | None:
    """Return the result as JSON text, or None if there is none to store."""
    if result is None:
        return None
    try:
        return JsonText(database_of(context_of(job).client).encode(result))
    except BaseException:  # the application's `dumps` may raise anything
        with suppress(BaseException):  # and so may its log filters
            log_dropped_result(job, "not JSON serializable")
        return None


def log_dropped_result(job: HeldJob, reason: str) -> None:
    """Log why the job is acked without its result."""
    log_job(logging.WARNING, job, "result dropped: %s", reason, logger=context_of(job).log)
