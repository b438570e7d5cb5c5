"""A TCP proxy that injects network faults between a client and PostgreSQL.

It runs in its own thread and parses enough of the protocol to fail a chosen statement, either
before the server receives it or before the client receives the response.
"""

from __future__ import annotations

import asyncio
import socket
import struct
import threading
from collections import Counter
from collections.abc import Coroutine, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Literal, Self, TypeVar

from psycopg.conninfo import conninfo_to_dict, make_conninfo

T = TypeVar("T")

TIMEOUT = 20.0
RESET_ON_CLOSE = struct.pack("ii", 1, 0)
NO_ENCRYPTION = {"sslmode": "disable", "gssencmode": "disable"}
"""The proxy can parse only unencrypted traffic."""
STARTUP = b""
"""The type of the startup message, which has no type byte."""


@dataclass(eq=False)
class Trap:
    """A fault to inject when a client sends a statement that contains `text`.

    With `executed`, the server runs the statement, and commits it unless a transaction block is
    open, but the response is dropped. Otherwise the server never receives the statement.
    """

    text: str | tuple[str, ...]
    executed: bool
    then: Literal["reset", "end", "blackhole"]
    times: int
    triggered: threading.Semaphore = field(default_factory=lambda: threading.Semaphore(0))

    def wait(self) -> None:
        """Wait for the trap to trigger. Each call consumes one trigger."""
        if not self.triggered.acquire(timeout=TIMEOUT):
            raise AssertionError(f"no statement triggered the trap for {self.text}")


class Messages:
    """Splits a byte stream into protocol messages."""

    def __init__(self, *, typed: bool) -> None:
        self._typed = typed  # the startup message has no type byte
        self._bytes = bytearray()

    def feed(self, data: bytes) -> Iterator[bytes]:
        """Add `data` and yield each complete message, including its header."""
        self._bytes += data
        while True:
            at = 1 if self._typed else 0
            size = at + int.from_bytes(self._bytes[at : at + 4], "big")
            if not at + 4 <= size <= len(self._bytes):
                return
            message = bytes(self._bytes[:size])
            del self._bytes[:size]
            self._typed = True
            yield message


class Link:
    """A client connection and the corresponding server connection."""

    def __init__(
        self, proxy: Proxy, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._proxy = proxy
        self._reader, self._writer = reader, writer
        self._server: asyncio.StreamWriter | None = None
        self.seen: Counter[bytes] = Counter()
        self.dropping = False
        """Data has been dropped, so the rest of the stream must be dropped too."""
        self._prepared: dict[bytes, bytes] = {}
        # The server sends one ReadyForQuery for the startup message and for each Query or Sync.
        self._requests = self._responses = 0
        self._trap: Trap | None = None
        self._trapped_at = 0

    async def run(self) -> None:
        """Forward traffic until either side closes its connection."""
        try:
            if self._proxy._closed:
                return
            if self.blackholed:
                while await self._reader.read(65536):
                    pass
                return
            reader, self._server = await self._proxy._connect()
            pumps = [
                asyncio.ensure_future(self._to_server(self._server)),
                asyncio.ensure_future(self._to_client(reader)),
            ]
            try:
                await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
            finally:
                for pump in pumps:
                    pump.cancel()
                results = await asyncio.gather(*pumps, return_exceptions=True)
            for result in results:
                # Connection errors are expected. Any other error is a bug in the proxy.
                if isinstance(result, Exception) and not isinstance(result, OSError):
                    raise result
        except OSError:
            pass  # the peer is unreachable
        finally:
            self.cut(reset=False)
            with suppress(OSError):
                await self._writer.wait_closed()

    @property
    def blackholed(self) -> bool:
        """Whether traffic is dropped in both directions."""
        if self._proxy._blackholed:
            self.dropping = True
        return self.dropping

    def cut(self, *, reset: bool) -> None:
        """Close both connections, sending the client RST if `reset` is set and FIN otherwise."""
        if reset:
            with suppress(OSError):
                self._writer.get_extra_info("socket").setsockopt(
                    socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE
                )
            self._writer.transport.abort()
        else:
            self._writer.close()
        if self._server is not None:
            self._server.close()

    async def _to_server(self, server: asyncio.StreamWriter) -> None:
        messages = Messages(typed=False)
        while data := await self._reader.read(65536):
            await asyncio.sleep(self._proxy.delays[0])
            for message in messages.feed(data):
                if self._allow_request(message):
                    server.write(message)
            await server.drain()

    async def _to_client(self, reader: asyncio.StreamReader) -> None:
        messages = Messages(typed=True)
        while data := await reader.read(65536):
            await asyncio.sleep(self._proxy.delays[1])
            for message in messages.feed(data):
                if not self.blackholed and self._allow_response(message):
                    self._writer.write(message)
            await self._writer.drain()
        if self.blackholed:  # hide the server's disconnect too
            await asyncio.Event().wait()

    def _allow_request(self, message: bytes) -> bool:
        text = self._statement(message)
        self._proxy.observe(self, message[:1] if self._requests else STARTUP, text)
        if text is not None:
            self.seen[text] += 1
        if self.blackholed:
            return False
        if text is not None:
            trap = self._proxy._trap(text)
            if trap is not None:
                if not trap.executed:
                    self._trigger(trap)
                    return False
                self._trap, self._trapped_at = trap, self._requests
        if self._requests == 0 or message[:1] in b"QS":
            self._requests += 1
        return True

    def _statement(self, message: bytes) -> bytes | None:
        """Return the SQL that the message executes, if any."""
        if self._requests == 0:
            return None
        kind, body = message[:1], message[5:]
        if kind == b"P":
            name, text, _ = body.split(b"\0", 2)
            self._prepared[name] = text
        elif kind == b"B":
            _, name, _ = body.split(b"\0", 2)
            return self._prepared.get(name)
        return body[:-1] if kind == b"Q" else None

    def _allow_response(self, message: bytes) -> bool:
        trap = self._trap
        trapped = trap is not None and self._responses >= self._trapped_at
        if message[:1] == b"Z":
            self._responses += 1
            if trap is not None and trapped:
                self._trap = None
                self._trigger(trap)
        return not trapped

    def _trigger(self, trap: Trap) -> None:
        if trap.then == "blackhole":
            self.dropping = True
        else:
            self.cut(reset=trap.then == "reset")
            self.dropping = True  # drop the data in flight
        trap.triggered.release()


class Proxy:
    """Listens on a local port and forwards connections to the server."""

    def __init__(self, dsn: str) -> None:
        given = conninfo_to_dict(dsn)
        self._host, self._port = str(given["host"]), str(given.get("port") or 5432)
        self._target = dsn
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="proxy", daemon=True)
        self._listening: asyncio.Server | None = None
        self._own_port = 0
        self._links: set[Link] = set()
        self._past: Counter[bytes] = Counter()
        self._traps: list[Trap] = []
        self._blackholed = self._closed = False
        self._errors: list[BaseException] = []
        self.delays = 0.0, 0.0
        """The added latency in seconds, towards the server and towards the client."""

    def __enter__(self) -> Self:
        self._thread.start()
        self.accept()
        return self

    def __exit__(self, *_: object) -> None:
        async def end() -> None:
            # Do not cancel the tasks: one that has not started would leak its connection.
            self._closed = True
            while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
                for link in self._links:
                    link.cut(reset=True)  # do not wait for the client to read
                await asyncio.wait(tasks, timeout=0.05)

        self.refuse()
        self._run_in_loop(end())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        if self._errors:
            raise self._errors[0]

    def to(self, **options: str | int) -> str:
        """Return a connection string for the proxy, with additional options."""
        own: dict[str, Any] = {"host": "127.0.0.1", "port": self._own_port, **NO_ENCRYPTION}
        return make_conninfo(self._target, **own, **options)

    @property
    def dsn(self) -> str:
        """The connection string for the proxy."""
        return self.to()

    # Faults

    def cut(self, having: str = "", *, reset: bool = True) -> int:
        """Close the connections that have sent SQL containing `having`; return their number."""
        return self._each(having, lambda link: link.cut(reset=reset))

    def blackhole(self, having: str = "") -> int:
        """Like `cut`, but keep the connections open and drop their traffic."""
        return self._each(having, lambda link: setattr(link, "dropping", True))

    def blackhole_all(self) -> None:
        """Drop the traffic of all current and new connections."""
        self._blackholed = True

    def restore(self) -> None:
        """Undo `blackhole_all`. Connections that have lost data stay unresponsive."""
        self._blackholed = False

    def refuse(self) -> None:
        """Refuse new connections."""

        async def close() -> None:
            if self._listening is None:
                return
            # Stop accepting first. Before Python 3.12, asyncio leaks a connection if the server
            # closes between accepting it and starting its task.
            for listening in self._listening.sockets:
                self._loop.remove_reader(listening.fileno())
            await asyncio.sleep(0)
            self._listening.close()
            self._listening = None

        self._run_in_loop(close())

    def accept(self) -> None:
        """Accept new connections, on the same port as before."""

        async def listen() -> None:
            if self._listening is not None:
                return
            self._listening = await asyncio.start_server(
                self._serve, "127.0.0.1", self._own_port, limit=1 << 20
            )
            self._own_port = self._listening.sockets[0].getsockname()[1]

        self._run_in_loop(listen())

    def trap(
        self,
        text: str | tuple[str, ...],
        *,
        executed: bool,
        then: Literal["reset", "end", "blackhole"] = "reset",
        times: int = 1,
    ) -> Trap:
        """Inject a fault into the next `times` statements that contain any text in `text`."""
        trap = Trap(text, executed, then, times)
        self._traps.append(trap)
        return trap

    def disarm(self) -> None:
        """Remove all traps."""
        self._traps.clear()

    def count(self, text: str | tuple[str, ...]) -> int:
        """Return the number of statements sent that contain `text`."""

        async def add_up() -> int:
            seen = sum((link.seen for link in self._links), self._past)
            return sum(times for sent, times in seen.items() if _contains(sent, text))

        return self._run_in_loop(add_up())

    @property
    def connections(self) -> int:
        """The number of open connections."""
        return len(self._links)

    def observe(self, link: Link, kind: bytes, statement: bytes | None) -> None:
        """Let a subclass see each client message's type and SQL before the server does."""

    # Internals

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        link = Link(self, reader, writer)
        self._links.add(link)
        try:
            await link.run()
        except Exception as error:
            self._errors.append(error)
        finally:
            self._links.discard(link)
            self._past += link.seen

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self._host.startswith("/"):
            return await asyncio.open_unix_connection(f"{self._host}/.s.PGSQL.{self._port}")
        return await asyncio.open_connection(self._host, int(self._port))

    def _trap(self, text: bytes) -> Trap | None:
        for trap in self._traps:
            if trap.times and _contains(text, trap.text):
                trap.times -= 1
                return trap
        return None

    def _each(self, having: str, act: Any) -> int:
        async def do() -> int:
            text = having.encode()
            chosen = [
                link for link in self._links if not text or any(text in sent for sent in link.seen)
            ]
            for link in chosen:
                act(link)
            return len(chosen)

        return self._run_in_loop(do())

    def _run_in_loop(self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(TIMEOUT)


def _contains(statement, text):
    return any(one.encode() in statement for one in ([text] if isinstance(text, str) else text))
