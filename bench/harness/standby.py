"""A synchronous standby that reaches its primary through a relay."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import psycopg

from bench.harness.delays import Delays
from bench.harness.server import CONNECTIONS, wait_until
from pgq_sql._local_server._launcher import Cluster, run_as


@contextmanager
def synchronous_standby(primary: Cluster, round_trip_ms: float) -> Iterator[None]:
    """Make the primary's commits wait for a new standby. None completes after the block."""
    data = primary.directory / "standby"
    with Delays(round_trip_ms=round_trip_ms).socket_directory(primary.host, primary.port) as host:
        address = (f"--host={host}", f"--port={primary.port}", "--username=postgres")
        options = ("--write-recovery-conf", "--checkpoint=fast", "--no-sync", f"--pgdata={data}")
        program = primary.bindir / "pg_basebackup"
        run_as(primary.account, primary.directory, program, *address, *options)
        with Cluster(primary.bindir, {"max_connections": CONNECTIONS}, data=data):
            with psycopg.connect(primary.uri, autocommit=True) as conn:
                conn.execute("alter system set synchronous_standby_names = '*'")
                conn.execute("select pg_reload_conf()")
                wait_until(conn, "select sync_state = 'sync' from pg_stat_replication", 0.05)
                # Commits start to wait once the checkpointer has read the new setting.
                conn.execute("checkpoint")
            yield
