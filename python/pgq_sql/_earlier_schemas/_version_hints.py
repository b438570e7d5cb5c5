"""Explains the errors that an earlier schema or server raises for a feature that it lacks."""

from __future__ import annotations

from typing import NamedTuple

from .._sql_interface._catalog import FUNCTIONS, OPTIONS
from .._sql_interface._error_fields import ErrorFields
from ._later_values import UPGRADE_HINT, release_of_filter_key


class LaterObject(NamedTuple):
    """A function or view, and the release that has added it."""

    name: str
    release: str


def version_hint(fields: ErrorFields) -> str | None:
    """Return a hint for an error that an older schema or server cannot explain itself."""
    message, detail = fields.message or "", fields.detail or ""
    # A schema that says where an option belongs is not too old for it.
    if fields.sqlstate == "JQ005" and not fields.misplaced_option:
        if release := release_of_filter_key(message, detail):
            return f"It requires schema release {release} or later. {UPGRADE_HINT}"
        for name, option in OPTIONS.items():
            # An older schema raises the same error for an option of another function.
            # In a batch or a tree, the detail begins with the job's position.
            if detail.endswith(f'option "{name}"'):
                return (
                    f"It applies to {' and '.join(option.applies_to)} and requires schema release "
                    f"{option.release}. If the schema is older, run `pgq migrate`."
                )
    # PostgreSQL names the type and the rejected input only in its message.
    if fields.sqlstate == "22007" and "interval" in message and "infinity" in message:
        return "An infinite keep_done requires PostgreSQL 17 or later. Use a long duration."
    return None


def missing_object(fields: ErrorFields) -> LaterObject | None:
    """Return the function or view that an error calls undefined, if a later release provides it."""
    if fields.sqlstate == "42883":
        releases = {f"{name}(": function.release for name, function in FUNCTIONS.items()}
    elif fields.sqlstate == "42P01":
        releases = {"group_settings": "0003"}
    else:
        return None
    # The server translates its message, but not the object's name in it. No field has the name.
    for name, release in releases.items():
        if release != "0001" and f".{name}" in (fields.message or ""):
            return LaterObject(name.removesuffix("("), release)
    return None
