"""A live dashboard, and a Chromium page to open it in."""

import math
import socket
import threading
from contextlib import ExitStack

import pytest
import uvicorn

from pgq_sql.web import create_app
from pgq_sql.web._jobs import _order
from support.integrations.web import checked_page, chromium
from support.postgres.servers import wait_until


@pytest.fixture(autouse=True)
def no_early_pause(monkeypatch):
    """Keeps the first page of a search from depending on the speed of the machine."""
    monkeypatch.setattr(_order, "_FIRST_PAGE_SECONDS", math.inf)


@pytest.fixture
def serve(database):
    """Serves an ASGI application, or `create_app(dsn, **options)`, and returns its URL.

    The URL has no trailing slash. By default the dashboard accepts every request.
    """
    with ExitStack() as stack:

        def start(app=None, *, dsn=database, **options):
            if app is None:
                if "password" not in options:
                    options.setdefault("auth", lambda _: True)
                app = create_app(dsn, **options)
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server = uvicorn.Server(uvicorn.Config(app, log_config=None, loop="asyncio", ws="none"))
            thread = threading.Thread(target=server.run, args=([listener],), daemon=True)
            thread.start()
            stack.callback(thread.join, 30)
            stack.callback(setattr, server, "should_exit", True)
            wait_until(lambda: server.started, 20, message="the start of the web server")
            return f"http://127.0.0.1:{listener.getsockname()[1]}"

        yield start


@pytest.fixture
def url(serve):
    """The URL of a dashboard on `database`."""
    return serve()


@pytest.fixture(scope="module")
def browser():
    """Chromium. Until the module ends, Playwright's event loop prevents `asyncio.run`."""
    with chromium() as browser:
        yield browser


@pytest.fixture
def page(browser, serve):
    """A page without cookies. A script error or a CSP violation fails the test."""
    with checked_page(browser) as page:
        yield page
