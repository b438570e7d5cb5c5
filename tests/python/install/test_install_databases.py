"""Migrations on databases with other defaults, and on schemas newer than the package."""

import tomllib
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import pgq_sql
from pgq_sql import VersionMismatch
from pgq_sql._schema import _install, _versions
from support.cases import lab
from support.fixtures import dbname_of
from support.install.install_methods import NEWEST, alembic, application, pgq
from support.install.upgrade import PREVIOUS
from support.postgres.servers import ROOT, wait_until

pytestmark = pytest.mark.fresh


@pytest.fixture
def release():
    return PREVIOUS


@pytest.mark.parametrize("encoding", ["SQL_ASCII", lab("LATIN1"), lab("EUC_JP")])
def test_encodings(server, encoding):
    name = f"{server.owner}_encoded"
    with server.admin() as admin:
        admin.execute(
            f"create database {name} owner {server.owner} template template0"
            f" encoding '{encoding}' locale 'C'"
        )
        try:
            dsn = server.dsn(name, server.owner)
            assert _install.migrate(dsn, to="0001", schema="für").end == "0001"
            alembic(dsn, "-x", "schema=für", "upgrade", "head")
            assert _install.migrate(dsn, schema="für") == _install.Change(NEWEST, NEWEST)
        finally:
            admin.execute(f"drop database {name} with (force)")


@pytest.mark.parametrize(
    "upgrade",
    [_install.migrate, lambda dsn: alembic(dsn, "upgrade", "head")],
    ids=["pgq", "alembic"],
)
def test_concurrent_upgrades_where_serializable_is_the_default(server, old_database, upgrade):
    name = dbname_of(old_database)
    server.execute(f"alter database {name} set default_transaction_isolation = serializable")
    waiting = "select 1 from pg_stat_activity where datname = %s and wait_event = 'advisory'"
    with ThreadPoolExecutor() as threads:
        with psycopg.connect(old_database) as first:
            _install.apply(first.execute, "pgq_sql", lambda _: NEWEST)
            second = threads.submit(upgrade, old_database)
            wait_until(lambda: server.execute(waiting, [name]), 30)
        second.result()
    with psycopg.connect(old_database) as conn:
        assert _install.installed(conn) == NEWEST


def become_newer(conn, min_client):
    conn.execute(f"""
        update pgq_sql.alembic_version set version_num = '0099';
        create or replace function pgq_sql.schema_version() returns text return '0099';
        create or replace function pgq_sql.min_client_version() returns text return '{min_client}'
    """)


def test_an_older_package_leaves_a_schema_that_supports_it_alone(database, conn, tmp_path):
    become_newer(conn, _versions.PACKAGE)
    assert _install.migrate(database) == _install.Change("0099", "0099")
    pgq(database, "migrate", "--check")
    alembic(database, "upgrade", "head")
    alembic(database, "upgrade", "head", cwd=application(tmp_path, "pgq_sql", "psycopg"))
    with pytest.raises(VersionMismatch):
        _install.migrate(database, to="0001", downgrade=True)
    alembic(database, "downgrade", "base", fails=True)
    assert _install.installed(conn) == "0099"


def test_a_package_that_is_too_old_is_rejected(database, conn):
    become_newer(conn, "0.100.0")
    with pytest.raises(VersionMismatch, match=r"0099 needs pgq_sql 0\.100\.0 or later"):
        _install.migrate(database)


def test_the_package_version_matches_the_project():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert project["version"] == pgq_sql.__version__
