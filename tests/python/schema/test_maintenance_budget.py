"""The maintenance of one call is bounded, and repeated calls finish the work."""

import pytest

from support.postgres.sql import scalar
from support.schema.injection import divide, inject, redefine

CLAIM = "select count(*) from claim('q', 'w', 1, '1 day')"
PAYLOAD = "(select to_jsonb(string_agg(md5(g::text), '')) from generate_series(1, {}) g)"
# 20 kB that do not compress, so that 11 jobs exceed a tenth of the bytes of a claim or sweep(32).
LARGE = PAYLOAD.format(625)
THIRTY = f"enqueue_many('q', array_fill({LARGE}, '{{30}}')"


def set_clock(conn, seconds):
    conn.execute(f"set test.seconds = '{seconds} s'")


def sweep(conn, call):
    return dict(conn.execute(f"select * from {call} where count > 0").fetchall())


@pytest.fixture
def db(conn):
    """A connection to a database with the queue "q" and a clock that only set_clock moves."""
    now = "return timestamptz '2100-01-01Z' + current_setting('test.seconds')::interval;"
    inject(conn, redefine("_now", now))
    set_clock(conn, 0)
    conn.execute("set search_path = pgq_sql; select create_queue('q')")
    return conn


@pytest.fixture
def tenth_of_bytes(db):
    inject(db, divide("_claim_budget_bytes", 10), divide("_begin_sweep", 10, "bytes_per_row"))


def test_a_claim_and_a_sweep_of_32_rows_handle_2_mib(db):
    payloads = f"array_fill({PAYLOAD.format(6250)}, '{{23}}')"  # 200 kB each
    db.execute(f"select enqueue_many('q', {payloads}, expires_in => '1 s')")
    set_clock(db, 10)
    for call, dead in (CLAIM, 11), ("select sweep(32)", 22):
        db.execute(call)
        assert scalar(db, "select count(*) from dead_job") == dead


LARGE_BACKLOGS = {
    "expired jobs": (f"select {THIRTY}, expires_in => '1 s')", "count(*) from job"),
    "last attempts": (
        f"select {THIRTY}, max_attempts => 1); select count(*) from claim('q', 'w', 30)",
        "count(*) from job",
    ),
    "dead jobs": (
        f"select {THIRTY}, expires_in => '0'); select sweep();"
        " select alter_queue('q', keep_dead => '1 s')",
        "count(*) from dead_job",
    ),
    "ticks": (
        f"select schedule('s', 'q', every => '2 min', misfire => 'all', payload => {LARGE})",
        "30 - count(*) from job",
    ),
}


@pytest.mark.parametrize("call", [CLAIM, "select sweep(32)", "select sweep_queue('q', 32)"])
@pytest.mark.parametrize("backlog", LARGE_BACKLOGS)
@pytest.mark.usefixtures("tenth_of_bytes")
def test_large_jobs_are_handled_a_few_at_a_time(db, backlog, call):
    setup, rest = LARGE_BACKLOGS[backlog]
    db.execute(setup)
    left = []
    for seconds in (3601, 3601.1, 3601.2):
        set_clock(db, seconds)
        rows = db.execute(call).fetchall()
        left.append(scalar(db, f"select {rest}"))
        assert ("unfinished" in str(rows)) == (call != CLAIM and left[-1] > 0)
    assert left == [19, 8, 0]


def test_a_claim_expires_its_own_jobs_however_many_others_have_expired(db):
    db.execute("""
        select create_queue('other'), enqueue('q', expires_in => '1 s');
        select enqueue_many('other', array_fill('1'::jsonb, '{300}'), expires_in => '2 s')""")
    set_clock(db, 10)
    db.execute(CLAIM)
    assert db.execute("select queue from dead_jobs").fetchall() == [("q",)]
    db.execute("select enqueue('q', delay => '1 day')")
    db.execute("update job set expires_at = _now() - interval '9 s' where run_at > _now()")
    assert sweep(db, "sweep_queue('q', 2)") == {"expired": 1}


def test_claims_expire_the_jobs_of_other_queues_a_few_at_a_time(db):
    db.execute("""
        select create_queue('other');
        select enqueue_many('other', array_fill('1'::jsonb, '{250}'), expires_in => '1 s')""")
    dead = []
    for seconds in (10, 10.1, 20, 30):
        set_clock(db, seconds)
        db.execute(CLAIM)
        dead.append(scalar(db, "select count(*) from dead_job"))
    assert dead == [101, 101, 202, 250]


def test_the_default_limit_applies_to_each_queue(db):
    db.execute("""
        select create_queue('r');
        select enqueue_many('q', array_fill('1'::jsonb, '{1100}'));
        select enqueue_many('r', array_fill('1'::jsonb, '{900}'));
        select claim(q, 'w', 1100) from unnest('{q,r}'::text[]) q""")
    set_clock(db, 3600)
    assert sweep(db, "sweep()") == {"recovered": 1900, "unfinished": 1000}
    assert sweep(db, "sweep()") == {"recovered": 100}
    db.execute("select enqueue_many('q', array_fill('1'::jsonb, '{2100}'), expires_in => '0')")
    assert sweep(db, "sweep()") == {"expired": 2000, "unfinished": 1000}
    assert sweep(db, "sweep()") == {"expired": 100}


@pytest.mark.lab
def test_the_default_sweep_is_bounded(db):
    db.execute("""
        select create_queue('q' || g) from generate_series(1, 110) g;
        select enqueue_many('q', array_fill('1'::jsonb, '{100500}'), expires_in => '0')""")
    assert sweep(db, "sweep()") == {"expired": 100_000, "unfinished": 1000}


def test_removed_history_is_no_sign_of_remaining_work(db):
    db.execute("select alter_queue('q', keep_done => '1 h'), enqueue('q')")
    db.execute("select ack(job_id, token) from claim('q', 'w')")
    set_clock(db, 2 * 86400)
    assert sweep(db, "sweep()") == {"history": 1}


def test_a_claim_expires_the_jobs_that_become_its_dead_letters(db):
    db.execute("select create_queue('r', dead_letter_queue => 'q')")
    assert scalar(db, CLAIM) == 0
    db.execute("select enqueue('r', expires_in => '1 s')")
    set_clock(db, 10)
    assert scalar(db, CLAIM) == 1


@pytest.mark.usefixtures("tenth_of_bytes")
def test_the_claims_of_one_statement_share_a_budget(db):
    db.execute(f"select {THIRTY}, expires_in => '1 s'), create_queue('r')")
    db.execute(f"select {THIRTY}, expires_in => '1 s')".replace("'q'", "'r'"))
    dead = []
    for step in range(6):
        set_clock(db, 10 + step / 10)
        db.execute("select settle_and_claim('{q,r}', 'w', 2)")
        dead.append(scalar(db, "select count(*) from dead_job"))
    assert dead == [11, 22, 33, 44, 55, 60]


@pytest.mark.usefixtures("tenth_of_bytes")
def test_a_claim_leaves_a_large_tree_to_sweep(db):
    db.execute("select enqueue('q', expires_in => '1 s'), create_queue('children')")
    db.execute(f"select enqueue('children', {LARGE}, parent_id => 1) from generate_series(1, 12)")
    db.execute("select enqueue('q', expires_in => '2 s')")
    set_clock(db, 10)
    db.execute(CLAIM)
    assert scalar(db, "select array_agg(id) from dead_job") == [14]
    db.execute("select sweep(1)")
    assert scalar(db, "select count(*) from job") == 0


def test_no_queue_uses_up_every_budget(db):
    db.execute("""
        select create_queue('r'), create_queue('s');
        select enqueue(q) from unnest('{q,q,q,q,q,q,q,q,r,r,s,s}'::text[]) q;
        select claim(q, 'w', 8) from unnest('{q,r,s}'::text[]) q""")
    set_clock(db, 3600)
    for _ in range(3):
        assert sweep(db, "sweep(2)") == {"recovered": 2, "unfinished": 2}
    assert scalar(db, "select count(*) from job where lease_until is null and id > 8") == 4


def test_sweeps_visit_many_queues_in_turn(db):
    db.execute("""
        select create_queue('q' || g) from generate_series(1, 249) g;
        select enqueue('q' || g) from generate_series(9, 249, 10) g;
        select claim('q' || g, 'w') from generate_series(9, 249, 10) g""")
    set_clock(db, 3600)
    assert [sweep(db, "sweep(50)") for _ in range(3)] == [
        {"recovered": 10, "unfinished": 50},
        {"recovered": 10, "unfinished": 50},
        {"recovered": 5},
    ]


def test_a_pass_that_left_work_is_repeated(db):
    db.execute("""
        select create_queue('q' || g) from generate_series(1, 120) g;
        select enqueue_many('q', '{1,2,3}');
        select claim('q', 'w', 3)""")
    set_clock(db, 3600)
    assert any("unfinished" not in sweep(db, "sweep(2)") for _ in range(10))
    assert scalar(db, "select count(lease_until) from job") == 0


@pytest.mark.lab
def test_the_next_call_continues_the_sample(db):
    db.execute("select create_queue('q' || g), enqueue('q' || g) from generate_series(1, 1100) g")
    sampled = []
    for _ in range(2):
        db.execute("select sweep(1)")
        sampled.append(scalar(db, "select count(*) from queue_minute where backlog > 0"))
    assert sampled == [999, 1100]
    assert scalar(db, "select max(backlog) from queue_series()") == 1100
