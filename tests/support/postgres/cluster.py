"""A router with three shards. The shards are databases of the server under test."""

import os
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from pgq_sql import Client, router
from pgq_sql._local_server._launcher import installations
from support.fixtures import dbname_of
from support.postgres.servers import Choice, Server, wait_until


@dataclass
class RoutedCluster:
    """`dsn` is the URI of the router's superuser, and `shards[n]` that of the owner of shard n."""

    dsn: str
    shards: list[str]
    server: Server

    def place(self, queue, shard, **settings):
        """Create a queue on a shard."""
        router.place(self.dsn, queue, shard)
        with Client(self.dsn) as client:
            client.create_queue(queue, **settings)

    @contextmanager
    def down(self, shard):
        """Close the connections of a shard and reject new ones."""
        name = dbname_of(self.shards[shard])
        self.server.execute(f"alter database {name} allow_connections false")
        try:
            terminate = "select pg_terminate_backend(pid) from pg_stat_activity where datname = %s"
            wait_until(lambda: not self.server.execute(terminate, [name]))
            yield
        finally:
            self.server.execute(f"alter database {name} allow_connections true")


def plproxy_bindir():
    """Return the programs of a PostgreSQL installation that has PL/Proxy, or skip the test."""
    if required := os.environ.get("PGQ_TEST_ROUTER_PG"):
        return Path(required) / "bin"
    for each in installations():
        if (each.bindir.parent / "lib" / "plproxy.so").exists():
            return each.bindir
    return pytest.skip("PL/Proxy is not installed")


@contextmanager
def server_with_plproxy(server):
    """Yield `server` if it has PL/Proxy, or else a temporary server that does."""
    if server.execute("select 1 from pg_available_extensions where name = 'plproxy'"):
        yield server
        return
    started = Choice(bindir=plproxy_bindir()).start(in_memory=True)
    try:
        yield started
    finally:
        started.close()


@contextmanager
def new_shard(server, template, number):
    """Yield the owner's URI of a new installation with a shard number."""
    with server.database(template) as name:
        dsn = server.dsn(name, server.owner)
        with psycopg.connect(dsn) as conn:
            conn.execute("select pgq_sql.set_shard(%s)", [number])
        yield dsn


@contextmanager
def routed_cluster(router_server, server, template):
    """Yield a new `RoutedCluster` without queues."""
    with ExitStack() as stack:
        shards = [stack.enter_context(new_shard(server, template, n)) for n in range(3)]
        dsn = router_server.dsn(stack.enter_context(router_server.database()))
        router.install(dsn, shards[0])
        for shard in shards[1:]:
            router.add_shard(dsn, shard)
        yield RoutedCluster(dsn, shards, server)


@contextmanager
def copy_of(cluster, router_server, clone):
    """Yield a copy of a cluster that has no sessions. `clone` yields the URI of a shard's copy."""
    with ExitStack() as stack:
        shards = [stack.enter_context(clone(dbname_of(shard))) for shard in cluster.shards]
        dsn = router_server.dsn(stack.enter_context(router_server.database(dbname_of(cluster.dsn))))
        with psycopg.connect(dsn) as conn:
            for number, shard in enumerate(shards):
                parts = conninfo_to_dict(shard)
                address = make_conninfo(**{key: parts[key] for key in ("host", "port", "dbname")})
                conn.execute(
                    "update pgq_sql.shard set conninfo = %s where number = %s", [address, number]
                )
        yield RoutedCluster(dsn, shards, cluster.server)
