"""Who takes part in a run of test_order: producers, claimers, and an administrator."""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING

import psycopg
from psycopg.errors import SerializationFailure

from harness.load.order_history import NEVER, End, Job, Run, now
from harness.load.stress_actors import begin, columns, rows

if TYPE_CHECKING:
    import random

    from harness.load.order import Order
    from support.servers import Connection

REFUSED = ("JQ003", "JQ004")
"""A job that is named as parent or to depend on has ended, or they would wait for each other."""


def produce(order: Order, conn: Connection, rng: random.Random) -> None:
    """A transaction that enqueues, dawdles, and commits or not."""
    if order.backlog() > order.plan.backlog:
        time.sleep(0.02)
        return
    begin(conn, rng.choice(order.plan.produce_isolation))
    try:
        jobs: list[Job] = []
        for _ in range(rng.randint(1, 3)):
            conn.execute("savepoint s")
            try:
                made = rng.choice([single, single, many, tree, child, dependent])(order, conn, rng)
            except psycopg.DatabaseError as error:
                if error.sqlstate not in REFUSED:
                    raise
                made = []
                conn.execute("rollback to savepoint s")
            if rng.random() < 0.15:
                conn.execute("rollback to savepoint s")
            else:
                jobs += made
            if rng.random() < 0.3:
                time.sleep(rng.uniform(0, 0.05))
        if rng.random() < 0.2:
            time.sleep(rng.uniform(0, order.plan.longest_hold))
        if rng.random() < 0.15:
            conn.execute("rollback")
            return
        commit(order, conn, jobs)
    except SerializationFailure:
        conn.execute("rollback")


def commit(order: Order, conn: Connection, jobs: list[Job]) -> None:
    try:
        conn.execute("commit")
    except SerializationFailure:
        raise
    except psycopg.OperationalError:
        order.history.committed(jobs, certain=False)
        raise
    order.history.committed(jobs)


def single(order: Order, conn: Connection, rng: random.Random) -> list[Job]:
    return enqueue(order, conn, rng, delay=rng.choice([None, None, None, "30 ms", "200 ms"]))


def child(order: Order, conn: Connection, rng: random.Random) -> list[Job]:
    """Of a job that may be running, or ending just now."""
    return enqueue(order, conn, rng, parent=recent(order, rng))


def dependent(order: Order, conn: Connection, rng: random.Random) -> list[Job]:
    others = {recent(order, rng) for _ in range(rng.randint(1, 3))} - {None}
    return enqueue(order, conn, rng, depends_on=tuple(i for i in others if i is not None))


def recent(order: Order, rng: random.Random) -> int | None:
    known = list(order.history.recent)
    return rng.choice(known) if known else None


def enqueue(
    order: Order,
    conn: Connection,
    rng: random.Random,
    *,
    delay: str | None = None,
    parent: int | None = None,
    depends_on: tuple[int, ...] = (),
) -> list[Job]:
    queue, group = order.place(rng)
    begun = now()
    if parent is not None:
        order.history.moved.add(parent)
    made = rows(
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
    late = delay is not None or bool(depends_on)
    return [Job(i, queue, group, begun, NEVER, parent, depends_on, late) for (i,) in made]


def many(order: Order, conn: Connection, rng: random.Random) -> list[Job]:
    """A batch for some groups of one queue."""
    queue, _ = order.place(rng)
    groups = [order.group(queue, rng) for _ in range(rng.randint(2, 6))]
    begun = now()
    made = rows(
        conn,
        "select job_id from pgq_sql.enqueue_many(%s, array_fill('{}'::jsonb, array[%s]),"
        " group_keys => %s::text[]) order by ordinal",
        queue,
        len(groups),
        groups,
    )
    return [Job(i, queue, group, begun) for (i,), group in zip(made, groups, strict=True)]


def tree(order: Order, conn: Connection, rng: random.Random) -> list[Job]:
    places: list[tuple[str, str | None]] = []

    def node(depth: int) -> dict[str, object]:
        queue, group = order.place(rng)
        places.append((queue, group))
        below = rng.randint(1, 3) if depth == 0 else rng.choice([0, 0, 0, 2]) if depth == 1 else 0
        return {
            "queue": queue,
            "group_key": group,
            "children": [node(depth + 1) for _ in range(below)],
        }

    text = json.dumps(node(0))
    begun = now()
    query = "select job_id, parent_id from pgq_sql.enqueue_tree(%s::jsonb) order by ordinal"
    made = rows(conn, query, text)
    order.history.moved.update(parent for _, parent in made if parent is not None)
    return [
        Job(i, queue, group, begun, NEVER, parent)
        for (i, parent), (queue, group) in zip(made, places, strict=True)
    ]


def consume(order: Order, conn: Connection, rng: random.Random) -> None:
    """A transaction that claims, and others that settle what it got."""
    queue = rng.choice(order.queues)
    conn.execute("begin")
    runs = claim(order, conn, queue, rng.choice([1, 3, 20]), rng.choice([None, None, "300 ms"]))
    if rng.random() < 0.3:
        time.sleep(rng.uniform(0, order.plan.claim_hold))
    if rng.random() < 0.1:
        conn.execute("rollback")
        return
    conn.execute("commit")
    order.history.runs.extend(runs)
    if not runs:
        time.sleep(rng.uniform(0, 0.02))
    while runs:
        part = [runs.pop() for _ in range(min(len(runs), rng.choice([1, 2, 20])))]
        if rng.random() < 0.5:
            time.sleep(rng.uniform(0, order.plan.work))
        verb = rng.choices([*ENDS, None], [12, 2, 2, 1, 1])[0]
        if verb:
            if rng.random() < 0.1:
                settle_in_vain(conn, part)
            if rng.random() < 0.1:
                have_children(order, conn, rng, part[0])
            settle(order, conn, verb, part)


def claim(
    order: Order, conn: Connection, queue: str, n: int, visibility_timeout: str | None = None
) -> list[Run]:
    sent = now()
    found = rows(
        conn,
        "select job_id, token, observed_at, lease_until"
        " from pgq_sql.claim(%s, 'order', %s, %s::interval)",
        queue,
        n,
        visibility_timeout,
    )
    seen = now()
    return [
        Run(i, token, queue, sent, seen, clock, sent + (until - clock).total_seconds())
        for i, token, clock, until in found
    ]


def have_children(order: Order, conn: Connection, rng: random.Random, run: Run) -> None:
    """The job that runs adds some, and so will run once more."""
    try:
        jobs = enqueue(order, conn, rng, parent=run.job_id)
    except psycopg.DatabaseError as error:
        if error.sqlstate not in REFUSED:
            raise
        return
    order.history.committed(jobs)


def settle_in_vain(conn: Connection, runs: list[Run]) -> None:
    """An ack that is taken back."""
    leases = [(run.job_id, run.token) for run in runs]
    conn.execute("begin")
    rows(conn, "select outcome from pgq_sql.ack_many(%s, %s)", *columns(leases))
    conn.execute("rollback")


ENDS = {
    "ack_many": "acked",
    "retry_many": None,
    "release_many": None,
    "dead_letter_many": "dead",
}


def settle(order: Order, conn: Connection, verb: str, runs: list[Run]) -> None:
    history = order.history
    sent = now()
    for run in runs:
        run.until = min(run.until, sent)
    how = ENDS[verb]
    try:
        leases = [(run.job_id, run.token) for run in runs]
        query = f"select job_id, outcome from pgq_sql.{verb}(%s, %s)"
        answers = rows(conn, query, *columns(leases))
    except psycopg.OperationalError:
        if how:
            history.ends.extend(End(run.job_id, how, sent, NEVER) for run in runs)
        raise
    answered = now()
    history.ends.extend(End(i, how, sent, answered) for i, told in answers if how and told == how)


def administer(order: Order, conn: Connection, rng: random.Random) -> None:
    """Does something to a job that was enqueued lately."""
    history = order.history
    time.sleep(rng.uniform(0, 0.05))
    job_id = recent(order, rng)
    if job_id is None:
        return
    verb = rng.choice(["suspend", "reprioritize", "cancel", "redrive", "sweep"])
    if verb == "suspend":
        history.moved.add(job_id)
        thoughtfully(conn, rng, "select pgq_sql.suspend(%s)", job_id)
        thoughtfully(conn, rng, "select pgq_sql.reprioritize(%s, 7)", job_id)
        conn.execute("select pgq_sql.resume(%s)", [job_id])
    elif verb == "reprioritize":
        thoughtfully(conn, rng, "select pgq_sql.reprioritize(%s, %s)", job_id, rng.choice([0, 5]))
    elif verb == "cancel":
        sent = now()
        ((told,),) = rows(conn, "select pgq_sql.cancel(%s, cascade => true)", job_id)
        if told == "cancelled":
            history.ends.append(End(job_id, told, sent, now()))
    elif verb == "redrive":
        redrive(order, conn, rng)
    elif order.plan.sweeps:
        conn.execute("select pgq_sql.sweep()")


def thoughtfully(conn: Connection, rng: random.Random, query: str, *params: object) -> None:
    """In a transaction that stays open for a moment, and may be rolled back."""
    conn.execute("begin")
    rows(conn, query, *params)
    time.sleep(rng.uniform(0, 0.05))
    conn.execute(rng.choice(["commit", "commit", "rollback"]).encode())


def redrive(order: Order, conn: Connection, rng: random.Random) -> None:
    dead = [i for (i,) in rows(conn, "select id from pgq_sql.dead_job")]
    if not dead:
        return
    before = set(dead)
    try:
        conn.execute("select pgq_sql.redrive(%s)", [[rng.choice(dead)]])
    except psycopg.DatabaseError as error:
        if error.sqlstate not in REFUSED:
            raise
    # Whole trees come back.
    still = {i for (i,) in rows(conn, "select id from pgq_sql.dead_job")}
    order.history.revived.update(before - still)
