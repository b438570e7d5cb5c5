"""Locks and reads do not grow with queues and priorities, and unfinished maintenance continues."""

import pytest

from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK, buffers
from support.schema.injection import inject, wrap

pytestmark = pytest.mark.alone

CLAIM = "select count(*) from claim('q', 'w')"
LOCKS = "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"
VACUUM = "vacuum job, lane, mark"
SIZES = [30, pytest.param(300, marks=pytest.mark.lab)]


def set_clock(conn, seconds):
    conn.execute(f"set search_path = pgq_sql; set test.seconds = '{seconds} s'")


@pytest.fixture
def db(conn):
    """A connection to a database with the queue "q" and a clock that only set_clock moves."""
    inject(conn, STOPPED_CLOCK)
    set_clock(conn, 0)
    conn.execute("select create_queue('q')")
    return conn


@pytest.mark.parametrize("size", SIZES)
def test_locks_of_a_transaction_are_bounded(db, size):
    def locks(query):
        with db.transaction():
            db.execute(query)
            return scalar(db, LOCKS)

    each = f"from generate_series(1, {size}) g"
    db.execute(f"select create_queue('q' || g), subscribe('t', 'q' || g) {each}")
    assert locks("select publish('t')") <= 35
    assert locks(f"select claim('q' || g, 'w') {each}") == 16
    set_clock(db, 60)
    assert locks("select sweep()") <= 36
    assert locks(f"select enqueue('q', priority => g) {each}") <= 35
    later = "set_config('test.seconds', (60 + g) || ' s', true)"
    assert locks(f"select {later}, enqueue('q') {each}") <= 3


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("maintenance", [CLAIM, "select sweep()"])
def test_drained_priorities_cost_nothing(db, size, maintenance):
    db.execute(f"select enqueue('q', priority => g) from generate_series(1, {size}) g")
    db.execute("select enqueue('q', priority => -1, delay => '1 day')")
    db.execute(f"select ack(job_id, token) from claim('q', 'w', {size})")
    set_clock(db, 1)
    db.execute(maintenance)
    assert scalar(db, "select array_agg(_priority_of(id) order by id) from lane") == [-1, 0]
    assert scalar(db, "select count(*) from mark where _priority_of(lane_id) > 0") == 0
    db.execute(VACUUM)
    assert buffers(db, CLAIM, warm_up=True) < 40


@pytest.mark.parametrize("size", SIZES)
def test_dropped_queues_cost_nothing(db, size):
    db.execute(VACUUM)
    before = buffers(db, "select sweep()", warm_up=True)
    db.execute(f"select create_queue('x'), drop_queue('x') from generate_series(1, {size})")
    db.execute(VACUUM)
    assert buffers(db, "select sweep()", warm_up=True) < before + 30


MANY = "select enqueue_many('q', array_fill('1'::jsonb, '{1100}')"
SCHEDULES = "select schedule('s' || g, 'q', every => '1 hour'{}) from generate_series(1, 150) g"
DUE = "schedule where due_at <= _now()"
BACKLOGS = {
    "schedules": (SCHEDULES.format(""), DUE),
    "skipped ticks": (SCHEDULES.format(", dedup_key => 'k'"), DUE),
    "expiry": (f"{MANY}, expires_in => '1 s')", "job"),
    "leases": (f"{MANY}); select claim('q', 'w', 1100)", "job where lease_until < _now()"),
    "dead jobs": (
        f"{MANY}, expires_in => '0'); select sweep(2000), alter_queue('q', keep_dead => '1 s')",
        "dead_job",
    ),
    "keys": (
        "select enqueue('q', dedup_key => g::text, dedup_for => '1 s')"
        " from generate_series(1, 1100) g",
        "dedup where sweep_at <= _now()",
    ),
    "unparks": (
        "insert into passed_over (queue_id, group_key) select 1, generate_series(1, 1100)",
        "passed_over",
    ),
    "lanes": (
        "select _add_lane(_lane_id(1, g)) from generate_series(1, 1100) g",
        "lane where id <> _lane_id(1)",
    ),
}


@pytest.mark.parametrize(
    "task", [t if t == "schedules" else pytest.param(t, marks=pytest.mark.lab) for t in BACKLOGS]
)
def test_the_next_claim_continues_unfinished_work(db, task):
    setup, rest = BACKLOGS[task]
    db.execute(setup)
    set_clock(db, 3600)
    db.execute(CLAIM)
    assert scalar(db, f"select count(*) from {rest}") > 0
    db.execute(CLAIM)
    assert scalar(db, f"select count(*) from {rest}") == 0
    # A claim that has spent a task's budget leaves it to the next one to find nothing.
    db.execute(CLAIM)
    assert scalar(db, "select _next_maintenance_at(1)") > 0


def test_only_one_session_maintains_a_busy_queue(db, connect):
    db.execute(f"create sequence runs; {MANY})")
    inject(db, wrap("_run_maintenance_steps", before="perform nextval('runs');"))
    sessions = [db, connect(), connect()]
    runs = []
    for seconds in (0.2, 0.4, 1.2):
        for session in sessions:
            set_clock(session, seconds)
            session.execute(CLAIM)
        runs.append(scalar(db, "select last_value from runs"))
    assert runs == [3, 4, 5]


def test_sweep_restores_a_missing_lane(db):
    db.execute("select enqueue('q', priority => 1, group_key => 'g')")
    db.execute("delete from lane where id = _lane_id(1, 1); select sweep()")
    assert scalar(db, CLAIM) == 1
