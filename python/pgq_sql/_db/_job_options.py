"""Converts the keyword arguments of client methods to the arguments of SQL functions."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID

from .._sql_interface._catalog import FUNCTIONS, OPTIONS
from .._sql_interface._options import JOB_OPTIONS
from ..batches import BatchItem
from ..errors import InvalidArgument
from ._statements import ADAPTERS, KEYS, LONGEST_MS, aware, sent_as_null

PER_JOB = {
    "priority": "priorities",
    "delay": "delays",
    "run_at": "run_ats",
    "group_key": "group_keys",
    "dedup_key": "dedup_keys",
    "headers": "headers",
}
"""The options for which `Client.enqueue_many` takes a list, and the name of that list."""

# Outboxes and batch items also put arguments of `enqueue` into JSON.
_TYPES = FUNCTIONS["enqueue"].arguments | {name: option.type for name, option in OPTIONS.items()}


def sql_arguments(function: str, given: Mapping[str, object]) -> dict[str, object]:
    """Return a function's arguments from the `locals()` of its method.

    The keywords for which the function has no argument are added to its `options`. Arguments that
    the statement would omit are left out.

    The methods that have such keywords or many arguments use this function, so that their
    signatures are their only lists of arguments.
    """
    names, always = FUNCTIONS[function].arguments, sent_as_null(function)
    arguments, keywords = {}, {}
    for name, value in given.items():
        if value is None and name not in always:
            continue
        if name in names:
            arguments[name] = value
        elif name in OPTIONS:
            keywords[name] = value
    if keywords or "options" in arguments:
        arguments["options"] = with_options(plain_options(given["options"]), keywords)
    return arguments


def plain_options(options: object) -> object:
    """Convert any mapping to a dict, and the timedelta values of known options to JSON values."""
    if not isinstance(options, Mapping):
        return options
    return {
        name: _keyword_to_json(name, value)
        if isinstance(value, timedelta) and name in OPTIONS
        else value
        for name, value in options.items()
    }


def check_type(function: str, name: str, value: object) -> None:
    """Raise what a client method raises for a keyword of the wrong type."""
    if name == "options":
        if not isinstance(value, Mapping | None):
            raise TypeError(f"options must be a mapping, not {type(value).__name__}")
    elif value is not None:
        ADAPTERS[FUNCTIONS[function].arguments.get(name) or _TYPES[name]](name, value)


def with_options(options: object, keywords: Mapping[str, Any]) -> object:
    """Return `options` with the keywords that are not None added as JSON values."""
    for name, value in keywords.items():
        if value is None:
            continue
        if not isinstance(options, Mapping | None):
            raise TypeError(f"options must be a mapping, not {type(options).__name__}")
        if options and name in options:
            raise InvalidArgument(f"{name} was given both as an argument and in options")
        options = {**(options or {}), name: _keyword_to_json(name, value)}
    return options


def _keyword_to_json(name: str, given: Any) -> object:
    if name == "items":
        return [_plain_item(item) for item in given]
    if _TYPES[name] == "jsonb":
        return given
    if name == "keep_dead" and given == timedelta.max:
        return f"{LONGEST_MS} ms"
    value = ADAPTERS[_TYPES[name]](name, given)
    if isinstance(value, timedelta):
        # The view queue_options and the dashboard show this text.
        unit = "microseconds" if value.microseconds else "seconds"
        return f"{value // timedelta(**{unit: 1})} {unit}"
    return value.isoformat() if isinstance(value, datetime) else value


def _plain_item(item: object) -> object:
    """Convert a `BatchItem` or None to a JSON value. The server rejects unknown keys."""
    if item is None:
        return None
    if not isinstance(item, Mapping):
        raise TypeError(f"an element of items must be a mapping, not {type(item).__name__}")
    rest = dict(item)
    known = {name: rest.pop(name) for name in item if name in BatchItem.__annotations__}
    return with_options(rest, known)


def plain_schedule(arguments: Mapping[str, object]) -> dict[str, object]:
    """Convert the arguments of `Client.schedule` to the JSON that `declare_schedules` takes."""
    if not isinstance(arguments, Mapping):
        raise TypeError(f"a schedule must be a mapping, not {type(arguments).__name__}")
    types, plain = FUNCTIONS["schedule"].arguments, dict(arguments)
    keywords = {name: plain.pop(name, None) for name in JOB_OPTIONS if name not in types}
    plain["options"] = with_options(plain.get("options"), keywords)
    return {
        name: _option_to_json(name, ADAPTERS[kind](name, value))
        if (kind := types.get(name, "jsonb")) != "jsonb"
        else value
        for name, value in plain.items()
        if value is not None or name == "payload"
    }


def plain_tree(tree: Mapping[str, object]) -> dict[str, object]:
    """Convert the tree's options to JSON values. Payloads and headers are left unchanged."""
    node = dict(tree)
    keywords = {name: node.pop(name, None) for name in JOB_OPTIONS}
    node["options"] = with_options(node.get("options"), keywords)
    return {
        name: value if name in {"payload", "headers"} else _option_to_json(name, value)
        for name, value in node.items()
        if value is not None or name == "payload"
    }


def _option_to_json(name: str, value: object) -> object:
    match value:
        case int() | UUID() if name in KEYS:
            return ADAPTERS["text"](name, value)
        case timedelta():
            return f"{value // timedelta(microseconds=1)} microseconds"
        case datetime():
            return aware(name, value).isoformat()
        case (low, high) if name == "retry_jitter":
            return f"[{low},{high}]"
        case list() | tuple() if name == "children":
            return [plain_tree(child) if isinstance(child, Mapping) else child for child in value]
        case tuple():
            return list(value)
    return value
