"""Expresses a wait without `wait_for_any`, which schema 0003 lacks.

The first of several waits then releases the job, and the others follow when it has ended.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta


def wait_for_arguments(signal: str, when: timedelta | datetime | None) -> dict[str, object]:
    """Return the signal and the timeout for `wait_for`, which accepts no deadline."""
    if isinstance(when, datetime):
        when = max(when - datetime.now(UTC), timedelta(0))
    return {"signal": signal, "timeout": when}
