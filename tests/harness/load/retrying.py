"""Clients behind a bad network that try again until they are answered: each thing happens once."""

from __future__ import annotations

import random
import threading
import time
from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING

import psycopg

from pgq_sql import Client
from support.servers import wait_until
from support.sql import scalar

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.proxy import Proxy

PRODUCERS, CONSUMERS = 3, 3
WINDOW = timedelta(hours=1)
"""For which a key is remembered, whatever became of its job."""


class Retrying:
    """One run. All but the last look goes through the proxy, where connections break."""

    def __init__(self, dsn: str, proxy: Proxy, seed: int, *, keyed: bool = True) -> None:
        self.dsn = dsn
        self.proxy = proxy
        self.seed = seed
        self.keyed = keyed
        """Whether enqueues have a dedup key."""
        self.enqueued = 0
        self.repeated = 0
        """Calls that had to be made again: nobody knew whether they had counted."""
        self.faults = 0
        self._producing = threading.Event()
        self._consuming = threading.Event()
        self._errors: list[BaseException] = []

    def run(self, duration: float) -> dict[str, int]:
        """Break connections for so many seconds; answers how many things went wrong."""
        with Client(self.dsn) as client, psycopg.connect(self.dsn, autocommit=True) as conn:
            conn.execute("create table effect (key text)")
            client.create_queue("q", visibility_timeout=timedelta(seconds=5), max_attempts=1000)
            self._producing.set()
            self._consuming.set()
            producers = [self._thread(self._produce, number) for number in range(PRODUCERS)]
            consumers = [self._thread(self._consume, number) for number in range(CONSUMERS)]
            self._break(time.monotonic() + duration)
            self._producing.clear()
            for thread in producers:
                thread.join()
            wait_until(lambda: scalar(conn, "select count(*) from pgq_sql.job") == 0, 60)
            self._consuming.clear()
            for thread in consumers:
                thread.join()
            if self._errors:
                raise self._errors[0]
            ((effects, keys),) = conn.execute("select count(*), count(distinct key) from effect")
        assert isinstance(effects, int)
        assert isinstance(keys, int)
        return {"lost": self.enqueued - keys, "done twice": effects - keys}

    def _thread(self, act: Callable[[int], None], number: int) -> threading.Thread:
        def guarded() -> None:
            try:
                act(number)
            except BaseException as error:
                self._errors.append(error)

        thread = threading.Thread(target=guarded)
        thread.start()
        return thread

    def _produce(self, number: int) -> None:
        with Client(self.proxy.dsn) as client:
            window = WINDOW if self.keyed else None
            count = 0
            while self._producing.is_set():
                key = f"{number}/{count}"
                while True:
                    try:
                        client.enqueue(
                            "q", key, dedup_key=key if self.keyed else None, dedup_for=window
                        )
                        break
                    except psycopg.OperationalError:
                        self.repeated += 1
                count += 1
                self.enqueued += 1

    def _consume(self, _number: int) -> None:
        """The effect is in the transaction of the ack, so both count or none."""
        while self._consuming.is_set():
            with suppress(psycopg.OperationalError), psycopg.connect(self.proxy.dsn) as conn:
                while self._consuming.is_set():
                    claim = "select job_id, token, payload #>> '{}' from pgq_sql.claim('q', 'w', 5)"
                    jobs = conn.execute(claim).fetchall()
                    conn.commit()
                    for job_id, token, key in jobs:
                        if scalar(conn, "select pgq_sql.ack(%s, %s)", job_id, token) == "acked":
                            conn.execute("insert into effect values (%s)", [key])
                        conn.commit()
                    if not jobs:
                        time.sleep(0.01)

    def _break(self, ends: float) -> None:
        rng = random.Random(f"retrying/{self.seed}")
        while time.monotonic() < ends and not self._errors:
            match rng.choice(["cut", "trap", "trap", "slow"]):
                case "cut":
                    self.proxy.cut(reset=rng.random() < 0.5)
                case "trap":
                    # The call is carried out, and the answer lost; or it never arrives.
                    text = rng.choice(["enqueue", "ack", "COMMIT"])
                    self.proxy.trap(text, carried_out=rng.random() < 0.7)
                case _:
                    self.proxy.delays = rng.uniform(0, 0.02), rng.uniform(0, 0.02)
            self.faults += 1
            time.sleep(rng.uniform(0, 0.1))
        self.proxy.disarm()
        self.proxy.delays = 0.0, 0.0
