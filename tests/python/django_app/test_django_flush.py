"""`flush` knows every table of the schema."""

from pgq_sql.django.management.commands.flush import JOB_TABLES
from support.guards import assert_lists

KEPT = """
    access_grant alembic_version import_id import_line lane mark queue queue_option
    remote_subscription routine subscription
""".split()  # noqa: SIM905


def test_each_table_is_either_emptied_or_kept(conn):
    tables = conn.execute("""
        select relname::text from pg_class
        where relnamespace = 'pgq_sql'::regnamespace and relkind in ('r', 'p')
          and not relispartition
    """)
    assert_lists(
        "JOB_TABLES in flush.py, or KEPT in this file",
        KEPT,
        {name for (name,) in tables} - set(JOB_TABLES),
    )
