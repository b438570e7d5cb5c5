"""Every install method creates the same schema, and removes all of it."""

from __future__ import annotations

from pathlib import Path
from typing import Any, LiteralString

import psycopg
import pytest
from alembic.config import main as alembic_main

from support.cases import each_of
from support.commands.cli import pgq
from support.install.install_methods import (
    INSTALL_METHODS,
    NEWEST,
    ODD_SCHEMA,
    alembic,
    application,
    psql,
)
from support.postgres.servers import ROOT, Server
from support.schema import catalog

pytestmark = pytest.mark.fresh

Connection = psycopg.Connection[Any]


@pytest.mark.parametrize("name", each_of(INSTALL_METHODS, in_ci=["psql -f pgq_sql.sql"]))
@pytest.mark.one_version
def test_install_and_remove_under_any_schema_name(
    name: str, empty_database: str, empty: Connection, installed_catalog, tmp_path: Path
) -> None:
    method = INSTALL_METHODS[name]
    method.up(empty_database, ODD_SCHEMA, tmp_path)
    assert catalog.read(empty, ODD_SCHEMA) == installed_catalog
    assert catalog.read(empty) == {}
    method.down(empty_database, ODD_SCHEMA, tmp_path)
    empty.execute("drop table if exists public.alembic_version")
    assert catalog.leftovers(empty) == {}


@pytest.mark.one_version
@pytest.mark.lab
def test_two_schemas_in_one_database(empty_database: str, empty: Connection) -> None:
    pgq(empty_database, "migrate")
    pgq(empty_database, "migrate", "--schema", "Jobs")
    assert catalog.read(empty) == catalog.read(empty, "Jobs")
    pgq(empty_database, "migrate", "--schema", "Jobs", "--downgrade", "--to", "base")
    assert catalog.read(empty) != {}
    assert catalog.read(empty, "Jobs") == {}


@pytest.mark.core
def test_alembic_installs_the_schema(
    empty_database: str, empty: Connection, installed_catalog, monkeypatch
) -> None:
    monkeypatch.setenv("PGQ_DSN", empty_database)
    monkeypatch.chdir(ROOT)
    alembic_main(["upgrade", "head"])
    assert catalog.read(empty) == installed_catalog


def test_alembic_takes_over_from_psql(database: str, conn: Connection, installed_catalog) -> None:
    assert NEWEST in alembic(database, "current").out
    alembic(database, "upgrade", "head")
    assert catalog.read(conn) == installed_catalog
    alembic(database, "downgrade", "base")
    assert catalog.leftovers(conn) == {}


@pytest.mark.one_version
def test_an_application_takes_over_from_psql(
    database: str, conn: Connection, installed_catalog, tmp_path: Path
) -> None:
    alembic(database, "upgrade", "head", cwd=application(tmp_path, "pgq_sql", "psycopg"))
    assert catalog.read(conn) == installed_catalog


@pytest.mark.one_version
def test_the_version_table_matches_schema_version(conn: Connection) -> None:
    version_table = conn.execute("select version_num from pgq_sql.alembic_version").fetchall()
    assert (
        version_table == conn.execute("select pgq_sql.schema_version()").fetchall() == [(NEWEST,)]
    )


def test_installed_schema_works(empty_database: str, empty: Connection) -> None:
    pgq(empty_database, "migrate", "--schema", ODD_SCHEMA)
    quoted = '"' + ODD_SCHEMA.replace('"', '""') + '"'
    calls = f"""
        select {quoted}.create_queue('mail');
        select outcome from {quoted}.enqueue('mail', '{{"to": "a"}}');
        select payload from {quoted}.claim('mail', 'w');
    """
    result = psql(empty_database, "-At", text=calls).out
    assert result.split("\n")[:3] == ["t", "inserted", '{"to": "a"}']


@pytest.mark.one_version
def test_install_into_an_existing_empty_schema(empty_database: str, empty: Connection) -> None:
    empty.execute("create schema pgq_sql")
    pgq(empty_database, "migrate")
    assert catalog.read(empty)["version_table"] == [NEWEST]


@pytest.mark.one_version
def test_removal_keeps_other_objects(database: str, conn: Connection) -> None:
    conn.execute("create table pgq_sql.theirs (id int)")
    pgq(database, "migrate", "--downgrade", "--to", "base")
    left = "select relname from pg_class where relnamespace = 'pgq_sql'::regnamespace"
    assert conn.execute(left).fetchall() == [("theirs",)]


def test_removal_fails_if_other_objects_depend_on_the_queue(
    database: str, conn: Connection, installed_catalog
) -> None:
    conn.execute("create view public.theirs as select * from pgq_sql.queues")
    result = pgq(database, "migrate", "--downgrade", "--to", "base", fails=True)
    assert "other objects depend on it" in result.err
    assert catalog.read(conn) == installed_catalog


@pytest.mark.one_version
def test_removal_revokes_grants(server: Server, database: str, conn: Connection) -> None:
    name, _ = server.create_role()
    conn.execute("select pgq_sql.grant_access(%s, 'worker')", [name])
    pgq(database, "migrate", "--downgrade", "--to", "base")
    server.drop_role(name)  # would fail if it still had a privilege somewhere


CHANGES: dict[str, LiteralString] = {
    "column": "alter table queue add column x int",
    "type": "alter table access_grant alter column capability type varchar(20)",
    "default": "alter table queue alter column name set default 'x'",
    "identity": "alter table job alter column id set generated by default",
    "sequence": "alter sequence queue_id_seq cache 7",
    "constraint": "alter table queue add constraint x check (id > 0)",
    "index": "create index x on queue (created_at)",
    "storage": "alter table queue set (fillfactor = 50)",
    "body": "create or replace function _now() returns timestamptz language plpgsql volatile"
    " set search_path from current as $$ begin return now(); end $$",
    "volatility": "alter function _now stable",
    "definer": "alter function _now security definer",
    "setting": "alter function _now set work_mem = '1MB'",
    "search_path": "alter function _register_producer reset search_path",
    "privilege": "grant execute on function _now to public",
    "column privilege": "grant select (id) on queue to public",
    "schema privilege": "grant usage on schema pgq_sql to public",
    "comment": "comment on function _now is 'another'",
    "column comment": "comment on column queue.id is 'another'",
    "view": "create view x as select 1 as one",
    "new type": "create type x as enum ('a')",
    "trigger": "create trigger x before truncate on queue execute function"
    " suppress_redundant_updates_trigger()",
    "policy": "create policy x on queue",
    "rule": "create rule x as on delete to queue do nothing",
    "collation": "create collation x (locale = 'C')",
    "version_table": "update alembic_version set version_num = '0000'",
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES.keys())
@pytest.mark.lab
def test_the_comparison_detects_a_change(change: LiteralString, conn: Connection) -> None:
    before = catalog.read(conn)
    conn.execute("set search_path = pgq_sql, pg_temp")
    conn.execute(change)
    assert catalog.read(conn) != before


@pytest.mark.parametrize(
    "make",
    ["create schema x", "create table x ()", "create function x() returns int return 1",
     "create type x as enum ()", "create collation x (locale = 'C')",
     "alter default privileges grant select on tables to public",
     "select lo_create(0)"],
)  # fmt: skip
def test_leftover_objects_are_detected(make: LiteralString, empty: Connection) -> None:
    assert catalog.leftovers(empty) == {}
    empty.execute(make)
    assert catalog.leftovers(empty) != {}
