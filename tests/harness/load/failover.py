"""Kills the primary under load and promotes a standby. Workers must reconnect by themselves."""

import os
import random
import signal
import tempfile
import time
from collections import Counter
from contextlib import ExitStack, contextmanager
from pathlib import Path

from psycopg.conninfo import make_conninfo
from psycopg_pool import ConnectionPool

from harness.load.actor_pool import ActorPool
from harness.load.client_ledger import (
    INSERT_EFFECTS,
    QUEUE,
    ClientLedger,
    prepare,
    producer,
    read_state,
)
from pgq_sql import Client, Worker
from support.postgres.private_server import STANDBY_NAME
from support.postgres.servers import install, wait_until
from support.postgres.sql import scalar
from support.worker.workers import running

DATABASE = "failover"


class Cluster(ExitStack):
    """A primary and its standby, which alternate between two ports. `dsn` finds the primary."""

    def __init__(self, private):
        super().__init__()
        self.primary = private.node
        self._standby = self._stalled_sender = None
        server = private.server
        self._host = server.host
        self._ports = (server.port, server.port + 1)
        self.dsn = self.add_database(DATABASE)
        self.callback(self._kill_stalled_sender)

    def add_database(self, name):
        """Creates a database with the schema, and returns a connection string like `dsn`."""
        server = self.primary.server
        with server.admin() as admin:
            admin.execute(f'create database {name} owner "{server.owner}"')
        install(server.dsn(name, server.owner))
        return make_conninfo(
            server.dsn(name, server.owner),
            host=f"{self._host},{self._host}",
            port="{},{}".format(*self._ports),
            target_session_attrs="read-write",
        )

    def add_standby(self, *, synchronous):
        """Starts a standby and waits until it is streaming."""
        folder = self.enter_context(tempfile.TemporaryDirectory(prefix="pgq-standby-"))
        (port,) = {*self._ports} - {self.primary.server.port}
        self._standby = self.primary.copy(Path(folder), port)
        self.callback(self._standby.stop, "immediate")
        self._standby.start()
        if synchronous:
            self.primary.set(f"alter system set synchronous_standby_names = {STANDBY_NAME}")
        self.wait_for_row(
            "select 1 from pg_stat_replication where state = 'streaming' and sync_state = %s",
            "sync" if synchronous else "async",
        )
        # Commits start to wait for the standby once the checkpointer has read the new setting.
        with self.primary.server.admin() as admin:
            admin.execute("checkpoint")

    def wait_for_row(self, query, *params):
        with self.primary.server.admin() as admin:
            wait_until(lambda: scalar(admin, query, *params), 60, message=query)

    def wait_for_replication(self):
        with self.primary.server.admin() as admin:
            lsn = scalar(admin, "select pg_current_wal_lsn()")
        self.wait_for_row("select 1 from pg_stat_replication where flush_lsn >= %s::pg_lsn", lsn)

    def stall_replication(self):
        """Suspends the WAL sender, so that the standby misses all later commits."""
        with self.primary.server.admin() as admin:
            self._stalled_sender = scalar(admin, "select pid from pg_stat_replication")
        os.kill(self._stalled_sender, signal.SIGSTOP)

    def fail_over(self):
        self.kill_primary()
        self.promote()

    def kill_primary(self):
        self.primary.kill()
        self._kill_stalled_sender()

    def promote(self):
        self._standby.promote()
        self.primary = self._standby

    def switch_over(self):
        """Promotes the standby, and leaves the old primary running with read-only sessions."""
        self.primary.set("alter system set default_transaction_read_only = on")
        self.wait_for_row("select 1 where current_setting('transaction_read_only') = 'on'")
        self.wait_for_replication()
        self.promote()

    def _kill_stalled_sender(self):
        if self._stalled_sender is not None:
            os.kill(self._stalled_sender, signal.SIGKILL)
            self._stalled_sender = None


class Failovers:
    """One run on a new cluster."""

    def __init__(self, cluster, seed, *, synchronous):
        self.cluster = cluster
        self.synchronous = synchronous
        self.pool = ActorPool(cluster.dsn, seed)
        self.rng = random.Random(f"failover/{seed}")
        self.ledger = ClientLedger()
        self.recovery_times = []
        """Seconds from killing a primary until every worker has completed a job on the next."""
        self.violations = {}
        self.losses = {}
        """These are violations only with a synchronous standby."""
        self._completed = Counter()
        self._replicated = set()

    def run(self, times):
        """Fails over `times` times, drains the queue and checks the ledger."""
        with self.pool.connect() as conn:
            prepare(conn)
        with self._workers(), Client(self.cluster.dsn) as client:
            produce = producer(self.ledger, client, max_batch=40, interval=0.025)
            with self.pool.running({"producer": (2, produce)}):
                self._wait_for_progress()
                for _ in range(times):
                    self._fail_over()
            self.pool.wait_until_drained()
        with self.pool.connect() as conn:
            state = read_state(conn)
        self.losses = self.ledger.losses(*state)
        self.violations = self.ledger.violations(*state)
        self.violations["replicated jobs lost"] = len(self._replicated.difference(*state))

    @contextmanager
    def _workers(self):
        """Runs one worker with its own connections and one with a connection pool."""
        with (
            ConnectionPool(self.cluster.dsn, min_size=1, max_size=8, open=True) as pool,
            Client(self.cluster.dsn) as client,
            running(self._worker("direct", client)),
            running(self._worker("pooled", Client(pool))),
        ):
            yield

    def _worker(self, name, client):
        def handle(job):
            self.ledger.record_claims([job])
            with job.transaction() as conn:
                conn.execute(INSERT_EFFECTS, [[job.payload]])
            self.ledger.record_acks([job])
            with self.ledger.lock:
                self._completed[name] += 1

        self._completed[name] = 0
        return Worker(client, {QUEUE: handle}, concurrency=4, worker=name)

    def _wait_for_progress(self):
        before = self._completed.copy()
        self.pool.wait_for_growth(self.ledger.committed, 1)
        self.pool.wait_until(
            lambda: all(self._completed[name] > count for name, count in before.items()),
            "a job completed by each worker",
        )

    def _fail_over(self):
        cluster = self.cluster
        cluster.add_standby(synchronous=self.synchronous)
        self.pool.wait_for_growth(self.ledger.committed, self.rng.randint(50, 300))
        with self.pool.connect() as conn:
            self._replicated.update(*read_state(conn))
        cluster.wait_for_replication()
        if lag := self.rng.choice([0, 20, 100, 300]):
            cluster.stall_replication()
            if self.synchronous:
                cluster.wait_for_row("select 1 from pg_stat_activity where wait_event = 'SyncRep'")
            else:
                self.pool.wait_for_growth(self.ledger.committed, lag)
        killed_at = time.monotonic()
        cluster.fail_over()
        self._wait_for_progress()
        self.recovery_times.append(time.monotonic() - killed_at)
