"""Measures the pgTAP tests' statement and branch coverage with plpgsql_check's profiler."""

import os
import subprocess

import pytest

from support import pgtap
from support.fixtures import dbname_of
from support.servers import psql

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
    where p.pronamespace = 'pgq_sql'::regnamespace
      -- The profiler fails on polymorphic functions.
      and 'anyarray'::regtype <> all (p.proargtypes::oid[])
    order by 3, 4, 1"""


@pytest.fixture
def profiled(server, database, admin):
    """The administrator's URI of a database with pgTAP and the profiler."""
    loaded = admin.execute("show shared_preload_libraries").fetchone()
    if loaded is None or "plpgsql_check" not in str(loaded[0]):
        pytest.skip("the server does not preload plpgsql_check")
    pgtap.load(admin)
    admin.execute("create schema checker; create extension plpgsql_check schema checker")
    return server.dsn(dbname_of(database))


@pytest.mark.slow
def test_coverage(profiled, admin):
    for path in pgtap.FILES:
        subprocess.run(
            [psql(), "-X", "-q", "-f", path, profiled],
            env={**os.environ, "PGOPTIONS": "-c plpgsql_check.profiler=on"},
            capture_output=True,
            check=False,
            timeout=120,
        )

    admin.execute("set search_path = pgq_sql")  # the profiler ignores the functions' SET clauses
    rows = admin.execute(COVERAGE).fetchall()

    total = sum(count for _, count, _, _ in rows)
    statements = sum(count * share for _, count, share, _ in rows) / total
    branches = sum(count * share for _, count, _, share in rows) / total
    table = "\n".join(f"{name:30} {s:6.1%} {b:6.1%}" for name, _, s, b in rows)
    print(f"\n{table}\n{'all':30} {statements:6.1%} {branches:6.1%}")
    assert statements >= STATEMENTS, table
    assert branches >= BRANCHES, table
