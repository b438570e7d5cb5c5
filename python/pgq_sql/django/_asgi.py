"""Passes a Django request to an ASGI application, under a WSGI or an ASGI server."""

from __future__ import annotations

import asyncio

from asgiref.sync import async_to_sync
from django.http import HttpRequest, HttpResponse
from starlette.types import ASGIApp, Message, Scope


def public_path(request: HttpRequest) -> str:
    """Return the path that the browser sent. Under ASGI, `request.path` can lack the prefix."""
    script_name: str = request.META.get("SCRIPT_NAME", "")
    return script_name.rstrip("/") + request.path_info


def respond(app: ASGIApp, request: HttpRequest, **scope: object) -> HttpResponse:
    """Return the complete response of `app`. The keywords are added to its scope."""
    start, *parts = async_to_sync(_exchange)(app, {**_scope(request), **scope}, request.body)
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


async def _exchange(app: ASGIApp, scope: Scope, body: bytes) -> list[Message]:
    received: asyncio.Queue[Message] = asyncio.Queue()
    received.put_nowait({"type": "http.request", "body": body})
    sent: list[Message] = []

    async def send(message: Message) -> None:
        sent.append(message)

    await app(scope, received.get, send)
    return sent
