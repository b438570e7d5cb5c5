"""The upgrade to 0013 keeps dead jobs forever, and stored trees keep their behaviour."""

import pytest

from support.install.install_methods import INSTALL_METHODS, NEWEST
from support.install.upgrade import column, installed, migrate, value
from support.pages import set_clock

UNDER_0012 = """
select create_queue('q'), create_queue('equal', keep_dead => '14 days');
select create_queue('other', keep_dead => '15 days');
select enqueue('q', '"dead"'), enqueue('q', '"cancelled"', depends_on => '{1}');
select enqueue('q', '"expired"', expires_in => '1 ms'), dead_letter_job(1), pg_sleep(0.01);
select claim('q', 'w'), sweep();
select enqueue_tree('{"queue": "equal", "payload": "parent", "children": [{}]}')
"""
TREE = """select enqueue_tree('{"queue": "other", "children": [{"children": [{}]}]}')"""
STORED = "select payload from all_jobs where queue = 'q' order by job_id"


@pytest.fixture(scope="module")
def template(server):
    with installed(server, "0012", UNDER_0012) as name:
        yield name


@pytest.fixture
def conn(connect):
    return connect(options="-c search_path=pgq_sql")


def test_the_upgrade_changes_and_names_the_queues_with_14_days(database, conn, tmp_path):
    done = INSTALL_METHODS["alembic"].migrate(database, "0012", NEWEST, tmp_path)
    assert 'keep dead jobs forever instead of 14 days: "equal", "q".' in done.err
    forever = "select queue from queues where keep_dead = _longest_duration() order by 1"
    assert column(conn, forever) == ["equal", "q"]

    assert column(conn, STORED) == ["dead", "cancelled", "expired"]
    set_clock(conn, "clock_timestamp()", 15 * 86400)
    conn.execute("select sweep()")
    assert column(conn, STORED) == ["dead", "cancelled"]
    conn.execute("select redrive(queue => 'q')")
    assert [value(conn, "select payload from pop('q')") for _ in "12"] == ["dead", "cancelled"]


def test_a_queue_that_chose_forever_still_keeps_its_expired_jobs(conn):
    conn.execute("select create_queue('audit', keep_dead => _longest_duration())")
    expire = "select enqueue('audit', %s, expires_in => '1 ms'), pg_sleep(0.01)"
    conn.execute(expire, ['"before"'])
    conn.execute("select claim('audit', 'w'), sweep()")

    migrate(conn)
    conn.execute(expire, ['"after"'])
    conn.execute("select claim('audit', 'w'), sweep()")
    set_clock(conn, "clock_timestamp()", 15 * 86400)
    conn.execute("select sweep()")
    kept = "select payload from dead_jobs where queue = 'audit' order by job_id"
    assert column(conn, kept) == ["before", "after"]


@pytest.mark.lab
def test_a_second_upgrade_leaves_the_default_of_forever(conn):
    for release in (NEWEST, "0012", NEWEST):
        migrate(conn, release)
    assert value(conn, "select keep_dead = _longest_duration() from queues where queue = 'q'")


def test_a_stored_parent_still_runs_after_a_failure_and_a_redrive(conn):
    migrate(conn)
    fail = "select dead_letter(job_id, token) from claim('equal', 'w')"
    for statement in (fail, "select redrive(queue => 'equal')", fail):
        conn.execute(statement)
    assert column(conn, "select payload from pop('equal')") == ["parent"]


def test_the_downgrade_leaves_only_rows_that_0012_understands(conn):
    migrate(conn)
    conn.execute(TREE)
    conn.execute("select dead_letter(job_id, token) from claim('other', 'w')")
    conn.execute("select claim('other', 'w')")
    migrate(conn, "0012")
    assert value(conn, "select count(*) from dead_purge") == 0
    lines = value(conn, "select array(select export_jobs(array['other']))")
    assert "declared" not in "".join(lines)
    assert "".join(lines).count('"on_dead": "cancel"') == 2
    set_clock(conn, "clock_timestamp()", 16 * 86400)
    assert column(conn, "select job_id from done_jobs where queue = 'other'") == []
