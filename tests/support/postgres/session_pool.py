"""A program that keeps the server's sessions open from one test to the next.

A new session compiles and plans each function that it calls, which costs more than most tests.
Clients connect to this program's socket, and it forwards their bytes unchanged. If a client leaves
outside a transaction, the session is reset and kept for a later test. Within one
test, each connection still gets a session of its own.

The arguments are the descriptor of a listening socket, the path of the server's socket, and the
role and the prefix of the databases whose sessions are kept. Each line on standard input begins a
test, and is answered with a line. The program ends with its input.
"""

import socket
import sys
import threading
from contextlib import suppress
from itertools import count

IDLE = "kept for another test"
"""The application_name of a session that has no client."""

MAX_IDLE = 24
"""Well below max_connections, and more than nearly every test opens."""

PROTOCOL_3 = b"\0\3"
AUTHENTICATED = b"R\0\0\0\x08\0\0\0\0"
READY = b"Z\0\0\0\5I"
TERMINATE = b"X\0\0\0\4"

# DISCARD ALL would also drop the plans. A session that ends reports its statistics too.
RESET = f"""
    close all; reset session authorization; reset all; deallocate all; unlisten *; discard temp;
    discard sequences; select pg_advisory_unlock_all(), pg_stat_force_next_flush();
    set application_name = '{IDLE}'""".encode()

# Only a new session gets the values of ALTER DATABASE ... SET and ALTER ROLE ... SET.
RESUME = b"""
    select set_config('application_name', $name$%s$name$, false)
    where not exists (select from pg_db_role_setting)"""


def message(kind, body):
    """Return a message of PostgreSQL's protocol."""
    return kind + (len(body) + 4).to_bytes(4, "big") + body


def name_report(name):
    """Return the message with which the server reports a new application_name."""
    return message(b"S", b"application_name\0%s\0" % name)


def end(connection):
    """Close a socket, and wake the thread that reads from it."""
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()


class Session:
    """A connection to the server."""

    _numbers = count()

    def __init__(self, path, parameters):
        self.parameters = parameters
        self.number = next(self._numbers)
        self.last_test = 0
        self.greeting = b""
        """The server's answer to the startup message."""
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(path)

    def read_answer(self, received=b""):
        """Return the rest of an answer. It lacks READY at its end if the session has ended."""
        with suppress(OSError):
            while not received.endswith(READY) and (data := self.socket.recv(65536)):
                received += data
        return received

    def resume(self, name):
        """Return the greeting for a new client, or None if the session cannot serve one."""
        with suppress(OSError):
            self.socket.sendall(message(b"Q", RESUME % name + b"\0"))
        if self.read_answer().endswith(name_report(name) + READY):
            return self.greeting.removesuffix(READY) + name_report(name) + READY
        return None

    def relay(self, client):
        """Forward bytes until one side ends. Return whether the session has been reset."""
        is_idle = bool(self.greeting)
        is_resetting = False

        def forward_requests():
            nonlocal is_idle, is_resetting
            with suppress(OSError):
                while (data := client.recv(65536)) and not (is_idle and data == TERMINATE):
                    is_idle = False
                    self.socket.sendall(data)
            with suppress(OSError):
                if is_idle:
                    is_resetting = True
                    self.socket.sendall(message(b"Q", RESET + b"\0"))
                else:
                    self.socket.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=forward_requests, daemon=True).start()
        with suppress(OSError):
            while data := self.socket.recv(65536):
                if is_resetting:
                    return self.read_answer(data).endswith(name_report(IDLE.encode()) + READY)
                is_idle = data.endswith(READY)
                if not self.greeting.endswith(READY):
                    self.greeting += data
                client.sendall(data)
        return False


class Pool:
    """The sessions that have no client."""

    def __init__(self, path, role, prefix):
        self._path, self._role, self._prefix = path, role, prefix
        self._idle = []
        self._test = 0
        self._lock = threading.Lock()

    def begin_test(self):
        """Make the sessions of the earlier tests available."""
        with self._lock:
            self._test += 1

    def serve(self, client):
        """Connect a client to a session until one of them ends."""
        with suppress(OSError):
            length = client.recv(4, socket.MSG_WAITALL)
            body = client.recv(max(int.from_bytes(length, "big") - 4, 0), socket.MSG_WAITALL)
            # A request to cancel a statement has no parameters, so its session is not kept.
            words = body[4:-2].split(b"\0") if body.startswith(PROTOCOL_3) else []
            parameters = dict(zip(words[::2], words[1::2], strict=False))
            name = parameters.pop(b"application_name", b"")
            session, greeting = self._take(parameters, name)
            session.last_test = self._test
            is_reset = False
            try:
                if greeting:
                    client.sendall(greeting)
                else:
                    session.socket.sendall(length + body)
                is_reset = session.relay(client)
            finally:
                self._release(session, is_reset)
        end(client)

    def _take(self, parameters, name):
        while True:
            with self._lock:
                usable = [
                    one
                    for one in self._idle
                    if one.parameters == parameters and one.last_test < self._test
                ]
                if not usable:
                    break
                # Similar tests open their connections in the same order and for the same calls.
                session = min(usable, key=lambda one: one.number)
                self._idle.remove(session)
            if greeting := session.resume(name):
                return session, greeting
            end(session.socket)
        return Session(self._path, parameters), None

    def _release(self, session, is_reset):
        role, database = (session.parameters.get(one, b"") for one in (b"user", b"database"))
        is_wanted = role == self._role and database.startswith(self._prefix)
        if not (is_reset and is_wanted and session.greeting.startswith(AUTHENTICATED)):
            end(session.socket)
            return
        with self._lock:
            self._idle.append(session)
            if len(self._idle) > MAX_IDLE:
                unused = min(self._idle, key=lambda one: (one.last_test, -one.number))
                self._idle.remove(unused)
                end(unused.socket)


def main(descriptor, path, role, prefix):
    listener = socket.socket(fileno=int(descriptor))
    pool = Pool(path, role.encode(), prefix.encode())

    def accept():
        while True:
            client, _ = listener.accept()
            threading.Thread(target=pool.serve, args=[client], daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    for _ in sys.stdin:
        pool.begin_test()
        print(flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
