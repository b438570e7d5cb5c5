"""Serves the dashboard, for `pgq web` and `pgq demo --web`."""

import os
import secrets
import socket
import sys
from importlib import import_module
from typing import Annotated, Any

import typer

from ..._db._conninfo import Target
from .._input.options import integer_option
from .._output.messages import FAILED, fail
from .._output.values import print_json

HOST, PORT = "127.0.0.1", 8642
PASSWORD = "PGQ_WEB_PASSWORD"  # noqa: S105

Port = Annotated[int, integer_option("The dashboard's port, or 0 for any.", minimum=0)]


def listen(host: str, port: int) -> socket.socket:
    """Check that the dashboard can be served at this address, and return a listening socket."""
    try:
        import_module("uvicorn")
        from ...web._access._security import is_loopback
    except ModuleNotFoundError as error:
        fail(f"the dashboard needs {error.name}: pip install 'pgq_sql[web]'", FAILED)
    if os.environ.get(PASSWORD) == "":
        raise typer.BadParameter(f"the variable {PASSWORD} is empty")
    if PASSWORD not in os.environ and not is_loopback(host):
        raise typer.BadParameter(f'--host "{host}" is not a loopback address: set {PASSWORD}')
    if port > 65535:
        raise typer.BadParameter(f"--port must be at most 65535, not {port}")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        listener = socket.create_server((host, port), family=family)
    except OSError as error:
        fail(f"cannot listen on --port {port}: {error.strerror}", FAILED)
    # asyncio sets this only on its own sockets. Without it, each response is delayed by 40 ms.
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


def serve(listener: socket.socket, target: Target, as_json: bool, **options: Any) -> None:
    """Print the URL, and serve `create_app(target, **options)` until SIGINT or SIGTERM."""
    import uvicorn

    from ...web import create_app
    from ...web._access._security import token_auth
    from ...worker._internal import handle_signals

    password = os.environ.get(PASSWORD)
    # Every user of the machine can connect to a loopback address.
    token = secrets.token_hex(16)
    auth, query = (None, "") if password else (token_auth(token), f"?token={token}")
    try:
        app = create_app(target, password=password, auth=auth, **options)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    config = uvicorn.Config(app, log_level="warning", ws="none", timeout_graceful_shutdown=10)
    host, port = listener.getsockname()[:2]
    url = f"http://[{host}]:{port}/{query}" if ":" in host else f"http://{host}:{port}/{query}"
    server = uvicorn.Server(config)

    # This handler runs before uvicorn has set its own, and when uvicorn repeats the signal at its
    # end. It raises no exception, because Python ignores one in a finalizer, as after an import.
    def stop() -> None:
        server.should_exit = True

    with handle_signals(stop):
        if as_json:
            print_json({"url": url})
        else:
            print(f"The dashboard is at {url} (Ctrl-C stops it)")
        sys.stdout.flush()
        server.run([listener])
