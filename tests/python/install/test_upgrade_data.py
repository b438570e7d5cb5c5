"""Upgrades and downgrades preserve jobs, history, settings, grants and dependent views."""

from __future__ import annotations

from collections.abc import Callable
from itertools import product
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from pgq_sql._schema import _releases
from support.install.install_methods import INSTALL_METHODS, NEWEST
from support.install.upgrade import (
    OLDER,
    PREVIOUS,
    UNEXPECTED_FINDINGS,
    Connection,
    column,
    migrate,
    oldest_and_previous_in_ci,
    previous_in_ci,
    value,
)
from support.postgres.servers import Server, install, wait_until
from support.schema import catalog

if TYPE_CHECKING:
    from support.fixtures import AsRole, Connect

# Install methods that share their migration command are tested once.
METHODS = {method.migrate: name for name, method in INSTALL_METHODS.items()}


def every_method(*in_ci):
    """Parametrize `method` and `older`. CI runs the given (release, name) pairs.

    It repeats the first on a second server. test_same_statements.py compares the other methods.
    """
    cases = []
    for release, (migration, name) in product(OLDER, METHODS.items()):
        marks = [] if (release, name) in in_ci else [pytest.mark.lab]
        if (release, name) != in_ci[0]:
            marks.append(pytest.mark.one_version)
        cases.append(pytest.param(migration, release, id=f"{release}-{name}", marks=marks))
    return pytest.mark.parametrize(("method", "older"), cases, indirect=["older"], scope="module")


# Each job's payload names the case that it covers. Each line runs in its own transaction.
JOBS = """
select create_queue('q', keep_done => '3 days', visibility_timeout => '1 hour')
select create_queue('ticks'), subscribe('a.*', 'q'), schedule('often', 'ticks', every => '1 s')
select schedule('yearly', 'ticks', '30 2 1 7 *', timezone => 'Europe/Berlin')
select enqueue('q', '"done"', dedup_key => 'window', dedup_for => '1 hour')
select ack(job_id, token, '"result"') from claim('q', 'w')
select enqueue('q', '"dead"')
select dead_letter(job_id, token, 'broken') from claim('q', 'w')
select enqueue('q', '"retrying"')
select retry(job_id, token, 'failed once', '1 hour') from claim('q', 'w')
select cancel(job_id) from enqueue('q', '"cancelled"')
select suspend(job_id) from enqueue('q', '"suspended"')
select enqueue('q', '"delayed"', delay => '1 day', dedup_key => 'key')
select enqueue('q', '"grouped"', group_key => 'g'), enqueue('q', '"parked"', group_key => 'g')
select enqueue('q', '"dependent"', depends_on => array[job_id]) from enqueue('q', '"leased"')
select enqueue_tree('{"queue": "q", "payload": "parent", "children": [{"payload": "child"}]}')
select heartbeat(job_id, token, progress => '50') from claim('q', 'w', 100)
select sweep()
select pg_sleep_until(max(run_at)) from jobs where queue = 'ticks'
select enqueue('q', '"ready"', priority => 5, headers => '{"a": "b"}')
create view public.user_jobs as select * from jobs
create view public.user_history as select * from done_jobs
"""
STATES = {
    "done": {"done"},
    "dead": {"dead"},
    "cancelled": {"cancelled"},
    "suspended": {"suspended"},
    "scheduled": {"retrying", "delayed"},
    "running": {"leased", "grouped", "child"},
    "waiting": {"parked", "dependent", "parent"},
    "ready": {"ready"},
}
VIEWS = (
    *("jobs", "dead_jobs", "done_jobs", "all_jobs", "queues", "schedules", "subscriptions"),
    *("dedup_keys", "public.user_jobs", "public.user_history"),
)


@pytest.fixture(scope="module", params=previous_in_ci())
def older(request) -> str:
    """The release at which a test's database starts."""
    return request.param


from_0001 = pytest.mark.parametrize("older", ["0001"], indirect=True)


@pytest.fixture(scope="module")
def template(server: Server, older: str) -> str:
    return server.template_of(older)


@pytest.fixture(scope="module")
def fresh_catalog(server: Server) -> catalog.Catalog:
    with server.database() as name, psycopg.connect(server.dsn(name, server.owner)) as conn:
        install(server.dsn(name, server.owner))
        return catalog.read(conn)


@pytest.fixture
def conn(connect: Connect) -> Connection:
    return connect(options="-c search_path=pgq_sql")


def states(conn: Connection) -> dict[str, set[str]]:
    query = "select state, array_agg(payload) from all_jobs where queue = 'q' group by state"
    return {state: set(payloads) for state, payloads in conn.execute(query)}


def contents(conn: Connection) -> dict[str, list[Any]]:
    rows = {view: column(conn, f"select to_jsonb(v) from {view} v order by 1") for view in VIEWS}
    assert all(rows.values())
    return rows


def write_history(conn: Connection) -> None:
    """Finish one job for each retention period."""
    periods = ["10 minutes", "1 day", "40 days", "10 years"]
    if conn.info.server_version >= 170000:
        periods.append("infinity")
    for period in periods:
        queue = period.replace(" ", "_")
        conn.execute("select create_queue(%s, keep_done => %s)", [queue, period])
        job = value(conn, "select job_id from enqueue(%s)", queue)
        assert value(conn, "select ack(job_id, token, '7') from claim(%s, 'w')", queue) == "acked"
        assert value(conn, "select result from get_job(%s)", job) == 7


def populate(conn: Connection) -> None:
    for statement in JOBS.strip().splitlines():
        conn.execute(statement)
    assert states(conn) == STATES
    write_history(conn)


def create_roles(as_role: AsRole) -> dict[str, Connection]:
    roles = {name: as_role(name) for name in ("producer", "worker", "observer", "admin")}
    for session in roles.values():
        session.execute("set search_path = pgq_sql")
    return roles


def finish_jobs(roles: dict[str, Connection]) -> None:
    """Finish every job that `populate` created, using only the granted capabilities."""
    producer, worker, observer, admin = roles.values()
    for session in (producer, worker, observer):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            session.execute("select purge_queue('q')")
    for key in ("key", "window"):
        assert (
            value(producer, "select outcome from enqueue('q', dedup_key => %s)", key) == "existing"
        )

    def run_ready_jobs() -> set[str]:
        return set(column(worker, "select payload, ack(job_id, token) from claim('q', 'w', 100)"))

    assert run_ready_jobs() == {"ready"}
    for job, token in observer.execute("select job_id, token from jobs where state = 'running'"):
        assert value(worker, "select ack(%s, %s)", job, token + 1) == "lost"
        assert value(worker, "select outcome from heartbeat(%s, %s)", job, token) == "extended"
        assert value(worker, "select ack(%s, %s)", job, token) == "acked"
    assert run_ready_jobs() == STATES["waiting"]

    admin.execute("select promote(job_id) from jobs where state = 'scheduled'")
    admin.execute("select resume(job_id) from jobs where state = 'suspended'")
    admin.execute("select redrive(array(select job_id from dead_jobs))")
    assert value(producer, """select publish('a.b', '"published"')""") == 1
    assert run_ready_jobs() == {"retrying", "delayed", "suspended", "dead", "published"}
    wait_until(lambda: column(worker, "select ack(job_id, token) from claim('ticks', 'w', 100)"))

    history = column(observer, "select job_id from done_jobs order by 1")
    admin.execute("select sweep()")
    assert column(observer, "select job_id from done_jobs order by 1") == history
    done = {"published"}.union(*STATES.values()) - {"cancelled"}
    assert states(observer) == {"done": done, "cancelled": {"cancelled"}}
    assert admin.execute(UNEXPECTED_FINDINGS).fetchall() == []


@every_method((PREVIOUS, "pgq migrate"), (OLDER[0], "pgq migrate"))
def test_upgrade_downgrade_and_upgrade_preserve_data(
    method: Callable[[str, str, str, Path], object],
    older: str,
    database: str,
    conn: Connection,
    as_role: AsRole,
    tmp_path: Path,
) -> None:
    roles = create_roles(as_role)
    populate(conn)
    # The upgrade changes the earlier default; see test_upgrade_dead_jobs.py.
    conn.execute("select alter_queue(queue, keep_dead => '15 days') from queues")
    for start, end in ((older, NEWEST), (NEWEST, older), (older, NEWEST)):
        # The upgrade would change the former default retries.
        conn.execute("select alter_queue(queue, max_attempts => 9) from queues")
        before = contents(conn)
        method(database, start, end, tmp_path)
        assert value(conn, "select schema_version()") == end
        assert contents(conn) == before
        write_history(conn)
    finish_jobs(roles)


@every_method((PREVIOUS, "plain SQL"), (PREVIOUS, "alembic"))
def test_every_method_gives_the_catalog_of_a_direct_installation(
    method, older, fresh_catalog, database, conn, tmp_path
):
    before = catalog.read(conn)
    method(database, older, NEWEST, tmp_path)
    assert catalog.read(conn) == fresh_catalog
    method(database, NEWEST, older, tmp_path)
    assert without_kept(conn, older) == before


@pytest.mark.parametrize(
    "older", oldest_and_previous_in_ci(previous=[pytest.mark.core]), indirect=True
)
def test_jobs_finish_after_an_upgrade(conn: Connection, as_role: AsRole) -> None:
    roles = create_roles(as_role)
    populate(conn)
    migrate(conn)
    finish_jobs(roles)


@pytest.mark.lab
def test_jobs_of_the_new_release_finish_after_a_downgrade(
    older: str, conn: Connection, as_role: AsRole
) -> None:
    write_history(conn)
    migrate(conn)
    roles = create_roles(as_role)
    populate(conn)
    before = contents(conn)
    migrate(conn, older)
    assert contents(conn) == before
    finish_jobs(roles)


@pytest.mark.one_version
def test_a_successor_outlives_its_predecessor_after_a_downgrade(conn: Connection) -> None:
    migrate(conn)
    request = "select job_id from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
    conn.execute("select create_queue('q')")
    first = value(conn, request)
    conn.execute("select claim('q', 'w')")
    successor = value(conn, request)
    migrate(conn, "0012")
    assert column(conn, "select job_id from claim('q', 'w')") == []
    conn.execute("select dead_letter(%s, 1)", [first])
    assert column(conn, "select job_id from claim('q', 'w')") == [successor]


@from_0001
@pytest.mark.one_version
def test_schedules_keep_their_meaning(older: str, conn: Connection) -> None:
    released = "select schedule('old', 'q', '0 9 1,31 * 5-7', timezone => 'Etc/GMT+05')"
    conn.execute("select create_queue('q')")
    assert value(conn, released) is True
    migrate(conn)
    assert value(conn, released) is False
    conn.execute(
        "select schedule('last', 'q', '0 0 L * *'), schedule('nth', 'q', '0 0 * * 0#1'),"
        " schedule('zone', 'q', '@daily', timezone => 'cet'), schedule('any', 'q', '0 0 ? * 1')"
    )
    with pytest.raises(psycopg.Error, match='cannot run these schedules: "last", "nth", "zone"'):
        migrate(conn, older)
    conn.rollback()
    conn.execute("select unschedule('last'), unschedule('nth'), unschedule('zone')")
    migrate(conn, older)
    assert value(conn, released) is False


@from_0001
@pytest.mark.one_version
@pytest.mark.lab
def test_no_schedule_prevents_removing_the_schema(conn: Connection) -> None:
    migrate(conn)
    conn.execute("select create_queue('q'), schedule('last', 'q', '0 0 L * *')")
    migrate(conn, "base")
    assert value(conn, "select to_regnamespace('pgq_sql')") is None


def without_kept(conn, release):
    """Return the catalog without the objects that a downgrade to `release` keeps."""
    with conn.transaction(force_rollback=True):
        conn.execute("set local search_path = pgq_sql")
        for statement in _releases.drop_kept(_releases.after(release)):
            conn.execute(statement)
        return catalog.read(conn)


@pytest.mark.parametrize("older", [PREVIOUS], indirect=True)
@pytest.mark.one_version
def test_upgrade_drops_the_functions_that_an_earlier_one_left(conn, fresh_catalog):
    """The packages up to 0.12 keep the private functions of the releases that they skip."""
    conn.execute(_releases.definitions("0001")["function", "_settled"])
    conn.execute("comment on function _settled is 'Private.'")
    migrate(conn)
    assert catalog.read(conn) == fresh_catalog


@pytest.mark.one_version
def test_upgrade_restores_edited_and_dropped_functions(conn, fresh_catalog):
    conn.execute("alter function claim set jit = on; drop function pause_queue")
    conn.execute("alter function ack reset search_path")
    conn.execute("alter function _link_committed set jit = on")  # created with its table
    migrate(conn)
    assert catalog.read(conn) == fresh_catalog
    assert conn.execute(UNEXPECTED_FINDINGS).fetchall() == []


@pytest.mark.one_version
def test_upgrade_records_the_capabilities_of_a_role_without_a_row(conn, as_role):
    name = as_role("worker").info.user
    conn.execute("delete from access_grant")
    migrate(conn)
    assert conn.execute("select role, capability from access_grant").fetchall() == [
        (name, "worker")
    ]
    assert value(conn, "select has_function_privilege(%s, 'poll_queues'::regproc, 'execute')", name)


@from_0001
@pytest.mark.one_version
def test_the_interface_names_the_first_release_of_each_object(conn):
    migrate(conn)
    first = {}
    for release in (*OLDER, NEWEST):
        for kind, name in _releases.definitions(release):
            if kind != "comment" and (name[0] != "_" or name == "_now"):
                first.setdefault((name, kind), release)
    rows = conn.execute("select name, kind, release from _interface()").fetchall()
    assert sorted(rows) == sorted((*key, release) for key, release in first.items())


@pytest.mark.one_version
def test_empty_catalog_equals_a_fresh_one(
    older: str, conn: Connection, fresh_catalog: catalog.Catalog
) -> None:
    previous = catalog.read(conn)
    for _ in range(2):
        migrate(conn)
        assert catalog.read(conn) == fresh_catalog
        migrate(conn, older)
        assert without_kept(conn, older) == previous


def test_upgrade_rewrites_no_table_or_index(conn: Connection) -> None:
    populate(conn)
    # The daily tables of release 0001 are dropped.
    tables = column(
        conn,
        "select tableoid from done_job where schema_version() > '0001'"
        " union select unnest('{job,dead_job,link,dedup}'::regclass[])",
    )
    query = """
        select oid, relfilenode from pg_class
        where oid = any (%(tables)s::oid[])
          or oid in (select indexrelid from pg_index where indrelid = any (%(tables)s::oid[]))"""
    before = set(conn.execute(query, {"tables": tables}))
    migrate(conn)
    assert set(conn.execute(query, {"tables": tables})) == before


@pytest.mark.lab
def test_upgraded_schema_with_history_can_be_removed(conn: Connection) -> None:
    write_history(conn)
    migrate(conn)
    write_history(conn)
    migrate(conn, "base")
    assert catalog.leftovers(conn) == {}
