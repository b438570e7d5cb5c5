"""The upgrade to 0013 gives the new retries to queues with the former defaults, and to no job."""

from datetime import timedelta

import pytest

from support.install.install_methods import INSTALL_METHODS, NEWEST
from support.install.upgrade import column, installed, migrate, value

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
UNDER_0012 = """
select create_queue('plain'), create_queue('explicit', max_attempts => 5, max_running => 3),
  create_queue('limited', options => '{"max_crashes": 4}'), create_queue('dropped');
select pause_queue('explicit'), drop_queue('dropped');
select create_queue('attempts', max_attempts => 3), create_queue('delay', retry_delay => '1 day'),
  create_queue('backoff', retry_backoff => 'fixed'), create_queue('factor', retry_factor => 3),
  create_queue('jitter', retry_jitter => '[1,1]'),
  create_queue('given', max_attempts => 5, retry_max_delay => '5 min');
select create_queue(name, retry_delay => '1 day', retry_max_delay => name::interval)
from unnest('{5min,1h,3h}'::text[]) name;
select enqueue(queue) from queues"""
RETRIES = """select queue, max_attempts, retry_max_delay, (
  select value from queue_options o where o.queue = q.queue and name = 'max_crashes')
from queues q"""
JOBS = "select to_jsonb(j) - '{job_id,enqueued_at,run_at}'::text[] from jobs j order by queue"
FIRST_DELAYS = """select name, mean / 4 from unnest('{delay,5min,1h,3h}'::text[]) name,
  retry_window(name)"""
DELAYS = dict.fromkeys(("delay", "5min", "1h", "3h"), DAY)


@pytest.fixture(scope="module")
def template(server):
    with installed(server, "0012", UNDER_0012) as name:
        yield name


@pytest.fixture
def conn(connect):
    return connect(options="-c search_path=pgq_sql")


def retries(conn):
    return {queue: tuple(settings) for queue, *settings in conn.execute(RETRIES)}


def test_only_queues_with_the_former_defaults_change(conn, database, tmp_path):
    before, jobs = retries(conn), column(conn, JOBS)
    done = INSTALL_METHODS["pgq sql"].migrate(database, "0012", NEWEST, tmp_path)

    assert 'in more than a day: "explicit", "limited", "plain".' in done.err
    new = (25, 3 * HOUR, 6)
    assert retries(conn) == before | {"plain": new, "explicit": new, "limited": (25, 3 * HOUR, 4)}
    assert value(conn, "select paused and max_running = 3 from queues where queue = 'explicit'")
    assert column(conn, JOBS) == jobs
    conn.execute("select enqueue('plain')")
    attempts = "select max_attempts from jobs where queue = 'plain' order by job_id"
    assert column(conn, attempts) == [5, 25]


def test_stored_limits_no_longer_shorten_delays(conn):
    migrate(conn)
    assert dict(conn.execute(FIRST_DELAYS).fetchall()) == DELAYS


def test_an_import_keeps_the_settings_of_an_older_export(conn):
    before, jobs = retries(conn), column(conn, JOBS)
    lines = column(conn, "select export_jobs(array(select queue from queues))")
    conn.execute("select drop_queue(queue, force => true) from queues")
    migrate(conn)

    conn.execute("select import_jobs(%s)", [lines])

    assert retries(conn) == before
    assert column(conn, JOBS) == jobs
    assert dict(conn.execute(FIRST_DELAYS).fetchall()) == DELAYS
