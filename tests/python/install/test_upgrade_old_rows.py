"""An upgrade converts the rows that only the functions of releases before 0013 could read."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import cache

import psycopg
import pytest

from pgq_sql._schema import _install
from support.cases import each_pair
from support.install.install_methods import INSTALL_METHODS, NEWEST
from support.install.upgrade import (
    OLDER,
    PREVIOUS,
    UNEXPECTED_FINDINGS,
    column,
    installed,
    migrate,
    script,
    value,
)
from support.pages import set_clock
from support.postgres.servers import wait_for_lock
from support.schema import catalog

# Each job's payload names the case that it covers.
UNDER_0001 = """
select create_queue('q', keep_done => '3 days', visibility_timeout => '1 hour');
select create_queue('long', keep_done => '10 years'), create_queue('brief', keep_done => '1 ms');
select enqueue('q', '"done"'), enqueue('long', '"kept"'), enqueue('brief', '"expired"');
select ack(job_id, token, '7') from unnest('{q,long,brief}'::text[]) q, claim(q, 'w');
select cancel(job_id) from enqueue('q', '"cancelled"');

select enqueue('q', '"renewed"'), enqueue('q', '"renewed and acked"');
select heartbeat(job_id, token, '2 hours') from claim('q', 'w', 2);
select enqueue('q', '"ready"');

select schedule(name, 'q', '@yearly') from unnest('{running,paused,off,on}'::text[]) name;
select pause_schedule('paused'), pause_schedule('on');
update schedules set paused = not paused where name in ('off', 'on')
"""
UNDER_0003 = """
select create_queue('dying', keep_dead => '1 hour');
select enqueue('dying', '"own keep_dead"', options => '{"keep_dead": "2 days"}')"""
UNDER_0002 = "select dead_letter(job_id, token) from claim('dying', 'w')"
ACK = """select ack(job_id, token) from jobs where payload = '"renewed and acked"'"""

HISTORY = "select to_jsonb(d) from done_jobs d order by job_id"
FROM_0001 = ["done", "kept", "cancelled"]
LISTED = "select payload from list_jobs() where payload #>> '{}' = any (%s) order by job_id"
CHILDREN = "select count(*) from pg_inherits where inhparent = 'done_job_legacy'::regclass"

# An upgrade to 0013 above READ COMMITTED, or on a subscriber, can leave such a row.
UNMOVED = """
do $$ begin execute (
  select format('with moved as (delete from done_job where id = %s returning *)
    insert into done_job_%s table moved', id, to_char(keep_until at time zone 'UTC', 'YYYYMMDD'))
  from done_job where payload = '"kept"');
end $$"""

from_0013 = pytest.mark.parametrize("release", ["0013"])


def age(conn, release):
    """Take an installation of 0001 to a release, and let those in between write their rows."""
    conn.execute("set search_path = pgq_sql")
    if release >= "0002":
        migrate(conn, "0003")
        conn.execute(UNDER_0003)
        migrate(conn, "0002")
        conn.execute(UNDER_0002)
        migrate(conn, min(release, "0012"))
    conn.execute(ACK)
    if release > "0012":
        migrate(conn, release)  # An upgrade from 0012 to 0013 keeps the emptied tables of 0001.


@pytest.fixture(scope="module")
def templates(server):
    """Returns the template database of a release, which it creates on first use."""

    def create(release):
        name = stack.enter_context(installed(server, "0001", UNDER_0001))
        with psycopg.connect(server.dsn(name, server.owner), autocommit=True) as conn:
            age(conn, release)
        server.compact_catalogs(name)
        return name

    with ExitStack() as stack:
        yield cache(create)


@pytest.fixture(scope="module")
def fresh_catalog(server):
    with psycopg.connect(server.dsn(server.template_of(NEWEST), server.owner)) as conn:
        return catalog.read(conn)


@pytest.fixture
def template(templates, release):
    return templates(release)


@pytest.fixture
def session(connect):
    return lambda: connect(options="-c search_path=pgq_sql -c statement_timeout=60s")


@pytest.fixture
def conn(session):
    return session()


def upgrade(migrator):
    """Upgrade in the open transaction, at its isolation level, and commit."""
    _install.apply(_install.runner(migrator), "pgq_sql", lambda _: NEWEST)
    migrator.commit()


def id_of(conn, payload):
    return value(conn, "select job_id from all_jobs where payload #>> '{}' = %s", payload)


def check_history(conn):
    assert column(conn, LISTED, [*FROM_0001, "expired"]) == FROM_0001
    assert value(conn, "select restore_job(%s)", id_of(conn, "cancelled")) == "restored"
    assert value(conn, "select discard_done(%s)", id_of(conn, "kept")) == "discarded"


def check_starts(conn):
    start = "select get_started_at(%s)"
    for payload in ("renewed", "renewed and acked"):
        assert value(conn, start, id_of(conn, payload)) is None, payload
    claimed = dict(conn.execute("select payload, job_id from claim('q', 'w', 9)").fetchall())
    assert claimed.keys() == {"ready", "cancelled"}
    assert value(conn, start, claimed["ready"]) is not None


def check_schedules(conn):
    query = "select name, paused, next_run_at is null from schedules"
    expected = {(name, True, True) for name in ("paused", "off", "on")}
    assert set(conn.execute(query)) == {("running", False, False), *expected}
    assert value(conn, "select resume_schedule('on')")
    assert ("on", False, False) in set(conn.execute(query))


def check_retention(conn, release):
    dead = ["own keep_dead"] if release >= "0002" else []
    for days, expected in ((1, dead), (5, [])):
        set_clock(conn, "clock_timestamp()", days * 86400)
        conn.execute("select sweep()")
        assert column(conn, "select payload from dead_jobs") == expected
    assert value(conn, "select count(*) from done_job") == 0


@pytest.mark.parametrize(
    ("release", "method"),
    each_pair(OLDER, ["alembic", "pgq sql"], in_ci=[(OLDER[0], "alembic"), (PREVIOUS, "pgq sql")]),
)
def test_old_rows_are_converted(release, method, database, conn, fresh_catalog, tmp_path):
    history = column(conn, HISTORY)
    done = INSTALL_METHODS[method].migrate(database, release, NEWEST, tmp_path)
    assert ('had not taken effect: "off", "on".' in done.err) == (release < "0013")
    assert column(conn, HISTORY) == history
    assert conn.execute(UNEXPECTED_FINDINGS).fetchall() == []
    assert catalog.read(conn) == fresh_catalog

    check_history(conn)
    check_starts(conn)
    check_schedules(conn)
    acks = "select ack(job_id, token) from jobs"
    assert column(conn, acks) == ["acked"] * 3
    check_retention(conn, release)


@from_0013
@pytest.mark.parametrize("end", ["0013", "0001"])
@pytest.mark.lab
def test_the_history_survives_a_downgrade_and_another_upgrade(conn, end):
    history = column(conn, HISTORY)
    for release in (NEWEST, end, NEWEST):
        migrate(conn, release)
        assert column(conn, HISTORY) == history
    check_history(conn)
    migrate(conn, "base")
    assert catalog.leftovers(conn) == {}


@from_0013
@pytest.mark.parametrize("isolation", ["read committed", "repeatable read", "serializable"])
def test_rows_that_0013_has_not_moved_are_kept(isolation, session, conn, fresh_catalog):
    history = column(conn, HISTORY)
    migrator = session()
    migrator.execute(f"begin isolation level {isolation}; select 1")
    conn.execute(UNMOVED)
    upgrade(migrator)
    assert column(conn, HISTORY) == history
    assert catalog.read(conn) == fresh_catalog
    check_history(conn)


@from_0013
def test_rows_that_0013_has_not_moved_are_kept_in_a_renamed_schema(conn, database):
    history = column(conn, HISTORY)
    conn.execute(f"{UNMOVED}; alter schema pgq_sql rename to renamed; set search_path = renamed")
    _install.migrate(database, schema="renamed")
    assert column(conn, HISTORY) == history
    check_history(conn)


@from_0013
def test_a_repair_after_the_snapshot_of_the_upgrade_loses_and_repeats_no_row(session, conn):
    history = column(conn, HISTORY)
    conn.execute(UNMOVED)
    migrator = session()
    migrator.execute("begin isolation level repeatable read; select 1")
    conn.execute("select repair()")
    assert value(conn, CHILDREN) == 0
    upgrade(migrator)
    assert column(conn, HISTORY) == history


@from_0013
def test_a_repair_that_waits_for_the_upgrade_needs_no_dropped_table(session, conn, fresh_catalog):
    caller, migrator = session(), session()
    caller.execute("select repair()")  # Compiles the functions of 0013.
    migrator.execute(script("0013", NEWEST))
    with ThreadPoolExecutor() as pool:
        repair = pool.submit(caller.execute, "select repair()")
        wait_for_lock(conn, caller.info.backend_pid)
        migrator.commit()
        repair.result()
    assert catalog.read(conn) == fresh_catalog


@from_0013
def test_a_view_of_a_dropped_table_stops_the_upgrade(conn):
    conn.execute("create view own as table done_job_legacy")
    with pytest.raises(psycopg.errors.DependentObjectsStillExist, match="view own depends"):
        migrate(conn)
    conn.rollback()
    assert value(conn, "select schema_version()") == "0013"


@pytest.mark.parametrize("release", ["0001"])
def test_a_row_that_the_snapshot_of_the_upgrade_misses_is_not_dropped(session, conn):
    writer, migrator = session(), session()
    job_id = id_of(conn, "ready")
    writer.execute(f"begin; select cancel({job_id})")
    migrator.execute("begin isolation level repeatable read")
    with ThreadPoolExecutor() as pool:
        upgraded = pool.submit(upgrade, migrator)
        wait_for_lock(conn, migrator.info.backend_pid)
        writer.commit()
        upgraded.result()
    assert value(conn, "select state from get_job(%s)", job_id) == "cancelled"
    assert value(conn, "select restore_job(%s)", job_id) == "restored"


@from_0013
def test_unlogged_history_is_moved(conn):
    conn.execute(UNMOVED)
    # set_storage refuses an installation that has jobs.
    conn.execute("select _apply_storage(true), setval('lost_ids', 0)")
    findings = f"select finding from ({UNEXPECTED_FINDINGS}) f"
    for release in (NEWEST, "0013"):
        migrate(conn, release)
        assert column(conn, findings) == ["unlogged storage"]
    check_history(conn)


@from_0013
def test_a_job_that_0013_has_cancelled_returns_suspended_and_says_why(conn):
    first = value(conn, "select job_id from enqueue('q')")
    second = value(conn, f"select job_id from enqueue('q', depends_on => '{{{first}}}')")
    conn.execute("select cancel(%s)", [second])
    with conn.transaction():
        _install.apply(_install.runner(conn), "pgq_sql", lambda _: NEWEST)
    details = []
    conn.add_notice_handler(lambda notice: details.append(notice.message_detail))
    assert value(conn, f"select restore_job({second})") == "suspended"
    assert "a release before 0014 cancelled it" in details[-1]
