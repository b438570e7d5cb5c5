"""Runs PgBouncer in front of the server under test.

As a plugin (`pytest -p support.postgres.pgbouncer`) it routes every test's connections through
PgBouncer. The administrator, who creates and drops the databases, still connects directly.
"""

import os
import pwd
import shutil
import subprocess
import tempfile
from dataclasses import dataclass, field, fields
from pathlib import Path
from urllib.parse import quote

import psycopg

from support.fixtures import CHOICE, dbname_of
from support.postgres.servers import Choice, Server, wait_until

PROGRAM = shutil.which("pgbouncer", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
STATS = "pgq_stats"

CONFIG = """\
[databases]
* = host={host} port={port}

[pgbouncer]
pool_mode = {mode}
default_pool_size = {size}
max_client_conn = 400
unix_socket_dir = {folder}
listen_port = 6432
auth_type = trust
auth_file = {folder}/users
admin_users = {stats}
stats_users = {stats}
"""


class Pgbouncer:
    """A context manager that runs PgBouncer for the owner of the test databases."""

    def __init__(self, server, mode="transaction", size=10):
        assert PROGRAM is not None
        self._server = server
        self.folder = Path(tempfile.mkdtemp(prefix="pgq-bouncer-"))
        users = {
            server.owner: server.owner_password,
            server.user: server.password,
            STATS: "",
        }
        lines = (f'"{name}" "{password}"\n' for name, password in users.items())
        (self.folder / "users").write_text("".join(lines))
        (self.folder / "ini").write_text(
            CONFIG.format(
                host=server.host,
                port=server.port,
                mode=mode,
                size=size,
                folder=self.folder,
                stats=STATS,
            )
        )
        self.log = self.folder / "log"
        self.start()

    def start(self):
        """Start PgBouncer, also after `kill`, and wait until it accepts connections."""
        account = self._account()
        if account is not None:
            shutil.chown(self.folder, account)
        with self.log.open("a") as log:
            self._process = subprocess.Popen(
                [PROGRAM, self.folder / "ini"],
                cwd=self.folder,
                user=account,
                extra_groups=None if account is None else [],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        try:
            wait_until(self._is_ready, 60, message="pgbouncer")
        except BaseException as error:
            error.add_note(self.log.read_text())
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def _account(self):
        """Return a user other than root that can reach the server's socket, if one is needed."""
        if os.geteuid() != 0:
            return None
        host = self._server.host
        owner = os.stat(host).st_uid if host.startswith("/") else 0
        return owner or pwd.getpwnam("nobody").pw_uid

    def _is_ready(self):
        assert self._process.poll() is None, "pgbouncer exited"
        try:
            self.console("show version")
        except psycopg.OperationalError:
            return False
        return True

    def kill(self):
        self._process.kill()
        self._process.wait()

    def close(self):
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def console(self, command):
        """Run a command on the admin console and return its rows."""
        with psycopg.connect(self.dsn("pgbouncer", STATS), autocommit=True) as conn:
            # The console supports only the simple query protocol.
            result = conn.pgconn.exec_(command.encode())
            names = [result.fname(column) or b"" for column in range(result.nfields)]
            return [
                {
                    name.decode(): (result.get_value(row, column) or b"").decode()
                    for column, name in enumerate(names)
                }
                for row in range(result.ntuples)
            ]

    def dsn(self, dbname, user=None):
        """Return the pooled URI of a database."""
        user = user or self._server.owner
        return (
            f"postgresql://{quote(user, safe='')}@/{quote(dbname, safe='')}"
            f"?host={quote(str(self.folder), safe='')}&port=6432"
        )


@dataclass
class PooledServer(Server):
    """A server whose owner connects through PgBouncer, except to templates."""

    bouncer: Pgbouncer = field(kw_only=True)

    def dsn(self, dbname="postgres", user=None, password=""):
        if user is not None and user == self.owner and not dbname.startswith("pgq_template"):
            return self.bouncer.dsn(dbname)
        return super().dsn(dbname, user, password)

    def script_dsn(self, dsn):
        return self.bouncer.dsn(dbname_of(dsn), self.user)

    def sessions(self, dbname):
        """Return PgBouncer's clients, because its server connections outlive them."""
        return [
            (0, client["application_name"], client["state"], "")
            for client in self.bouncer.console("show clients")
            if client["database"] == dbname
        ]


@dataclass(frozen=True)
class PooledChoice(Choice):
    def prepare(self, login, **attributes):
        server = super().prepare(login, **attributes)
        bouncer = Pgbouncer(server, size=int(os.environ.get("PGQ_POOL_SIZE", "10")))
        close = server.close

        def close_both():
            bouncer.close()
            close()

        server.close = close_both
        values = {each.name: getattr(server, each.name) for each in fields(Server)}
        return PooledServer(**values, bouncer=bouncer)


def pytest_sessionstart(session):
    """Replace the choice that the hook `pytest_configure` of conftest.py has made."""
    choice = session.config.stash[CHOICE]
    session.config.stash[CHOICE] = PooledChoice(choice.dsn, choice.bindir)


# These tests depend on session state, which transaction pooling does not preserve.
NEED_SESSION_STATE = (
    "client/test_client.py::TestConsume::test_wait",
    "client/test_client_connections.py::TestConnections"
    "::test_reconnects_after_its_session_is_terminated",
)
