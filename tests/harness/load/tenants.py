"""Checks the pauses, rates and own limits of groups under concurrent transactions."""

import json
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from psycopg.rows import class_row

from harness.load import tenant_actors as actors
from harness.load.actor_pool import ActorPool
from harness.load.actors import SessionKiller, create_queue
from harness.load.tenant_checks import Change, Start, check_group
from support.postgres.servers import Connection
from support.postgres.sql import scalar
from support.schema import injection

DELAY = "perform pg_sleep(random() * 0.02) where random() < 0.1;"
DELAYS = [
    injection.insert_at("grouped claim update", DELAY),
    injection.insert_at("record group starts", DELAY),
    injection.insert_at("hold group lock", DELAY),
    injection.insert_at("postpone group", DELAY),
    injection.insert_at("wake groups lock", DELAY),
]
"""Random delays between the statements of a call, which make races more likely."""

STARTS = """
select s.job_id, s.group_key, s.function, s.claim::text::bigint,
  date_part('epoch', s.began) as began, date_part('epoch', s.at) as at,
  date_part('epoch', s.returned) as returned,
  date_part('epoch', least(s.lease_until, e.began)) as ended,
  case when e.outcome = 'acked' then date_part('epoch', e.began) end as acked
from started s left join settled e using (job_id, token)
"""
CHANGES = """
select function, group_key, arguments, date_part('epoch', began) as began,
  date_part('epoch', committed) as committed
from changed order by id
"""


@dataclass(frozen=True)
class Plan:
    """The parameters of a run. Times are in seconds."""

    seed: int
    group_order: str
    group_limit: int
    duration: float = 6
    lease: float = 0.5
    stall_timeout: float = 3
    """How long the drain may go without a start: a lease and two maintenance intervals."""


class Tenants:
    """One run in a freshly installed database, optionally with injected delays or faults."""

    def __init__(self, dsn: str, plan: Plan, *changes: injection.Change) -> None:
        self.plan = plan
        self.injected = changes
        self.pool = ActorPool(dsn, plan.seed)
        self.figures: dict[str, int] = {}

    def run(self, midway: Callable[[], None] = lambda: None) -> dict[str, list[Any]]:
        """Runs the actors, drains the queue and checks it. `midway` may crash the server."""
        plan, killer = self.plan, SessionKiller()
        with self.pool.connect() as conn:
            self.prepare(conn)
        roles = {
            "producer": (2, actors.produce),
            "claimer": (5, actors.consume),
            "admin": (1, actors.administer),
            "killer": (1, killer),
        }
        with self.pool.running(roles):
            self.pool.sleep(plan.duration / 2)
            midway()
            self.pool.sleep(plan.duration / 2)
        self.figures["sessions killed"] = killer.kills
        with self.pool.connect() as conn:
            self._drain(conn)
            return self.violations(conn)

    def prepare(self, conn: Connection) -> None:
        conn.execute(actors.TABLES)
        create_queue(
            conn,
            "q",
            self.plan.lease,
            max_attempts=1_000_000,
            retry_delay="0",
            group_limit=self.plan.group_limit,
            options=json.dumps({"group_order": self.plan.group_order}),
        )
        actors.control(conn, "alter_queue", None, rate=5, interval=0.2)
        injection.inject(conn, *self.injected)

    def _drain(self, conn: Connection) -> None:
        """Drains by claims alone, because sweep() would repair what they leave stranded."""
        while stopped := conn.execute(actors.STOPPED).fetchall():
            actors.control(conn, *stopped[0])
        leases: list[actors.Lease] = []
        last_start = time.monotonic()
        while time.monotonic() < last_start + self.plan.stall_timeout:
            if leases := actors.claim(conn, "settle_and_claim", 100, leases):
                last_start = time.monotonic()
            elif scalar(conn, "select exists (select from pgq_sql.job)"):
                time.sleep(0.02)
            else:
                return

    def violations(self, conn: Connection) -> dict[str, list[Any]]:
        """Returns the offending starts or jobs for each violation."""
        starts = conn.cursor(row_factory=class_row(Start)).execute(STARTS).fetchall()
        changes = conn.cursor(row_factory=class_row(Change)).execute(CHANGES).fetchall()
        groups = defaultdict(list)
        for start in starts:
            groups[start.group_key].append(start)
        found: dict[str, list[Any]] = defaultdict(list)
        examined = Counter(rate=0, slots=0, order=0)
        for key, group in groups.items():
            relevant = [change for change in changes if change.group_key in (key, None)]
            checked = check_group(group, relevant, self.plan.group_limit, examined)
            for name, offending in checked.items():
                found[name] += offending
        found["unfinished"] = conn.execute(
            "select id, group_key, turn, awaited, run_at::text from pgq_sql.job order by id"
        ).fetchall()
        pauses = sum(change.function == "pause_group" for change in changes)
        resumes = sum(change.function == "resume_group" for change in changes)
        self.figures |= {
            "groups": len(groups),
            "attempts started": len(starts),
            "attempts that did not finish their job": sum(s.acked is None for s in starts),
            **{f"attempts checked for {name}": count for name, count in examined.items()},
            "pauses": pauses,
            "resumes": resumes,
            "changes of limits": len(changes) - pauses - resumes,
            "jobs postponed": scalar(conn, "select count(*) from pgq_sql.postponed_job"),
        }
        return dict(found)
