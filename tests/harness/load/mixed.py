"""Runs a mixed workload with killed sessions, server crashes and a long-lived snapshot."""

import time
from typing import NamedTuple

from harness.load import server_ledger
from harness.load.actor_pool import ActorPool
from harness.load.actors import SessionKiller, begin, columns, create_queue, rows

MAX_BACKLOG = 5000
"""Producers pause while more jobs than this are queued."""

QUEUES = {
    "plain": {},
    "kept": {"keep_done": "1 min"},
    "grouped": {"group_limit": 2},
    "trees": {},
    "ticks": {},
}

ENQUEUES = {
    "batches": (
        "enqueue_many('plain', array_fill('{\"n\": 1}'::jsonb, '{100}'),"
        " priorities => array(select i % 3 from generate_series(1, 100) i))"
    ),
    "delays": (
        "enqueue_many('kept', array_fill('{\"n\": 2}'::jsonb, '{50}'),"
        " delays => array(select random() * interval '5 s' from generate_series(1, 50)))"
    ),
    "groups": (
        "enqueue_many('grouped', array_fill('{\"n\": 3}'::jsonb, '{50}'),"
        " group_keys => array(select 'g' || (random() * 200)::int from generate_series(1, 50)))"
    ),
    "trees": ('enqueue_tree(\'{"queue": "trees", "children": [{}, {}, {"children": [{}, {}]}]}\')'),
    "keys": "enqueue('plain', dedup_key => 'k' || (random() * 20)::int, dedup_for => '1 s')",
}

SAMPLE = """
select (select count(*) from ledger.effect),
  (select count(*) from pgq_sql.job),
  pg_total_relation_size('pgq_sql.job'),
  (select sum(pg_total_relation_size(oid))::bigint from pg_class
   where relnamespace = 'pgq_sql'::regnamespace and relkind = 'r')
"""


class Sample(NamedTuple):
    seconds: float
    completed: int
    backlog: int
    job_table_bytes: int
    total_bytes: int


class MixedLoad:
    """One run in a freshly installed database on a private server."""

    def __init__(self, private, dsn, seed, duration):
        self.private = private
        self.duration = duration
        self.pool = ActorPool(dsn, seed)
        self.killer = SessionKiller(max_interval=2.3)
        self.snapshot_span = (duration / 3, duration * 2 / 3)
        self.samples = []
        self.crash_times = []
        self.snapshots = 0
        self._started = 0.0

    def run(self, *, crashes):
        """Returns the ledger's totals, in which the schedule's jobs count as `unrecorded`."""
        with self.pool.connect() as conn:
            server_ledger.create(conn)
            for name, settings in QUEUES.items():
                create_queue(conn, name, lease=5, **settings)
            conn.execute("select pgq_sql.schedule('tick', 'ticks', every => '1 s')")
        actors = {
            "producer": (2, self._produce),
            "killer": (1, self.killer),
            "sampler": (1, self._sample),
            "reader": (1, self._hold_snapshot),
        }
        self._started = time.monotonic()
        with self.pool.running({"claimer": (4, consume)}):
            with self.pool.running(actors):
                for number in range(1, crashes + 1):
                    self.pool.sleep(self.duration * number / (crashes + 1) - self._elapsed())
                    self.crash_times.append(self._elapsed())
                    self.private.restart("immediate")
                self.pool.sleep(self.duration - self._elapsed())
            with self.pool.connect() as conn:
                conn.execute("select pgq_sql.unschedule('tick')")
                self.pool.wait_until_drained()
                return server_ledger.totals(conn)

    def _elapsed(self):
        return time.monotonic() - self._started

    def _produce(self, conn, rng):
        """Enqueues in one statement, so that round trips do not limit the measured throughput."""
        if self.samples and self.samples[-1].backlog > MAX_BACKLOG:
            time.sleep(0.05)
            return
        conn.execute(
            f"with jobs as (select * from pgq_sql.{rng.choice([*ENQUEUES.values()])})"
            " insert into ledger.enqueued select job_id from jobs"
            " where coalesce(to_jsonb(jobs) ->> 'outcome', 'inserted') = 'inserted'"
        )

    def _hold_snapshot(self, conn, _rng):
        """Blocks vacuum as a backup would. After a crash, the next call takes a new snapshot."""
        start, end = self.snapshot_span
        if not start < self._elapsed() < end:
            time.sleep(0.1)
            return
        begin(conn, "repeatable read")
        self.snapshots += 1
        while self._elapsed() < end:
            conn.execute("select from ledger.enqueued limit 1")
            self.pool.sleep(0.1)
        conn.execute("commit")

    def _sample(self, conn, _rng):
        values = conn.execute(SAMPLE).fetchone()
        self.samples.append(Sample(self._elapsed(), *values))
        time.sleep(min(1.0, self.duration / 50))


def consume(conn, rng):
    """Claims a batch, retries 3% of its jobs and acks the others."""
    queue = rng.choice([*QUEUES])
    leases = rows(conn, "select job_id, token from pgq_sql.claim(%s, 'mixed', 100)", queue)
    if not leases:
        time.sleep(0.01)
        return
    failed = [lease for lease in leases if rng.random() < 0.03]
    if failed:
        conn.execute(
            "select pgq_sql.retry(u.id, u.token, delay => '1 s')"
            " from unnest(%s::bigint[], %s::bigint[]) u (id, token)",
            columns(failed),
        )
    conn.execute(
        "insert into ledger.effect select job_id"
        " from pgq_sql.ack_many(%s::bigint[], %s::bigint[]) where outcome = 'acked'",
        columns([lease for lease in leases if lease not in failed]),
    )
