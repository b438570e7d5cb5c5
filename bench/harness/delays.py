"""Simulates the slower commits and network of a remote server, for the benchmarks and the lab."""

from __future__ import annotations

import argparse
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

LOOPBACK = "127.0.0.1"
MAX_MILLISECONDS = 100
"""PostgreSQL's limit of commit_delay."""
RELAY = Path(__file__).with_name("relay_main.py")


@dataclass(frozen=True)
class Delays:
    """The milliseconds that are added to each WAL flush and to each round trip."""

    commit_ms: float = 0
    round_trip_ms: float = 0

    @staticmethod
    def add_options(parser: argparse.ArgumentParser) -> None:
        """Add --commit-ms and --round-trip-ms."""
        for flag, what in ("--commit-ms", "WAL flush"), ("--round-trip-ms", "round trip"):
            text = f"add this delay to each {what}"
            parser.add_argument(flag, type=milliseconds, default=0, metavar="MS", help=text)

    @classmethod
    def of(cls, options: argparse.Namespace) -> Delays:
        """Return the delays of a parsed command line."""
        return cls(options.commit_ms, options.round_trip_ms)

    def __bool__(self) -> bool:
        """Return true if anything is delayed."""
        return bool(self.commit_ms or self.round_trip_ms)

    def __str__(self) -> str:
        """Describe the delays for a record."""
        return (
            f"simulated delays of {self.commit_ms:g} ms per commit"
            f" and {self.round_trip_ms:g} ms per round trip"
        )

    @property
    def settings(self) -> dict[str, str]:
        """The server settings that delay each WAL flush. They have no effect without fsync."""
        if not self.commit_ms:
            return {}
        return {"commit_delay": str(round(self.commit_ms * 1000)), "commit_siblings": "0"}

    @contextmanager
    def socket_directory(self, directory: str, *ports: int) -> Iterator[str]:
        """Yield the directory for clients to use in place of PostgreSQL's socket directory."""
        if not self.round_trip_ms:
            yield directory
            return
        with tempfile.TemporaryDirectory(prefix="pgq-relay-") as relayed, ExitStack() as stack:
            # A standby connects as the server's account, which differs from ours under root.
            owner = Path(directory).stat().st_uid
            for name in (f".s.PGSQL.{port}" for port in ports):
                listener = socket.create_server(f"{relayed}/{name}", family=socket.AF_UNIX)
                stack.enter_context(self._relay(listener, f"{directory}/{name}"))
                os.chown(f"{relayed}/{name}", owner, -1)
            os.chown(relayed, owner, -1)
            yield relayed

    @contextmanager
    def loopback_port(self, port: int) -> Iterator[int]:
        """Yield the port for clients to use in place of a server's loopback port."""
        if not self.round_trip_ms:
            yield port
            return
        listener = socket.create_server((LOOPBACK, 0))
        with self._relay(listener, str(port)):
            yield listener.getsockname()[1]

    @contextmanager
    def _relay(self, listener: socket.socket, target: str) -> Iterator[None]:
        descriptor, one_way = listener.fileno(), self.round_trip_ms / 2 / 1000
        command = [sys.executable, "-IS", str(RELAY), str(descriptor), target, str(one_way)]
        # In its own session, the relay survives Ctrl-C and serves the cleanup of databases.
        with (
            listener,
            subprocess.Popen(
                command, stdin=subprocess.PIPE, pass_fds=[descriptor], start_new_session=True
            ) as process,
        ):
            try:
                yield
            finally:
                process.kill()


NO_DELAYS = Delays()


def milliseconds(text: str) -> float:
    """Parse a delay."""
    if not 0 <= (value := float(text)) <= MAX_MILLISECONDS:
        raise argparse.ArgumentTypeError(f"must be from 0 to {MAX_MILLISECONDS}, not {text}")
    return value
