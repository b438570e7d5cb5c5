"""Describe the dashboard by requesting each route and noting which parameters it reads."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import product
from typing import Any, get_args
from unittest.mock import patch

from starlette.datastructures import FormData, QueryParams
from starlette.routing import Route, Router
from starlette.testclient import TestClient

from pgq_sql import Client, JobFilter
from pgq_sql.web import create_app
from pgq_sql.words import JobAction

from .text import Interface

QUERIES = {
    "/queue": {"name": "q"},
    "/schedules/": {"name": "s"},
    "/letters/": {"queue": "q"},
    "/matching/": {"group_key": "none"},
}
"""The query parameters that the paths with each prefix require."""

FILTER_VALUES = {
    "state": "ready",
    "payload_has": '{"a": 1}',
    "arguments": '{"a": 1}',
    "headers_has": '{"a": 1}',
    "older_than": "1 hour",
    "newer_than": "1 hour",
    "ended_within": "1 hour",
}
"""A valid value for each filter key that does not accept the value q."""


def describe_dashboard(dsn: str) -> Interface:
    """Return an entry for each path and method. The database must have no queues."""
    found: Interface = {}
    with Client(dsn) as client, TestClient(create_app(dsn, auth=lambda _: True)) as web:
        client.create_queue("q")
        client.schedule("s", "q", cron="@yearly")
        web.follow_redirects = False
        for route in _routes(web):
            if not isinstance(route, Route):
                found[f"route {route.path}"] = []
                continue
            methods = sorted(set(route.methods or ()) - {"HEAD"})
            actions = get_args(JobAction) if "{action}" in route.path else ("",)
            for action, method in product(actions, methods):
                path = route.path.replace("{action}", action)
                job_id = client.enqueue("q").job_id
                if action in ("redrive", "discard"):
                    client.dead_letter_job(job_id)
                url = path.replace("{job_id}", str(job_id))
                found[f"route {method} {path}"] = _describe_request(web, method, url)
    return found


def _routes(web: TestClient) -> list[Any]:
    """Return the routes of the router that serves a request. The request sets the CSRF cookie."""
    with patch.object(Router, "__call__", autospec=True, side_effect=Router.__call__) as call:
        web.get("/queues")
    return list(call.call_args.args[0].routes)


def _describe_request(web: TestClient, method: str, url: str) -> list[str]:
    query = next((one for prefix, one in QUERIES.items() if url.startswith(prefix)), {})
    form = {"csrf_token": web.cookies["pgq_csrf"], "count": "0", "last_id": "0"}

    def send(**more: str) -> int:
        data = form if method == "POST" else None
        return web.request(method, url, params=query | more, data=data).status_code

    with _keys_read(QueryParams) as parameters, _keys_read(FormData) as fields:
        status = send()
    # A route that takes a filter iterates over all parameters, and rejects those it does not know.
    if url.startswith("/matching/") or (method == "GET" and send(unknown="1") != status):
        keys = JobFilter.__annotations__
        parameters |= {key for key in keys if send(**{key: FILTER_VALUES.get(key, "q")}) == status}
    return [
        f"status {status}",
        *(f"query {name}" for name in sorted(parameters)),
        *(f"form {name}" for name in sorted(fields)),
    ]


@contextmanager
def _keys_read(kind: type[QueryParams | FormData]) -> Iterator[set[str]]:
    """Collect the keys that are looked up in any instance of `kind`, whether or not it has them."""
    keys: set[str] = set()

    def recording(name: str) -> Any:
        original = getattr(kind, name)

        def method(self: object, key: str) -> Any:
            keys.add(key)
            return original(self, key)

        return method

    methods = {name: recording(name) for name in ("__contains__", "__getitem__", "getlist")}
    with patch.multiple(kind, **methods):
        yield keys
