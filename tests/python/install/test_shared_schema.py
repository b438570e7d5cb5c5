"""The queue's functions and tools touch only the queue's objects."""

import logging

import psycopg
import pytest

import build_sql_objects
from pgq_sql._schema import _install, _releases, _shared_schema
from support.fixtures import CHOICE
from support.install.install_methods import NEWEST, pgq, psql, run
from support.install.releases import installation
from support.install.restore import login, programs
from support.install.shared_schema import add_application, application
from support.install.upgrade import OLDER, PREVIOUS, column, value
from support.schema import catalog

pytestmark = pytest.mark.fresh

SHARED = "Shared with pgq_sql. It has the tables of the shop."
FUNCTIONS = """
    select replace(oid::regprocedure::text, '"', '') from pg_proc
    where pronamespace = 'pgq_sql'::regnamespace"""
PRIVATE_COMMENTS = """
    select obj_description(oid, 'pg_proc') from pg_proc
    where pronamespace = 'pgq_sql'::regnamespace and proname ~ '^_'"""
RELATIONS = """
    select relname::text from pg_class
    where relnamespace = 'pgq_sql'::regnamespace and relkind not in ('i', 'I')
      and relname !~ '^done_job_(ring_..|long)$'"""
PRINT_COMPARED_FUNCTIONS = """
import sys, types
import psycopg, sqlalchemy
from pgq_sql.alembic import configure

options, connect = {}, lambda: psycopg.connect(sys.argv[1])
with sqlalchemy.create_engine("postgresql+psycopg://", creator=connect).connect() as connection:
    configure(types.SimpleNamespace(configure=options.update), connection)
    for (name,) in connection.exec_driver_sql(
        "select 'pgq_sql.' || proname || '(' || pg_get_function_arguments(oid) || ')' "
        "from pg_proc where pronamespace = 'pgq_sql'::regnamespace"
    ):
        if options["include_object"](None, name, "function", True, None):
            print(name)
"""


@pytest.fixture
def name(role):
    return login(role())[0]


def declare_shared(conn, schema="pgq_sql"):
    conn.execute(f"comment on schema {schema} is '{SHARED}'")


def follow_hints(conn):
    for hint in column(conn, "select hint from pgq_sql.doctor() where subject !~ '^pid'"):
        assert '"Shared with pgq_sql"' in hint
        conn.execute(hint.partition("run: ")[2])


def findings(conn):
    rows = conn.execute("select finding, subject from pgq_sql.doctor() where subject !~ '^pid'")
    return rows.fetchall()


class TestList:
    @pytest.mark.core
    def test_is_fresh(self):
        for path, text in build_sql_objects.build().items():
            assert path.read_text() == text, "run make sql"

    def test_the_previous_package_hides_later_functions_from_alembic(self, database, conn):
        """It reads the names that it does not know from the source of _own_objects."""
        conn.execute("create function pgq_sql.mine() returns integer return 1")
        python = installation(f"0.{int(PREVIOUS)}").python
        done = run(python, "-c", PRINT_COMPARED_FUNCTIONS, database)
        assert done.out.splitlines() == ["pgq_sql.mine()"]

    @pytest.mark.lab
    def test_has_the_objects_of_each_release(self, empty_database, empty):
        empty.execute("set search_path = pgq_sql")
        for release in (*OLDER, NEWEST):
            _install.migrate(empty_database, to=release)
            assert set(column(empty, FUNCTIONS)) == _releases.functions(release)
            assert set(column(empty, RELATIONS)) <= _shared_schema.own_relations(release)
            # conflicts.sql recognizes these by their comments.
            assert [text for text in column(empty, PRIVATE_COMMENTS) if "Private" not in text] == []
        listed = set(column(empty, "select name from _own_objects()"))
        assert listed == _shared_schema.own_functions() | _shared_schema.own_relations()
        assert column(empty, "select name from _schema_relations() where not is_own") == []


class TestConflicts:
    @pytest.mark.parametrize(
        ("statement", "named"),
        [
            ("function schema_version() returns int return 1", "function schema_version()"),
            ("function cancel(uuid) returns int return 1", "function cancel(uuid)"),
            ("procedure _now() language sql as ''", "function _now()"),
            ("function _enter_timeline() returns int return 1", "function _enter_timeline()"),
            ("table follow_up (id int)", "table follow_up"),
            ("view jobs as select 1", "view jobs"),
            ("sequence job_id_seq", "sequence job_id_seq"),
            ("type job_request as enum ()", "type job_request"),
        ],
    )
    def test_a_first_installation_is_refused(self, empty_database, empty, statement, named):
        empty.execute(f"create schema pgq_sql; set search_path = pgq_sql; create {statement}")
        before = catalog.leftovers(empty)
        with pytest.raises(psycopg.errors.DuplicateObject) as error:
            _install.migrate(empty_database)
        assert error.value.diag.message_primary.endswith(f"in schema pgq_sql: {named}")
        assert "Choose another schema" in error.value.diag.message_hint
        assert catalog.leftovers(empty) == before

    @pytest.mark.parametrize(("release", "end"), [("0005", NEWEST), ("0005", "0004")])
    def test_a_table_with_the_name_of_a_later_one_keeps_its_rows(self, old_database, release, end):
        """The upgrade to 0006 empties that table, and the downgrade from 0005 drops it."""
        with psycopg.connect(old_database, autocommit=True) as conn:
            conn.execute("create table pgq_sql.follow_up as select 1 as id")
            with pytest.raises(psycopg.errors.DuplicateObject, match="table follow_up"):
                _install.migrate(old_database, to=end, downgrade=end < release)
            conn.execute("alter table pgq_sql.follow_up rename to call_back")
            _install.migrate(old_database, to=end, downgrade=end < release)
            assert column(conn, "table pgq_sql.call_back") == [1]

    def test_an_upgrade_does_not_replace_a_function(self, empty_database, empty):
        _install.migrate(empty_database, to="0003")
        empty.execute("create function pgq_sql.repair() returns int return 1")
        with pytest.raises(psycopg.errors.DuplicateObject, match=r"function repair\(\)"):
            _install.migrate(empty_database)

    @pytest.mark.lab
    def test_what_a_downgrade_keeps_is_no_conflict_without_comments(
        self, pytestconfig, database, empty_database
    ):
        pg_dump = programs(pytestconfig.stash[CHOICE]) / "pg_dump"
        psql(empty_database, text=run(pg_dump, "--no-comments", database).out)
        _install.migrate(empty_database, to="0005", downgrade=True)
        assert _install.migrate(empty_database).end == NEWEST

    @pytest.mark.parametrize("rows", ["('3f2a9c1b7d10')", "('0003')", f"('{NEWEST}')", None])
    def test_the_version_table_of_an_application(self, empty_database, empty, rows):
        empty.execute(
            "create schema pgq_sql; create table pgq_sql.alembic_version (version_num text)"
        )
        if rows:
            empty.execute(f"insert into pgq_sql.alembic_version values {rows}")
        for options in ([], ["--check"], ["--downgrade", "--to", "base"]):
            refused = pgq(empty_database, "migrate", *options, fails=True)
            assert "has the migrations of another application" in refused.err
        assert value(empty, "select count(*) from pgq_sql.alembic_version") == bool(rows)

    def test_the_hint_makes_room_for_the_version_table(self, empty_database, empty):
        empty.execute(f"create schema pgq_sql; set search_path = pgq_sql; {_install.VERSION_TABLE}")
        empty.execute(pgq(empty_database, "migrate", fails=True).err.partition("run: ")[2])
        assert _install.migrate(empty_database).end == NEWEST


def test_an_extension_in_the_schema_is_left_alone(server, empty_database, empty, caplog):
    if not server.execute("select 1 from pg_available_extensions where name = 'citext'"):
        pytest.skip("the server has no extension citext")
    empty.execute("create schema pgq_sql; create extension citext schema pgq_sql")
    with caplog.at_level(logging.WARNING):
        _install.migrate(empty_database)
    assert ["is not empty" in message for message in caplog.messages] == [True]
    assert findings(empty) == []


@pytest.mark.parametrize("may_create_schemas", [True, False])
def test_a_removal_keeps_a_schema_that_is_declared_as_shared(
    server, role, admin, may_create_schemas
):
    dsn = role()
    owner = login(dsn)[0]
    admin.execute(f"create schema given authorization {owner}")
    declare_shared(admin, "given")
    if may_create_schemas:
        admin.execute(f"grant create on database {admin.info.dbname} to {owner}")
    before = catalog.leftovers(admin).keys()
    _install.migrate(dsn, schema="given", to="0002")
    for _ in range(2):
        _install.migrate(dsn, schema="given", to="base", downgrade=True)
        assert value(admin, "select obj_description('given'::regnamespace)") == SHARED
    assert catalog.leftovers(admin).keys() == before
    assert _install.migrate(dsn, schema="given", to="0001").end == "0001"


class TestAccess:
    def test_grants_and_repairs_leave_the_application_alone(self, conn, name):
        declare_shared(conn)
        before = add_application(conn, name)
        for call in ("grant_access(%s, 'admin')", "revoke_access(%s, 'admin')", "repair()"):
            conn.execute(f"select pgq_sql.{call}".replace("%s", f"'{name}'"))
            assert application(conn) == before, call
        assert findings(conn) == []

    @pytest.mark.parametrize("privilege", ["insert", "update (id)"])
    def test_a_role_keeps_the_schema_while_it_uses_the_application(self, conn, name, privilege):
        conn.execute("select pgq_sql.grant_access(%s, 'producer')", [name])
        conn.execute(f"create table pgq_sql.t (id int); grant {privilege} on pgq_sql.t to {name}")
        conn.execute("select pgq_sql.revoke_access(%s, 'producer')", [name])
        assert value(conn, "select has_schema_privilege(%s, 'pgq_sql', 'usage')", name)

    def test_a_role_that_loses_create_is_named(self, conn, name):
        warnings = []
        conn.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        conn.execute(f"grant create on schema pgq_sql to {name}; select pgq_sql.repair()")
        assert warnings == [f"role {name} loses CREATE on schema pgq_sql"]

    def test_the_hint_for_excess_privileges_spares_the_application(self, conn, name):
        declare_shared(conn)
        before = add_application(conn, name)
        conn.execute("select pgq_sql.grant_access(%s, 'producer')", [name])
        conn.execute(f"""
            alter default privileges in schema pgq_sql grant insert on tables to {name};
            grant delete on pgq_sql.job to {name};
            grant execute on function pgq_sql.purge_queue to {name};
            grant execute on function pgq_sql.enqueue to {name} with grant option""")
        hint = value(conn, "select hint from pgq_sql.doctor() where finding = 'excess privileges'")
        conn.execute(hint.partition("run: ")[2])
        assert findings(conn) == []
        assert application(conn) == before
        assert value(conn, "select count(*) from pg_default_acl") == 1


class TestDoctor:
    def test_an_application_may_change_its_functions(self, conn, name):
        declare_shared(conn)
        add_application(conn, name)
        conn.execute("select pgq_sql._finish_release()")
        conn.execute("""
            create or replace function pgq_sql.app_secret() returns integer
              language sql as 'select 2';
            drop function pgq_sql.app_vat;
            create function pgq_sql.app_new() returns integer return 1;
            alter function pgq_sql.ack set jit = on""")
        assert [subject.partition("(")[0] for _, subject in findings(conn)] == ["ack"]

    def test_every_function_counts_without_the_declaration(self, conn, name):
        add_application(conn, name)
        conn.execute("""
            select pgq_sql._finish_release();
            alter function pgq_sql.app_secret set jit = on;
            drop function pgq_sql.app_vat;
            create function pgq_sql.app_new() returns integer return 1""")
        before, changed = application(conn), ["app_new()", "app_secret()", "app_vat(numeric)"]
        assert sorted(findings(conn)) == [("function changed", one) for one in changed]
        follow_hints(conn)
        assert findings(conn) == []
        assert application(conn) == before

    def test_default_privileges_count_without_the_declaration(self, conn, name):
        before = add_application(conn, name)
        conn.execute("select pgq_sql._finish_release()")
        conn.execute(f"alter default privileges in schema pgq_sql grant insert on tables to {name}")
        assert findings(conn) == [("excess privileges", f'role "{name}"')]
        follow_hints(conn)
        assert findings(conn) == []
        assert application(conn) == before

    @pytest.mark.lab
    def test_the_declaration_survives_migrations(self, empty_database, empty):
        empty.execute("create schema pgq_sql")
        declare_shared(empty)
        for release in (*OLDER, NEWEST):
            _install.migrate(empty_database, to=release)
        empty.execute("create function pgq_sql.mine() returns integer return 1")
        assert findings(empty) == []

    def test_an_overload_is_reported_once_without_an_application(self, conn):
        conn.execute("create function pgq_sql.cancel(uuid) returns integer return 1")
        assert findings(conn) == [("function changed", "cancel(uuid)")]
        assert "Rename" in value(conn, "select hint from pgq_sql.doctor()")

    def test_an_overload_is_reported_and_costs_no_grant(self, conn, name):
        declare_shared(conn)
        add_application(conn, name)
        conn.execute("create function pgq_sql.cancel(uuid) returns integer return 1")
        conn.execute("select pgq_sql.grant_access(%s, 'admin')", [name])
        assert findings(conn) == [("function changed", "cancel(uuid)")]
        granted = """
            select has_function_privilege(%s, id, 'execute') from pgq_sql._schema_functions()
            where name = 'cancel' and is_own"""
        assert value(conn, granted, name)
