"""A migration changes the schema's comment only if an earlier migration has written it."""

import psycopg
import pytest

from pgq_sql._schema._install import migrate
from support.install.install_methods import psql


def comment(dsn, schema="pgq_sql"):
    query = "select obj_description(oid, 'pg_namespace') from pg_namespace where nspname = %s"
    with psycopg.connect(dsn) as conn:
        return conn.execute(query, [schema]).fetchone()[0]


@pytest.mark.parametrize("schema", ["pgq_sql", "Ada's Jobs"])
@pytest.mark.lab
def test_upgrade_and_downgrade(empty_database, schema):
    migrate(empty_database, schema=schema, to="0005")
    before = comment(empty_database, schema)
    migrate(empty_database, schema=schema)
    after = comment(empty_database, schema)
    assert after != before
    migrate(empty_database, schema=schema, to="0005", downgrade=True)
    assert comment(empty_database, schema) == before
    migrate(empty_database, schema=schema)
    assert comment(empty_database, schema) == after


@pytest.mark.lab
def test_the_owners_comment_stays(empty_database):
    psql(empty_database, text="create schema pgq_sql; comment on schema pgq_sql is 'Billing';")
    migrate(empty_database)
    assert comment(empty_database) == "Billing"
    migrate(empty_database, to="0005", downgrade=True)
    assert comment(empty_database) == "Billing"
