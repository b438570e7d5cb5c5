"""A router's views accept no writes."""

import psycopg


def test_no_view_is_writable(cluster):
    query = """select relname, pg_relation_is_updatable(oid, true) from pg_class
        where relnamespace = 'pgq_sql'::regnamespace and relkind = 'v'"""
    with psycopg.connect(cluster.dsn) as conn:
        events = dict(conn.execute(query).fetchall())
    assert "schedules" in events
    assert [view for view, allowed in events.items() if allowed] == []
