"""The schedules that release 0012 has declared become dormant, and fire after a downgrade."""

import pytest

from support.install.upgrade import column, migrate
from support.pages import set_clock

DECLARE = """select pgq_sql.declare_schedules(%s, queues => %s, schedules => array[
    jsonb_build_object('name', %s::text, 'queue', 'q', 'every', '1 min')])"""
REPORT = "select pgq_sql.report_schedules('new', '{q}', '{}', %s)"


@pytest.mark.parametrize(
    ("application", "queues"),
    [("shop", None), ("django", None), ("default:app", ["q"]), ("default:worker of q", None)],
)
def test_a_schedule_of_0012_becomes_dormant(connect, application, queues):
    conn = connect()
    migrate(conn, "0012")
    conn.execute("select pgq_sql.create_queue('q')")
    set_clock(conn, "clock_timestamp()", -600)
    conn.execute(DECLARE, [application, queues, "removed"])
    conn.execute(DECLARE, ["other", None, "foreign"])
    set_clock(conn, "clock_timestamp()", 0)
    migrate(conn)
    conn.execute(REPORT, [application])
    conn.execute("select pgq_sql.sweep()")
    assert column(conn, "select name from pgq_sql.dormant_schedules") == ["removed"]
    fired = "select distinct headers ->> 'schedule' from pgq_sql.jobs order by 1"
    assert column(conn, fired) == ["foreign"]

    migrate(conn, "0012")
    set_clock(conn, "clock_timestamp()", 120)
    conn.execute("select pgq_sql.sweep()")
    assert column(conn, fired) == ["foreign", "removed"]
