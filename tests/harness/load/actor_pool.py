"""Runs actors concurrently, each in its own thread and database session."""

import random
import threading
import time
from contextlib import contextmanager

import psycopg
from psycopg.errors import QueryCanceled

from support.postgres.servers import wait_until
from support.postgres.sql import scalar

INTERRUPTED = (None, "57P01", "57P02", "57P03", "57014")
"""SQLSTATEs of a lost connection, a shutdown, a crash, a starting server and a cancellation."""


class ActorPool:
    """Calls each actor, a function of a connection and a random generator, in a loop.

    Actors are passed as `{role: (number of threads, actor)}`. Their sessions have the
    application_name "load <role>". If `reconnect` is false, a lost session fails the run.
    """

    def __init__(self, dsn, seed, *, reconnect=True):
        self.dsn = dsn
        self.reconnect = reconnect
        self.errors = []
        self._seeds = random.Random(seed)

    def connect(self, role="control"):
        return psycopg.connect(self.dsn, autocommit=True, application_name=f"load {role}")

    @contextmanager
    def running(self, actors):
        """Runs the actors until the block ends, then raises the first error of any of them."""
        stop = threading.Event()
        threads = [
            threading.Thread(
                target=self._run_thread, args=(role, actor, self._seeds.random(), stop)
            )
            for role, (count, actor) in actors.items()
            for _ in range(count)
        ]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()
            self._raise_first_error()

    def sleep(self, seconds, until=lambda: False):
        """Sleeps for `seconds`, or until the condition holds. Raises if an actor fails."""
        deadline = time.monotonic() + seconds
        while (remaining := deadline - time.monotonic()) > 0 and not until():
            self._raise_first_error()
            time.sleep(min(remaining, 0.1))

    def wait_until(self, condition, message, timeout=120):
        """Waits for the condition. Raises on timeout or if an actor fails."""
        wait_until(lambda: self.errors or condition(), timeout, message=message)
        self._raise_first_error()

    def wait_for_growth(self, jobs, count):
        """Waits until the actors have added `count` items to the collection `jobs`."""
        target = len(jobs) + count
        self.wait_until(lambda: len(jobs) >= target, f"{count} more jobs")

    def wait_until_drained(self, timeout=120):
        with self.connect() as conn:
            self.wait_until(lambda: is_drained(conn), "all queues empty", timeout)

    def _raise_first_error(self):
        if self.errors:
            raise self.errors[0]

    def _run_thread(self, role, actor, seed, stop):
        rng = random.Random(seed)
        while not stop.is_set():
            try:
                self._run_session(role, actor, rng, stop)
            except BaseException as error:
                if not (self.reconnect and is_interruption(error)):
                    error.add_note(f"raised by a {role}")
                    self.errors.append(error)
                    return
                stop.wait(0.05)

    def _run_session(self, role, actor, rng, stop):
        with self.connect(role) as conn:
            while not stop.is_set():
                try:
                    actor(conn, rng)
                except QueryCanceled:
                    conn.execute("rollback")
            # A session-level lock leaked by a cancelled call would block every producer.
            locks = "select 1 from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"
            assert not scalar(conn, locks), "the session still holds an advisory lock"


def is_interruption(error):
    return isinstance(error, psycopg.OperationalError) and error.sqlstate in INTERRUPTED


def is_drained(conn):
    return scalar(conn, "select not exists (select from pgq_sql.job)")
