"""Reads the field in which a database error names the rule that a call has violated."""

from __future__ import annotations

SAME_SHARD = "same_shard"
"""The queue of `on_failure` must be on the shard of its job."""


def violated_constraint(error: BaseException) -> str | None:
    """Return the constraint name of the driver's exception that has caused an error, if any."""
    while inner := getattr(error, "orig", None) or error.__cause__:
        error = inner
    if error.args and isinstance(error.args[0], dict):  # pg8000
        return error.args[0].get("n")
    # psycopg and psycopg2 have the field in `diag`, and asyncpg in the exception.
    return getattr(getattr(error, "diag", error), "constraint_name", None)
