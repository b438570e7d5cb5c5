"""Searches and sweeps leave a large history alone, and their results stay exact."""

import json

import pytest

from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject

JOBS = 12_000
DAY = 86_400
SIDE_TABLES = [
    "attempt_start",
    "job_error",
    "job_external_id",
    "job_step",
    "retry_state",
    "step_failure",
]
COPY = """
insert into done_job
select copy.*
from done_job d, (select nextval('job_id_seq') from generate_series(1, %s)) n (id),
  jsonb_populate_record(d, jsonb_build_object('id', n.id)) copy"""
READ = """select sum(seq_tup_read + idx_tup_fetch) from pg_stat_xact_user_tables
    where relname ~ '^done_job'"""


@pytest.fixture
def session(connect):
    def opened():
        return connect(options="-c search_path=pgq_sql -c test.seconds=0")

    return opened


@pytest.fixture
def conn(session):
    conn = session()
    inject(conn, STOPPED_CLOCK)
    conn.execute("select create_queue('q', keep_done => '7 days', retry_delay => '0')")
    return conn


def at(conn, seconds):
    conn.execute("select set_config('test.seconds', %s, false)", [f"{seconds} s"])


def start(conn):
    conn.execute("select enqueue('q')")
    return scalar(conn, "select job_id from claim('q', 'w')")


def ack(conn, job_id):
    assert scalar(conn, "select ack(id, token) from job where id = %s", job_id) == "acked"
    return job_id


@pytest.fixture
def searches(conn):
    """Filters with their matches, which follow a long history."""
    ack(conn, start(conn))
    conn.execute(COPY, [JOBS])
    at(conn, DAY)
    cancelled, recent, clock_set_back = (start(conn) for _ in range(3))
    conn.execute("select cancel(%s)", [cancelled])
    ack(conn, recent)
    at(conn, 0)
    ack(conn, clock_set_back)
    at(conn, DAY + 60)
    return [
        (json.dumps(conditions | queue), ids)
        for queue in ({}, {"queue": "q"})
        for conditions, ids in [
            ({"state": "cancelled"}, [cancelled]),
            ({"state": ["dead", "cancelled"], "newer_than": "1 s"}, []),
            ({"ended_within": "1 hour"}, [cancelled, recent]),
            ({"ended_within": "1 hour", "order": "descending"}, [recent, cancelled]),
            ({"newer_than": "1 hour"}, [cancelled, recent, clock_set_back]),
            (
                {"newer_than": "1 hour", "ended_within": "200 years"},
                [cancelled, recent, clock_set_back],
            ),
        ]
    ]


def found(conn, job_filter):
    return scalar(conn, "select array(select job_id from find_jobs(%s))", job_filter)


def drop_indexes(conn):
    for (name,) in conn.execute("select index_name from _history_indexes()").fetchall():
        conn.execute(f"drop index {name}")


def test_searches_by_state_or_time_read_little_history(conn, searches):
    for statistics in "select 1", "analyze done_job":
        conn.execute(statistics)
        with conn.transaction():
            for job_filter, ids in searches:
                before = scalar(conn, READ)
                assert found(conn, job_filter) == ids
                assert 0 < scalar(conn, READ) - before < JOBS / 10, job_filter
                assert scalar(
                    conn, "select count_matching(%s::jsonb - 'order')", job_filter
                ) == len(ids)

    conn.execute("select enqueue('q')")
    with conn.transaction():
        before = scalar(conn, READ)
        assert scalar(conn, "select count(*) from count_jobs(state => 'ready')") == 1
        assert scalar(conn, READ) == before


def test_searches_are_exact_without_the_indexes_of_history(conn, searches):
    drop_indexes(conn)
    for job_filter, ids in searches:
        assert found(conn, job_filter) == ids


def test_a_month_of_sweeps_creates_and_alters_nothing(conn, admin):
    drop_indexes(conn)
    # A sequence also counts a command whose error or subtransaction the sweep discards.
    admin.execute("""
        create sequence public.commands;
        create function public.count_command() returns event_trigger
        language plpgsql security definer as $$ begin perform nextval('public.commands'); end $$;
        create event trigger counted on ddl_command_start
        execute function public.count_command()""")
    conn.execute("select create_queue('long', keep_done => '20 days')")
    for day in range(31):
        at(conn, day * DAY)
        ack(conn, start(conn))
        conn.execute("select cancel(job_id) from enqueue('long')")
        conn.execute("select sweep()")
    assert scalar(conn, "select count(*) from done_job") == 8 + 21, "the sweeps removed the others"
    assert not scalar(admin, "select is_called from public.commands")
    conn.execute("create temporary table counted ()")
    assert scalar(admin, "select is_called from public.commands")


@pytest.fixture
def running(conn):
    """A running job with a row in each side table."""
    conn.execute("""
        select enqueue('q', options => '{"external_id": "ann@example.com"}');
        select retry(job_id, token, 'failed') from claim('q', 'w')""")
    at(conn, 1)
    conn.execute("""
        select heartbeat(job_id, token), save_step(job_id, token, 'one', '1'),
          save_retry_state(job_id, token, 1)
        from claim('q', 'w');
        insert into step_failure values (1, 1, _now(), _now(), 0, 1, 1, true, false, 'two')""")
    assert all(side_rows(conn).values())
    return 1


def side_rows(conn):
    """Return the versions of each side table's rows."""
    return {name: conn.execute(f"select xmin from {name}").fetchall() for name in SIDE_TABLES}


def sweep_at(conn, seconds):
    at(conn, seconds)
    conn.execute("select sweep()")
    return side_rows(conn)


def test_the_side_rows_of_a_done_job_are_rewritten_once(conn, running):
    ack(conn, running)
    first = sweep_at(conn, DAY)
    assert all(first.values())
    assert sweep_at(conn, 7 * DAY) == first
    assert not any(sweep_at(conn, 7 * DAY + 1).values())


def test_the_next_sweep_deletes_what_remains_of_a_discarded_job(conn, running):
    ack(conn, running)
    sweep_at(conn, DAY)
    conn.execute("select discard_done(1)")
    assert not any(sweep_at(conn, DAY + 60).values())
    assert scalar(conn, "select count(*) from discarded_job") == 0


def test_a_job_is_discarded_while_a_sweep_postpones_its_side_rows(conn, session, running):
    ack(conn, running)
    other = session()
    with other.transaction():
        sweep_at(other, DAY)
        assert scalar(conn, "select discard_done(1)") == "discarded"
        assert all(sweep_at(conn, DAY).values())
    assert not any(sweep_at(conn, DAY + 60).values())


def test_an_external_id_that_a_job_gets_during_its_discard_is_deleted(conn, session):
    conn.execute("select alter_queue('q', keep_done => '1 year')")
    enqueue = "select job_id from enqueue('q', dedup_key => 'k', options => %s)"
    job_id = scalar(conn, enqueue, "{}")
    conn.execute("select claim('q', 'w')")
    producer, operator = session(), session()
    producer.execute("begin")
    assert scalar(producer, enqueue, '{"external_id": "ann@example.com"}') == job_id
    ack(conn, job_id)
    with operator.transaction():
        assert scalar(operator, "select discard_done(%s)", job_id) == "discarded"
        producer.execute("commit")
        sweep_at(conn, DAY)
    assert sweep_at(conn, 15 * DAY - 1)["job_external_id"], "the discard could not see the row"
    assert not any(sweep_at(conn, 15 * DAY).values())


def test_the_side_rows_of_a_restored_and_purged_job_go_within_a_day(conn, running):
    conn.execute("select cancel(%s)", [running])
    sweep_at(conn, DAY)
    conn.execute("select restore_job(1)")
    conn.execute("select purge_queue('q'), discard_done(1)")
    assert not any(sweep_at(conn, 2 * DAY).values())
