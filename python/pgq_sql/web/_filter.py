"""Converts the parameters of a URL to a job filter."""

from __future__ import annotations

import json

import psycopg
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ..errors import InvalidArgument
from ._queries import integer, select

NO_ERROR = "(0 characters)"
"""Stands for the empty error pattern, which a form would omit. No pattern contains a digit."""

_NOT_CONDITIONS = ("after", "before", "outcome")
_JSON_KEYS = ("payload_has", "headers_has")
_INPUTS = {
    "queue": ("Queue", ""),
    "external_id": ("External id", ""),
    "task": ("Task", ""),
    "error_has": ("Error contains", ""),
    "error_pattern": ("Error group", "as on the Dead page"),
    "reason": ("Dead because", "e.g. expired"),
    "payload_has": ("Payload contains", '{"key": "value"}'),
    "headers_has": ("Headers contain", '{"key": "value"}'),
    "group_key": ("Group", ""),
    "worker": ("Worker", ""),
    "ids": ("Job ids", "e.g. 12, 15"),
    "parent_id": ("Parent id", ""),
    "older_than": ("Older than", "e.g. 2 hours"),
    "newer_than": ("Newer than", "e.g. 15 min"),
}


def inputs(request: Request) -> dict[str, tuple[str, str]]:
    """Return the label and the placeholder of each text field of the search form."""
    hidden = ("task", *_JSON_KEYS) if request.state.hide_payloads else ()
    return {key: texts for key, texts in _INPUTS.items() if key not in hidden}


def conditions(request: Request) -> dict[str, str]:
    """Return the filter's keys and values. Ignoring a key would select too many jobs."""
    allowed = ["state", *inputs(request)]
    given = {}
    for key, value in request.query_params.multi_items():
        if key in _NOT_CONDITIONS or not value:
            continue
        if key not in allowed:
            raise HTTPException(400, f"Cannot filter by {key}. Use {', '.join(allowed)}.")
        if key in given:
            raise HTTPException(400, f"The filter has {key} more than once.")
        given[key] = value
    return given


def _parse(key: str, text: str) -> object:
    if key == "ids":
        return [integer("A job id", word.lstrip("#")) for word in text.replace(",", " ").split()]
    if key == "parent_id":
        return integer("The parent id", text.strip("# "))
    return "" if (key, text) == ("error_pattern", NO_ERROR) else text


def as_json(request: Request) -> str:
    """Return the filter as JSON text. The server parses JSON values, so numbers remain exact."""
    members = []
    for key, value in conditions(request).items():
        if key in _JSON_KEYS:
            try:
                select(request, ["true"], "jsonb_typeof(%(value)s::jsonb)", value=value)
            except (InvalidArgument, psycopg.errors.StatementTooComplex):
                message = f'{key} must be valid JSON, such as {{"tenant": 7}}.'
                raise HTTPException(400, message) from None
        text = value if key in _JSON_KEYS else json.dumps(_parse(key, value), ensure_ascii=False)
        members.append(f'"{key}": {text}')
    return "{" + ", ".join(members) + "}"
