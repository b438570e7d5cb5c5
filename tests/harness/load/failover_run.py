"""A standby takes over from a primary that is killed under load, and workers go on by themselves.

The seed fixes what is done, not how it interleaves.
"""

from __future__ import annotations

import os
import random
import signal
import tempfile
import threading
import time
from collections import Counter
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg
from psycopg.conninfo import make_conninfo
from psycopg_pool import ConnectionPool

from harness.load.client_ledger import EFFECT, QUEUE, Receipts, known, prepare, produce
from pgq_sql import Client, RunningJob, Worker
from support.private_server import FOLLOWER, PATIENCE, Node, PrivateServer
from support.servers import install, wait_until
from support.workers import running

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.servers import Connection

DATABASE = "failover"
PRODUCERS = 2


@dataclass
class Failovers:
    """One run on a server of its own."""

    private: PrivateServer
    seed: int
    synchronous: bool
    """Whether a commit waits for the standby."""
    receipts: Receipts = field(default_factory=Receipts)
    done: Counter[str] = field(default_factory=Counter)
    """Jobs, by worker."""
    pauses: list[float] = field(default_factory=list)
    """Seconds from each end of a primary until all workers had done jobs on the next."""
    wrong: dict[str, int] = field(default_factory=dict)
    forgotten: dict[str, int] = field(default_factory=dict)
    """Wrong only if the standby is synchronous."""
    _had: set[int] = field(default_factory=set)
    """Jobs that a standby had when its primary was killed."""
    _failures: list[BaseException] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._rng = random.Random(f"failover/{self.seed}")
        self._primary = self.private.node
        server = self._primary.server
        self._ports = (server.port, server.port + 1)
        self.dsn = make_conninfo(
            server.dsn(DATABASE, server.owner),
            host=f"{server.host},{server.host}",
            port="{},{}".format(*self._ports),
            target_session_attrs="read-write",
        )

    def run(self, times: int) -> None:
        """Failover after failover under load, then quiet, in which all jobs get done."""
        server = self._primary.server
        with server.admin() as admin:
            admin.execute(f'create database {DATABASE} owner "{server.owner}"'.encode())
        install(server.dsn(DATABASE, server.owner))
        with self._connect() as conn:
            prepare(conn)
        with ExitStack() as nodes:
            with self._working():
                with self._producing():
                    self._all_work()
                    for _ in range(times):
                        self._fail_over(self._follow(nodes))
                self._drain()
            with self._connect() as conn:
                found = known(conn)
        self.forgotten = self.receipts.forgotten(found)
        self.wrong = self.receipts.wrong(found)
        self.wrong["jobs lost that the standby had"] = len(self._had - {*found[0], *found[1]})

    def _connect(self) -> Connection:
        return psycopg.connect(self.dsn, autocommit=True, application_name="failover")

    def _wait(self, condition: Callable[[], object], message: str) -> None:
        wait_until(lambda: self._failures or condition(), PATIENCE, message=message)
        if self._failures:
            raise self._failures[0]

    # Those who work

    @contextmanager
    def _producing(self) -> Iterator[None]:
        going = threading.Event()
        going.set()
        threads = [
            threading.Thread(target=self._produce, args=(number, going))
            for number in range(PRODUCERS)
        ]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            going.clear()
            for thread in threads:
                thread.join()

    def _produce(self, number: int, going: threading.Event) -> None:
        rng = random.Random(f"failover/{self.seed}/{number}")
        try:
            with Client(self.dsn) as client:
                while going.is_set():
                    try:
                        with self._connect() as conn:
                            while going.is_set():
                                produce(self.receipts, client, conn, rng, most=40)
                                time.sleep(rng.uniform(0, 0.05))
                    except psycopg.OperationalError:
                        time.sleep(0.05)
        except BaseException as error:
            self._failures.append(error)

    @contextmanager
    def _working(self) -> Iterator[None]:
        """Two workers: one makes its own connections, one has a pool."""
        with (
            ConnectionPool(self.dsn, min_size=1, max_size=8, open=True) as pool,
            Client(self.dsn) as own,
            running(self._worker("own", own)),
            running(self._worker("pool", Client(pool))),
        ):
            yield

    def _worker(self, name: str, client: Client) -> Worker:
        self.done[name] = 0

        def handle(job: RunningJob) -> None:
            self.receipts.claimed([job])
            with job.transaction() as conn:
                conn.execute(EFFECT, [[job.payload]])
            self.receipts.ended([job])
            with self.receipts.lock:
                self.done[name] += 1

        return Worker(client, {QUEUE: handle}, concurrency=4, worker=name)

    def _all_work(self) -> None:
        """Each worker does jobs, and producers make more."""
        before, made = self.done.copy(), len(self.receipts.made)

        def busy() -> bool:
            return len(self.receipts.made) > made and all(
                self.done[name] > count for name, count in before.items()
            )

        self._wait(busy, "jobs made and done by all")

    def _drain(self) -> None:
        with self._connect() as conn:
            left = "select from pgq_sql.job limit 1"
            self._wait(lambda: not conn.execute(left).fetchall(), "the end of all jobs")

    # What is done to them

    def _follow(self, nodes: ExitStack) -> Node:
        """A new standby, which is as far as its primary."""
        folder = nodes.enter_context(tempfile.TemporaryDirectory(prefix="pgq-standby-"))
        (port,) = {*self._ports} - {self._primary.server.port}
        standby = self._primary.copy(Path(folder), port)
        nodes.callback(standby.stop, "immediate")
        standby.start()
        with self._primary.server.admin() as admin:
            if self.synchronous:
                self._primary.set(f"alter system set synchronous_standby_names = {FOLLOWER}")
            state = "sync" if self.synchronous else "async"
            self._wait(
                lambda: admin.execute(
                    "select from pg_stat_replication where state = 'streaming' and sync_state = %s",
                    [state],
                ).fetchall(),
                "a standby that follows",
            )
            # Commits wait from when the checkpointer has read the new setting.
            admin.execute("checkpoint")
        return standby

    def _fail_over(self, standby: Node) -> None:
        """The primary dies, at times after the standby has fallen behind."""
        self._let_make(self._rng.randint(50, 300))
        behind = self._rng.choice([0, 20, 100, 300])
        with self._primary.server.admin(DATABASE) as admin:
            self._note_what_it_has(admin)
            ((sender,),) = admin.execute("select pid from pg_stat_replication").fetchall()
            if behind:
                os.kill(int(str(sender)), signal.SIGSTOP)
                self._fall_behind(admin, behind)
        killed_at = time.monotonic()
        self._primary.kill()
        if behind:
            os.kill(int(str(sender)), signal.SIGKILL)
        standby.promote()
        self._primary = standby
        self._all_work()
        self.pauses.append(time.monotonic() - killed_at)

    def _let_make(self, jobs: int) -> None:
        enough = len(self.receipts.made) + jobs
        self._wait(lambda: len(self.receipts.made) >= enough, f"{jobs} more jobs")

    def _note_what_it_has(self, admin: Connection) -> None:
        live, done = known(admin)
        ((written,),) = admin.execute("select pg_current_wal_lsn()").fetchall()
        behind = "select from pg_stat_replication where flush_lsn < %s::pg_lsn"
        self._wait(lambda: not admin.execute(behind, [written]).fetchall(), "the standby")
        self._had.update(live, done)

    def _fall_behind(self, admin: Connection, jobs: int) -> None:
        if self.synchronous:
            waits = "select from pg_stat_activity where wait_event = 'SyncRep'"
            self._wait(lambda: admin.execute(waits).fetchall(), "a commit that waits")
        else:
            self._let_make(jobs)
