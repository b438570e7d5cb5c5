"""Renders templates, and builds links and redirects."""

from __future__ import annotations

import re
from functools import partial
from http import HTTPStatus
from urllib.parse import quote, unquote, urlencode

from jinja2 import Environment, PackageLoader, StrictUndefined
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from ..._text._controls import CONTROLS, escaped
from . import _format
from ._outcomes import messages

_TEMPLATES = Environment(
    loader=PackageLoader("pgq_sql.web"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    auto_reload=False,
)
_TEMPLATES.filters.update({function.__name__: function for function in _format.FILTERS})
_NOT_PASSED_ON = dict.fromkeys(("outcome", "selected"))
"""The parameters that apply to one page, and not to its links."""
_WARNING_COOKIE = "pgq_warning"
_MAX_WARNING = 2000
"""The length of that cookie. By default, nginx accepts 4 kB of response headers."""
_MARKUP_OR_CONTROLS = re.compile(
    rf"(<textarea[^<]*|<[^>]*>)|(?![\t\n\r]){CONTROLS.pattern.removesuffix('+')}"
)


def url(request: Request, path: str, /, **parameters: object) -> str:
    """Return a link to a page of the dashboard. A parameter that is None is omitted."""
    root: str = request.scope.get("root_path", "")
    return quote(root.rstrip("/")) + path + _query(parameters).rstrip("?")


def _query(parameters: dict[str, object]) -> str:
    given = {name: value for name, value in parameters.items() if value is not None}
    return "?" + urlencode(given, doseq=True)


def render(
    request: Request,
    template: str,
    *,
    status: int = 200,
    live: bool = True,
    starts_live: bool = True,
    **values: object,
) -> Response:
    """Return a page. The browser refreshes a `live` page periodically.

    If `starts_live` is false, the user must first turn that on.
    """
    outcomes = list(messages(request.query_params.getlist("outcome")))
    warning = request.cookies.get(_WARNING_COOKIE) if outcomes else None
    page = _TEMPLATES.get_template(f"{template}.html").render(
        values,
        request=request,
        live=live,
        starts_live=starts_live,
        url=partial(url, request),
        here=lambda **changes: _query({**request.query_params, **_NOT_PASSED_ON, **changes}),
        entered=getattr(request.state, "form", {}),
        outcomes=[*outcomes, unquote(warning)] if warning else outcomes,
    )
    response = HTMLResponse(_show_controls(page), status)
    if warning:
        response.delete_cookie(_WARNING_COOKIE, url(request, "/"))
    return response


def pass_on_warnings(request: Request, response: Response, warnings: list[str]) -> None:
    """Make the page that follows an action show the server's warnings.

    A cookie carries them, so that a link cannot supply a message.
    """
    if text := quote(" ".join(f"Warning: {one}" for one in warnings), safe=""):
        if len(text) > _MAX_WARNING:
            text = text[:_MAX_WARNING].rpartition("%")[0] + quote("…")
        path = url(request, "/")
        response.set_cookie(_WARNING_COOKIE, text, max_age=60, path=path, httponly=True)


def _show_controls(page: str) -> str:
    """Escape the control characters in a page's text, except for tabs and line breaks.

    Attributes and text areas are unchanged, so that a form submits the original value. Only markup
    contains angle brackets, because the templates escape all values.
    """
    return _MARKUP_OR_CONTROLS.sub(lambda found: found[1] or escaped(found[0]), page)


def error_page(request: Request, status: int, message: str) -> Response:
    """Return a page that shows `message`. After an outage or lock, it loads the requested page."""
    is_temporary = status in (HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT)
    # An action by filter can be too costly in itself, so repeating its query may never help.
    if status == HTTPStatus.GATEWAY_TIMEOUT and "/matching/" in request.url.path:
        is_temporary, message = False, f"{message} Narrow the filter or try again."
    unreachable = is_temporary and request.method == "GET"
    return render(
        request,
        "error",
        status=status,
        live=unreachable,
        unreachable=unreachable,
        heading=HTTPStatus(status).phrase.capitalize(),
        message=message,
    )


def redirect(request: Request, path: str, /, **parameters: object) -> Response:
    """Redirect to a page of the dashboard."""
    return RedirectResponse(url(request, path, **parameters), 303)
