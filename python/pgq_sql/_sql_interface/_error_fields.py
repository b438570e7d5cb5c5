"""Reads the fields of a database error for every driver. sql/README.md defines their meanings."""

from __future__ import annotations

from typing import Any, NamedTuple

import psycopg

SAME_SHARD = "same_shard"
"""The queue of `on_failure` must be on the shard of its job."""


class ErrorFields(NamedTuple):
    """The fields of an error. Those after `hint` have these meanings only for our own errors."""

    sqlstate: str | None
    message: str | None
    detail: str | None
    hint: str | None
    constraint: str | None
    """CONSTRAINT: the rule that the call has violated."""
    queue: str | None
    """TABLE: the queue that does not exist."""
    item: str | None
    """DATATYPE: the position of the invalid job in its batch, from 1."""
    shard: str | None
    """SCHEMA: the number of the shard that a router cannot reach."""


# The names of the fields of ErrorFields after sqlstate, in each driver.
_PSYCOPG = (
    *("message_primary", "message_detail", "message_hint"),
    *("constraint_name", "table_name", "datatype_name", "schema_name"),
)
_ASYNCPG = (
    *("message", "detail", "hint"),
    *("constraint_name", "table_name", "data_type_name", "schema_name"),
)
_PG8000 = ("M", "D", "H", "n", "t", "d", "s")


def driver_error(error: BaseException) -> BaseException:
    """Return the driver's exception, which SQLAlchemy, Django and this package wrap."""
    while not isinstance(error, psycopg.Error):
        inner = getattr(error, "orig", None) or error.__cause__
        if inner is None:
            break
        error = inner
    return error


def read_fields(error: BaseException) -> ErrorFields:
    """Return the fields of a driver's exception, or of the one that has caused an error."""
    source: Any = driver_error(error)
    if hasattr(source, "diag"):  # psycopg, psycopg2
        sqlstate = getattr(source, "sqlstate", source.diag.sqlstate)
        values = [getattr(source.diag, name, None) for name in _PSYCOPG]
    elif source.args and isinstance(source.args[0], dict):  # pg8000
        sqlstate = source.args[0].get("C")
        values = [source.args[0].get(code) for code in _PG8000]
    else:  # asyncpg, or a PgqError that has lost its cause by being pickled
        sqlstate = getattr(source, "sqlstate", None)
        values = [getattr(source, name, None) for name in _ASYNCPG]
    message, detail, hint, *facts = values
    # RAISE rejects a null, so the schema sends an empty string for a fact that does not apply.
    return ErrorFields(sqlstate, message, detail, hint, *(fact or None for fact in facts))


def violated_constraint(error: BaseException) -> str | None:
    """Return the name of the rule whose violation has caused an error, if any."""
    return read_fields(error).constraint
