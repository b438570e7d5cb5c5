"""Passes a Django request to an ASGI application, under a WSGI or an ASGI server."""

from __future__ import annotations

import asyncio
from contextlib import closing

from asgiref.sync import async_to_sync
from django.http import HttpRequest, HttpResponse
from starlette.types import ASGIApp, Message, Scope

from ..web._common._blocking import WITHOUT_LOOP
from . import _gevent


def public_path(request: HttpRequest) -> str:
    """Return the path that the browser sent. Under ASGI, `request.path` can lack the prefix."""
    script_name: str = request.META.get("SCRIPT_NAME", "")
    return script_name.rstrip("/") + request.path_info


def respond(app: ASGIApp, request: HttpRequest, **scope: object) -> HttpResponse:
    """Return the complete response of `app`. The keywords are added to its scope."""
    exchange = _exchange_without_loop if _gevent.shares_thread() else async_to_sync(_exchange)
    start, *parts = exchange(app, {**_scope(request), **scope}, request.body)
    content = b"".join(part.get("body", b"") for part in parts)
    response = HttpResponse(content, status=start["status"])
    for name, value in start["headers"]:
        if name == b"set-cookie":
            response.cookies.load(value.decode("latin-1"))
        else:
            response[name.decode("latin-1").title()] = value.decode("latin-1")
    return response


def _scope(request: HttpRequest) -> Scope:
    """Describe the request with the host and the scheme that Django's proxy settings select."""
    headers = {name.lower(): value for name, value in request.headers.items()}
    headers["host"] = request.get_host()
    return {
        "type": "http",
        "asgi": {"version": "3.0"},
        "http_version": "1.1",
        "method": request.method,
        "scheme": request.scheme,
        "path": public_path(request),
        "query_string": request.GET.urlencode().encode(),
        "headers": [
            (name.encode("latin-1", "replace"), str(value).encode("latin-1", "replace"))
            for name, value in headers.items()
        ],
    }


def _exchange_without_loop(app: ASGIApp, scope: Scope, body: bytes) -> list[Message]:
    """Run the dashboard in the request's own greenlet.

    Django would refuse the other requests' queries while their shared thread has a running loop. A
    loop in a native thread fails too: AnyIO reuses its threads across loops, and under gevent each
    of them is a greenlet that only one native thread can run.
    """
    with closing(_exchange(app, {**scope, WITHOUT_LOOP: True}, body)) as coroutine:
        try:
            coroutine.send(None)
        except StopIteration as returned:
            return list(returned.value)
    raise RuntimeError("the dashboard waited for an event loop, but has none under gevent")


async def _exchange(app: ASGIApp, scope: Scope, body: bytes) -> list[Message]:
    received: asyncio.Queue[Message] = asyncio.Queue()
    received.put_nowait({"type": "http.request", "body": body})
    sent: list[Message] = []

    async def send(message: Message) -> None:
        sent.append(message)

    await app(scope, received.get, send)
    return sent
