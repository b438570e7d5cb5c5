"""Tests that run before those of the release, with its fixtures, to verify what they will use."""

import filecmp
import subprocess
import sys
from pathlib import Path

import pgq_sql

CHECKOUT = Path(__file__).parents[2]
WORKING_TREE = (CHECKOUT / "python").readlink().parent


def test_the_package_is_the_working_trees():
    child = [sys.executable, "-c", "import pgq_sql; print(pgq_sql.__file__)"]
    in_children = [subprocess.check_output(child, env=env, text=True).strip() for env in (None, {})]
    for file in (pgq_sql.__file__, *in_children):
        assert Path(file).parent.samefile(WORKING_TREE / "python/pgq_sql")


def test_the_schema_is_the_working_trees(conn):
    assert filecmp.cmp(
        CHECKOUT / "sql/pgq_sql.sql", WORKING_TREE / "sql/pgq_sql.sql", shallow=False
    )
    newest = max(WORKING_TREE.glob("migrations/releases/[0-9]*")).name
    assert conn.execute("select pgq_sql.schema_version()").fetchone() == (newest,)
