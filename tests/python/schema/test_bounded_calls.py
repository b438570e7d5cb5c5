"""One large tree, fan-out, run of expired jobs or day of history is handled in bounded calls.

test_growth.py lets the rest of the installation grow. Here the jobs that a call concerns grow.
"""

import psycopg
import pytest

from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine

CLAIM = "select count(*) from claim('q', 'w', 1, '1 day')"
PARKED = "select count(*) from job where waits_for is not null"
READS = """select sum(pg_stat_get_xact_tuples_returned(indexrelid))::bigint
    from pg_index where indrelid = any ('{job,link}'::regclass[])"""


@pytest.fixture
def db(conn):
    """A connection to a database with the queue "q" and a clock that only set_clock moves."""
    inject(conn, STOPPED_CLOCK)
    set_clock(conn, 0)
    conn.execute("set search_path = pgq_sql; select create_queue('q')")
    return conn


def set_clock(conn, seconds):
    conn.execute(f"set test.seconds = '{seconds} s'")


def reads(conn, query):
    """Run a query and return the index entries of job and link that it read."""
    with conn.transaction():
        before = scalar(conn, READS)
        conn.execute(query)
        return scalar(conn, READS) - before


def sweep_until_finished(conn, call, measure):
    """Repeat a sweep while it reports work left, and return the measure after each call."""
    values = []
    for _ in range(50):
        tasks = dict(conn.execute(f"select * from {call}").fetchall())
        values.append(scalar(conn, measure))
        if "unfinished" not in tasks:
            return values
    raise AssertionError(f"the sweeps did not finish: {values}")


def add_tree(conn, children):
    conn.execute(f"""
        select count(*)
        from enqueue('q', expires_in => '1 s') root, enqueue_many(
          'children', array_fill('1'::jsonb, '{{{children}}}'), parent_id => root.job_id)""")


@pytest.mark.alone
def test_a_claim_does_not_read_all_of_a_large_tree(db):
    db.execute("select create_queue('children')")
    work = []
    for children in (1100, 3300):
        with db.transaction(force_rollback=True):
            add_tree(db, children)
            db.execute("set constraints all immediate")
            set_clock(db, 10)
            work.append(reads(db, CLAIM))
            assert scalar(db, "select count(*) from dead_job") == 0
    assert work[1] < 1.5 * work[0]


@pytest.mark.alone
def test_a_new_child_of_a_job_in_a_wait_does_not_read_the_other_children(db):
    db.execute("select create_queue('children'), enqueue('q'), claim('q', 'w')")
    db.execute("""
        select enqueue_many('children', array_fill('1'::jsonb, '{300}'), parent_id => 1);
        select wait_for(1, 1, 'go')""")
    child = "select enqueue('children', parent_id => 1); set constraints all immediate"
    assert reads(db, child) < 100


def test_a_sweep_ends_one_large_tree_and_ends_it_whole(db):
    db.execute("select create_queue('children')")
    for _ in range(3):
        add_tree(db, 30)
    set_clock(db, 10)
    assert sweep_until_finished(db, "sweep(10)", "select count(*) from job") == [62, 31, 0, 0]


def test_descendants_count_toward_the_limit_of_a_whole_sweep(db):
    db.execute("select create_queue('children'), create_queue('r'), create_queue('s')")
    inject(db, redefine("_renewable_rows", "return 1000;"))
    for _ in range(3):
        add_tree(db, 999)
    set_clock(db, 10)
    assert sweep_until_finished(db, "sweep()", "select count(*) from job") == [1000, 0]


def fan_out(conn, dependents, queue="'q'"):
    """Run job 1 with this many dependents, of which a batch has 10."""
    inject(conn, redefine("_unpark_batch", "return 10;"))
    conn.execute("select create_queue('first'), create_queue('r'), enqueue('first')")
    conn.execute(f"""select enqueue({queue}, depends_on => '{{1}}')
        from generate_series(1, {dependents}) g""")
    conn.execute("select claim('first', 'w')")


def test_dependents_are_unparked_a_few_at_a_time_in_order(db):
    fan_out(db, 50)
    db.execute("select ack(1, 1)")
    assert scalar(db, PARKED) == 39
    first = "select array[count(*), min(id)] from job where waits_for is not null"
    assert sweep_until_finished(db, "sweep(15)", first) == [[24, 28], [9, 43], [0, None]]
    assert scalar(db, "select count(*) from passed_over") == 0


@pytest.mark.alone
def test_a_later_batch_of_dependents_reads_no_other_batch(db):
    fan_out(db, 300)
    db.execute("select ack(1, 1); select sweep_queue('q', 200)")
    assert reads(db, "select _retry_unparks((_find_queue('q')).id, 10)") < 150
    assert scalar(db, PARKED) == 79


def test_claims_unpark_their_dependents_although_another_queue_has_no_consumer(db):
    fan_out(db, 60, "case when g <= 30 or g % 2 = 0 then 'r' else 'q' end")
    db.execute("select ack(1, 1)")
    assert scalar(db, "select claim_delay_ms('q')") == 50
    assert scalar(db, "select count(*) from claim('q', 'w', 100)") == 15
    assert scalar(db, "select claim_delay_ms('q')") == 1000


def test_deferred_dependents_give_the_same_delay_while_the_clock_runs(db):
    fan_out(db, 60, "case when g <= 30 then 'r' else 'q' end")
    db.execute("select ack(1, 1)")
    inject(db, redefine("_now", "return ORIGINAL + (clock_timestamp() - statement_timestamp());"))
    assert scalar(db, "select claim_delay_ms('q')") == 50


@pytest.mark.parametrize("function", ["claim", "claim_group"])
def test_no_claim_is_empty_while_dependents_are_deferred(db, function):
    fan_out(db, 50)
    db.execute(CLAIM)
    db.execute("select ack(1, 1)")
    finished = 0
    while jobs := db.execute(f"select ack(job_id, token) from {function}('q', 'w', 7)").rowcount:
        finished += jobs
    assert finished == 50


def test_a_claim_takes_the_dependents_that_it_has_just_unparked(db):
    fan_out(db, 20)
    db.execute(CLAIM)
    db.execute("select ack(1, 1); create sequence ticks")
    now = "return timestamptz '2100-01-01Z' + nextval('ticks') * interval '1 us';"
    inject(db, redefine("_now", now))
    assert scalar(db, "select count(*) from claim('q', 'w', 100)") == 20


def test_claims_do_not_keep_retrying_a_locked_dependent(db, database):
    fan_out(db, 2)
    db.execute(CLAIM)
    with psycopg.connect(database) as holder:
        holder.execute("select from pgq_sql.job where id = 2 for update")
        db.execute("select ack(1, 1)")
        channel = scalar(holder, "select pgq_sql.wait_begin('q')")
        db.execute(f'listen "{channel}"')
        notifications = []
        db.add_notify_handler(notifications.append)
        assert [scalar(db, CLAIM) for _ in range(2)] == [1, 0]
        notifications.clear()
        row = scalar(db, "select ctid from passed_over")
        assert [scalar(db, CLAIM) for _ in range(5)] == [0] * 5
        # Each notification would wake a worker, whose claim would send the next.
        assert (notifications, scalar(db, "select ctid from passed_over")) == ([], row)
    set_clock(db, 1)
    assert scalar(db, CLAIM) == 1


def test_no_deferred_dependent_of_a_dead_job_runs(db):
    fan_out(db, 50)
    db.execute("select dead_letter(1, 1)")
    assert scalar(db, "select count(*) from claim('q', 'w', 100)") == 0
    assert scalar(db, "select count(*) from job") == 0


def test_deferred_dependents_survive_an_export_and_import(db):
    fan_out(db, 50)
    db.execute("select ack(1, 1)")
    lines = scalar(db, "select array(select export_jobs('{q}'))")
    db.execute("select drop_queue('q', true)")
    db.execute("select import_jobs(%s)", [lines])
    assert scalar(db, "select count(*) from claim('q', 'w', 100)") == 50


def expire_run(conn, jobs):
    """Put expired jobs, of which a scan passes 100, ahead of a ready job."""
    inject(conn, redefine("_max_expired_run", "return 100;"))
    conn.execute(f"""
        select enqueue_many('q', array_fill('1'::jsonb, '{{{jobs}}}'), expires_in => '1 s');
        select enqueue('q')""")
    set_clock(conn, 10)


@pytest.mark.parametrize("function", ["claim", "claim_group"])
@pytest.mark.alone
def test_claims_pass_a_run_of_expired_jobs_in_steps(db, function):
    expire_run(db, 950)
    claim = f"select count(*) from {function}('q', 'w')"
    for _ in range(9):
        assert reads(db, claim) < 200
        assert scalar(db, "select claim_delay_ms('q')") == 1
    assert scalar(db, claim) == 1


@pytest.mark.alone
def test_a_sweep_does_not_read_all_expired_jobs_below_the_head(db):
    expire_run(db, 2000)
    assert any(scalar(db, CLAIM) for _ in range(30))
    set_clock(db, 2 * 86400)
    db.execute("vacuum job")
    assert reads(db, "select sweep_queue('q', 10)") < 700
    leases = sweep_until_finished(db, "sweep(500)", "select count(lease_until) from job")
    assert leases[-1] == 0


def limit_queue(conn, amount):
    conn.execute("select create_limit('tokens', %s, '100 s')", [amount])
    conn.execute("""select alter_queue('q', options => '{"limits": ["tokens"]}')""")


@pytest.mark.parametrize("order", ["fifo", "round_robin"])
@pytest.mark.parametrize("group", ["null::text", "g::text"])
@pytest.mark.alone
def test_a_claim_that_a_named_limit_stops_does_not_read_the_backlog(db, order, group):
    limit_queue(db, 3)
    db.execute(f"""
        select alter_queue('q', options => '{{"group_order": "{order}"}}');
        select enqueue_many('q', array_agg('1'::jsonb), group_keys => array_agg({group}))
        from generate_series(1, 900) g""")
    assert scalar(db, "select count(*) from claim('q', 'w', 10)") == 3
    for query in ("claim('q', 'w', 10)", "claim_group('q', 'w', 10)", "claim_delay_ms('q')"):
        assert reads(db, f"select {query}") < 200, query


def test_the_record_of_a_named_limit_is_bounded(db):
    limit_queue(db, 10**6)
    db.execute("select enqueue_many('q', array_fill('1'::jsonb, '{400}'))")
    # The window lasts 101 seconds and has about 300 claims.
    for number in range(400):
        set_clock(db, number / 3)
        assert scalar(db, CLAIM) == 1
    ((entries,),) = db.execute("select cardinality(started_at) from limit_usage")
    assert entries <= 102


def test_large_history_is_deleted_a_few_rows_at_a_time(db):
    # 200 kB that do not compress, so that 11 jobs exceed the 2 MiB of sweep(32).
    db.execute("""
        select alter_queue('q', keep_done => '20 days');
        select enqueue_many('q', array_fill('1'::jsonb, '{30}'));
        select ack(job_id, token,
          (select to_jsonb(string_agg(md5(g::text), '')) from generate_series(1, 6250) g))
        from claim('q', 'w', 30);
        select alter_queue('q', keep_done => '90 days'), enqueue('q');
        select ack(job_id, token) from claim('q', 'w')""")
    set_clock(db, 30 * 86400)
    assert sweep_until_finished(db, "sweep(32)", "select count(*) from done_job") == [20, 9, 1]


@pytest.mark.lab
def test_the_limits_are_those_of_the_manual(db):
    db.execute("""
        select create_queue('r'), enqueue('r');
        select enqueue('r', depends_on => '{1}') from generate_series(1, 3500);
        select ack(job_id, token) from claim('r', 'w');
        select enqueue_many('q', array_fill('1'::jsonb, '{120000}'), expires_in => '1 s');
        select enqueue('q')""")
    parked = [scalar(db, PARKED)]
    set_clock(db, 2)
    for _ in range(3):
        db.execute("select claim('r', 'w')")
        parked.append(scalar(db, PARKED))
    assert parked == [2499, 1499, 499, 0]
    set_clock(db, 10)
    assert [scalar(db, CLAIM) for _ in range(3)] == [0, 0, 1]
