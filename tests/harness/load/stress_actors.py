"""The actors of a stress run."""

import time

import psycopg
from psycopg.errors import SerializationFailure

from harness.load.actors import begin, columns, maybe_sleep, rows
from harness.load.stress_ledger import Lease, SkippedJob
from support.postgres.sql import scalar

QUEUE = "stress"
SETTLED = ("acked", "retried", "released")


def produce(stress, conn, rng):
    jobs = stress.producer(conn, rng)
    record_visible(stress.ledger, conn, [(job_id, 0) for job_id in jobs])


def record_visible(ledger, conn, leases):
    now = scalar(conn, "select clock_timestamp()")
    with ledger.lock:
        ledger.visible_by.update(dict.fromkeys(leases, now))


def enqueue(stress, conn, rng):
    priority = rng.choice(stress.plan.priorities)
    delay = rng.choice([None, None, None, "0", "30 ms", "200 ms"])
    if rng.random() < 0.7:
        inserted = rows(
            conn,
            "select job_id from pgq_sql.enqueue(%s, '{}', priority => %s, delay => %s)",
            QUEUE,
            priority,
            delay,
        )
    else:
        n = rng.randint(1, 5)
        inserted = rows(
            conn,
            "select job_id from pgq_sql.enqueue_many(%s, array_fill('{}'::jsonb, array[%s]),"
            " priorities => %s::int[], delays => %s::interval[])",
            QUEUE,
            n,
            [rng.choice(stress.plan.priorities) for _ in range(n)],
            [delay] * n,
        )
    return dict.fromkeys(job_id for (job_id,) in inserted)


def consume(stress, conn, rng):
    """Claims a batch in one transaction and settles it in another."""
    isolation = rng.choice(stress.plan.claim_isolation)
    begin(conn, isolation)
    try:
        if isolation != "read committed":
            conn.execute("select")  # the snapshot is taken here
            time.sleep(rng.uniform(0, 0.3))
        leases = claim(stress, conn, rng.randint(1, 20))
        maybe_sleep(rng, 0.4, 0.1)
        if rng.random() < stress.plan.claim_rollback:
            conn.execute("rollback")
            return
        conn.execute("commit")
    except SerializationFailure:
        conn.execute("rollback")
        return
    stress.ledger.record_claims(leases)
    if not leases:
        time.sleep(rng.uniform(0, 0.03))
    elif rng.random() >= stress.plan.abandon:
        process(stress, conn, rng, [*leases])


def claim(stress, conn, n):
    query = "select job_id, token, observed_at, lease_until from pgq_sql.claim(%s, 'stress', %s)"
    return {(i, token): Lease(seen, until) for i, token, seen, until in rows(conn, query, QUEUE, n)}


def process(stress, conn, rng, leases):
    plan, ledger = stress.plan, stress.ledger
    with ledger.lock:
        ledger.held[conn] = leases
    maybe_sleep(rng, 0.5, plan.work)
    ack_rate = 1 - plan.retry - plan.release
    weights = [ack_rate, plan.retry, plan.release]
    function = rng.choices(["ack_many", "retry_many", "release_many"], weights)[0]
    try:
        settle(stress, conn, function, leases)
    finally:
        with ledger.lock:
            del ledger.held[conn]


def settle(stress, conn, function, leases):
    ledger = stress.ledger
    with ledger.lock:
        for job_id, token in leases:
            ledger.leases[job_id, token].returned = function != "ack_many"
    try:
        query = f"select ordinal, outcome from pgq_sql.{function}(%s, %s)"
        outcomes = rows(conn, query, *columns(leases))
    except psycopg.OperationalError:
        ledger.record_in_doubt(dict(leases))
        raise
    settled = [leases[ordinal - 1] for ordinal, outcome in outcomes if outcome in SETTLED]
    if function == "ack_many":
        with ledger.lock:
            ledger.acked.update(settled)
    elif settled:
        record_visible(ledger, conn, settled)


def drain(stress, conn):
    """Acks every job that a claim finds after the actors have stopped. The rest is stranded.

    Waits for jobs that are not yet due and, if sweeps are enabled, for those that they recover.
    """
    pending = "lease_until is null and run_at > now()"
    if stress.plan.sweeps:
        pending = "lease_until is null or lease_until < now() + interval '10 s'"
    deadline = time.monotonic() + stress.plan.drain_timeout
    waiting = True
    while waiting and time.monotonic() < deadline and not stress.ledger.has_early_violation():
        # Checked before the claim, which therefore finds any job that becomes due in between.
        waiting = scalar(conn, f"select exists (select from pgq_sql.job where {pending})")
        while leases := claim(stress, conn, 1000):
            stress.ledger.record_claims(leases)
            settle(stress, conn, "ack_many", [*leases])
        watch(stress, conn)


def hold(conn, rng):
    """Holds a snapshot or a transaction id for up to 1.5 seconds."""
    if rng.random() < 0.5:
        begin(conn, "repeatable read")
        conn.execute("select count(*) from pgq_sql.job")
    else:
        begin(conn, "read committed")
        conn.execute("select pg_current_xact_id()")
    time.sleep(rng.uniform(0, 1.5))
    conn.execute("commit")


def renew(stress, conn, rng):
    """Renews leases that their holders may be settling concurrently, as a worker does."""
    ledger = stress.ledger
    with ledger.lock:
        batches = [*ledger.held.values()]
    if batches:
        leases = rng.choice(batches)
        query = "select ordinal, outcome, lease_until from pgq_sql.heartbeat_many(%s, %s)"
        for ordinal, outcome, until in rows(conn, query, *columns(leases)):
            if outcome == "extended":
                ledger.leases[leases[ordinal - 1]].lease_until = until
    time.sleep(rng.uniform(0, 0.02))


def sweep(conn, rng):
    """Sweeps as a pg_cron job would, but more often."""
    conn.execute("select count(*) from pgq_sql.sweep(%s)", [rng.choice([5, 1000])])
    time.sleep(rng.uniform(0, 1))


def watch(stress, conn, _rng=None):
    """Records jobs that lie below a watermark in the same snapshot.

    No live job may lie below a tail. With sweeps disabled, unclaimed jobs below a head are recorded
    instead. Polling also catches a wrong watermark that a slower claimer later replaces with a
    lower one.
    """
    bound, condition = ("tail", "") if stress.plan.sweeps else ("head", "and j.lease_until is null")
    found = rows(
        conn,
        "select j.id, case when j.token = 0 then j.enqueued_at else j.run_at end, j.run_at,"
        "   j.token, clock_timestamp()"
        " from (select distinct id from pgq_sql.lane) l"
        " cross join lateral ("
        f"  select k.{bound} as bound, k.{bound}_id as bound_id from pgq_sql.mark k"
        f"  where k.lane_id = l.id order by k.{bound} desc, k.{bound}_id desc limit 1) m"
        " join pgq_sql.job j on j.lane_id = l.id"
        f"  and (j.run_at, j.id) < (m.bound, m.bound_id) {condition}",
    )
    with stress.ledger.lock:
        for job_id, *position in found:
            stress.ledger.skipped.setdefault(job_id, SkippedJob(*position))
    time.sleep(0.02)
