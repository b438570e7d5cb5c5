"""Runs the dashboard's synchronous functions, which wait for the database.

Nothing else in a request may need an event loop, because Django under gevent provides none.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

T = TypeVar("T")

WITHOUT_LOOP = "pgq_sql.without_loop"
"""The key of the scope that is true if the request runs without an event loop."""


async def run_blocking(request: Request, function: Callable[..., T], *arguments: object) -> T:
    """Call a function in one of Starlette's threads, or directly if there is no loop to block."""
    if request.scope.get(WITHOUT_LOOP):
        return function(*arguments)
    return await run_in_threadpool(function, *arguments)


def blocking_route(
    path: str, view: Callable[[Request], Response], methods: list[str] | None = None
) -> Route:
    """Return a route that calls its view through `run_blocking`."""

    async def endpoint(request: Request) -> Response:
        return await run_blocking(request, view, request)

    return Route(path, endpoint, methods=methods, name=view.__name__)
