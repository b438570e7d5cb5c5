"""What doctor concludes from the records of an earlier release."""

import pytest

from support.install.upgrade import column, migrate
from support.pages import set_clock

DECLARE = """select pgq_sql.declare_schedules('shop', prune => true, schedules => array(
    select jsonb_build_object('name', name, 'queue', 'q', 'cron', '@yearly')
    from unnest(%s::text[]) name))"""
REPORT = "select pgq_sql.report_worker(%s, '{q}')"
MISSING = "select subject from pgq_sql.doctor() where finding = 'missing schedule'"


@pytest.mark.parametrize("rolled_back", [False, True])
def test_a_refusal_by_0008_is_reported_only_after_a_rollback(connect, rolled_back):
    conn = connect()
    migrate(conn, "0008")
    conn.execute("select pgq_sql.create_queue('q')")

    def start(worker, schedules, minutes_ago):
        set_clock(conn, "clock_timestamp()", -60 * minutes_ago)
        conn.execute(DECLARE, [schedules])
        conn.execute(REPORT, [worker])

    start("old", ["kept", "removed"], minutes_ago=200)
    start("new", ["kept"], minutes_ago=100)
    start("refused", ["kept", "removed"], minutes_ago=99)
    if not rolled_back:
        start("upgraded", ["kept"], minutes_ago=1)
    set_clock(conn, "clock_timestamp()", 0)
    migrate(conn, "0009")
    migrate(conn)
    conn.execute(REPORT, ["refused" if rolled_back else "upgraded"])
    assert column(conn, MISSING) == (['schedule "removed"'] if rolled_back else [])
