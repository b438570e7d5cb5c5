"""Runs schedules in simulated time and checks that each tick creates exactly one job.

The clock moves in steps of minutes to hours, occasionally backwards. The session reconnects once
per simulated day, and some sweeps roll back. The expected ticks are computed without the database.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import psycopg
from cronsim import CronSim

from harness.races.interleaving import CLOCK
from support.postgres.servers import Connection

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
QUEUES = ("mails", "reports", "nightly")

Tick = tuple[str, datetime]
"""A schedule's name and the time of the tick."""


@dataclass(frozen=True)
class Plan:
    """A schedule: a cron expression in a zone, or an interval."""

    cron: str = ""
    zone: str = "UTC"
    every: timedelta = timedelta(0)

    def ticks(self, after: datetime, until: datetime) -> Iterator[datetime]:
        """Yields the expected ticks in the interval (after, until]."""
        if self.cron:
            for run in CronSim(self.cron, after.astimezone(ZoneInfo(self.zone))):
                if run.astimezone(UTC) > until:
                    return
                yield run.astimezone(UTC)
        else:
            tick = EPOCH + ((after - EPOCH) // self.every + 1) * self.every
            while tick <= until:
                yield tick
                tick += self.every


ZONES = ("Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Asia/Kathmandu", "UTC")
CRONS = (
    *("*/30 * * * *", "7 * * * *", "30 2 * * *", "0 0 * * *", "15,45 1-3 * * *"),
    *("0 9-17 * * mon-fri", "59 23 * * sun", "0 0 1 * *", "0 12 13 * fri", "0 6 29-31 * *"),
)
INTERVALS = (timedelta(minutes=20), timedelta(minutes=50), timedelta(hours=5), timedelta(days=1.5))


def plans(count: int) -> dict[str, Plan]:
    """Returns distinct schedules. A count of 50 covers each expression in four or five zones."""
    every = [Plan(every=interval) for interval in INTERVALS]
    mixed = [Plan(cron, zone) for zone in ZONES for cron in CRONS]
    step = len(mixed) / max(count - len(every), 1)
    chosen = [mixed[int(at * step)] for at in range(count - len(every))]
    return {f"{number}: {plan}": plan for number, plan in enumerate([*every, *chosen])}


@dataclass
class Ledger:
    """The expected ticks, the ticks that created jobs, and counts of the simulated events."""

    expected: set[Tick] = field(default_factory=set)
    made: Counter[Tick] = field(default_factory=Counter)
    events: Counter[str] = field(default_factory=Counter)

    @property
    def faults(self) -> dict[str, list[Tick]]:
        """Returns the incorrect ticks by kind. All lists are empty after a correct run."""
        return {
            "missing": sorted(self.expected - self.made.keys()),
            "unexpected": sorted(self.made.keys() - self.expected),
            "doubled": sorted(tick for tick, count in self.made.items() if count > 1),
        }


class ScheduleSimulation:
    """Simulates schedules from a start time. Installs the test clock in the database."""

    def __init__(self, dsn: str, schedules: Mapping[str, Plan], begin: datetime, seed: int) -> None:
        self._dsn = dsn
        self._schedules = schedules
        self._rng = random.Random(seed)
        self._begin = self._now = begin
        self._ledger = Ledger()

    def play(self, days: int) -> Ledger:
        """Simulates a number of days and returns the ledger."""
        end = self._begin + timedelta(days=days)
        with self._session() as conn:
            conn.execute(CLOCK.read_bytes())
        with self._session() as conn:
            self._create_schedules(conn)
        while self._now < end:
            tomorrow = min(self._now + timedelta(days=1), end)
            with self._session() as conn:
                while self._now < tomorrow:
                    self._step(conn, tomorrow)
            self._ledger.events["sessions"] += 1
        for name, plan in self._schedules.items():
            self._ledger.expected.update((name, tick) for tick in plan.ticks(self._begin, end))
        return self._ledger

    @contextmanager
    def _session(self) -> Iterator[Connection]:
        with psycopg.connect(self._dsn, autocommit=True) as conn:
            self._set_clock(conn)
            yield conn

    def _set_clock(self, conn: Connection) -> None:
        conn.execute(
            "select set_config('test.ahead', (%s - clock_timestamp())::text, false)", [self._now]
        )

    def _create_schedules(self, conn: Connection) -> None:
        for queue in QUEUES:
            conn.execute("select pgq_sql.create_queue(%s)", [queue])
        for number, (name, plan) in enumerate(self._schedules.items()):
            conn.execute(
                "select pgq_sql.schedule(%s, %s, cron => %s, every => %s, timezone => %s,"
                " misfire => 'all')",
                [
                    *(name, QUEUES[number % len(QUEUES)], plan.cron or None),
                    *(plan.every or None, plan.zone if plan.cron else None),
                ],
            )

    def _step(self, conn: Connection, until: datetime) -> None:
        """Moves the clock, sometimes sweeps, and then drains every queue."""
        if self._rng.random() < 0.05:
            self._now -= timedelta(minutes=self._rng.randint(1, 200))
            self._ledger.events["times the clock was set back"] += 1
        else:
            self._now = min(self._now + timedelta(minutes=self._rng.randint(1, 400)), until)
        self._set_clock(conn)
        if self._rng.random() < 0.1:
            with conn.transaction(force_rollback=True):
                conn.execute("select pgq_sql.sweep()")
            self._ledger.events["sweeps rolled back"] += 1
        if self._rng.random() < 0.5:
            conn.execute("select pgq_sql.sweep()")
        for queue in QUEUES:
            while self._pop(conn, queue):
                pass

    def _pop(self, conn: Connection, queue: str) -> Sequence[object]:
        rows = conn.execute("select headers from pgq_sql.pop(%s, 1000)", [queue]).fetchall()
        for (headers,) in rows:
            assert isinstance(headers, dict)
            tick = datetime.fromisoformat(headers["tick"])
            self._ledger.made[headers["schedule"], tick] += 1
        return rows
