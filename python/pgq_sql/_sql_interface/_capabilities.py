"""Finds the capabilities that allow a refused call. Each result begins with the smallest."""

import re
from collections.abc import Mapping

from ._catalog import CAPABILITIES


def for_call(function: str, arguments: Mapping[str, object]) -> tuple[str, ...]:
    """Return the capabilities that allow a call with these arguments."""
    return ("admin",) if _is_bulk_change(function, arguments) else CAPABILITIES.get(function, ())


def for_query(template: str) -> tuple[str, ...]:
    """Return the capabilities for the first function or view that a query uses."""
    found = re.search(r"\{schema\}\.(\w+)", template)
    return CAPABILITIES.get(found[1], ()) if found else ()


def for_message(message: str) -> tuple[str, ...]:
    """Return the capabilities for the function or view that an English server message names."""
    # PostgreSQL raises this error, and names the object in no field.
    found = re.search(r"permission denied for (?:function|view) (\w+)", message)
    return CAPABILITIES.get(found[1], ()) if found else ()


def advice(capabilities: tuple[str, ...]) -> str:
    """Return the hint for a call that any of these capabilities allows."""
    smallest, *others = capabilities
    if smallest == "owner":
        return "Connect as the schema's owner."
    alternatives = f" (or {' or '.join(others)})" if others else ""
    return f"This requires the {smallest} capability{alternatives}. Grant it with grant_access."


def _is_bulk_change(function: str, arguments: Mapping[str, object]) -> bool:
    """The capability control may call these functions only for jobs that the call names."""
    if function == "change_jobs" and isinstance(job_filter := arguments.get("filter"), Mapping):
        return all(job_filter.get(key) is None for key in ("ids", "dedup_key", "external_id"))
    return function in ("redrive", "discard_dead") and arguments.get("dead_ids") is None
