"""Searches and sweeps leave a large history alone, and their results stay exact."""

import json

import pytest

from support.install.upgrade import migrate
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


@pytest.mark.fresh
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


def side_rows(conn, tables=SIDE_TABLES):
    """Return the versions of each side table's rows."""
    return {name: conn.execute(f"select xmin from {name}").fetchall() for name in tables}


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


ALL_SIDE_TABLES = [*SIDE_TABLES, "failure_hook", "follow_up", "job_retention", "run_limit"]


@pytest.fixture
def dead(conn):
    """The side rows of a dead job that has one in each table, after their first check."""
    conn.execute("""
        select create_queue('hooks'), enqueue('q', options => '{"external_id": "ann@example.com",
          "keep_dead": "1 year", "max_run_time": "1 hour", "on_failure": {"queue": "hooks"}}');
        select heartbeat(job_id, token), save_step(job_id, token, 'one', '1'),
          save_retry_state(job_id, token, 1), fail_step(job_id, token, 'two', 3)
        from claim('q', 'w');
        select dead_letter(id, token, 'failed') from job where id = 1""")
    rows = all_rows_after_sweep(conn, 2 * DAY)
    assert all(rows.values()), rows
    return rows


def all_rows_after_sweep(conn, seconds):
    sweep_at(conn, seconds)
    return side_rows(conn, ALL_SIDE_TABLES)


def test_sweeps_do_not_write_the_side_rows_of_a_dead_job(conn, dead):
    for day in 3, 30, 300:
        assert all_rows_after_sweep(conn, day * DAY) == dead


ENDS_OF_DEATH = {
    "discard": "select discard_dead('{1}')",
    "redrive": "select redrive('{1}'); select purge_queue('q')",
    "two redrives": """select redrive('{1}'); select dead_letter_job(1); select redrive('{1}');
        select purge_queue('q')""",
    "dead letter": """select redrive('{1}'); select alter_queue('q', dead_letter_queue => 'hooks');
        select dead_letter_job(1); select purge_queue('hooks')""",
}


@pytest.mark.parametrize("end", ENDS_OF_DEATH)
def test_the_side_rows_of_a_job_that_was_dead_are_deleted_after_it(conn, dead, end):
    conn.execute(ENDS_OF_DEATH[end])
    assert not any(all_rows_after_sweep(conn, 4 * DAY).values())
    assert scalar(conn, "select count(*) from discarded_job") == 0


def test_the_side_rows_of_a_dead_job_are_deleted_after_its_keep_dead(conn, dead):
    assert not any(all_rows_after_sweep(conn, 400 * DAY).values())


def test_a_job_is_redriven_while_a_sweep_postpones_its_side_rows(conn, session, running):
    conn.execute("select dead_letter(id, token) from job")
    # A redrive would wait for the sweep's locks on these rows.
    conn.execute("delete from step_failure; delete from retry_state")
    other = session()
    with other.transaction():
        sweep_at(other, DAY)
        conn.execute("select redrive('{1}')")
        sweep_at(conn, DAY)
    conn.execute("select purge_queue('q')")
    assert not any(sweep_at(conn, 3 * DAY).values())


def test_a_sweep_postpones_side_rows_during_a_second_redrive(conn, session, dead):
    conn.execute("select redrive('{1}'); select dead_letter_job(1)")
    other = session()
    with other.transaction():
        other.execute("select redrive('{1}')")
        sweep_at(conn, 3 * DAY)
    conn.execute("select purge_queue('q')")
    assert not any(all_rows_after_sweep(conn, 5 * DAY).values())


def test_the_external_id_of_a_dead_letter_that_has_died_is_not_rewritten(conn):
    conn.execute("""
        select create_queue('letters'), alter_queue('q', dead_letter_queue => 'letters');
        select dead_letter_job(job_id) from enqueue('q', options => '{"external_id": "a"}');
        select dead_letter_job(2)""")
    first = sweep_at(conn, 2 * DAY)
    assert first["job_external_id"]
    assert sweep_at(conn, 30 * DAY) == first
    conn.execute("select discard_dead('{2}')")
    assert not any(sweep_at(conn, 30 * DAY).values())


def test_a_downgrade_resumes_the_checks_of_side_rows(conn, dead):
    conn.execute("select redrive('{1}'); select dead_letter_job(1); select redrive('{1}')")
    migrate(conn, "0013")
    inject(conn, STOPPED_CLOCK)
    conn.execute("select purge_queue('q')")
    assert not any(all_rows_after_sweep(conn, 36500 * DAY).values())


def test_expired_history_goes_although_a_reader_is_always_open(conn, session):
    for day in 0, 1, 2, 6:
        at(conn, day * DAY)
        kept = ack(conn, start(conn))
    reader = session()
    with reader.transaction():
        reader.execute("select get_job(1)")
        at(conn, 12 * DAY)
        assert scalar(conn, "select count from sweep() where task = 'history'") == 3
        assert scalar(conn, "select array_agg(id) from done_job") == [kept]
