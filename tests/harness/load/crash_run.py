"""Producers and claimers, and a server that crashes under them again and again.

After each crash all of them stand still until what they were told has been held against what the
server still knows. The seed fixes what is done, not how it interleaves.
"""

from __future__ import annotations

import random
import threading
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import psycopg

from harness.load.client_ledger import Receipts, consume, known, prepare, produce
from pgq_sql import Client
from support.private_server import PATIENCE
from support.servers import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.private_server import PrivateServer
    from support.servers import Connection

KINDS = ("postmaster killed", "stopped without a checkpoint", "backend killed")
PRODUCERS = CLAIMERS = 3
ENDED = (None, "57P01", "57P02", "57P03")
"""What a client hears of a server that ends, crashes or starts."""


def script(seed: int, crashes: int) -> list[str]:
    """Which crashes: of each kind as many, in an order that the seed chooses."""
    kinds = [KINDS[number % len(KINDS)] for number in range(crashes)]
    random.Random(f"crash/{seed}").shuffle(kinds)
    return kinds


@dataclass
class Crashes:
    """One run in a fresh database with the schema."""

    private: PrivateServer
    dbname: str
    seed: int
    receipts: Receipts = field(default_factory=Receipts)
    crashes: Counter[str] = field(default_factory=Counter)
    wrong: Counter[str] = field(default_factory=Counter)
    _failures: list[BaseException] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.dsn = self.private.server.dsn(self.dbname, self.private.server.owner)
        self._rng = random.Random(f"crash/{self.seed}/run")
        self._halt = threading.Event()
        self._producing = self._going = True
        self._line = threading.Barrier(PRODUCERS + CLAIMERS + 1)

    def run(self, kinds: list[str]) -> None:
        """Crash after crash under load, then quiet, in which all jobs get done."""
        with self._connect() as conn:
            prepare(conn)
        threads = [
            threading.Thread(target=self._play, args=(number,))
            for number in range(PRODUCERS + CLAIMERS)
        ]
        for thread in threads:
            thread.start()
        try:
            for kind in kinds:
                self._let_work(self._rng.randint(50, 500))
                self._crash(kind)
                self.crashes[kind] += 1
                with self._standstill():
                    self.private.node.start()
                    self._compare()
            self._producing = False
            self._drain()
            with self._standstill():
                self._compare()
                self._going = False
        except threading.BrokenBarrierError:
            if not self._failures:
                raise
        finally:
            self._going = False
            self._line.abort()
            self._halt.set()
            for thread in threads:
                thread.join()
        if self._failures:
            raise self._failures[0]

    def _connect(self) -> Connection:
        return psycopg.connect(self.dsn, autocommit=True, application_name="crash")

    # Those who work

    def _play(self, number: int) -> None:
        rng = random.Random(f"crash/{self.seed}/{number}")
        try:
            with Client(self.dsn) as client:
                while self._going:
                    try:
                        with self._connect() as conn:
                            while not self._halt.is_set():
                                self._act(number, client, conn, rng)
                    except psycopg.OperationalError as error:
                        if error.sqlstate not in ENDED:
                            raise
                    self._line.wait(PATIENCE)
                    self._line.wait(PATIENCE)
        except threading.BrokenBarrierError:
            pass
        except BaseException as error:
            self._failures.append(error)
            self._line.abort()

    def _act(self, number: int, client: Client, conn: Connection, rng: random.Random) -> None:
        if number >= PRODUCERS:
            consume(self.receipts, client, conn, rng)
        elif self._producing:
            produce(self.receipts, client, conn, rng, most=200)
        else:
            self._halt.wait(0.1)

    # What is done to them

    def _let_work(self, jobs: int) -> None:
        enough = len(self.receipts.acked) + jobs
        wait_until(
            lambda: self._failures or len(self.receipts.acked) >= enough,
            PATIENCE,
            message=f"{jobs} more jobs done",
        )

    def _crash(self, kind: str) -> None:
        match kind:
            case "postmaster killed":
                self.private.node.kill()
            case "backend killed":
                self.private.node.kill_backend(self._rng.choice(self._sessions()))
            case _:
                self.private.node.stop("immediate")

    def _sessions(self) -> list[int]:
        return [
            int(str(pid))
            for pid, application, _, _ in self.private.server.sessions(self.dbname)
            if application == "crash"
        ]

    @contextmanager
    def _standstill(self) -> Iterator[None]:
        """Nobody works, and all know what became of what they did last."""
        self._halt.set()
        self._line.wait(PATIENCE)
        yield
        self._halt.clear()
        self._line.wait(PATIENCE)

    def _compare(self) -> None:
        with self._connect() as conn:
            found = known(conn)
        # What was wrong once stays so: the worst is what counts.
        for name, count in (self.receipts.forgotten(found) | self.receipts.wrong(found)).items():
            self.wrong[name] = max(self.wrong[name], count)

    def _drain(self) -> None:
        with self._connect() as conn:
            wait_until(
                lambda: self._failures or not conn.execute("select from pgq_sql.job").fetchall(),
                2 * PATIENCE,
                message="the end of all jobs",
            )
