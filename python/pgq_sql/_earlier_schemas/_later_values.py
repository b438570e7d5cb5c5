"""The values that a release has added to an argument of an existing function.

An earlier schema rejects such a value as it rejects a misspelled one. Released schemas never
change, so the text of the error identifies the value.
"""

from __future__ import annotations

from typing import NamedTuple

from .._sql_interface._catalog import OPTIONS

UPGRADE_HINT = "Run `pgq migrate` (--schema NAME) to upgrade the schema."


class LaterValue(NamedTuple):
    """A value, and the error with which the schemas before its release reject it."""

    description: str
    release: str
    rejection: str
    """The end of the error's message or detail."""


_FILTER_KEYS = {
    "error_pattern": "0003",
    "ids": "0003",
    "parent_id": "0003",
    "reason": "0003",
    "dedup_key": "0005",
    "ended_within": "0006",
    "arguments": "0006",
    "any_argument": "0006",
}

_VALUES = (
    LaterValue('the action "reschedule"', "0003", 'action = "reschedule"'),
    LaterValue('the action "replay"', "0004", 'action = "replay"'),
    LaterValue('the action "reconfigure"', "0005", 'action = "reconfigure"'),
    LaterValue("cascade in a redrive or replay", "0005", 'cascade requires the action "cancel"'),
    LaterValue('the capability "control"', "0005", 'capability = "control"'),
    LaterValue("the import of a failed step", "0005", 'unknown record type "step_failure"'),
    LaterValue("the import of on_failure", "0005", 'unknown record type "failure_hook"'),
    LaterValue("the import of a retry state", "0007", 'unknown record type "retry_state"'),
    LaterValue("the import of a pause with an end", "0005", 'unknown field "paused_until"'),
    *(
        LaterValue(f'the setting "{name}"', option.release, f'reset names "{name}"')
        for name, option in OPTIONS.items()
        if "queues" in option.applies_to
    ),
)


def later_releases() -> dict[str, str]:
    """Return the first release of each filter key and value, for the SQL reference."""
    keys = {f'the filter key "{key}"': release for key, release in _FILTER_KEYS.items()}
    return keys | {value.description: value.release for value in _VALUES}


def rejected_value(message: str, detail: str) -> LaterValue | None:
    """Return the value that an error with SQLSTATE 22023 rejects, if a later release accepts it."""
    for value in _VALUES:
        if message.endswith(value.rejection) or detail.endswith(value.rejection):
            return value
    return None


def release_of_filter_key(message: str, detail: str) -> str | None:
    """Return the release that has added the filter key which an error calls unknown, if any."""
    for key, release in _FILTER_KEYS.items():
        if message.endswith("unknown filter key") and detail.endswith(f'key "{key}"'):
            return release
    return None
