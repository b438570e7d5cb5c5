"""Common forms of pg_dump and pg_restore work, and a migration repairs what they leave out."""

import psycopg
import pytest

from pgq_sql._schema import _install
from support.cases import lab
from support.fixtures import CHOICE, dbname_of
from support.install.install_methods import NEWEST, alembic, pgq, psql, run
from support.install.restore import assert_queues_work, copy, login, populate, programs, same_rows
from support.install.upgrade import OLDER, previous_in_ci

pytestmark = pytest.mark.fresh

CAPABILITIES = ("producer", "worker", "observer", "admin")
TRUNCATE_ALL = """
do $$ begin execute (
  select format('truncate %s restart identity', string_agg('pgq_sql.' || tablename, ', '))
  from pg_tables where schemaname = 'pgq_sql');
end $$"""


@pytest.fixture
def dump(pytestconfig, tmp_path):
    """Dumps a database, and returns a function that restores the dump."""
    bindir = programs(pytestconfig.stash[CHOICE])

    def dump_database(source, *options):
        file = tmp_path / f"dump{len(list(tmp_path.iterdir()))}"
        run(bindir / "pg_dump", "-Fc", "--no-sync", "-f", file, *options, source)
        return lambda target, *more: run(bindir / "pg_restore", "-e", "-d", target, *more, file)

    return dump_database


@pytest.fixture
def target(role, empty_database):
    """A connection to an empty database, which is dropped before the roles are."""
    with psycopg.connect(empty_database, autocommit=True) as conn:
        yield conn


def findings(conn):
    rows = conn.execute("select finding from pgq_sql.doctor()")
    return {finding for (finding,) in rows} - {"jobs are dying"}  # the sample data has dead jobs


@pytest.mark.parametrize(
    "options",
    [
        (),
        lab(("-O",)),
        ("-O", "-x"),
        lab(("-n", "pgq_sql", "--column-inserts", "--load-via-partition-root")),
    ],
    ids=" ".join,
)
def test_restore_over_the_same_database(options, database, conn, connect, role, dump):
    worker = role()
    before = populate(conn, login(worker)[0])
    dump(database, *options)(database, "--clean", "--if-exists", "-1")
    assert _install.migrate(database).repaired == ("-x" in options)
    assert_queues_work(connect(), worker, before)


@pytest.mark.lab
def test_restore_over_an_upgraded_database(server, target, empty_database, role, dump):
    _install.migrate(empty_database, to="0001")
    user, password = login(role())
    before = populate(target, user)
    _install.migrate(empty_database)
    dump(empty_database)(empty_database, "--clean", "--if-exists", "-1")
    assert_queues_work(target, server.dsn(dbname_of(empty_database), user, password), before)


@pytest.mark.parametrize("schema_from", ["dump", "migrate"])
def test_data_only(schema_from, server, target, empty_database, database, conn, role, dump):
    user, password = login(role())
    before = populate(conn, user)
    conn.execute("select enqueue('paused', depends_on => array[1])")
    if schema_from == "dump":
        dump(database, "--schema-only")(empty_database)
        dump(database, "--data-only")(empty_database)
    else:
        _install.migrate(empty_database)
        dump(database, "-a", "-T", "pgq_sql.alembic_version", "-T", "pgq_sql.routine")(
            empty_database
        )
    _install.migrate(empty_database)
    same_rows(target, conn)
    assert_queues_work(target, server.dsn(dbname_of(empty_database), user, password), before)


def test_restore_where_the_roles_do_not_exist(server, target, empty_database, database, conn, dump):
    user, _ = server.create_role()
    populate(conn, user)
    restore = dump(database, "-O", "-x")
    server.drop_role(user, dbname_of(database))
    restore(empty_database, "--jobs=2")
    _install.migrate(empty_database)
    same_rows(target, conn)
    assert findings(target) == set()


def test_restore_without_privileges(database, conn, admin, as_role, dump):
    reader, producer = as_role(), as_role("producer")
    admin.execute(f"grant pg_read_all_data to {reader.info.user}")
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    dump(database, "-x")(database, "--clean", "--if-exists", "-1")

    readers = {"reads without capability"}
    assert findings(conn) == {"functions open to PUBLIC", "privileges missing"} | readers
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        reader.execute("select pgq_sql.purge_queue('q')")
    assert "need repair" in pgq(database, "migrate", "--check", fails=True).err
    assert "repaired" in pgq(database, "migrate").out

    assert findings(conn) == readers
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        reader.execute("select pgq_sql.pop('q')")
    assert producer.execute("select job_id from pgq_sql.enqueue('q')").fetchone() == (2,)


@pytest.fixture(scope="module")
def schema_only(pytestconfig, server, template):
    """The name of a database into which a dump without data has been restored."""
    bindir = programs(pytestconfig.stash[CHOICE])
    with server.database(prefix="pgq_template") as name:
        with server.database(template) as source:
            dsns = [server.dsn(one, server.owner) for one in (source, name)]
            copy(*dsns, "custom", bindir, bindir, "--schema-only")
        yield name


@pytest.mark.parametrize(
    "repair",
    [
        _install.migrate,
        lambda dsn: alembic(dsn, "upgrade", "head"),
        lambda dsn: psql(dsn, text=pgq(None, "sql", "--from", NEWEST).out),
    ],
    ids=["migrate", "alembic", "psql"],
)
def test_schema_only_restore(repair, clone, schema_only):
    with clone(schema_only) as dsn, psycopg.connect(dsn, autocommit=True) as target:
        assert findings(target) == {"installation record missing"}
        repair(dsn)
        assert findings(target) == set()
        assert _install.installed(target) == NEWEST


@pytest.mark.parametrize("release", previous_in_ci([*OLDER, NEWEST]))
def test_capabilities_survive_truncating_all_tables(release, database, conn, as_role):
    _install.migrate(database, to=release, downgrade=True)
    granted = {(as_role(capability).info.user, capability) for capability in CAPABILITIES}
    conn.execute(TRUNCATE_ALL)
    assert _install.migrate(database) == _install.Change(release, NEWEST, repaired=True)
    assert set(conn.execute("select role, capability from pgq_sql.access_grant")) == granted
    assert findings(conn) == set()


def test_a_repair_does_not_hide_changed_functions(database, conn):
    conn.execute("""
        alter function pgq_sql.claim set jit = on;
        alter function pgq_sql._wal_timeline rename to _renamed;
        grant execute on function pgq_sql.claim to public""")
    assert _install.migrate(database).repaired
    assert dict(conn.execute("select subject, detail from pgq_sql.doctor()").fetchall()) == {
        "claim(text,text,integer,interval)": "not as the release installed it",
        "_wal_timeline()": "missing",
        "_renamed()": "new since the release was installed",
    }


@pytest.mark.lab
def test_a_backup_role_keeps_its_grants(database, conn, role, dump):
    backup = role()
    name = login(backup)[0]
    conn.execute(f"""
        select pgq_sql.create_queue('q', keep_done => '1 day'), pgq_sql.enqueue('q');
        select pgq_sql.pop('q'), pgq_sql.grant_access('{name}', 'observer');
        grant select on all tables in schema pgq_sql to {name};
        grant select on all sequences in schema pgq_sql to {name};
        select pgq_sql.revoke_access('{name}', 'observer')""")
    unreadable = """
        select relname from pg_class
        where relnamespace = 'pgq_sql'::regnamespace and relkind in ('r', 'p', 'v', 'S')
          -- The upgrade creates these views, and a dump needs no privilege on a view.
          and relname not in (
            'group_settings', 'job_errors', 'queue_options', 'remote_subscriptions',
            'dormant_schedules', 'schedule_options', 'workers', 'named_limits')
          and not has_table_privilege(%s, oid, 'select')"""
    for options in ({}, {"to": "0001", "downgrade": True}, {}):
        _install.migrate(database, **options)
        assert conn.execute(unreadable, [name]).fetchall() == []
        dump(backup)


def test_revoke_access_keeps_earlier_read_grants(conn, as_role):
    reader = as_role()
    name = reader.info.user
    conn.execute(f"""
        grant usage on schema pgq_sql to {name};
        grant select on pgq_sql.queues to {name};
        select pgq_sql.grant_access('{name}', 'observer'), pgq_sql.grant_access('{name}', 'admin');
        select pgq_sql.revoke_access('{name}', 'observer'), pgq_sql.revoke_access('{name}', 'admin')
    """)
    assert reader.execute("select * from pgq_sql.queues").fetchall() == []
    for source in ("dead_jobs", "get_job(1)", "sweep()"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            reader.execute(f"select * from pgq_sql.{source}")


def test_default_privileges_on_functions_do_not_expose_payloads(target, empty_database, role):
    name = login(role())[0]
    target.execute(f"alter default privileges grant execute on functions to {name}")
    can_read = "select has_function_privilege(%s, 'pgq_sql.list_jobs'::regproc, 'execute')"
    for release in ("0001", NEWEST):
        _install.migrate(empty_database, to=release)
        assert target.execute(can_read, [name]).fetchone() == (False,)


def test_a_restore_follows_a_renamed_role(database, conn, admin, as_role, role, dump):
    first, second = as_role("admin").info.user, login(role())[0]
    admin.execute(f"""
        alter role {first} rename to {first}_;
        alter role {second} rename to {first};
        alter role {first}_ rename to {second}""")
    dump(database)(database, "--clean", "--if-exists", "-1")
    _install.migrate(database)
    can_purge = "select has_function_privilege(%s, 'pgq_sql.purge_queue(text)', 'execute')"
    assert [conn.execute(can_purge, [name]).fetchone()[0] for name in (first, second)] == [
        False,
        True,
    ]


def test_a_restore_keeps_the_definitions_of_schedules(database, conn, target, empty_database, dump):
    conn.execute("select pgq_sql.create_queue('q')")
    for worker in ("old", "new"):
        conn.execute(
            """select pgq_sql.declare_schedules('shop', list),
              pgq_sql.report_schedules(%(worker)s, '{q}', list, 'shop', every => '1 hour')
            from (select array[jsonb_build_object(
              'name', 's', 'queue', 'q', 'cron', '@yearly', 'payload', %(worker)s::text)]) l (list)
            """,
            {"worker": worker},
        )
    dump(database)(empty_database)
    payload = "select payload from pgq_sql.schedules"
    assert target.execute(payload).fetchall() == [("new",)]
    target.execute("select pgq_sql.report_schedules('new', '{q}', stopped => true)")
    assert target.execute(payload).fetchall() == [("old",)]
