"""Recognizes a death at `max_crashes`, whose stored reason names `max_attempts` instead."""

from __future__ import annotations


def died_at_crash_limit(
    reason: str | None, attempt: int, max_attempts: int | None, *, error_is_in_history: bool
) -> bool:
    """Return whether a job died at the crash limit with attempts left. Its error names the limit.

    A dead job also has attempts left after `reconfigure` has raised its `max_attempts`. Its error
    is then that of an attempt, whereas the history never has the error of the crash limit.
    """
    has_attempts_left = max_attempts is not None and attempt < max_attempts
    return reason == "max attempts exceeded" and has_attempts_left and not error_is_in_history
