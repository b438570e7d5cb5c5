"""Gets the server of the shared fixtures from pytest-postgresql, which calls it an executor.

The arguments of the library's factories are known only during the run, so its fixtures are
registered on demand. See docs/internals/testing.md.
"""

import os
import secrets
import shlex
import shutil
import subprocess
from enum import Enum
from pathlib import Path
from types import ModuleType

from pytest_postgresql import factories

from pgq_sql._local_server._launcher import Cluster, _private_directory, embedded_bindir
from pgq_sql._local_server._watchdog import start_watchdog
from support.postgres.servers import SETTINGS, Login, tmpfs

SHARED_SETTINGS = SETTINGS | {
    # Autovacuum would invalidate cached plans, take locks and hold snapshots at random points in
    # the tests. It stays switched on, because doctor reports a server without it.
    "autovacuum_naptime": "20d",
    # The tests compare messages.
    "lc_messages": "C",
}

LOOPBACK = "127.0.0.1"

# The library needs a TCP port, which every local user can reach, so that takes a password. The
# tests use a socket in a private directory, which saves the cost of checking one.
HBA = f"""\
local all all trust
local replication all trust
host all postgres {LOOPBACK}/32 scram-sha-256
"""


class Source(Enum):
    """The ways in which the library supplies a server, with their text for pytest's report."""

    PROCESS = "started by postgresql_proc"
    LAUNCHER = "started by the launcher, through postgresql_noproc"
    RUNNING = "through postgresql_noproc"

    @classmethod
    def of(cls, choice):
        if choice.dsn is not None:
            return cls.RUNNING
        # The library cannot switch to another user, and PostgreSQL does not run as root. The demo
        # and the shipped plugin start the embedded server with the launcher, so the tests do too.
        if os.geteuid() == 0 or choice.bindir == embedded_bindir():
            return cls.LAUNCHER
        return cls.PROCESS


def executor_for(request, choice):
    """Return the library's executor of the selected server, which lasts for the session."""
    source = Source.of(choice)
    if source is Source.PROCESS:
        return _process(request, choice.bindir)
    if source is Source.RUNNING:
        return _running(request, Login.of(choice.dsn))
    cluster = Cluster(choice.bindir, SHARED_SETTINGS, parent=tmpfs())
    # The session's finalizers run in reverse order, so this follows the library's teardown.
    request.session.addfinalizer(cluster.close)
    return _running(request, Login.of(cluster.uri))


def login_of(executor):
    """Return the superuser's login, through the private socket if the library made one."""
    host = getattr(executor, "unixsocketdir", executor.host)
    return Login(host, executor.port, executor.user, executor.password or "")


def _running(request, login):
    # The library creates a database with this name, and other runs may use the same server.
    dbname = f"pgq_run_{secrets.token_hex(6)}"
    return _value(request, factories.postgresql_noproc(**login._asdict(), dbname=dbname))


def _process(request, bindir):
    directory = _private_directory(None, tmpfs())
    request.session.addfinalizer(lambda: shutil.rmtree(directory))
    hba_file = directory / "pg_hba.conf"
    hba_file.write_text(HBA)
    settings = SHARED_SETTINGS | {"listen_addresses": LOOPBACK, "hba_file": hba_file}
    # The library names its data directory only after the start. With these two files, pg_ctl can
    # stop the server through our directory instead.
    settings["external_pid_file"] = directory / "postmaster.pid"
    (directory / "PG_VERSION").touch()
    request.session.addfinalizer(start_watchdog(bindir, directory, directory))
    # The library creates the cluster with the locale C.UTF-8, or en_US.UTF-8 on macOS.
    fixture = factories.postgresql_proc(
        executable=str(bindir / "pg_ctl"),
        host=LOOPBACK,
        user="postgres",
        password=secrets.token_hex(12),
        unixsocketdir=str(directory),
        postgres_options=shlex.join(f"--{name}={value}" for name, value in settings.items()),
    )
    executor = _value(request, fixture)
    executor.stop()
    # The library keeps the data in pytest's temporary directory, which is usually on disk.
    for name in ("base", "pg_wal"):
        folder = Path(executor.datadir, name)
        folder.symlink_to(shutil.move(folder, directory))
    # `executor.start` would put mirakuru_uuid in the server's environment. On exit, any pytest
    # process, such as a nested one, kills the processes in which that value contains its own PID.
    subprocess.run(executor.command_parts, stdin=subprocess.DEVNULL, check=True)
    return executor


def _value(request, fixture):
    """Register a fixture that a factory returned, and set it up."""
    plugin = ModuleType("pgq_executor")
    plugin.postgresql_executor = fixture
    request.config.pluginmanager.register(plugin)
    return request.getfixturevalue("postgresql_executor")
