"""A mock provider that limits the requests and tokens of each key. It accepts any key."""

import threading
import time
from collections import defaultdict
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

REQUESTS, REQUEST_SECONDS = 20, 1.0
TOKENS, TOKEN_SECONDS = 30_000, 6.0
ANSWER_TOKENS = 100
LATENCY = 0.1  # seconds


class Provider(ThreadingHTTPServer):
    """Listens on the loopback interface, and answers with the first words of a prompt."""

    request_queue_size = 64

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.lock = threading.Lock()
        self.accepted: defaultdict[str, list[tuple[float, int]]] = defaultdict(list)

    def admit(self, key: str, tokens: int) -> bool:
        """Count a request if it fits in the sliding windows of its key."""
        with self.lock:
            now = time.monotonic()
            recent = [(at, cost) for at, cost in self.accepted[key] if at > now - TOKEN_SECONDS]
            requests = sum(at > now - REQUEST_SECONDS for at, _ in recent)
            if requests >= REQUESTS or sum(cost for _, cost in recent) + tokens > TOKENS:
                return False
            self.accepted[key] = [*recent, (now, tokens)]
            return True

    def respond(self, key: str, prompt: str) -> tuple[HTTPStatus, str]:
        """Return the status, and the answer or else the seconds for Retry-After."""
        words = prompt.split()
        if not self.admit(key, len(words) + ANSWER_TOKENS):
            return HTTPStatus.TOO_MANY_REQUESTS, "1"
        if not words:
            return HTTPStatus.BAD_REQUEST, "the prompt is empty"
        time.sleep(LATENCY)
        return HTTPStatus.OK, " ".join(words[:3])


class Handler(BaseHTTPRequestHandler):
    """Takes the prompt from the body of a POST request."""

    server: Provider

    def do_POST(self) -> None:
        """Answer one request."""
        prompt = self.rfile.read(int(self.headers["Content-Length"])).decode()
        status, text = self.server.respond(self.headers["Authorization"], prompt)
        self.send_response(status)
        if status == HTTPStatus.TOO_MANY_REQUESTS:
            self.send_header("Retry-After", text)
        self.end_headers()
        self.wfile.write(text.encode())


if __name__ == "__main__":
    with Provider(8001) as provider:
        provider.serve_forever()
