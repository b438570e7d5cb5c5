"""The client detects a terminated session before the socket is closed."""

import select
import socket
import threading
from contextlib import contextmanager, suppress

import psycopg

from pgq_sql._db._conninfo import is_alive


def test_the_termination_message_marks_a_connection_as_dead(conn, database):
    """The server sends a FATAL message first and closes the socket afterwards."""
    with (
        half_open_proxy(conn.info.host, conn.info.port) as options,
        psycopg.connect(database, **options, autocommit=True) as proxied,
    ):
        assert is_alive(proxied)
        conn.execute("select pg_terminate_backend(%s, 5000)", [proxied.info.backend_pid])
        assert select.select([proxied], [], [], 20)[0]
        assert not is_alive(proxied)


@contextmanager
def half_open_proxy(host, port):
    """Forwards one connection, and keeps the client's socket open when the server's closes."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def forward():
            client, _ = listener.accept()
            server = socket.socket(socket.AF_UNIX if host.startswith("/") else socket.AF_INET)
            server.connect(f"{host}/.s.PGSQL.{port}" if host.startswith("/") else (host, port))
            # The client's Terminate message arrives after the server has disconnected.
            with client, server, suppress(BrokenPipeError):
                peers = {client: server, server: client}
                while client in peers:
                    for ready in select.select([*peers], [], [])[0]:
                        if data := ready.recv(65536):
                            peers[ready].sendall(data)
                        else:
                            del peers[ready]

        thread = threading.Thread(target=forward)
        thread.start()
        address = {"host": "127.0.0.1", "port": listener.getsockname()[1]}
        yield {**address, "sslmode": "disable", "gssencmode": "disable"}
        thread.join(20)
