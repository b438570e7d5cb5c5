"""Listens on a dedicated connection for jobs that arrive in idle queues, or end while they run."""

from __future__ import annotations

import secrets
import selectors
import socket
import time
from collections import deque
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from typing import Protocol

import psycopg
from psycopg import sql
from psycopg.pq import ConnStatus

from ..._db import _fork
from ..._db._conninfo import Connection
from ...client._internal import read_committed
from ...errors import InvalidState, QueueNotFound
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import UNREACHABLE, one_line
from ._access import DatabaseAccess

PROBE_CHANNEL = "pgq_sql.trial"
"""The probe channel. Its name is fixed because a pooled session may stay subscribed to it."""
ENDED_CHANNEL = "pgq_ended"
"""The channel on which the database sends the id of a running job that another session ends."""
HANDOVER = "full"
"""The payload with which a worker tells the others that it cannot start the queue's next job."""


class ListenerEvents(Protocol):
    """The callbacks of `Listener`, which run in its thread."""

    def connected(self) -> None:
        """Called when `ended` begins to report jobs. Any job may have ended before that."""

    def wake(self, queues: Collection[str]) -> None:
        """Called for queues that may have new jobs, with one element for each notification."""

    def watching(self, queues: Collection[str], is_watching: bool) -> None:
        """Called when the notifications of these queues begin or end."""

    def handed_over(self, queues: Collection[str]) -> None:
        """Called when a worker has called `Listener.hand_over`."""

    def ended(self, job_ids: Collection[str]) -> None:
        """Called for running jobs, of any worker, that may have been cancelled or have died."""


class Listener:
    """Holds the idle locks of the watched queues, and passes notifications to `ListenerEvents`."""

    def __init__(
        self,
        access: DatabaseAccess,
        connect: Callable[[], Connection],
        events: ListenerEvents,
    ) -> None:
        self._access = access
        self._connect = connect
        self._events = events
        self._handovers: deque[str] = deque()
        self._wanted: frozenset[str] = frozenset()
        self._closed = False
        self._failure_logged = False
        # Wake the thread through a socket, which it can select on together with the connection.
        with _fork.lock:
            self._wakeup_reader, self._wakeup_writer = socket.socketpair()
            _fork.resettable.add(self)
        self._wakeup_reader.setblocking(False)
        self._wakeup_writer.setblocking(False)
        access.database.sessions.on_replace.add(self._interrupt)
        self._thread = new_thread(self._run, "pgq-listener", access.watchdog.fail)
        self._thread.start()

    def watch(self, queues: frozenset[str]) -> None:
        """Replace the set of watched queues."""
        if queues != self._wanted:
            self._wanted = queues
            self._interrupt()

    def hand_over(self, queues: Collection[str]) -> None:
        """Tell the other workers of these queues that this one cannot start their next job."""
        if queues:
            self._handovers.extend(queues)
            self._interrupt()

    def close(self, timeout: float) -> None:
        """Stop the thread and close its connection, waiting up to `timeout` seconds."""
        self._closed = True
        self._access.database.sessions.on_replace.discard(self._interrupt)
        self._interrupt()
        self._thread.join(timeout)

    def reset_in_child(self) -> None:
        """Close the child's copies of the wakeup sockets."""
        self._wakeup_reader.close()
        self._wakeup_writer.close()

    def _interrupt(self) -> None:
        # If the socket is full, a wakeup is pending. If it is closed, the thread has exited.
        with suppress(OSError):
            self._wakeup_writer.send(b"!")

    def _run(self) -> None:
        with self._wakeup_reader, self._wakeup_writer:
            while not self._closed:
                try:
                    with self._connect() as conn:
                        _Listening(self, conn).serve()
                except UNREACHABLE as error:
                    self._sleep(self._access.outage.failed("listener", error))
                except Exception as error:
                    if not self._failure_logged:
                        self._failure_logged = True
                        log.warning("cannot listen, falling back to polling: %s", one_line(error))
                    self._sleep(self._access.timings.listen_retry)

    def _sleep(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        with selectors.DefaultSelector() as selector:
            selector.register(self._wakeup_reader, selectors.EVENT_READ)
            while not self._closed and (left := deadline - time.monotonic()) > 0:
                if selector.select(left):
                    self._clear_wakeups()

    def _clear_wakeups(self) -> None:
        with suppress(BlockingIOError):
            while self._wakeup_reader.recv(1024):
                pass


class _Listening:
    """The listener's state for one connection."""

    def __init__(self, listener: Listener, conn: Connection) -> None:
        self._listener = listener
        self._access = listener._access
        self._conn = conn
        self._call_timeout = partial(self._access.call_timeout.guard, conn)
        self._received: list[tuple[str, str]] = []
        self._held: set[str] = set()
        self._queues: dict[str, str] = {}
        # Notifications can arrive with the response to any statement.
        conn.add_notify_handler(
            lambda notify: self._received.append((notify.channel, notify.payload))
        )

    def serve(self) -> None:
        """Deliver notifications until the listener is closed or the session is stale."""
        listener, sessions = self._listener, self._access.database.sessions
        sessions.register(self._conn)
        self._ping()
        with selectors.DefaultSelector() as selector:
            selector.register(listener._wakeup_reader, selectors.EVENT_READ)
            selector.register(self._conn.pgconn.socket, selectors.EVENT_READ)
            self._probe(selector)
            if not listener._closed:  # otherwise the probe may not have succeeded
                self._listen(ENDED_CHANNEL)
                listener._events.connected()
            try:
                while not listener._closed and not sessions.is_stale(self._conn):
                    self._update_idle_locks(listener._wanted)
                    self._send_handovers()
                    self._deliver_notifications()
                    if not (ready := selector.select(self._access.timings.ping_interval)):
                        self._ping()
                    if any(key.fileobj is listener._wakeup_reader for key, _ in ready):
                        listener._clear_wakeups()
                self._send_handovers()  # a worker without running jobs stops at once
            finally:
                listener._events.watching(self._held, False)

    def _listen(self, channel: str) -> None:
        with self._call_timeout():
            self._conn.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))

    def _ping(self) -> None:
        with self._call_timeout():
            self._conn.execute("select 1")
        self._access.outage.recovered("listener")

    def _probe(self, selector: selectors.BaseSelector) -> None:
        """Check that notifications arrive on this connection before taking any idle lock.

        A pooler in transaction mode accepts LISTEN but delivers nothing, and `wait_begin` would
        leave its lock on a server session that other clients use.
        """
        listener, nonce = self._listener, secrets.token_hex(8)
        self._listen(PROBE_CHANNEL)
        with self._access.connection() as other:
            other.execute("select pg_notify(%s, %s)", [PROBE_CHANNEL, nonce])
        deadline = time.monotonic() + self._access.timings.probe_timeout
        while not (received := (PROBE_CHANNEL, nonce) in self._received) and not listener._closed:
            if (left := deadline - time.monotonic()) <= 0:
                break
            selector.select(left)
            listener._clear_wakeups()
            self._read_notifications()
        with self._call_timeout():
            self._conn.execute(sql.SQL("unlisten {}").format(sql.Identifier(PROBE_CHANNEL)))
        if received:
            listener._failure_logged = False
        elif not listener._closed:
            raise psycopg.NotSupportedError(
                "the test notification did not arrive; behind a pooler, set listener_dsn"
            )

    def _update_idle_locks(self, wanted: frozenset[str]) -> None:
        """Acquire the idle locks of the `wanted` queues and release the others."""
        for name in self._held - wanted:
            self._held.discard(name)
            self._listener._events.watching([name], False)
            with (
                suppress(QueueNotFound, InvalidState),
                self._call_timeout(),
                read_committed(self._conn),
            ):
                self._access.client.wait_end(name, conn=self._conn)
        for name in wanted - self._held:
            # If the queue was dropped, the dispatcher logs that and keeps polling.
            with suppress(QueueNotFound), self._call_timeout():
                with read_committed(self._conn):
                    channel = self._access.client.wait_begin(name, conn=self._conn)
                self._held.add(name)
                if channel not in self._queues:
                    self._conn.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))
                    self._queues[channel] = name
                self._listener._events.watching([name], True)

    def _send_handovers(self) -> None:
        while self._listener._handovers:
            channels = {name: channel for channel, name in self._queues.items()}
            if channel := channels.get(self._listener._handovers.popleft()):
                with self._call_timeout():
                    self._conn.execute("select pg_notify(%s, %s)", [channel, HANDOVER])

    def _deliver_notifications(self) -> None:
        """Pass on the notifications that have arrived."""
        self._read_notifications()
        woken: list[str] = []
        handed_over: list[str] = []
        for channel, payload in self._received:
            if channel in self._queues:
                (handed_over if payload == HANDOVER else woken).append(self._queues[channel])
        if ended := [payload for channel, payload in self._received if channel == ENDED_CHANNEL]:
            self._listener._events.ended(ended)
        self._received.clear()
        if handed_over:
            self._listener._events.handed_over(handed_over)
        if woken:
            self._listener._events.wake(woken)

    def _read_notifications(self) -> None:
        pgconn = self._conn.pgconn
        pgconn.consume_input()
        while notify := pgconn.notifies():
            self._received.append((notify.relname.decode(), notify.extra.decode()))
        if pgconn.status != ConnStatus.OK:
            raise psycopg.OperationalError("the connection was closed")
