"""A server of one test's own, which it may restart, kill and replace by another.

Nothing is held back from the disk. What dies here is processes, not a machine.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import psycopg

from support.servers import Choice, Server, _run, embedded_bindir, wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import TracebackType

Mode = Literal["fast", "immediate"]

PATIENCE = 60.0
FOLLOWER = "follower"
"""What a standby calls itself, for synchronous_standby_names."""
SETTINGS = {
    "listen_addresses": "",
    "max_connections": "200",
    # What the servers of other tests do without: a crash is followed by a recovery here.
    "fsync": "on",
    "full_page_writes": "on",
    # For a standby that begins to follow while much is written.
    "wal_keep_size": "512MB",
}


@dataclass
class Node:
    """The server of one data folder; a child of this process, which so learns of its end."""

    bindir: Path
    data: Path
    server: Server
    """Its address."""
    account: str | None
    """Who runs it, if we are not to."""
    _postmaster: subprocess.Popen[bytes] | None = field(default=None, repr=False)

    def start(self) -> None:
        """Start it, and wait until it answers.

        After `kill` its other processes may live for a moment, and have its shared memory. It
        refuses to start as long as they do.
        """

        def answers() -> bool:
            if self._postmaster is None or self._postmaster.poll() is not None:
                self._postmaster = self._launch()
            with contextlib.suppress(psycopg.OperationalError), self.server.admin():
                return True
            return False

        try:
            wait_until(answers, PATIENCE, message="the start of the server")
        except AssertionError as error:
            error.add_note((self.data / "log").read_text()[-2000:])
            raise

    def _launch(self) -> subprocess.Popen[bytes]:
        settings = {
            **SETTINGS,
            "unix_socket_directories": self.server.host,
            "port": str(self.server.port),
            "cluster_name": FOLLOWER,
        }
        options = [f"--{name}={value}" for name, value in settings.items()]
        with (self.data / "log").open("a") as log:
            return subprocess.Popen(
                [self.bindir / "postgres", "-D", self.data, *options],
                cwd=self.data,
                user=self.account,
                extra_groups=None if self.account is None else [],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def stop(self, mode: Mode) -> None:
        """Stop it if it runs; `immediate` is a crash, of which it is told."""
        if self._postmaster is None or self._postmaster.poll() is None:
            self._ctl("-m", mode, "stop")
        if self._postmaster is not None:
            self._postmaster.wait(PATIENCE)

    def kill(self) -> None:
        """End it without a word. Its other processes notice, and end by themselves."""
        assert self._postmaster is not None
        self._postmaster.kill()
        self._postmaster.wait(PATIENCE)

    def kill_backend(self, pid: int) -> None:
        """End the process of one session; the server then ends all others, and recovers."""
        with self.server.admin() as witness:
            os.kill(pid, signal.SIGKILL)

            def ended() -> bool:
                with contextlib.suppress(psycopg.OperationalError):
                    witness.execute("select")
                    return False
                return True

            wait_until(ended, PATIENCE, message="the end of all sessions")

    def damages(self, dbname: str) -> list[str]:
        """What pg_amcheck says of a database: each table against all of its indexes."""
        server = self.server
        address = ("-h", server.host, "-p", str(server.port), "-U", server.user, "-w", "-d", dbname)
        options = ("--install-missing", "--heapallindexed", "--parent-check")
        told = subprocess.run(
            [self.bindir / "pg_amcheck", *address, *options],
            check=False,
            capture_output=True,
            text=True,
        )
        if told.returncode not in (0, 2):
            raise RuntimeError(f"pg_amcheck failed:\n{told.stderr}")
        return told.stdout.splitlines()

    def promote(self) -> None:
        """Make a standby the primary."""
        self._ctl("promote")

    def set(self, statement: str) -> None:
        """Change its settings with `alter system`."""
        with self.server.admin() as admin:
            admin.execute(statement.encode())
            admin.execute("select pg_reload_conf()")

    def copy(self, folder: Path, port: int) -> Node:
        """A standby that follows it, not started yet."""
        if self.account is not None:
            shutil.chown(folder, self.account)
        server, data = self.server, folder / "data"
        address = ("-h", server.host, "-p", str(server.port), "-U", server.user, "-w")
        options = ("-N", "-R", "-c", "fast", "-D", str(data))
        _run(self.account, folder, self.bindir / "pg_basebackup", *address, *options)
        return Node(self.bindir, data, replace(server, port=port, label="standby"), self.account)

    def _ctl(self, *arguments: str) -> None:
        program = self.bindir / "pg_ctl"
        _run(self.account, self.data.parent, program, "-D", self.data, "-w", *arguments)


class PrivateServer:
    """A server that is started for this, and can be restarted; a context manager."""

    def __init__(self, bindir: Path) -> None:
        self.server: Server = Choice(bindir=bindir).start()
        with self.server.admin() as admin:
            row = admin.execute("select setting from pg_settings where name = 'data_directory'")
            ((folder,),) = row.fetchall()
        data = Path(str(folder))
        owner = data.stat().st_uid
        account = pwd.getpwuid(owner).pw_name if owner != os.geteuid() else None
        self.node = Node(bindir, data, self.server, account)
        try:
            self.restart("fast")
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> PrivateServer:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def restart(self, mode: Mode) -> None:
        """Stop it and start it again; `immediate` is a crash."""
        self.node.stop(mode)
        self.node.start()

    @contextlib.contextmanager
    def standby(self) -> Iterator[Server]:
        """A second server that follows it, and can only be read."""
        with tempfile.TemporaryDirectory(prefix="pgq-standby-") as folder:
            node = self.node.copy(Path(folder), self.server.port + 1)
            try:
                node.start()
                yield node.server
            finally:
                node.stop("immediate")

    def close(self) -> None:
        self.node.stop("immediate")
        # Of one that was killed.
        (self.node.data / "postmaster.pid").unlink(missing_ok=True)
        self.server.close()


def bindir_for(choice: Choice) -> Path | None:
    """The programs to start a private server with; None where there are none."""
    return choice.bindir or embedded_bindir()
