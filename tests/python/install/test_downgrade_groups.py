"""A downgrade to 0002 removes the limits of groups and leaves none of their jobs postponed."""

import pytest

from support.install.upgrade import column, migrate, value

pytestmark = [pytest.mark.fresh, pytest.mark.lab]

HELD = """
select create_queue('q', group_limit => unlimited(),
  options => '{"group_rate_limit": 1, "group_rate_interval": "1 day", "max_backlog": 5}')
select pause_group('q', 'paused'), set_group_limits('q', 'own', 1, 1)
select enqueue('q', group_key => k)
  from unnest('{paused,own,rate}'::text[]) k, generate_series(1, 3)
"""
POP = "select count(*) from pop('q', 100)"


def test_held_groups_run_after_a_downgrade(conn):
    conn.execute("set search_path = pgq_sql")
    for statement in HELD.strip().replace("\n  ", " ").splitlines():
        conn.execute(statement)
    assert [value(conn, POP) for _ in range(2)] == [2, 0]

    migrate(conn, "0002")
    assert value(conn, "select group_limit from queues") == 10000
    assert column(conn, "select name from queue_options") == ["max_backlog"]
    # A claim unparks such groups only once per second.
    conn.execute("select sweep()")
    assert value(conn, POP) == 7

    # A call that began before the downgrade can still write a row.
    conn.execute("insert into group_setting select id, 'late', 1 from queue where current")
    migrate(conn)
    assert column(conn, "select group_key from group_settings") == []
    assert column(conn, "select group_key from group_throttle") == []
