"""Converts the parameters of a URL to a job filter."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import psycopg
from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ...errors import InvalidArgument
from .._common._input import interval
from .._common._queries import integer, select

NO_ERROR = "(0 characters)"
"""Stands for the empty error pattern, which a form would omit. No pattern contains a digit."""

_NOT_CONDITIONS = ("after", "before", "outcome")
JSON_KEYS = ("payload_has", "headers_has", "arguments")
DURATION_KEYS = ("older_than", "newer_than", "ended_within")


class Key(NamedTuple):
    """How the search box names and describes a key of the filter."""

    word: str
    description: str


KEYS = {
    "queue": Key("queue", "name of the queue"),
    "task": Key("task", "name of the task"),
    "state": Key("state", "such as ready or dead"),
    "error_has": Key("error", 'text in the last error, such as "timed out"'),
    "arguments": Key("arguments", 'such as {"user": 7}, or type only user=7'),
    "any_argument": Key("any_argument", "a value under any name, or type only the value"),
    "payload_has": Key("payload", 'contains JSON, such as {"user": 7}'),
    "headers_has": Key("headers", 'contain JSON, such as {"tenant": 7}'),
    "group_key": Key("group", "key of the group"),
    "worker": Key("worker", "name of the worker"),
    "older_than": Key("older_than", "time since the enqueue, such as 2h"),
    "newer_than": Key("newer_than", "time since the enqueue, such as 15min"),
    "ended_within": Key("ended_within", "time since the job died or finished, such as 3h"),
    "external_id": Key("external_id", "id that the producer gave"),
    "dedup_key": Key("dedup_key", "key of a unique job"),
    "ids": Key("ids", "job ids, such as 12,15"),
    "parent_id": Key("parent", "id of the parent job"),
    "needs_task": Key("needs_task", "a task that the job may still run, even on failure"),
    "reason": Key("reason", "why the job died, such as expired"),
    "error_pattern": Key("error_pattern", "pattern of an error group, or a whole message"),
    "letters_of": Key("letters_of", "the queue that dead letters come from"),
}


def keys(request: Request) -> list[str]:
    """Return the keys that this dashboard accepts."""
    hidden = (
        ("task", "needs_task", "any_argument", *JSON_KEYS) if request.state.hide_payloads else ()
    )
    return [key for key in KEYS if key not in hidden]


def conditions(request: Request, query: QueryParams | None = None) -> dict[str, str]:
    """Return the filter in `query` or in the URL. Ignoring a key would select too many jobs."""
    allowed = keys(request)
    given = {}
    for key, value in (request.query_params if query is None else query).multi_items():
        if key in _NOT_CONDITIONS or not value:
            continue
        if key not in allowed:
            raise HTTPException(400, f"Cannot filter by {key}. Use {', '.join(allowed)}.")
        if key in given:
            raise HTTPException(400, f"The filter has {key} more than once.")
        given[key] = value
    return given


def without(given: dict[str, str], key: str) -> dict[str, str]:
    """Return the filter without one key."""
    return {other: value for other, value in given.items() if other != key}


def read_json(key: str, text: str) -> Any:
    """Parse the value of a JSON key. Numbers become strings, which match the same arguments.

    Raise status 400 if an object repeats a name, because the server would keep only the last value.
    """

    def members(pairs: list[tuple[str, object]]) -> dict[str, object]:
        found: dict[str, object] = {}
        for name, value in pairs:
            if name in found:
                raise HTTPException(400, f"{key} has {json.dumps(name)} more than once.")
            found[name] = value
        return found

    def number(digits: str) -> str | float:
        # With an exponent, a string would match other jobs than the number does.
        return float(digits) if "e" in digits.lower() else digits

    return json.loads(text, parse_int=str, parse_float=number, object_pairs_hook=members)


def arguments_in(text: str) -> dict[str, str]:
    """Return the value of `arguments` as texts by name, or nothing unless all are plain values."""
    with suppress(HTTPException, ValueError, RecursionError):
        found = read_json("arguments", text)
        if isinstance(found, dict) and all(isinstance(one, str | bool) for one in found.values()):
            arguments_json(found).encode()  # A page cannot hold half of a surrogate pair.
            return {n: json.dumps(v) if isinstance(v, bool) else v for n, v in found.items()}
    return {}


def arguments_json(arguments: Mapping[str, object]) -> str:
    """Return the value of the key `arguments`."""
    return json.dumps(arguments, ensure_ascii=False)


def without_argument(given: dict[str, str], name: str) -> dict[str, str]:
    """Return the filter without an argument that `arguments_in` finds in it."""
    if others := without(arguments_in(given["arguments"]), name):
        return given | {"arguments": arguments_json(others)}
    return without(given, "arguments")


def job_ids(text: str) -> list[int]:
    """Parse the value of the key `ids`."""
    return [integer("A job id", word.lstrip("#")) for word in text.replace(",", " ").split()]


def parent_id(text: str) -> int:
    """Parse the value of the key `parent_id`."""
    return integer("The parent id", text.strip("# "))


def _parse(key: str, text: str) -> object:
    if key == "ids":
        return job_ids(text)
    if key == "parent_id":
        return parent_id(text)
    if key in DURATION_KEYS:
        return interval(key, text, allow_zero=True)
    return "" if (key, text) == ("error_pattern", NO_ERROR) else text


def _with_origin_in_payload(given: dict[str, str]) -> dict[str, str]:
    """Replace `letters_of`. Unlike `payload_has`, it is allowed while payloads are hidden."""
    if "payload_has" in given:
        raise HTTPException(400, "Use either letters_of or payload_has.")
    letter = {"schema": "pgq_sql.dead-letter.v1", "queue": given["letters_of"]}
    return without(given, "letters_of") | {"payload_has": json.dumps(letter, ensure_ascii=False)}


def as_json(request: Request, given: dict[str, str]) -> str:
    """Return the filter as JSON text. The server parses JSON values, so numbers remain exact."""
    if "letters_of" in given:
        given = _with_origin_in_payload(given)
    members = []
    for key, value in given.items():
        if key in JSON_KEYS:
            try:
                select(request, ["true"], "jsonb_typeof(%(value)s::jsonb)", value=value)
                read_json(key, value)
            except (InvalidArgument, psycopg.errors.StatementTooComplex, RecursionError):
                message = f'{key} must be valid JSON, such as {{"tenant": 7}}.'
                raise HTTPException(400, message) from None
        text = value if key in JSON_KEYS else json.dumps(_parse(key, value), ensure_ascii=False)
        members.append(f'"{key}": {text}')
    return "{" + ", ".join(members) + "}"


def with_ids(job_filter: str, ids: list[int]) -> str:
    """Add the key `ids` to a result of `as_json`. Parsing that text could round its numbers."""
    members = filter(None, [job_filter[1:-1], f'"ids": {json.dumps(ids)}'])
    return "{" + ", ".join(members) + "}"
