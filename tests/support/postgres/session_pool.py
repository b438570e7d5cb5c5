"""A program that keeps the server's sessions open from one test to the next.

A new session compiles and plans each function that it calls, which costs more than most tests.
Clients connect to this program's socket, and it forwards their bytes unchanged. If a client leaves
outside a transaction, the session is reset and kept for a later test. The first
connections of a test still get different sessions, so a test notices a needless reconnection.

The arguments are the descriptor of a listening socket, the path of the server's socket, and the
prefix of the databases and the roles whose sessions are kept. Each line on standard input begins a
test, and is answered with a line. The program ends with its input.
"""

import re
import socket
import sys
import threading
from contextlib import suppress
from itertools import count

IDLE = "kept for another test"
"""The application_name of a session that has no client."""

MAX_IDLE = 24
"""Well below max_connections, and more than nearly every test opens."""

DIFFERENT_SESSIONS = 8
"""After this many connections, a test may get a session that it has already used."""

DEFAULT_LABEL = re.compile(rb"\S*:\d+:[0-9a-f]{8}$")
"""The random part of a worker's application_name.

A client gets a session that began with the same parameters, because RESET ALL returns to those.
Only this part may differ.
"""

PROTOCOL_3 = b"\0\3"
READY = b"Z\0\0\0\5I"
TERMINATE = b"X\0\0\0\4"

# DISCARD ALL would also drop the plans. A session that ends reports its statistics too.
RESET = b"""
    close all; reset session authorization; reset all; deallocate all; unlisten *; discard temp;
    discard sequences; select pg_advisory_unlock_all(), pg_stat_force_next_flush();"""

# The server applies the defaults of roles and databases, and limits on connections, only when a
# session begins. While there are any, this returns no row, and no session is kept or reused.
RENAME = b"""
    select set_config('application_name', $name$%s$name$, false), 'renamed'
    from pg_database
    where datname = current_database() and datallowconn and datconnlimit = -1 and datacl is null
      and not exists (select from pg_db_role_setting)"""


def message(kind, body):
    """Return a message of PostgreSQL's protocol."""
    return kind + (len(body) + 4).to_bytes(4, "big") + body


def query(text):
    """Return the message that runs statements."""
    return message(b"Q", text + b"\0")


def name_report(name):
    """Return the message with which the server reports a new application_name."""
    return message(b"S", b"application_name\0%s\0" % name)


def has_renamed(answer):
    """Return whether the answer is complete, and has the row of `RENAME`."""
    return answer.endswith(READY) and b"renamed" in answer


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
        """The server's answer to the startup message, without READY."""
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(path)

    def ask(self, request):
        """Return the answer to a request. It lacks READY at its end if the session has ended."""
        with suppress(OSError):
            self.socket.sendall(request)
        return self.read_answer()

    def read_answer(self, received=b""):
        with suppress(OSError):
            while not received.endswith(READY) and (data := self.socket.recv(65536)):
                received += data
        return received

    def rename(self, name):
        """Set application_name, and return whether the session may serve several clients."""
        return has_renamed(self.ask(query(RENAME % name)))

    def relay(self, client, *, keep):
        """Forward bytes until one side ends. Return whether the session has been reset."""
        is_idle = keep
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
                    self.socket.sendall(query(RESET + RENAME % IDLE.encode()))
                else:
                    self.socket.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=forward_requests, daemon=True).start()
        with suppress(OSError):
            while data := self.socket.recv(65536):
                if is_resetting:
                    return has_renamed(self.read_answer(data))
                is_idle = keep and data.endswith(READY)
                client.sendall(data)
        return False


class Pool:
    """The sessions that have no client."""

    def __init__(self, path, prefix, roles):
        self._path, self._prefix, self._roles = path, prefix, roles
        self._idle = []
        self._test = self._connections = 0
        self._lock = threading.Lock()

    def begin_test(self):
        """Make the sessions of the earlier tests available."""
        with self._lock:
            self._test += 1
            self._connections = 0

    def serve(self, client):
        """Connect a client to a session until one of them ends."""
        with suppress(OSError):
            length = client.recv(4, socket.MSG_WAITALL)
            body = client.recv(max(int.from_bytes(length, "big") - 4, 0), socket.MSG_WAITALL)
            session, greeting, keep = self._session_for(length + body)
            session.last_test = self._test
            is_reset = False
            with suppress(OSError):
                client.sendall(greeting)
                is_reset = session.relay(client, keep=keep)
            if is_reset:
                self._keep(session)
            else:
                end(session.socket)
        end(client)

    def _session_for(self, startup):
        """Return a session, the bytes for the client, and whether the session can be kept."""
        # A request to cancel a statement has another code than the protocol, and no parameters.
        words = startup[8:-2].split(b"\0") if startup[4:6] == PROTOCOL_3 else []
        parameters = dict(zip(words[::2], words[1::2], strict=False))
        role, database, name = (
            parameters.get(one, b"") for one in (b"user", b"database", b"application_name")
        )
        if role not in self._roles or not database.startswith(self._prefix):
            session = Session(self._path, parameters)
            session.socket.sendall(startup)
            return session, b"", False

        parameters[b"application_name"] = DEFAULT_LABEL.sub(b"", name)
        with self._lock:
            self._connections += 1
            may_repeat = self._connections > DIFFERENT_SESSIONS
        while session := self._take(parameters, may_repeat):
            if session.rename(name):
                return session, session.greeting + name_report(name) + READY, True
            end(session.socket)
        session = Session(self._path, parameters)
        greeting = session.ask(startup)
        session.greeting = greeting.removesuffix(READY)
        return session, greeting, session.rename(name)

    def _take(self, parameters, may_repeat):
        with self._lock:
            usable = [
                one
                for one in self._idle
                if one.parameters == parameters and (may_repeat or one.last_test < self._test)
            ]
            # Similar tests open their connections in the same order and for the same calls.
            if session := min(usable, key=lambda one: one.number, default=None):
                self._idle.remove(session)
            return session

    def _keep(self, session):
        with self._lock:
            self._idle.append(session)
            if len(self._idle) > MAX_IDLE:
                unused = min(self._idle, key=lambda one: (one.last_test, -one.number))
                self._idle.remove(unused)
                end(unused.socket)


def main(descriptor, path, prefix, *roles):
    listener = socket.socket(fileno=int(descriptor))
    pool = Pool(path, prefix.encode(), [role.encode() for role in roles])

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
