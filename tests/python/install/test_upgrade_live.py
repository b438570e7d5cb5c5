"""A migration by one release does not fail, deadlock or indefinitely block concurrent calls."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING

import pytest

from pgq_sql._schema import _releases
from support.cases import each_pair
from support.install.install_methods import INSTALL_METHODS, NEWEST, pgq
from support.install.upgrade import (
    PREVIOUS,
    Connection,
    column,
    installed,
    migrate,
    script,
    value,
)
from support.postgres.servers import Server, wait_for_lock, wait_until
from support.schema import catalog

if TYPE_CHECKING:
    from support.fixtures import AsRole, Connect

# A claim skips its maintenance while a migration holds the lock of a table that it needs.
pytestmark = pytest.mark.maintenance_may_fail(cause="lock timeout")

Session = Callable[[], Connection]

# Job 1 is done, jobs 2 to 4 are leased with token 1, and the remaining jobs are ready.
SETUP = """
select create_queue('q', keep_done => '3 days', visibility_timeout => '1 hour');
select create_queue('unused', keep_done => '30 days', visibility_timeout => '1 hour');
select enqueue('q') from generate_series(1, 30);
select enqueue('unused');
select claim('q', 'w', 4);
select ack(1, 1);
create function public.pause() returns trigger language plpgsql
  as $$ begin perform pg_advisory_xact_lock_shared(tg_relid::bigint); return null; end $$;
create trigger pause before insert on dedup execute function public.pause();
create trigger pause before insert on link execute function public.pause();
create trigger pause before insert on lane execute function public.pause();
create trigger pause before delete on passed_over execute function public.pause();
"""
PAUSE = "select pg_advisory_xact_lock('{}'::regclass::bigint)"

# Each call returns true on success, and can be repeated.
CALLS = {
    "enqueue": "select job_id > 0 from enqueue('q')",
    "depends_on": "select job_id > 0 from enqueue('q', depends_on => '{3}')",
    "claim": "select count(*) = 1 from claim('q', 'w')",
    "claim and ack": "select ack(job_id, token) = 'acked' from claim('q', 'w')",
    "create_queue": "select create_queue(md5(random()::text), keep_done => '9 days')",
    "sweep": "select count(*) > 0 from sweep()",
    "get_job": "select state = 'done' from get_job(1)",
    "list_jobs": "select count(*) > 0 from list_jobs('q', 'done')",
    "view": "select count(*) = 1 from all_jobs where job_id = 1",
}
ACK = "select ack(2, 1) = 'acked'"
# Every migration needs a lock that conflicts with this one.
BLOCK = "lock table access_grant in row exclusive mode"


@pytest.fixture(params=[PREVIOUS, pytest.param(NEWEST, marks=pytest.mark.one_version)])
def start(request) -> str:
    """The release at which a test's database starts."""
    return request.param


@pytest.fixture
def end(start: str) -> str:
    """The target: the newest release, or the previous one for a downgrade from the newest."""
    return PREVIOUS if start == NEWEST else NEWEST


upgrade_only = pytest.mark.parametrize("start", [PREVIOUS], indirect=True)


@pytest.fixture(scope="module")
def templates(server: Server) -> Iterator[Callable[[str], str]]:
    """Returns the template database of a release, which it creates on first use."""

    def create(release):
        name = stack.enter_context(installed(server, release, SETUP))
        server.compact_catalogs(name)
        return name

    with ExitStack() as stack:
        yield cache(create)


@pytest.fixture
def template(templates: Callable[[str], str], start: str) -> str:
    return templates(start)


@pytest.fixture
def session(connect: Connect) -> Session:
    """Opens connections. The timeout ends a call that would otherwise block a failing test."""
    return lambda: connect(options="-c search_path=pgq_sql -c statement_timeout=20s")


@pytest.fixture
def conn(session: Session) -> Connection:
    return session()


@pytest.fixture
def pool(session: Session) -> Iterator[ThreadPoolExecutor]:
    """Depends on `session` so that the threads end before their connections close."""
    with ThreadPoolExecutor() as executor:
        yield executor


def begin(conn: Connection, statement: str) -> Connection:
    conn.execute(f"begin; {statement}".encode())
    return conn


def check_calls(conn: Connection, release: str) -> None:
    for name, call in CALLS.items():
        assert value(conn, call), name
    assert value(conn, "select schema_version()") == release


@pytest.mark.parametrize("arguments", ["", ", group_key => 'g', dedup_key => 'k', priority => 1"])
def test_open_producer_does_not_block_the_migration(
    end: str, arguments: str, session: Session, conn: Connection
) -> None:
    producer = begin(session(), f"select enqueue('q', '1'{arguments})")
    migrate(session(), end)
    check_calls(conn, end)
    producer.execute("select enqueue('q', '2')")
    producer.commit()
    claimed = column(conn, "select payload::text from claim('q', 'w', 100)")
    assert {"1", "2"} <= set(claimed)


@pytest.mark.parametrize("method", ["pgq migrate", "application, psycopg"])
@upgrade_only
def test_upgrade_keeps_rows_committed_while_it_waits(
    method: str,
    database: str,
    session: Session,
    conn: Connection,
    pool: ThreadPoolExecutor,
    as_role: AsRole,
    tmp_path: Path,
) -> None:
    """A REPEATABLE READ snapshot from the start of the upgrade lacks the job and the grant."""
    observer = as_role()
    blocker = begin(session(), f"select cancel(31); {BLOCK}")
    setting = "default_transaction_isolation = 'repeatable read'"
    conn.execute(f"alter database {conn.info.dbname} set {setting}".encode())
    upgrade = pool.submit(INSTALL_METHODS[method].migrate, database, PREVIOUS, NEWEST, tmp_path)
    waiting = "select pid from pg_stat_activity where %s = any (pg_blocking_pids(pid))"
    wait_until(lambda: upgrade.done() or column(conn, waiting, blocker.info.backend_pid), 30)
    blocker.execute("select grant_access(%s, 'observer')", [observer.info.user])
    blocker.commit()
    if method != "pgq migrate":  # The application has chosen the isolation level.
        with pytest.raises(AssertionError, match="overlaps a change of privileges") as failed:
            upgrade.result()
        assert "end $release$" not in str(failed.value)
        upgrade = pool.submit(INSTALL_METHODS[method].migrate, database, PREVIOUS, NEWEST, tmp_path)
    upgrade.result()
    assert value(conn, "select state from get_job(31)") == "cancelled"
    assert value(observer, "select state from pgq_sql.get_job(31)") == "cancelled"


@pytest.mark.parametrize("ack", ["ack(2, 1)", "ack_many('{2}', '{1}')"])
def test_open_consumer_adds_a_child_before_and_acks_after(end: str, ack, session, conn):
    consumer = begin(session(), "select enqueue('q', parent_id => 2)")
    migrate(session(), end)
    consumer.execute(f"select {ack}")
    consumer.commit()
    assert value(conn, "select state from get_job(2)") == "waiting"


def test_the_migration_waits_for_a_consumer_with_failures_and_crashes(end, session, conn, pool):
    """It needs an exclusive lock on dead_job, and the consumer can go on meanwhile."""
    conn.execute("select create_queue('short', max_attempts => 9, visibility_timeout => '1 ms')")
    conn.execute("select enqueue('short')")
    consumer = begin(session(), "select claim('q', 'w'), retry(2, 1, error => 'lease expired')")
    consumer.execute("select dead_letter(3, 1)")
    crash = "select claim('short', 'w'); select pg_sleep(0.01); select sweep_queue('short');"
    consumer.execute(crash * 3)
    migration = pool.submit(migrate, migrator := session(), end)
    wait_for_lock(conn, migrator.info.backend_pid)
    consumer.execute(crash)
    consumer.commit()
    migration.result()
    assert value(conn, "select attempt from jobs where queue = 'short'") == 4


def test_snapshot_from_before_the_migration_sees_history(end: str, session: Session) -> None:
    reader = begin(session(), "set transaction isolation level repeatable read; select 1")
    migrate(session(), end)
    for name in ("get_job", "list_jobs", "view", "enqueue", "claim and ack"):
        assert value(reader, CALLS[name]), name
    reader.commit()


def test_open_producer_keeps_its_dependency(
    end: str, session: Session, conn: Connection, pool: ThreadPoolExecutor
) -> None:
    producer = begin(session(), "select enqueue('q', '1', depends_on => '{2}')")
    migrate(session(), end)
    producer.commit()
    claim = "select payload::text from claim('q', 'w', 100)"
    assert "1" not in column(conn, claim)
    assert value(conn, ACK)
    assert column(conn, claim) == ["1"]


@upgrade_only
def test_another_lock_order_causes_no_deadlock(session, conn, pool):
    """A transaction holds the last lock that the upgrade needs, then requests an earlier one."""
    caller, migrator = begin(session(), "table done_jobs"), session()
    upgrade = pool.submit(migrate, migrator)
    wait_for_lock(conn, migrator.info.backend_pid)
    caller.execute(BLOCK)
    check_calls(caller, PREVIOUS)
    assert not upgrade.done()
    caller.commit()
    upgrade.result()
    check_calls(conn, NEWEST)


@upgrade_only
def test_upgrade_fails_after_lock_timeout_and_changes_nothing(
    database: str, session: Session, conn: Connection
) -> None:
    before = catalog.read(conn)
    blocker = begin(session(), BLOCK)
    error = pgq(database, "migrate", env={"PGOPTIONS": "-c lock_timeout=300ms"}, fails=True).err
    assert "could not lock pgq_sql.access_grant" in error
    assert f"process {blocker.info.backend_pid}" in error
    assert "Traceback" not in error
    blocker.commit()
    assert catalog.read(conn) == before
    check_calls(conn, PREVIOUS)
    migrate(session())
    check_calls(conn, NEWEST)


# A call, the statement of a third session that makes it wait, and the jobs that it finishes.
PAUSED = {
    "enqueue": ("select job_id > 0 from enqueue('q', dedup_key => 'k')", PAUSE.format("dedup"), 0),
    "enqueue with depends_on": (CALLS["depends_on"], PAUSE.format("link"), 0),
    "enqueue_many with keys": (
        "select count(*) = 2 from enqueue_many('q', '{1,2}', group_keys => '{g,g}',"
        " dedup_keys => '{a,b}', dedup_mode => 'replace')",
        PAUSE.format("dedup"),
        0,
    ),
    # A session's first claim from a queue runs maintenance, which deletes from passed_over.
    "claim": ("select count(*) = 1 from claim('unused', 'w')", PAUSE.format("passed_over"), 0),
    "ack before delete": (ACK, "select require_lease(2, 1)", 1),
    "create_queue before insert": (CALLS["create_queue"], PAUSE.format("lane"), 0),
    "sweep": (CALLS["sweep"], PAUSE.format("passed_over"), 0),
    # These continue with the history.
    "list_jobs": ("select count(*) > 0 from list_jobs('q', 'done')", "lock table dead_job", 0),
    "queue_stats": ("select ready > 0 from queue_stats('q')", "lock table dead_job", 0),
}
PAUSED_IN_CI = [
    *((PREVIOUS, case) for case in ("enqueue", "ack before delete", "queue_stats")),
    *((NEWEST, case) for case in ("claim", "list_jobs")),
]


@pytest.mark.parametrize(
    ("start", "case"), each_pair((PREVIOUS, NEWEST), PAUSED, in_ci=PAUSED_IN_CI), indirect=["start"]
)
def test_call_in_progress_succeeds_after_the_migration(
    case: str, start: str, end: str, session: Session, conn: Connection, pool: ThreadPoolExecutor
) -> None:
    """The call starts in the old functions and resumes after the migration commits."""
    call, lock, finished = PAUSED[case]
    caller, migrator, blocker = session(), session(), session()
    check_calls(caller, start)  # Compiles the old functions and caches their plans.
    history = value(conn, "select count(*) from done_jobs")
    if case == "claim":
        # A claim does not reach the pause if its queue has nothing to sweep.
        conn.execute(
            "insert into passed_over (queue_id, group_key)"
            " select id, 'g' from queue where name = 'unused'"
        )
    # The upgrade reads dead_job if a queue has the earlier default, and the blocker may lock it.
    conn.execute("select alter_queue(queue, keep_dead => '15 days') from queues")
    migrator.execute(script(start, end))
    # Recent minor releases of PostgreSQL lock the tables that a new function depends on. The
    # blocker then waits for the migration, and the call waits behind the blocker.
    is_waiting = f"select pg_blocking_pids({blocker.info.backend_pid}) <> '{{}}'"
    blocking = pool.submit(begin, blocker, lock)
    wait_until(lambda: blocking.done() or value(conn, is_waiting))
    result = pool.submit(value, caller, call)
    wait_for_lock(conn, caller.info.backend_pid)
    migrator.commit()
    blocking.result()
    blocker.commit()
    assert result.result()
    assert value(conn, "select count(*) from done_jobs") == history + finished
    check_calls(caller, end)


def test_migration_waits_for_a_reader_of_history(start, end, session, conn, pool):
    reader, migrator = begin(session(), "table all_jobs"), session()
    migration = pool.submit(migrate, migrator, end)
    wait_for_lock(conn, migrator.info.backend_pid)
    check_calls(conn, start)
    reader.commit()
    migration.result()
    check_calls(conn, end)


def test_open_readers_and_consumers_do_not_block_a_change_of_functions(end, session, conn):
    caller = begin(session(), f"table jobs; table queues; {ACK}")
    migrate(session(), end)
    check_calls(caller, end)
    caller.commit()
    assert value(conn, "select state from get_job(2)") == "done"


def test_migration_waits_for_a_change_of_privileges(start, end, session, conn, pool, as_role):
    observer, migrator = as_role(), session()
    granting = begin(session(), f"select grant_access('{observer.info.user}', 'observer')")
    migration = pool.submit(migrate, migrator, end)
    wait_for_lock(conn, migrator.info.backend_pid)
    check_calls(conn, start)
    granting.commit()
    migration.result()
    assert value(observer, "select pgq_sql.schema_version()") == end


def test_repeated_calls_succeed_throughout_the_migration(start, end, session, conn, pool):
    """Each session repeats its statement until it has called the target release."""
    statement = script(start, end)
    rounds, stop = Counter(), Event()

    def repeat(caller, call):
        while not rounds[call, end] and not stop.is_set():
            release = value(caller, "select schema_version()")
            caller.execute(call, prepare=True)
            caller.execute("select pg_sleep(0.01)")
            rounds[call, release] += 1

    calls = [CALLS[name] for name in ("enqueue", "claim and ack", "get_job", "sweep")]
    callers = [pool.submit(repeat, session(), call) for call in calls]
    try:
        wait_until(lambda: all(rounds[call, start] for call in calls))
        conn.execute(statement + b"commit")
        for caller in callers:
            caller.result()
    finally:
        stop.set()
    enqueued = sum(rounds[CALLS["enqueue"], release] for release in (start, end))
    assert value(conn, "select count(*) from all_jobs where job_id > 31") == enqueued


def test_prepared_statements_succeed_after_the_migration(
    end: str, session: Session, conn: Connection
) -> None:
    """A prepared `select *` raises an error if its result columns have changed."""
    views = column(conn, "select viewname from pg_views where schemaname = 'pgq_sql'")
    views = [view for view in views if ("view", view) in _releases.definitions(end)]
    functions = ["enqueue('q')", "enqueue_many('q', '{1}')", "claim('q', 'w')", "pop('q')"]
    functions += ["heartbeat(2, 1)", "ack_many('{4}', '{1}')", "get_job(1)", "list_jobs('q')"]
    functions += ["queue_stats('q')", "count_jobs('q')", "sweep()"]
    statements = [*CALLS.values(), *(f"select * from {source}" for source in views + functions)]
    for number, statement in enumerate(statements):
        conn.execute(f"prepare s{number} as {statement}".encode())

    def returns_rows() -> list[tuple[str, bool]]:
        return [(one, any(column(conn, f"execute s{n}"))) for n, one in enumerate(statements)]

    conn.execute("""select alter_queue('q', options => '{"max_crashes": 6}')""")
    before = returns_rows()
    migrate(session(), end)
    assert returns_rows() == before


def test_migration_keeps_every_function_that_running_calls_need(end: str, conn: Connection) -> None:
    """The OID must also stay the same, because a running statement refers to it."""
    query = """
        select proname, oid, pg_get_function_arguments(oid), pg_get_function_result(oid)
        from pg_proc where pronamespace = 'pgq_sql'::regnamespace"""
    # Only calls of the release before it use the retired functions of the installed one.
    retired = _releases.retired(value(conn, "select pgq_sql.schema_version()"))
    bodies = value(
        conn,
        "select string_agg(coalesce(pg_get_function_sqlbody(oid), prosrc), ' ')"
        " from pg_proc where pronamespace = 'pgq_sql'::regnamespace and proname <> all (%s)",
        # The first two list the names of all releases, and call none of them.
        ["_own_objects", "_early_objects", *(key.subject.name for key in retired)],
    )
    called = set(re.findall(r"\b(_\w+)\s*\(", bodies))
    assert "_now" in called
    required = {
        row
        for row in conn.execute(query)
        if row[0] in called or (row[0][0] != "_" and end == NEWEST)
    }
    migrate(conn, end)
    assert required - set(conn.execute(query)) == set()
