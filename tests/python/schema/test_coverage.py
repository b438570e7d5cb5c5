"""Measures the pgTAP tests' statement and branch coverage with plpgsql_check's profiler."""

from contextlib import closing

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from support.fixtures import CHOICE
from support.install.upgrade import RETIRED
from support.postgres.servers import Choice, install
from support.schema import pgtap

STATEMENTS = 0.95
BRANCHES = 0.90

# Each function's statement count, statement coverage and branch coverage.
COVERAGE = """
    select p.proname::text,
      (select count(*) from checker.plpgsql_profiler_function_statements_tb(p.oid)),
      checker.plpgsql_coverage_statements(p.oid),
      checker.plpgsql_coverage_branches(p.oid)
    from pg_proc p
    join pg_language l on l.oid = p.prolang and l.lanname = 'plpgsql'
    where p.pronamespace = 'pgq_sql'::regnamespace and p.proname <> all (%s)
      -- The profiler fails on polymorphic functions.
      and not p.proargtypes::regtype[] && '{anyarray,anyelement}'
    order by 3, 4, 1"""

# The arguments of setval that restore each sequence to its present state.
SEQUENCES = """
    select format('%I.%I', schemaname, sequencename), coalesce(last_value, start_value),
      last_value is not null
    from pg_sequences
    where schemaname = 'pgq_sql'"""


@pytest.fixture
def profiled(pytestconfig):
    """The administrator's URI of an installation on a server that preloads the profiler.

    The server under test does not preload it, because it slows down every PL/pgSQL call.
    """
    bindir = pytestconfig.stash[CHOICE].bindir
    if bindir is None or not (bindir.parent / "lib" / "plpgsql_check.so").exists():
        pytest.skip("the tests cannot start a server with plpgsql_check")
    settings = {"shared_preload_libraries": "plpgsql_check"}
    with (
        closing(Choice(bindir=bindir).start(in_memory=True, settings=settings)) as server,
        server.database() as name,
    ):
        install(server.dsn(name, server.owner))
        yield server.dsn(name)


@pytest.fixture
def admin(profiled):
    """A connection to that database, with pgTAP and the profiler's functions."""
    with psycopg.connect(profiled, autocommit=True) as admin:
        pgtap.load(admin)
        admin.execute("create schema checker; create extension plpgsql_check schema checker")
        yield admin


@pytest.mark.lab
def test_coverage(profiled, admin):
    # The profiler counts by database, so the files share one. Each expects a new installation,
    # and its rollback does not restore the sequences.
    sequences = admin.execute(SEQUENCES).fetchall()
    for path in pgtap.FILES:
        pgtap.run(path, make_conninfo(profiled, options="-c plpgsql_check.profiler=on"))
        admin.cursor().executemany("select setval(%s, %s, %s)", sequences)

    admin.execute("set search_path = pgq_sql")  # the profiler ignores the functions' SET clauses
    rows = admin.execute(COVERAGE, [RETIRED]).fetchall()

    total = sum(count for _, count, _, _ in rows)
    statements = sum(count * share for _, count, share, _ in rows) / total
    branches = sum(count * share for _, count, _, share in rows) / total
    table = "\n".join(f"{name:30} {s:6.1%} {b:6.1%}" for name, _, s, b in rows)
    print(f"\n{table}\n{'all':30} {statements:6.1%} {branches:6.1%}")
    assert statements >= STATEMENTS, table
    assert branches >= BRANCHES, table
