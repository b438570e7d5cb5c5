"""Runs the procedure of other-languages.md. `make lab` also runs it with pg_cron."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest

from support.fixtures import CHOICE
from support.install.programs import require
from support.pages import code, queue_is_empty, set_clock, text_of
from support.postgres.private_server import PrivateServer, bindir_for
from support.postgres.servers import install, wait_for_lock, wait_until
from support.postgres.sql import scalar

PROCEDURE = text_of("examples/plpgsql/worker.sql")
SCHEDULES = code("docs/howto/other-languages.md#A worker in PL/pgSQL", "sql")
CALL = "call count_views()"


def prepare(conn):
    conn.execute("""
        select pgq_sql.create_queue('views', visibility_timeout => '1 h', retry_delay => '1 h');
        create table articles (id bigint primary key, views int not null default 0);
        insert into articles values (1), (2);
        grant select, update on articles to public""")
    conn.execute(PROCEDURE)


@pytest.fixture
def worker(conn, as_role):
    prepare(conn)
    return as_role("worker")


def enqueue(conn, *articles):
    for article in articles:
        conn.execute(
            "select pgq_sql.enqueue('views', jsonb_build_object('id', %s::text))", [str(article)]
        )


def views(conn):
    return scalar(conn, "select array_agg(views order by id) from articles")


def jobs(conn):
    return conn.execute("select attempt, last_error from pgq_sql.jobs order by job_id").fetchall()


def on_update_of_article_1(conn, statement, timing=""):
    conn.execute(f"""
        create function react() returns trigger language plpgsql security definer
        as $$ begin {statement}; return null; end $$;
        create constraint trigger react after update on articles {timing}
        for each row when (new.id = 1) execute function react()""")


@contextmanager
def blocked_call(conn, worker, blocker):
    """Yield a call that waits in the job of article 1 until the block ends."""
    with ThreadPoolExecutor(1) as pool, blocker.transaction():
        blocker.execute("select from articles where id = 1 for update")
        pid = worker.info.backend_pid
        call = pool.submit(worker.execute, CALL)
        wait_for_lock(conn, pid, 60)
        yield call


def test_a_failing_job_uses_its_attempts_and_stops_no_other(conn, worker):
    conn.execute("select pgq_sql.alter_queue('views', max_attempts => 5)")
    enqueue(conn, "bad", 1, 1, 2)

    worker.execute(CALL)

    assert views(conn) == [2, 1]
    assert jobs(conn) == [(1, 'invalid input syntax for type bigint: "bad"')]

    for day in range(1, 5):
        set_clock(conn, "clock_timestamp()", day * 86400)
        worker.execute(CALL)
    assert conn.execute("select attempt from pgq_sql.dead_jobs").fetchall() == [(5,)]


@pytest.mark.parametrize(
    ("statement", "timing"),
    [("raise 'no'", "initially deferred"), ("assert false, 'no'", "")],
    ids=["deferred constraint", "assertion"],
)
def test_an_error_that_a_plain_handler_misses_fails_only_its_job(conn, worker, statement, timing):
    on_update_of_article_1(conn, statement, timing)
    enqueue(conn, 2, 1, 2)

    worker.execute(CALL)

    assert views(conn) == [0, 2]
    assert jobs(conn) == [(1, "no")]


def test_a_job_that_outlasts_its_lease_counts_once(conn, connect, worker):
    conn.execute("select pgq_sql.alter_queue('views', keep_done => '1 day')")
    # The clock reads a table, so that the test can advance it during a call.
    conn.execute("create table late (by interval); insert into late values ('0')")
    set_clock(conn, "clock_timestamp() + (select by from public.late)", 0)
    enqueue(conn, 1)

    with blocked_call(conn, worker, connect()) as call:
        conn.execute("update late set by = '2 h'")
    call.result()
    conn.execute("select pgq_sql.sweep()")
    worker.execute(CALL)

    assert views(conn) == [1, 0]
    assert conn.execute("select attempt from pgq_sql.done_jobs").fetchall() == [(2,)]


def test_one_call_reaches_the_job_behind_a_blocked_backlog(conn, worker):
    conn.execute("""
        select count(*) from pgq_sql.enqueue_many('views', array_fill('1'::jsonb, '{16000}'),
            group_keys => array_fill('blocked'::text, '{16000}'));
        select pgq_sql.retry(job_id, token) from pgq_sql.claim('views', 'w')""")
    enqueue(conn, 2)

    worker.execute("call count_views('5 min')")

    assert views(conn) == [0, 1]


def test_one_call_waits_for_a_rate_limit(conn, worker):
    conn.execute("select pgq_sql.alter_queue('views', rate_limit => 1, rate_interval => '100 ms')")
    enqueue(conn, 1, 1, 1)

    worker.execute(CALL)

    assert views(conn) == [3, 0]


def test_two_calls_share_the_jobs(conn, connect, worker):
    enqueue(conn, 1, 2, 2, 2)

    with blocked_call(conn, worker, connect()) as call:
        conn.execute(CALL)
        assert views(conn) == [0, 3]
        enqueue(conn, 2)
    call.result()

    assert views(conn) == [1, 4]
    assert queue_is_empty(conn)


def test_a_cancel_ends_the_call_and_the_job_returns(conn, connect, worker):
    enqueue(conn, 2, 1, 2)

    with blocked_call(conn, worker, connect()) as call:
        worker.cancel_safe()
        with pytest.raises(psycopg.errors.QueryCanceled):
            call.result(60)

    assert views(conn) == [0, 1]
    assert jobs(conn) == [(1, None), (0, None)]

    set_clock(conn, "clock_timestamp()", 7200)
    worker.execute(CALL)
    assert views(conn) == [1, 2]


@pytest.fixture
def endless_jobs(conn, worker):
    on_update_of_article_1(conn, """perform pgq_sql.enqueue('views', '{"id": 1}')""")
    enqueue(conn, 1)


@pytest.mark.usefixtures("endless_jobs")
def test_a_call_ends_under_a_steady_load(conn, worker):
    worker.execute("set statement_timeout = '20 s'")

    wait_until(lambda: worker.execute("call count_views('50 ms')") and views(conn)[0] > 1, 60)

    assert jobs(conn) == [(0, None)]


@pytest.mark.usefixtures("endless_jobs")
def test_the_statement_timeout_applies_to_the_whole_call(worker):
    worker.execute("set statement_timeout = '200 ms'")

    with pytest.raises(psycopg.errors.QueryCanceled):
        worker.execute(CALL)


def test_a_call_ends_although_a_job_is_retried_at_once(conn, worker):
    conn.execute("select pgq_sql.alter_queue('views', retry_delay => '0', max_attempts => 30000)")
    enqueue(conn, "bad")
    worker.execute("set statement_timeout = '20 s'")

    wait_until(lambda: worker.execute("call count_views('50 ms')") and jobs(conn)[0][0] > 1, 60)

    assert jobs(conn)[0][0] < 30000


@pytest.mark.parametrize(
    ("clause", "command"),
    [
        ("security definer", CALL),
        ("set search_path = public", CALL),
        ("security invoker", f"{CALL}; select pgq_sql.sweep()"),
        ("security invoker", f"begin; {CALL}"),
    ],
)
def test_a_call_that_cannot_commit_changes_nothing(conn, worker, clause, command):
    conn.execute(f"alter procedure count_views {clause}")
    enqueue(conn, 1)

    with pytest.raises(psycopg.errors.InvalidTransactionTermination):
        worker.execute(command)

    assert jobs(conn) == [(0, None)]


@pytest.mark.lab
@pytest.mark.parametrize("background_workers", ["off", "on"])
def test_pg_cron(request, background_workers):
    bindir = bindir_for(request.config.stash[CHOICE])
    require(bindir, "install PostgreSQL's server programs")
    with PrivateServer(bindir) as private:
        server = private.server
        found = server.execute("select 1 from pg_available_extensions where name = 'pg_cron'")
        require(found, "install pg_cron, such as Debian's postgresql-15-cron")
        with (private.node.data / "postgresql.auto.conf").open("a") as settings:
            settings.write(
                "shared_preload_libraries = pg_cron\n"
                f"cron.host = '{server.host}'\n"
                f"cron.use_background_workers = {background_workers}\n"
            )
        private.restart("fast")
        install(server.dsn())
        with server.admin() as conn:
            conn.execute("create extension pg_cron")
            prepare(conn)
            enqueue(conn, "bad", 1, 1, 2)
            conn.execute(SCHEDULES)

            ended = """
                select distinct on (jobid) status from cron.job_run_details
                where status in ('succeeded', 'failed') order by jobid"""
            wait_until(lambda: conn.execute(ended).rowcount == 2, 150)

            assert conn.execute(ended).fetchall() == [("succeeded",), ("succeeded",)]
            assert views(conn) == [2, 1]
