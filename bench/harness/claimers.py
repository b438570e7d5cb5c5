"""Sessions that claim and ack continuously and record each cycle.

They call libpq directly, which releases the GIL and keeps Python's overhead low.
"""

from __future__ import annotations

import threading
import time
from array import array
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import chain

from psycopg import pq

from bench.harness.contenders import Contender, positional, sized
from bench.harness.server import Connection, Server


class Prepared:
    """A prepared statement with text parameters and results."""

    def __init__(self, conn: Connection, name: str, statement: str) -> None:
        self._conn = conn.pgconn
        self._name = name.encode()
        statement = positional(statement)
        _check(self._conn.prepare(self._name, statement.encode()))
        self.parameter_count = sum(f"${i}" in statement for i in (1, 2))

    def __call__(self, *values: bytes) -> tuple[bytes, ...]:
        """Execute the statement and return its first row."""
        result = _check(self._conn.exec_prepared(self._name, values[: self.parameter_count]))
        if not result.ntuples:
            return ()
        return tuple(result.get_value(0, i) or b"" for i in range(result.nfields))


class Claimer:
    """A session that records the end time, claim duration and job count of each cycle."""

    def __init__(self, server: Server, contender: Contender, n: int) -> None:
        self._contender = contender
        self._n = n
        self.connect(server)
        self.ended = array("d")
        self.claim_ms = array("d")
        self.jobs = array("d")

    def connect(self, server: Server) -> None:
        """Connect and prepare the statements."""
        self._conn = server.connect()
        self._claim = Prepared(self._conn, "claim", sized(self._contender.claim, self._n))
        self._claim_one = Prepared(self._conn, "claim_one", sized(self._contender.claim, 1))
        self._ack = Prepared(self._conn, "ack", self._contender.ack)

    def claim(self) -> bytes:
        """Claim jobs without acking them, and return their ids."""
        return self._claim()[0]

    def cycle(self, *, one: bool = False) -> None:
        """Claim and ack a batch, or a single job if `one` is true."""
        began = time.perf_counter()
        ids, tokens, _ = self._claim_one() if one else self._claim()
        claimed = time.perf_counter()
        count = 0 if ids == b"{}" else ids.count(b",") + 1
        if count:
            self._ack(ids, tokens)
        self.ended.append(time.perf_counter())
        self.claim_ms.append((claimed - began) * 1000)
        self.jobs.append(count)

    def reset(self) -> None:
        """Discard the recorded cycles."""
        del self.ended[:], self.claim_ms[:], self.jobs[:]

    def close(self) -> None:
        """End the session."""
        self._conn.close()


class ClaimerPool:
    """Runs each claimer and auxiliary task in its own thread."""

    def __init__(self, claimers: list[Claimer]) -> None:
        self.claimers = claimers
        self._stop = threading.Event()
        self._threads = ThreadPoolExecutor(len(claimers) + 2)
        self._running: list[Future[None]] = []
        self.began = time.perf_counter()

    def start(self, *tasks: Callable[[threading.Event], None]) -> None:
        """Start the clock and the threads. Each task must return when its event is set."""
        self.began = time.perf_counter()
        for work in (*(self._repeat(claimer) for claimer in self.claimers), *tasks):
            self._running.append(self._threads.submit(work, self._stop))

    def watch(self, until: Callable[[], object], timeout: float) -> None:
        """Wait for the condition or the timeout. Re-raise any thread's exception."""
        ends = time.perf_counter() + timeout
        while not until() and time.perf_counter() < ends:
            for future in self._running:
                if future.done():
                    future.result()
            time.sleep(0.005)

    def stop(self) -> None:
        """Stop the threads and close the sessions. Re-raise any thread's exception."""
        self._stop.set()
        self._threads.shutdown()
        for claimer in self.claimers:
            claimer.close()
        for future in self._running:
            future.result()

    def cycles(self) -> list[tuple[float, float, float]]:
        """Return (end in seconds since the start, claim duration in ms, jobs) per cycle."""
        per_claimer = (zip(c.ended, c.claim_ms, c.jobs, strict=True) for c in self.claimers)
        return sorted(
            (at - self.began, ms, jobs) for at, ms, jobs in chain.from_iterable(per_claimer)
        )

    @staticmethod
    def _repeat(claimer: Claimer) -> Callable[[threading.Event], None]:
        def work(stop: threading.Event) -> None:
            while not stop.is_set():
                claimer.cycle()

        return work


def _check(result: pq.abc.PGresult) -> pq.abc.PGresult:
    if result.status not in (pq.ExecStatus.COMMAND_OK, pq.ExecStatus.TUPLES_OK):
        raise RuntimeError(result.error_message.decode())
    return result
