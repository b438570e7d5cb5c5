"""A mock provider that records its requests, and sometimes answers with Retry-After."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

RETRY_AFTER = 2
RESPONSE_SECONDS = 0.05


class Request(NamedTuple):
    """A request as the provider received it."""

    at: float
    queue: str
    cost: int


@dataclass
class Provider:
    """The requests so far, and the times of the answers with Retry-After."""

    pause_every: float
    url: str = ""
    requests: list[Request] = field(default_factory=list)
    pauses: list[float] = field(default_factory=list)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def receive(self, queue: str, cost: int) -> bool:
        """Record a request, and return whether it is told to pause."""
        with self._lock:
            now = time.monotonic()
            self.requests.append(Request(now, queue, cost))
            is_due = now > self.requests[0].at + self.pause_every * (len(self.pauses) + 1)
            if is_due:
                self.pauses.append(now)
            return is_due


def window_sums(times: Sequence[float], costs: Sequence[int], seconds: float) -> list[int]:
    """Return the sum of the costs in the window that ends at each request."""
    pairs = list(zip(times, costs, strict=True))
    return [sum(cost for at, cost in pairs if end - seconds < at <= end) for end in times]


@contextmanager
def mock_provider(pause_every: float) -> Iterator[Provider]:
    """Serve on a free local port."""
    provider = Provider(pause_every)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            _, queue, cost = self.path.split("/")
            if provider.receive(queue, int(cost)):
                self.send_response(429)
                self.send_header("Retry-After", str(RETRY_AFTER))
            else:
                time.sleep(RESPONSE_SECONDS)
                self.send_response(204)
            self.end_headers()

        def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
            """Log nothing."""

    class Server(ThreadingHTTPServer):
        # With the default of 5, a burst of connections would be delayed by a second.
        request_queue_size = 128

    with Server(("127.0.0.1", 0), Handler) as server:
        provider.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield provider
        finally:
            server.shutdown()
