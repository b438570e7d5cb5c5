"""A server that one test may restart, kill or fail over.

These faults kill processes. They do not simulate a power failure, which loses unflushed writes.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal

import psycopg

from pgq_sql._local_server._launcher import as_account, installations, run_as
from pgq_sql._local_server._watchdog import start_watchdog
from support.postgres.servers import Choice, Server, wait_until

Mode = Literal["fast", "immediate"]

TIMEOUT = 60.0
STANDBY_NAME = "follower"
"""A standby's name, for synchronous_standby_names."""
SETTINGS = {
    "listen_addresses": "",
    "max_connections": "200",
    "jit": "off",
    # Crash recovery must run as it does in production.
    "fsync": "on",
    "full_page_writes": "on",
    # Lets a standby start streaming under a heavy write load.
    "wal_keep_size": "512MB",
}


@dataclass
class Node:
    """The server of one data directory. It runs as a child process so that its exit is seen."""

    bindir: Path
    data: Path
    server: Server
    account: str | None
    """The operating system user that runs the server, if not the current one."""
    _postmaster: subprocess.Popen[bytes] | None = field(default=None, repr=False)

    def start(self):
        """Start the server and wait until it accepts connections.

        After `kill`, old backends may briefly hold the shared memory. A new postmaster exits while
        they do, so the launch is retried.
        """

        def accepts_connections():
            if self._postmaster is None or self._postmaster.poll() is not None:
                self._postmaster = self._launch()
            with contextlib.suppress(psycopg.OperationalError), self.server.admin():
                return True
            return False

        try:
            wait_until(accepts_connections, TIMEOUT, message="the start of the server")
        except AssertionError as error:
            error.add_note((self.data / "log").read_text()[-2000:])
            raise

    def _launch(self):
        settings = {
            **SETTINGS,
            "unix_socket_directories": self.server.host,
            "port": str(self.server.port),
            "cluster_name": STANDBY_NAME,
        }
        options = [f"--{name}={value}" for name, value in settings.items()]
        with (self.data / "log").open("a") as log:
            return subprocess.Popen(
                [self.bindir / "postgres", "-D", self.data, *options],
                cwd=self.data,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                **as_account(self.account),
            )

    def stop(self, mode):
        """Stop the server if it is running. Mode `immediate` forces crash recovery."""
        if self._postmaster is None or self._postmaster.poll() is None:
            self._ctl("-m", mode, "stop")
        if self._postmaster is not None:
            self._postmaster.wait(TIMEOUT)

    def kill(self):
        """Send SIGKILL to the postmaster. Its children then exit on their own."""
        assert self._postmaster is not None
        self._postmaster.kill()
        self._postmaster.wait(TIMEOUT)

    def kill_backend(self, pid):
        """Send SIGKILL to a backend. The server then ends all sessions and recovers."""
        with self.server.admin() as observer:
            os.kill(pid, signal.SIGKILL)

            def ended():
                with contextlib.suppress(psycopg.OperationalError):
                    observer.execute("select")
                    return False
                return True

            wait_until(ended, TIMEOUT, message="the end of all sessions")

    def amcheck(self, dbname):
        """Return pg_amcheck's findings from checking each table against its indexes."""
        server = self.server
        address = ("-h", server.host, "-p", str(server.port), "-U", server.user, "-w", "-d", dbname)
        options = ("--install-missing", "--heapallindexed", "--parent-check")
        result = subprocess.run(
            [self.bindir / "pg_amcheck", *address, *options],
            check=False,
            capture_output=True,
            text=True,
        )
        if result.returncode not in (0, 2):
            raise RuntimeError(f"pg_amcheck failed:\n{result.stderr}")
        return result.stdout.splitlines()

    def promote(self):
        """Make a standby the primary."""
        self._ctl("promote")

    def set(self, statement):
        """Run an ALTER SYSTEM statement and reload the configuration."""
        with self.server.admin() as admin:
            admin.execute(statement.encode())
            admin.execute("select pg_reload_conf()")

    def copy(self, folder, port):
        """Create a standby of this server, without starting it."""
        if self.account is not None:
            shutil.chown(folder, self.account)
        server, data = self.server, folder / "data"
        address = ("-h", server.host, "-p", str(server.port), "-U", server.user, "-w")
        options = ("-N", "-R", "-c", "fast", "-D", str(data))
        run_as(self.account, folder, self.bindir / "pg_basebackup", *address, *options)
        return Node(self.bindir, data, replace(server, port=port, label="standby"), self.account)

    def _ctl(self, *arguments):
        program = self.bindir / "pg_ctl"
        run_as(self.account, self.data.parent, program, "-D", self.data, "-w", *arguments)


class PrivateServer:
    """A context manager that runs a dedicated server."""

    def __init__(self, bindir, *, in_memory=True):
        self.server = Choice(bindir=bindir).start(in_memory=in_memory)
        cluster = self.server.cluster
        self.node = Node(cluster.bindir, cluster.data, self.server, cluster.account)
        try:
            self.restart("fast")
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def restart(self, mode):
        """Restart the server. Mode `immediate` forces crash recovery."""
        self.node.stop(mode)
        self.node.start()

    @contextlib.contextmanager
    def standby(self):
        """Run a read-only streaming standby."""
        with tempfile.TemporaryDirectory(prefix="pgq-standby-") as folder:
            node = self.node.copy(Path(folder), self.server.port + 1)
            cancel = start_watchdog(node.bindir, node.data, folder, **as_account(node.account))
            try:
                node.start()
                yield node.server
            finally:
                node.stop("immediate")
                cancel()

    def close(self):
        self.node.stop("immediate")
        # A killed postmaster leaves its lock file behind.
        (self.node.data / "postmaster.pid").unlink(missing_ok=True)
        self.server.close()


def bindir_for(choice):
    """Return the programs to start a private server with, or None if there are none."""
    return choice.bindir or next((each.bindir for each in installations()), None)
