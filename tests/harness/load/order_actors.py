"""The actors of an ordering run: producers, claimers and administrators."""

import json
import time
from contextlib import contextmanager

import psycopg

from harness.load.actors import columns, job_ids, maybe_sleep, rows
from harness.load.order_history import NEVER, End, Job, Run, now

REJECTED = ("JQ003", "JQ004")
"""The parent or dependency has already finished, or the link could create a cycle."""

FINAL_OUTCOMES = {
    "ack_many": "acked",
    "retry_many": None,
    "release_many": None,
    "dead_letter_many": "dead",
}


@contextmanager
def ignore_rejection():
    try:
        yield
    except psycopg.DatabaseError as error:
        if error.sqlstate not in REJECTED:
            raise


def produce(order, conn, rng):
    if len(order.history.committed) - len(order.history.ends) > order.plan.backlog:
        time.sleep(0.02)
    else:
        order.producer(conn, rng)


def enqueue_any(order, conn, rng):
    action = rng.choice([single, single, many, tree, child, dependent, pipeline])
    conn.execute("savepoint attempt")
    with ignore_rejection():
        return {job.id: job for job in action(order, conn, rng)}
    conn.execute("rollback to savepoint attempt")
    return {}


def single(order, conn, rng):
    return enqueue(order, conn, rng, delay=rng.choice([None, None, None, "30 ms", "200 ms"]))


def child(order, conn, rng):
    """Enqueues a child of a job that may be running or finishing concurrently."""
    return enqueue(order, conn, rng, parent=recent(order, rng))


def dependent(order, conn, rng):
    others = {recent(order, rng) for _ in range(rng.randint(1, 3))} - {None}
    return enqueue(order, conn, rng, depends_on=tuple(others))


def pipeline(order, conn, rng):
    """Enqueues four jobs. Each but the first depends on one or two of the earlier ones."""
    jobs = enqueue(order, conn, rng)
    for _ in range(3):
        others = {job.id for job in rng.choices(jobs, k=2)}
        jobs += enqueue(order, conn, rng, depends_on=tuple(others))
    return jobs


def recent(order, rng):
    known = list(order.history.recent)
    return rng.choice(known) if known else None


def enqueue(order, conn, rng, *, delay=None, parent=None, depends_on=()):
    queue, group = order.random_destination(rng)
    sent = now()
    if parent is not None:
        order.history.repositioned.add(parent)
    inserted = rows(
        conn,
        "select job_id from pgq_sql.enqueue(%s, '{}', group_key => %s, delay => %s,"
        " priority => %s, parent_id => %s, depends_on => %s)",
        queue,
        group,
        delay,
        rng.choice([0, 0, 0, 5]),
        parent,
        list(depends_on) or None,
    )
    delayed = delay is not None or bool(depends_on)
    return [Job(i, queue, group, sent, NEVER, parent, depends_on, delayed) for (i,) in inserted]


def many(order, conn, rng):
    """Enqueues a batch into several groups of one queue."""
    queue, _ = order.random_destination(rng)
    groups = [order.random_group(queue, rng) for _ in range(rng.randint(2, 6))]
    sent = now()
    inserted = rows(
        conn,
        "select job_id from pgq_sql.enqueue_many(%s, array_fill('{}'::jsonb, array[%s]),"
        " group_keys => %s::text[]) order by ordinal",
        queue,
        len(groups),
        groups if any(groups) else None,  # Even an array of nulls ends the queue's plain claims.
    )
    return [Job(i, queue, group, sent) for (i,), group in zip(inserted, groups, strict=True)]


def tree(order, conn, rng):
    destinations = []

    def node(depth):
        queue, group = order.random_destination(rng)
        destinations.append((queue, group))
        child_count = (
            rng.randint(1, 3) if depth == 0 else rng.choice([0, 0, 0, 2]) if depth == 1 else 0
        )
        return {
            "queue": queue,
            "group_key": group,
            "children": [node(depth + 1) for _ in range(child_count)],
        }

    text = json.dumps(node(0))
    sent = now()
    query = "select job_id, parent_id from pgq_sql.enqueue_tree(%s::jsonb) order by ordinal"
    inserted = rows(conn, query, text)
    order.history.repositioned.update(parent for _, parent in inserted if parent is not None)
    return [
        Job(i, queue, group, sent, NEVER, parent)
        for (i, parent), (queue, group) in zip(inserted, destinations, strict=True)
    ]


def consume(order, conn, rng):
    """Claims jobs in one transaction and settles them in several others."""
    queue = rng.choice(order.queues)
    conn.execute("begin")
    runs = claim(conn, queue, rng.choice([1, 3, 20]), rng.choice([None, None, "300 ms"]))
    maybe_sleep(rng, 0.3, order.plan.claim_hold)
    if rng.random() < 0.1:
        conn.execute("rollback")
        return
    conn.execute("commit")
    order.history.runs.extend(runs)
    if not runs:
        time.sleep(rng.uniform(0, 0.02))
    while runs:
        batch = [runs.pop() for _ in range(min(len(runs), rng.choice([1, 2, 20])))]
        maybe_sleep(rng, 0.5, order.plan.work)
        action = rng.choices([*FINAL_OUTCOMES, None], [12, 2, 2, 1, 1])[0]
        if action:
            if rng.random() < 0.1:
                ack_and_roll_back(conn, batch)
            if rng.random() < 0.1:
                add_child(order, conn, rng, batch[0])
            settle(order, conn, action, batch)


def claim(conn, queue, n, visibility_timeout=None):
    sent = now()
    found = rows(
        conn,
        "select job_id, token, observed_at, lease_until"
        " from pgq_sql.claim(%s, 'order', %s, %s::interval)",
        queue,
        n,
        visibility_timeout,
    )
    received = now()
    return [
        Run(i, token, queue, sent, received, clock, sent + (until - clock).total_seconds())
        for i, token, clock, until in found
    ]


def add_child(order, conn, rng, run):
    """Adds a child to a running job, which must then run again."""
    with ignore_rejection():
        jobs = enqueue(order, conn, rng, parent=run.job_id)
        order.history.record_commit({job.id: job for job in jobs})


def ack_and_roll_back(conn, runs):
    leases = [(run.job_id, run.token) for run in runs]
    conn.execute("begin")
    rows(conn, "select outcome from pgq_sql.ack_many(%s, %s)", *columns(leases))
    conn.execute("rollback")


def settle(order, conn, action, runs):
    history = order.history
    sent = now()
    for run in runs:
        run.until = min(run.until, sent)
    outcome = FINAL_OUTCOMES[action]
    try:
        leases = [(run.job_id, run.token) for run in runs]
        query = f"select job_id, outcome from pgq_sql.{action}(%s, %s)"
        results = rows(conn, query, *columns(leases))
    except psycopg.OperationalError:
        if outcome:
            history.ends.extend(End(run.job_id, outcome, sent, NEVER) for run in runs)
        raise
    received = now()
    history.ends.extend(
        End(i, outcome, sent, received) for i, actual in results if actual == outcome
    )


def administer(order, conn, rng):
    """Applies a random control function to a recently enqueued job."""
    history = order.history
    time.sleep(rng.uniform(0, 0.05))
    job_id = recent(order, rng)
    if job_id is None:
        return
    action = rng.choice(
        ["suspend", "reprioritize", "cancel", "fail", "redrive", "replay", "restore", "sweep"]
    )
    if action == "suspend":
        history.repositioned.add(job_id)
        history.resumed.add(job_id)
        in_slow_transaction(conn, rng, "select pgq_sql.suspend(%s)", job_id)
        in_slow_transaction(conn, rng, "select pgq_sql.reprioritize(%s, 7)", job_id)
        conn.execute("select pgq_sql.resume(%s)", [job_id])
    elif action == "reprioritize":
        in_slow_transaction(
            conn, rng, "select pgq_sql.reprioritize(%s, %s)", job_id, rng.choice([0, 5])
        )
    elif action == "cancel":
        sent = now()
        ((outcome,),) = rows(conn, "select pgq_sql.cancel(%s, cascade => true)", job_id)
        if outcome == "cancelled":
            history.ends.append(End(job_id, outcome, sent, now()))
    elif action == "fail":
        fail(order, conn, oldest_dependency(conn) or job_id)
    elif action == "redrive":
        redrive(order, conn, rng)
    elif action == "replay":
        fail(order, conn, job_id)
        replay(order, conn, rng)
    elif action == "restore":
        restore(order, conn, rng)
    elif order.plan.sweeps:
        conn.execute("select pgq_sql.sweep()")


def in_slow_transaction(conn, rng, query, *params):
    """Runs the query in a transaction that stays open briefly and may roll back."""
    conn.execute("begin")
    rows(conn, query, *params)
    time.sleep(rng.uniform(0, 0.05))
    conn.execute(rng.choice(["commit", "commit", "rollback"]))


def oldest_dependency(conn):
    query = "select min(j.id) from pgq_sql.job j join pgq_sql.link l on l.on_id = j.id"
    return rows(conn, f"{query} where not l.child")[0][0]


def fail(order, conn, job_id):
    sent = now()
    if rows(conn, "select pgq_sql.dead_letter_job(%s)", job_id) == [("dead",)]:
        order.history.ends.append(End(job_id, "dead", sent, now()))


def redrive(order, conn, rng):
    if dead := job_ids(conn, "dead_job"):
        ids = [rng.choice(sorted(dead))]
        with ignore_rejection():
            if rng.random() < 0.5:
                conn.execute("select pgq_sql.redrive(%s)", [ids])
            else:
                resume_pipelines(order, conn, "redrive", {"ids": ids})
        # A redrive restores the job's whole tree.
        order.history.redriven.update(dead - job_ids(conn, "dead_job"))


def replay(order, conn, rng):
    """Replays dead letters, and looks for each job under its old id before the commit."""
    query = "select job_id, (payload -> 'job_id')::bigint from pgq_sql.jobs where queue = 'letters'"
    old_ids = dict(rows(conn, query))
    with ignore_rejection(), conn.transaction():
        if rng.random() < 0.5:
            query = "select letter_id from pgq_sql.redrive_queue('letters', 3)"
            letters = {letter_id for (letter_id,) in rows(conn, query)}
        else:
            letters = resume_pipelines(order, conn, "replay", {"queue": "letters"})
        replayed = {old_ids[letter_id] for letter_id in letters & old_ids.keys()}
        order.history.redriven.update(replayed)
        order.history.renumbered.update(replayed - job_ids(conn, "job"))
        order.history.returns["dead letters replayed"] += len(replayed)


def resume_pipelines(order, conn, action, selection):
    """Redrives or replays up to three jobs with their dependents. Returns the replayed letters."""
    query = "select job_id, outcome from pgq_sql.change_jobs(%s, %s, n => 3)"
    changes = rows(conn, query, action, json.dumps(selection))
    restored = sum(outcome == "restored" for _, outcome in changes)
    order.history.returns["dependents restored by a cascade"] += restored
    return {job_id for job_id, outcome in changes if outcome == "replayed"}


def restore(order, conn, rng):
    cancelled = rows(conn, "select job_id from pgq_sql.done_jobs where outcome = 'cancelled'")
    if cancelled:
        with ignore_rejection():
            ((outcome,),) = rows(conn, "select pgq_sql.restore_job(%s)", *rng.choice(cancelled))
            order.history.returns["cancelled jobs restored"] += outcome in ("restored", "suspended")


def resume_suspended(order, conn):
    """Resumes the jobs that an actor has suspended, and those held for a failed prerequisite.

    Any other restored job must run by itself, so it stays stranded.
    """
    suspended = rows(
        conn,
        "select j.id from pgq_sql.job j join pgq_sql.jobs v on v.job_id = j.id"
        " where v.state = 'suspended' and (j.waits_for is null and j.id = any (%s) or exists ("
        "   select from pgq_sql.link l"
        "   where (l.job_id, l.on_id) = (j.id, j.waits_for) and l.outcome <> 'acked'))",
        list(order.history.resumed),
    )
    for (job_id,) in suspended:
        order.history.resumed.add(job_id)
        conn.execute("select pgq_sql.resume(%s)", [job_id])
