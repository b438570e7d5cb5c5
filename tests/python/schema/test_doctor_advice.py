"""The statement in a hint of doctor does no harm for any usual cause of its finding."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta

import psycopg
import pytest

from support.postgres.servers import ROOT, wait_until
from support.postgres.sql import scalar

CLOCK = (ROOT / "tests" / "sql" / "support" / "clock.sql").read_text()
JOB_PERSISTENCE = "select relpersistence from pg_class where oid = 'pgq_sql.job'::regclass"


@pytest.fixture(autouse=True)
def clock(admin, conn):
    admin.execute(CLOCK.encode())
    conn.execute("set test.ahead = '0'")
    conn.execute("select pgq_sql.create_queue('q', max_attempts => 5)")


def wait(conn, duration):
    ahead = "(current_setting('test.ahead')::interval + %s)::text"
    conn.execute(f"select set_config('test.ahead', {ahead}, false)", [duration])


def hints(conn, subject='queue "q"'):
    query = "select finding, hint from pgq_sql.doctor() where subject = %s"
    return dict(conn.execute(query, [subject]).fetchall())


def follow(conn, hint):
    return conn.execute(hint.partition("run: ")[2].encode()).fetchall()


def outlast_lease(conn):
    """Run the next job for longer than its lease. Return whether there was a job."""
    job = conn.execute("select job_id, token from pgq_sql.claim('q', 'w')").fetchone()
    if job:
        wait(conn, timedelta(seconds=31))
        assert conn.execute("select pgq_sql.ack(%s, %s)", job).fetchone() == ("lost",)
        conn.execute("select pgq_sql.sweep_queue('q')")
        wait(conn, timedelta(seconds=10))  # the backoff after max_run_time
    return job is not None


def runs_of_a_slow_job(conn):
    conn.execute("select pgq_sql.enqueue('q')")
    return sum(iter(lambda: outlast_lease(conn), False))


@pytest.mark.usefixtures("quick_doctor")
def test_a_job_that_repeats_needs_a_longer_lease(conn):
    conn.execute("select pgq_sql.enqueue('q')")
    for _ in range(3):
        assert outlast_lease(conn)
    hint = hints(conn)["job keeps crashing"]
    assert "heartbeat" in hint
    assert "visibility_timeout and reconfigure" in hint

    conn.execute("select pgq_sql.alter_queue('q', visibility_timeout => '1 min')")
    conn.execute("""select pgq_sql.change_jobs('reconfigure', '{"queue": "q"}')""")
    job = conn.execute("select job_id, token from pgq_sql.claim('q', 'w')").fetchone()
    wait(conn, timedelta(seconds=31))
    assert conn.execute("select pgq_sql.ack(%s, %s)", job).fetchone() == ("acked",)


@pytest.mark.parametrize(
    ("options", "runs"), [("{}", 5), ('{"retry_for": "1 day", "max_crashes": 6}', 6)]
)
@pytest.mark.usefixtures("quick_doctor")
def test_a_job_that_died_of_its_lease_needs_a_longer_one(conn, options, runs):
    conn.execute("select pgq_sql.alter_queue('q', options => %s)", [options])
    assert runs_of_a_slow_job(conn) == runs
    assert len(follow(conn, hints(conn)["jobs are dying"])) == 1
    wait(conn, timedelta(minutes=10))

    query = """select severity, finding, hint from pgq_sql.doctor() where subject = 'queue "q"'"""
    ((severity, finding, hint),) = conn.execute(query)
    assert (severity, finding) == ("info", "job keeps crashing")
    assert "heartbeat" in hint
    assert "visibility_timeout" in hint
    assert "retry_for" not in hint
    assert len(follow(conn, hint)) == 1
    wait(conn, timedelta(hours=24))
    assert hints(conn) == {}


@pytest.mark.usefixtures("quick_doctor")
def test_a_job_that_exceeds_max_run_time_needs_no_more_attempts(conn):
    conn.execute("""select pgq_sql.alter_queue('q', options => '{"max_run_time": "10 s"}')""")
    assert runs_of_a_slow_job(conn) == 5
    assert hints(conn).keys() == {"jobs are dying"}


@pytest.mark.usefixtures("quick_doctor")
def test_a_failing_schedule_is_deleted_only_without_its_queue(conn):
    conn.execute("select pgq_sql.schedule('s', 'q', every => '1 h')")
    conn.execute("update pgq_sql.schedule set last_error = 'payload is too large'")
    assert "unschedule" not in hints(conn, 'schedule "s"')["schedule fails"]

    conn.execute("update pgq_sql.schedule set queue = 'dropped'")
    hint = hints(conn, 'schedule "s"')["schedule fails"]
    assert "Create the queue" in hint
    follow(conn, hint)
    assert hints(conn, 'schedule "s"') == {}


def start_worker(conn, application, every=None):
    """Declare and report the schedule "s" with this interval, or no schedule."""
    schedules = [f'{{"name": "s", "queue": "q", "every": "{every}"}}'] if every else []
    conn.execute("select pgq_sql.declare_schedules(%s, %s::jsonb[])", [application, schedules])
    conn.execute(
        "select pgq_sql.report_schedules(%s, '{q}', %s::jsonb[], %s, every => '1 h')",
        [application, schedules, application],
    )


@pytest.mark.usefixtures("quick_doctor")
def test_a_restart_restores_an_overwritten_schedule(conn):
    start_worker(conn, "shop", "1 h")
    conn.execute("select pgq_sql.schedule('s', 'q', every => '2 h')")
    assert "restart a worker" in hints(conn, 'schedule "s"')["overwritten schedule"]
    start_worker(conn, "shop", "1 h")
    assert hints(conn, 'schedule "s"') == {}


@pytest.mark.usefixtures("quick_doctor")
def test_the_advice_deletes_a_dormant_schedule(conn):
    start_worker(conn, "shop", "1 h")
    start_worker(conn, "shop")
    follow(conn, hints(conn, 'schedule "s"')["dormant schedule"])
    assert scalar(conn, "select count(*) from pgq_sql.schedules") == 0


@pytest.mark.usefixtures("quick_doctor")
def test_the_advice_gives_a_schedule_to_a_renamed_application(conn):
    start_worker(conn, "shop", "1 h")
    conn.execute("select pgq_sql.report_schedules('shop', '{q}', stopped => true)")
    start_worker(conn, "store", "2 h")
    hint = hints(conn, 'schedule "s"')["conflicting schedule"]
    conn.execute(hint.partition("restart a worker: ")[2])
    start_worker(conn, "store", "2 h")
    assert hints(conn, 'schedule "s"') == {}


@pytest.mark.parametrize(
    "change",
    [
        "alter table pgq_sql.job set unlogged",
        "alter sequence pgq_sql.lost_ids set unlogged",
        "select pgq_sql.set_storage('unlogged'); alter table pgq_sql.job set logged",
    ],
)
def test_the_advice_for_mixed_storage_keeps_the_jobs_safe(conn, admin, change):
    admin.execute(change)
    conn.execute("select pgq_sql.enqueue('q')")
    follow(admin, hints(conn, 'schema "pgq_sql"')["mixed storage"])
    assert scalar(conn, JOB_PERSISTENCE) == "p"
    assert not {"mixed storage", "unlogged storage"} & set(hints(conn, 'schema "pgq_sql"'))
    assert scalar(conn, "select count(*) from pgq_sql.claim('q', 'w')") == 1


@pytest.mark.usefixtures("quick_doctor")
def test_a_vacuum_is_no_long_transaction(conn, connect):
    other = connect()
    other.execute("create temporary table large as select generate_series(1, 100000)")
    other.execute("set vacuum_cost_delay = 100; set vacuum_cost_limit = 1")
    pid = scalar(other, "select pg_backend_pid()")
    wait(conn, timedelta(minutes=10))
    with ThreadPoolExecutor(1) as executor:
        vacuum = executor.submit(other.execute, "vacuum large")
        try:
            started = f"select count(*) from pg_stat_progress_vacuum where pid = {pid}"
            wait_until(lambda: scalar(conn, started))
            assert hints(conn, f"pid {pid}") == {}
        finally:
            other.cancel_safe()
        with suppress(psycopg.errors.QueryCanceled):
            vacuum.result()
