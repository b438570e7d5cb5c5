"""The schema's comment shows a psql user where to begin."""

import csv
import re

import psycopg
import pytest

from function_order import EVERYDAY
from pgq_sql._schema._install import migrate
from pgq_sql._sql_interface._catalog import FUNCTIONS
from support.install.install_methods import pgq, psql
from support.postgres.servers import SINGLE_FILE


def comment(dsn, schema="pgq_sql"):
    query = "select obj_description(oid, 'pg_namespace') from pg_namespace where nspname = %s"
    with psycopg.connect(dsn) as conn:
        return conn.execute(query, [schema]).fetchone()[0]


def check_comment(dsn, schema="pgq_sql"):
    """Check the everyday functions, and run the command that lists the public ones."""
    text = comment(dsn, schema)
    everyday = {name for names in EVERYDAY.values() for name in names}
    assert len(everyday) == 12
    assert set(re.findall(r"\w+", text)) & set(FUNCTIONS) == everyday
    output = psql(dsn, "--csv", "-t", "-c", re.search(r"\\df .*", text)[0]).out
    assert {row[1] for row in csv.reader(output.splitlines())} == set(FUNCTIONS)


def test_single_file(empty_database):
    psql(empty_database, "-f", SINGLE_FILE)
    check_comment(empty_database)


def test_script(empty_database):
    psql(empty_database, text=pgq(None, "sql").out)
    check_comment(empty_database)


@pytest.mark.parametrize("schema", ["pgq_sql", "Ada's Jobs"])
@pytest.mark.before_release
def test_upgrade_and_downgrade(empty_database, schema):
    migrate(empty_database, schema=schema, to="0005")
    before = comment(empty_database, schema)
    migrate(empty_database, schema=schema)
    check_comment(empty_database, schema)
    migrate(empty_database, schema=schema, to="0005", downgrade=True)
    assert comment(empty_database, schema) == before
    migrate(empty_database, schema=schema)
    check_comment(empty_database, schema)


@pytest.mark.before_release
def test_the_owners_comment_stays(empty_database):
    psql(empty_database, text="create schema pgq_sql; comment on schema pgq_sql is 'Billing';")
    migrate(empty_database)
    assert comment(empty_database) == "Billing"
    migrate(empty_database, to="0005", downgrade=True)
    assert comment(empty_database) == "Billing"
