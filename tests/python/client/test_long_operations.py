"""Exports, imports and migrations lift the timeouts of the role, not of the connection."""

from contextlib import closing

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import Client
from pgq_sql._schema import _install
from support.fixtures import dbname_of

pytestmark = pytest.mark.fresh

NAMES = "'statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout'"
LIMITED = f"select name::text from pg_settings where name in ({NAMES}) and setting <> '0'"


@pytest.fixture
def limited(database, conn):
    """The database, with every timeout set for the role."""
    for (name,) in conn.execute(f"select name from pg_settings where name in ({NAMES})").fetchall():
        conn.execute(f"alter role current_user in database {dbname_of(database)} set {name} = '1h'")
    return database


@pytest.mark.parametrize(
    ("options", "expected"), [("", []), ("-c statement_timeout=2h", ["statement_timeout"])]
)
def test_export_and_import(limited, conn, options, expected):
    conn.execute(f"""
        create or replace function pgq_sql.export_jobs(
          queues text[] default null, options jsonb default '{{}}')
        returns setof text language sql as $$ {LIMITED} $$;
        create or replace function pgq_sql.import_jobs(lines text[], options jsonb default '{{}}')
        returns table (item text, count bigint) language sql
        as $$ select *, 1 from ({LIMITED} union all select 'end') n $$""")
    with Client(make_conninfo(limited, options=options)) as client:
        assert list(client.export_jobs()) == expected
        assert list(client.import_jobs(["{}"])) == [*expected, "end"]


def test_export_runs_no_statement_while_the_reader_pauses(client, conn):
    """The connection's own statement_timeout would otherwise count the reader's time."""
    # The lines exceed the socket's buffers.
    conn.execute("""
        create or replace function pgq_sql.export_jobs(
          queues text[] default null, options jsonb default '{}')
        returns setof text language sql
        as $$ select rpad(pg_backend_pid()::text, 1000) from generate_series(1, 20000) $$""")
    with closing(client.export_jobs()) as lines:
        query = "select state from pg_stat_activity where pid = %s"
        assert conn.execute(query, [int(next(lines))]).fetchall() == [("idle in transaction",)]


def test_migration_keeps_only_the_idle_timeout(limited, monkeypatch):
    seen = []

    def apply(run, *_, **__):
        seen.extend(run(LIMITED).fetchall())
        return _install.Change("base", "base")

    monkeypatch.setattr(_install, "apply", apply)
    _install.migrate(limited, schema="other")
    assert seen == [("idle_in_transaction_session_timeout",)]


def test_migration_composes_its_script_without_the_idle_timeout(limited, monkeypatch):
    show = "show idle_in_transaction_session_timeout"
    seen = []

    def changes(*_, **__):
        seen.append(conn.execute(show).fetchone())
        yield from ()

    monkeypatch.setattr(_install, "changes", changes)
    with _install.connect(limited) as conn:
        _install.apply(conn.execute, "pgq_sql", lambda found: found)
        assert [*seen, conn.execute(show).fetchone()] == [("0",), ("1h",)]
