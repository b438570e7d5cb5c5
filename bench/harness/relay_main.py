"""Forwards connections with a delay in each direction, until its standard input ends.

The arguments are the descriptor of a listening socket, the target and the delay in seconds. The
target is the path of a Unix socket, or a port on the listening socket's own address.

One thread serves all connections. asyncio would use more CPU time, and it rounds its timeouts up
to whole milliseconds. The relay buffers without a limit, so a sender never waits for a receiver.
"""

from __future__ import annotations

import select
import socket
import sys
import time
from collections import deque

CHUNK_BYTES = 65536
END = b""
"""The chunk that stands for the end of a stream."""


class Relay:
    """The connections, and the data in transit. A socket closes with its last reference."""

    def __init__(self, listener: socket.socket, target: str, delay: float) -> None:
        """Prepare to forward the listener's connections."""
        self._listener = listener
        self._is_tcp = listener.family == socket.AF_INET
        self._target = (listener.getsockname()[0], int(target)) if self._is_tcp else target
        self._delay = delay
        self._readable = select.epoll()
        self._routes: dict[int, tuple[socket.socket, socket.socket]] = {}
        self._delayed: deque[tuple[float, socket.socket, bytes]] = deque()
        self._due: dict[socket.socket, deque[bytes]] = {}

    def run(self) -> None:
        """Forward data until the parent closes the standard input or exits."""
        self._readable.register(self._listener, select.EPOLLIN)
        self._readable.register(sys.stdin, select.EPOLLIN)
        while True:
            for descriptor, _ in self._wait():
                if descriptor in self._routes:
                    self._receive(descriptor)
                elif descriptor == self._listener.fileno():
                    self._accept()
                else:
                    return
            now = time.monotonic()
            while self._delayed and self._delayed[0][0] <= now:
                _, receiver, chunk = self._delayed.popleft()
                self._due.setdefault(receiver, deque()).append(chunk)
            for receiver in list(self._due):
                self._send(receiver)

    def _wait(self) -> list[tuple[int, int]]:
        timeout = max(0, self._delayed[0][0] - time.monotonic()) if self._delayed else None
        # Unlike epoll, select takes a timeout of less than a millisecond.
        ready, _, _ = select.select([self._readable], self._due, [], timeout)
        return self._readable.poll(0) if ready else []

    def _accept(self) -> None:
        client, _ = self._listener.accept()
        server = socket.socket(self._listener.family)
        if server.connect_ex(self._target):  # The server is down.
            client.close()
            server.close()
            return
        for sender, receiver in (client, server), (server, client):
            sender.settimeout(0)
            if self._is_tcp:
                sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._routes[sender.fileno()] = sender, receiver
            self._readable.register(sender, select.EPOLLIN)

    def _receive(self, descriptor: int) -> None:
        sender, receiver = self._routes[descriptor]
        try:
            chunk = sender.recv(CHUNK_BYTES)
        except ConnectionError:
            chunk = END
        self._delayed.append((time.monotonic() + self._delay, receiver, chunk))
        if chunk == END:
            self._readable.unregister(descriptor)
            del self._routes[descriptor]

    def _send(self, receiver: socket.socket) -> None:
        chunks = self._due[receiver]
        try:
            while chunks:
                if chunks[0] == END:
                    receiver.shutdown(socket.SHUT_WR)
                elif rest := chunks[0][receiver.send(chunks[0]) :]:
                    chunks[0] = rest
                    return
                chunks.popleft()
        except BlockingIOError:
            return
        except OSError:
            pass  # The receiver has disconnected, which _receive passes on to the sender.
        del self._due[receiver]


if __name__ == "__main__":
    Relay(socket.socket(fileno=int(sys.argv[1])), sys.argv[2], float(sys.argv[3])).run()
