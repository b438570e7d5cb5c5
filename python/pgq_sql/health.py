"""HTTP endpoints for a worker's liveness and readiness."""

from __future__ import annotations

import json
import os
import selectors
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from weakref import WeakSet

from .errors import InvalidArgument
from .worker import AsyncWorker, Worker
from .worker._internal import log

__all__ = ["serve_health"]

_MAX_PORT = 65535

_sockets: WeakSet[socket.socket] = WeakSet()
"""The listening sockets. A forked child closes them, or it would keep their ports in use."""


@contextmanager
def serve_health(
    worker: Worker | AsyncWorker, port: int, *, host: str = "127.0.0.1"
) -> Iterator[int]:
    """Serve `/livez` and `/readyz` in background threads until the context exits.

    The context's value is the port, which the system chooses if `port` is 0. This raises OSError if
    it cannot listen on the address. The responses omit `Health.problems`, which can name database
    hosts and roles.
    """
    if not 0 <= port <= _MAX_PORT:
        raise InvalidArgument(f"port must be between 0 and {_MAX_PORT}, not {port}")
    stop, stopped = socket.socketpair()
    with stop, stopped, _Server(worker, host, port) as server:
        _sockets.add(server.socket)
        port = server.server_address[1]
        log.info("serving /livez and /readyz on %s port %d", host, port)
        pid = os.getpid()
        thread = threading.Thread(
            target=server.serve_until, args=(stopped,), name="pgq-health", daemon=True
        )
        thread.start()
        try:
            yield port
        finally:
            if os.getpid() == pid:  # a forked child has no thread to wait for
                stop.send(b"!")
                thread.join()


class _Server(ThreadingTCPServer):
    """Unlike ThreadingHTTPServer, this supports IPv6 and makes no reverse DNS lookup."""

    daemon_threads = True
    timeout = 0  # of `handle_request`, in case the connection has gone
    request_queue_size = socket.SOMAXCONN
    # On Windows, SO_REUSEADDR allows binding to a port that is in use.
    allow_reuse_address = os.name == "posix"

    def __init__(self, worker: Worker | AsyncWorker, host: str, port: int) -> None:
        self.worker = worker
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        if not host:  # bind() would listen on all interfaces
            raise InvalidArgument("host must not be empty")
        super().__init__((host, port), _Request)

    def serve_until(self, stopped: socket.socket) -> None:
        """Serve until that socket can be read. `serve_forever` would poll for its shutdown."""
        with selectors.DefaultSelector() as selector:
            selector.register(self, selectors.EVENT_READ)
            selector.register(stopped, selectors.EVENT_READ)
            while stopped not in [key.fileobj for key, _ in selector.select()]:
                self.handle_request()


class _Request(BaseHTTPRequestHandler):
    server: _Server
    server_version, sys_version = "pgq_sql", ""
    timeout = 5

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def do_GET(self) -> None:
        health = self.server.worker.health()
        passed = {"/livez": health.live, "/readyz": health.ready}.get(self.path.partition("?")[0])
        if passed is None:
            self.send_error(HTTPStatus.NOT_FOUND, explain="Request /livez or /readyz")
            return
        # Omit the problems, because a connection error names hosts and roles.
        body = json.dumps({name: getattr(health, name) for name in ("live", "ready", "abandoned")})
        self.send_response(HTTPStatus.OK if passed else HTTPStatus.SERVICE_UNAVAILABLE)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body.encode())

    def do_HEAD(self) -> None:
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:  # noqa: A002
        log.debug("health request: %r", format % args)


def _close_in_child() -> None:
    for listener in _sockets:
        listener.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_in_child)
