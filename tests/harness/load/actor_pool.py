"""What stress runs share: actors in threads, each with a session that a killer may end."""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

import psycopg
from psycopg.errors import QueryCanceled

from support.sql import scalar

if TYPE_CHECKING:
    from collections.abc import Mapping

    from support.servers import Connection

    Actor = Callable[[Connection, random.Random], None]
    """Does one thing, and is called again until time is over."""


class Stage:
    """Where actors play. The seed fixes what each of them does, not how they interleave."""

    def __init__(self, dsn: str, seed: int, *, deadly: bool) -> None:
        self.dsn = dsn
        self.seed = seed
        self.deadly = deadly
        """Whether sessions are killed."""
        self.kills = 0
        self._going = threading.Event()
        self._failures: list[BaseException] = []

    def play(
        self, cast: Mapping[str, tuple[int, Actor]], duration: float, enough: Callable[[], bool]
    ) -> None:
        """Until time is over, or it is enough; raises the first error of an actor."""
        self._going.set()
        threads = [
            threading.Thread(target=partial(self._guard, kind, number, actor))
            for kind, (count, actor) in cast.items()
            for number in range(count)
        ]
        for thread in threads:
            thread.start()
        ends = time.monotonic() + duration
        while self._going.is_set() and time.monotonic() < ends and not enough():
            time.sleep(0.1)
        self._going.clear()
        for thread in threads:
            thread.join()
        if self._failures:
            raise self._failures[0]

    def going(self) -> bool:
        return self._going.is_set()

    def connect(self, kind: str) -> Connection:
        return psycopg.connect(self.dsn, autocommit=True, application_name=f"stress {kind}")

    def kill(self, conn: Connection, rng: random.Random) -> None:
        """Ends a session, or cancels what it does."""
        verb = rng.choice(["pg_terminate_backend", "pg_cancel_backend"])
        done = conn.execute(
            f"select {verb}(pid) from pg_stat_activity where datname = current_database()"
            " and application_name in ('stress producer', 'stress claimer')"
            " order by random() limit 1".encode()
        )
        self.kills += done.rowcount
        time.sleep(rng.uniform(0, 0.3))

    def _guard(self, kind: str, number: int, actor: Actor) -> None:
        try:
            self._repeat(kind, actor, random.Random(f"{self.seed}/{kind}/{number}"))
        except BaseException as error:
            error.add_note(f"in {kind} {number}")
            self._failures.append(error)
            self._going.clear()

    def _repeat(self, kind: str, actor: Actor, rng: random.Random) -> None:
        """Until the run ends, in a new session when the last one was killed."""
        while self.going():
            try:
                with self.connect(kind) as conn:
                    while self.going():
                        try:
                            actor(conn, rng)
                        except QueryCanceled:
                            conn.execute("rollback")
                    check_no_lock_is_left(conn)
            except psycopg.OperationalError as error:
                if not (self.deadly and killed(error)):
                    raise


def killed(error: psycopg.OperationalError) -> bool:
    """Whether a killer ended or cancelled the session, or it or its server was gone already."""
    return error.sqlstate in (None, "57P01", "57P02", "57P03", "57014")


def check_no_lock_is_left(conn: Connection) -> None:
    """A try-lock that a cancelled call had not let go would stop every producer."""
    held = "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"
    assert scalar(conn, held) == 0, "an advisory lock is left"
