"""Installation, upgrade, shards and roles of a router."""

import json
from contextlib import ExitStack

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from typer.testing import CliRunner

from pgq_sql import Client, InvalidArgument, InvalidState, NotAllowed, VersionMismatch, router
from pgq_sql._schema._install import InstallError, migrate
from pgq_sql.cli._app import app
from support.commands import cli
from support.fixtures import dbname_of
from support.install.shared_schema import add_application, application
from support.postgres.cluster import new_shard


def pgq(*arguments, stdin=None):
    result = CliRunner().invoke(app, ["router", *arguments], input=stdin, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.fixture
def member(server, router_server):
    """The name of a role that exists on both servers. Request it before `cluster`."""
    name, _ = server.create_role()
    with ExitStack() as stack:
        stack.callback(server.drop_role, name)
        if router_server is not server:
            router_server.execute(f"create role {name} login")
            stack.callback(router_server.drop_role, name)
        server.execute(f"alter role {name} password 'it''s \\ x'")
        yield name


def test_an_application_in_the_schema_of_a_shard_is_not_routed(router_server, database, conn, role):
    add_application(conn, conninfo_to_dict(role())["user"])
    with router_server.database() as name, router_server.admin(name) as routed:
        router.install(router_server.dsn(name), database)
        assert routed.execute("select pgq_sql.create_queue('q')").fetchone() == (True,)
        assert application(routed, may_be_absent=True) == {}


def test_an_upgrade_leaves_an_added_function_closed(router_server, database):
    with router_server.database() as name, router_server.admin(name) as routed:
        router.install(router_server.dsn(name), database)
        routed.execute("create function pgq_sql.mine() returns integer security definer return 1")
        routed.execute("revoke all on function pgq_sql.mine from public")
        pgq("upgrade", "--dsn", router_server.dsn(name))
        is_open = "select has_function_privilege('public', 'pgq_sql.mine()', 'execute')"
        assert routed.execute(is_open).fetchone() == (False,)


def test_printed_sql_and_upgrade_in_a_quoted_schema(router_server, empty_database):
    schema = "My 'q'; $$ {x}"
    migrate(empty_database, schema=schema)
    with router_server.database() as name, router_server.admin(name) as conn:
        dsn = router_server.dsn(name)
        options = ("--dsn", dsn, "--schema", schema)
        conn.execute(pgq("sql", empty_database, "--schema", schema))
        assert pgq("add-shard", empty_database, *options) == "added shard 0\n"
        with Client(dsn, schema=schema) as client:
            assert client.create_queue("q")
            conn.execute(f'drop function "{schema}".pause_queue')
            assert json.loads(pgq("upgrade", "--json", *options))["release"] >= "0002"
            assert client.pause_queue("q")
            pgq("install", empty_database, *options)
            assert not client.create_queue("q")
        assert pgq("place", "q", "0", *options) == 'queue "q" is routed to shard 0\n'
        (shard,) = json.loads(pgq("shards", "--json", *options))
        assert (shard["reachable"], shard["schema"]) == (True, schema)
        assert not {"user", "password"} & conninfo_to_dict(shard["conninfo"]).keys()

        conn.execute("create schema pgq_sql create table job ()")
        with pytest.raises(InvalidState, match="is not a router"):
            router.shards(dsn)


def test_adding_and_replacing_shards(cluster, server, template, database, empty_database):
    with pytest.raises(InvalidState, match="already has shard 0"):
        router.add_shard(cluster.dsn, database)
    with pytest.raises(VersionMismatch):
        router.add_shard(cluster.dsn, empty_database)
    with pytest.raises(InvalidArgument, match="names a router"):
        router.add_shard(cluster.dsn, cluster.dsn)
    with pytest.raises(InvalidArgument, match="no shard 127"):
        router.place(cluster.dsn, "q", 127)
    with pytest.raises(InstallError, match="is a router"):
        migrate(cluster.dsn)
    cluster.place("q", 1)
    with new_shard(server, template, 127) as last, Client(cluster.dsn) as client:
        with Client(last) as direct:
            direct.create_queue("q")
        with pytest.raises(InvalidState, match="name is in use"):
            router.add_shard(cluster.dsn, last)
        client.drop_queue("q")
        assert router.add_shard(cluster.dsn, last) == 127
        assert client.enqueue("q", {}).job_id >> 46 == 127
        assert client.create_queue("zero")
        with pytest.raises(InvalidState, match="not a copy of shard 0") as rejected:
            router.add_shard(cluster.dsn, database, replace=True)
        assert rejected.value.detail == 'it lacks queue "zero"'
        assert not client.create_queue("zero")
        with cluster.down(0):
            output = pgq("add-shard", database, "--replace", "--dsn", cluster.dsn)
        assert output == "set the address of shard 0\n"
        assert client.create_queue("zero")
        router.add_shard(cluster.dsn, cluster.shards[0], replace=True)
        assert client.queue_shard("zero").conninfo.count(dbname_of(cluster.shards[0])) == 1


@pytest.mark.fresh
def test_grant_warns_of_a_shard_that_rejects_the_login(member, cluster, server):
    server.execute(f"alter role {member} password 'secret'")
    command = ("router", "grant", member, "producer", "--password-stdin")
    assert cli.pgq(cluster.dsn, *command, text="secret").err == ""
    server.execute(f"revoke connect on database {dbname_of(cluster.shards[2])} from public")
    (warning,) = cli.pgq(cluster.dsn, *command, text="secret").err.splitlines()
    assert f'cannot log in to shard 2 as "{member}"' in warning


def test_install_rejects_a_schema_in_use(router_server, database):
    with router_server.database() as name, router_server.admin(name) as conn:
        conn.execute("create schema pgq_sql create table job ()")
        with pytest.raises(InvalidState, match="not empty"):
            router.install(router_server.dsn(name), database)


@pytest.mark.fresh
def test_a_role_reaches_the_shards_as_itself(member, cluster, server, template):
    password = "it's \\ x"
    dsn = make_conninfo(cluster.dsn, user=member, password=password)
    with pytest.raises(NotAllowed):
        router.shards(dsn)
    pgq("grant", member, "producer", "--password-stdin", "--dsn", cluster.dsn, stdin=password)
    with new_shard(server, template, 3) as later, psycopg.connect(dsn, autocommit=True) as conn:
        router.add_shard(cluster.dsn, later)
        router.upgrade(cluster.dsn)
        cluster.place("q", 3)
        conn.execute("set search_path = pgq_sql")
        calls = "select (enqueue('q')).outcome, publish('t'), schedule('s', 'q', '@daily')"
        assert conn.execute(calls).fetchone() == ("inserted", 0, True)
        assert conn.execute("select shard from queue_shard('q')").fetchone() == (3,)
        login = conninfo_to_dict(conn.execute("select _conninfo(3)").fetchone()[0])
        assert (login["user"], login["password"]) == (member, password)
        assert not conn.execute(
            "select from pg_proc where proname = 'pause_queue'"
            " and has_function_privilege(oid, 'execute')"
        ).rowcount
        for denied in (
            "pause_queue('q')",
            "_on_pause_queue(3, false, 'q')",
            "jobs",
            "owner_login",
            "role_password",
            "place_queue('x', 1)",
            "grant_access(current_user, 'admin')",
        ):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                conn.execute(f"select * from {denied}")
        with Client(cluster.dsn) as owner:
            owner.grant_access(member, "observer")
            owner.revoke_access(member, "producer")
            assert conn.execute("select queue from jobs").fetchall() == [("q",)]
            on_shard = make_conninfo(later, user=member, password=password)
            with Client(on_shard) as direct, pytest.raises(NotAllowed):
                direct.enqueue("q", {})
            owner.revoke_access(member, "observer")
    with pytest.raises(NotAllowed):
        router.shards(dsn)


@pytest.mark.fresh
def test_a_role_does_not_inherit_from_another_with_its_oid(member, cluster):
    """A dump has only the OID of a dropped role, and another role can have it after a restore."""
    router.grant(cluster.dsn, member, ["admin"], password="secret")
    with psycopg.connect(cluster.dsn) as conn, conn.transaction(force_rollback=True):
        conn.execute("set local search_path = pgq_sql; create role pgq_later")
        for table in ("role_capability", "role_password"):
            conn.execute(f"update {table} set role = 'pgq_later'")
        conn.execute("select _apply_grants('pgq_later')")
        admitted = "select has_schema_privilege('pgq_later', 'pgq_sql', 'usage')"
        assert conn.execute(admitted).fetchone() == (False,)
        conn.execute("grant usage on schema pgq_sql to pgq_later; set local role pgq_later")
        assert conn.execute("select distinct credentials from _login").fetchall() == [
            ("user='pgq_later'",)
        ]


def test_a_role_that_reads_all_data_reads_no_credentials(member, cluster):
    router.grant(cluster.dsn, member, [], password="secret")
    with psycopg.connect(cluster.dsn) as conn:
        conn.execute("set role pg_read_all_data")
        for table in ("owner_login", "role_password"):
            assert conn.execute(f"table pgq_sql.{table}").fetchall() == []
        logins = conn.execute("select distinct credentials from pgq_sql._login").fetchall()
        assert logins == [("user='pg_read_all_data'",)]
