"""Authentication, CSRF protection, request limits and response headers."""

from __future__ import annotations

import base64
import inspect
import ipaddress
import re
import secrets
from collections.abc import Awaitable, Callable
from typing import TypeAlias
from urllib.parse import parse_qsl, quote

from starlette.datastructures import FormData, MutableHeaders
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import PlainTextResponse, RedirectResponse, Response
from starlette.types import Message, Send

from .._common._blocking import run_blocking

Auth: TypeAlias = Callable[[Request], bool | Response | Awaitable[bool | Response]]

MAX_URL_BYTES = 16_384
MAX_BODY_BYTES = 65_536
COOKIE = "pgq_csrf"

HEADERS = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self';"
        " connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    ),
    "Cross-Origin-Resource-Policy": "same-origin",
    # With no-referrer, browsers would send "Origin: null" with the dashboard's own forms.
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
}


def is_loopback(host: str) -> bool:
    """Return whether a name or an address always means this machine, whatever DNS returns."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def token_auth(token: str) -> Auth:
    """Return a callback that accepts the token in the URL once, and afterwards in a cookie."""

    def is_valid(given: str) -> bool:
        return secrets.compare_digest(given.encode(), token.encode())

    def check(request: Request) -> bool | Response:
        # A browser shares cookies between ports, and each dashboard has its own token.
        port = re.search(r":(\d+)$", request.headers.get("host", ""))
        cookie = f"pgq_token_{port[1] if port else ''}"
        if is_valid(request.query_params.get("token", "")):
            # The redirect keeps the token out of the links that users copy.
            response = RedirectResponse(request.url.remove_query_params("token"), 303)
            response.set_cookie(cookie, token, httponly=True, samesite="lax")
            return response
        return is_valid(request.cookies.get(cookie, "")) or PlainTextResponse(
            "Open the URL that pgq has printed. It contains a token, which changes at each start.",
            403,
        )

    return check


def basic_credentials(request: Request) -> tuple[bytes, bytes]:
    """Return the user name and the password of HTTP Basic authentication. They may be empty."""
    scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
    try:
        name, _, password = base64.b64decode(encoded).partition(b":")
    except ValueError:
        return b"", b""
    return (name, password) if scheme.lower() == "basic" else (b"", b"")


def password_auth(password: str) -> Auth:
    """Return a callback for HTTP Basic authentication with any user name."""
    expected = password.encode()

    def check(request: Request) -> bool | Response:
        if secrets.compare_digest(basic_credentials(request)[1], expected):
            return True
        challenge = {"WWW-Authenticate": 'Basic realm="pgq", charset="UTF-8"'}
        return PlainTextResponse("Enter any user name and the password.", 401, challenge)

    return check


async def rejection(auth: Auth, request: Request) -> Response | None:
    """Return the response for a request that `auth` rejects, or None if it accepts the request."""
    try:
        result = await run_blocking(request, auth, request)
        if inspect.isawaitable(result):
            result = await result
    except HTTPException as error:
        if "starlette.exception_handlers" in request.scope:
            raise  # the enclosing application responds
        return PlainTextResponse(str(error.detail), error.status_code, error.headers)
    if isinstance(result, Response):
        return result
    if result is True:
        return None
    if result:
        # An anonymous user object, or a method that was not called, is also true.
        raise TypeError(f"auth must return a bool or a Response, not {type(result).__name__}")
    return PlainTextResponse("You do not have access to this dashboard.", 403)


def csrf_token(request: Request) -> str:
    """Return the token for a page's forms: a secret, an underscore and a new id of the page.

    The secret is the one in the browser's cookie, or a new one. Servers share no state.
    """
    secret = request.cookies.get(COOKIE, "")
    if not re.fullmatch(r"[0-9a-f]{64}", secret):
        secret = secrets.token_hex(32)
    return f"{secret}_{secrets.token_hex(16)}"


def _secret(token: str) -> str:
    return token.partition("_")[0]


def page_id(request: Request) -> str:
    """Return the id of the page that sent the request's form, or nothing if it has none."""
    return str(request.state.form.get("csrf_token", "")).partition("_")[2]


def check_url(request: Request) -> None:
    """Raise HTTPException if the URL is too long."""
    if len(request.scope["path"].encode()) + len(request.scope["query_string"]) > MAX_URL_BYTES:
        raise HTTPException(414, f"The URL is longer than {MAX_URL_BYTES} bytes.")


async def checked_form(request: Request) -> FormData:
    """Read a form. Raise HTTPException unless one of the dashboard's own pages sent it."""
    # The token is not sufficient, because another port or a sibling domain can set the cookie.
    if _is_cross_origin(request):
        raise HTTPException(403, "The form was sent from another site.")
    body = b""
    async for chunk in request.stream():
        body += chunk
        if len(body) > MAX_BODY_BYTES:
            raise HTTPException(413, f"The form is larger than {MAX_BODY_BYTES} bytes.")
    try:
        form = FormData([*parse_qsl(body.decode(), keep_blank_values=True, errors="strict")])
    except UnicodeDecodeError as error:
        raise HTTPException(400, "The form is not valid UTF-8.") from error
    given = _secret(str(form.get("csrf_token", "")))
    if not secrets.compare_digest(given.encode(), _secret(request.state.csrf_token).encode()):
        raise HTTPException(403, "The CSRF token is missing or out of date. Reload the page.")
    return form


def _is_cross_origin(request: Request) -> bool:
    headers = request.headers
    if "sec-fetch-site" in headers:  # sent only over HTTPS and to loopback addresses
        return headers["sec-fetch-site"] not in ("same-origin", "none")
    return "origin" in headers and headers["origin"].partition("://")[2] != headers.get("host")


def with_headers(request: Request, send: Send) -> Send:
    """Wrap `send` to add the security headers, and to set the CSRF cookie with a page."""

    async def send_message(message: Message) -> None:
        if message["type"] == "http.response.start":
            headers = MutableHeaders(scope=message)
            headers.update(HEADERS)
            # Only static files have an ETag.
            headers["Cache-Control"] = "private, no-cache" if "etag" in headers else "no-store"
            is_page = headers.get("content-type", "").startswith("text/html")
            if is_page and request.method == "GET":
                headers.append("Set-Cookie", _cookie(request))
        await send(message)

    return send_message


def _cookie(request: Request) -> str:
    path = quote(request.scope.get("root_path") or "/", safe="/!$&'()*+,=:@")
    secure = "; Secure" if request.scope.get("scheme") == "https" else ""
    secret = _secret(request.state.csrf_token)
    return f"{COOKIE}={secret}; Path={path}; HttpOnly; SameSite=Lax{secure}"
