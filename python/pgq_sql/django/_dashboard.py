"""The view that checks the user and then passes the request to `pgq_sql.web`."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from typing import Any
from urllib.parse import urlsplit

from asgiref.sync import async_to_sync, iscoroutinefunction
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured, PermissionDenied
from django.http import HttpRequest, HttpResponseBase
from django.shortcuts import resolve_url
from django.urls import NoReverseMatch, reverse
from django.utils.cache import patch_cache_control
from django.utils.encoding import escape_uri_path
from django.utils.functional import lazy
from django.utils.module_loading import import_string
from django.views.decorators.csrf import csrf_exempt
from starlette.authentication import SimpleUser, UnauthenticatedUser

from ..web import create_app
from . import _asgi, _gevent, _settings, _tenants
from ._permissions import ACTIONS, is_permitted


@csrf_exempt  # the dashboard checks the origin and its own token
def dashboard(request: HttpRequest, /, pgq_page: str = "", **_prefix: object) -> HttpResponseBase:
    """Serve a page of the dashboard. The project's prefix may capture further arguments."""
    root = _asgi.public_path(request).removesuffix(pgq_page)
    if not root.endswith("/"):
        raise ImproperlyConfigured(f"the prefix of pgq_sql.django.urls must end in a slash: {root}")
    options = _options()
    if (rejection := _rejection(request, root)) is not None:
        return rejection
    # An application for each request follows changed settings, belongs to one event loop, and
    # leaves no connection that would prevent Django from dropping a test database.
    app = create_app(
        _settings.conninfo(),
        schema=_settings.current().schema,
        auth=lambda _: True,
        read_only=options["READ_ONLY"] or not is_permitted(request, "change"),
        hide_payloads=bool(options["HIDE_PAYLOADS"]),
    )
    name = _user_name(request)
    user = UnauthenticatedUser() if name is None else SimpleUser(name)
    with closing(app):
        response = _asgi.respond(app, request, root_path=root.removesuffix("/"), user=user)
    patch_cache_control(response, private=True)  # Django 5.2's site cache ignores no-store
    return response


def _options() -> dict[str, Any]:
    given = _settings.current().dashboard
    known = _settings.DASHBOARD_KEYS
    if unknown := given.keys() - known:
        raise ImproperlyConfigured(
            f'PGQ["DASHBOARD"] has no key {min(unknown)!r}; use {", ".join(known)}'
        )
    return {key: given.get(key) for key in known}


def _user_name(request: HttpRequest) -> str | None:
    user = getattr(request, "user", None)
    return str(user.get_username()) if user is not None and user.is_authenticated else None


def _rejection(request: HttpRequest, root: str) -> HttpResponseBase | None:
    """Return the response for a request that is not accepted, or raise PermissionDenied."""
    auth = _options()["AUTH"]
    result = (_is_staff if auth is None else imported_auth(auth))(request)
    if result is True:
        result = is_permitted(request, *ACTIONS)
    if isinstance(result, HttpResponseBase):
        return result
    if result is True:
        return None
    if result:
        # An anonymous user object, or a method that was not called, is also true.
        raise TypeError(f"{auth} must return a bool or a response, not {type(result).__name__}")
    if not hasattr(request, "user") or request.user.is_authenticated:
        raise PermissionDenied("You do not have access to this dashboard.")
    # This module imports models, and a project with its own AUTH need not install them.
    from django.contrib.auth.views import redirect_to_login

    return redirect_to_login(_page_after_login(request, root), _login_url())


def _is_staff(request: HttpRequest) -> bool:
    if not hasattr(request, "user"):
        raise ImproperlyConfigured(
            "the dashboard requires a staff login: add Django's AuthenticationMiddleware to"
            ' MIDDLEWARE, or set PGQ["DASHBOARD"]["AUTH"]'
        )
    if _tenants.current() is not None:
        return False  # the staff of one tenant would see the jobs of all
    return bool(request.user.is_active and getattr(request.user, "is_staff", False))


def imported_auth(auth: object) -> Callable[[HttpRequest], object]:
    """Return the function that `AUTH` names, as a synchronous one."""
    problem = f'PGQ["DASHBOARD"]["AUTH"] must be the dotted path of a function, not {auth!r}'
    try:
        function = import_string(auth) if isinstance(auth, str) else None
    except ImportError as error:
        raise ImproperlyConfigured(f"{problem}: {error}") from error
    if not callable(function):
        raise ImproperlyConfigured(problem)
    check: Callable[[HttpRequest], Any] = function
    if not iscoroutinefunction(check):
        return check
    if _gevent.shares_thread():
        # Django would refuse the other requests' queries while their thread has a running loop.
        return lambda request: _gevent.in_native_thread(lambda: async_to_sync(check)(request))
    return async_to_sync(check)


def _login_url() -> str:
    try:
        return reverse("admin:login")
    except NoReverseMatch:
        return resolve_url(settings.LOGIN_URL)


def _page_after_login(request: HttpRequest, root: str) -> str:
    """Return the requested page. A redirect cannot repeat an action, so that gets the overview."""
    if request.method in ("GET", "HEAD"):
        page, query = escape_uri_path(_asgi.public_path(request)), request.GET.urlencode()
        page += f"?{query}" if query else ""
    else:
        page = escape_uri_path(root)
    return request.build_absolute_uri(page) if urlsplit(_login_url()).netloc else page


# LoginRequiredMiddleware redirects before the view runs, to the page in this attribute.
dashboard.login_url = lazy(_login_url, str)()  # type: ignore[attr-defined]
