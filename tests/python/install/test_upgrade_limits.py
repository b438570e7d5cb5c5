"""Migrations keep the starts that a rate has counted, and report the named limits they remove."""

import pytest

from support.install.upgrade import migrate, value

pytestmark = pytest.mark.fresh

CLAIM = "select count(*) from claim('q', 'w', 10)"


@pytest.fixture
def release():
    return "0013"


def test_starts_of_0013_count_after_the_upgrade_and_a_change_of_the_interval(old_database, connect):
    conn = connect(old_database, options="-c search_path=pgq_sql")
    conn.execute("select create_queue('q', rate_limit => 3, rate_interval => '1 hour')")
    conn.execute("select enqueue('q') from generate_series(1, 10)")
    assert value(conn, CLAIM) == 3

    migrate(conn)
    assert value(conn, CLAIM) == 0
    conn.execute("select alter_queue('q', rate_interval => '1 day', rate_limit => 4)")
    assert value(conn, CLAIM) == 1
    assert value(conn, "select claim_delay_ms('q', 7200000)") == 7_200_000


def test_a_downgrade_names_the_queues_that_lose_their_limits(conn):
    warnings = []
    conn.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    conn.execute("set search_path = pgq_sql")
    conn.execute("select set_limit('tokens', 2, '1 hour')")
    conn.execute("""select create_queue('q', options => '{"limits": ["tokens"]}')""")
    conn.execute("select enqueue('q') from generate_series(1, 10)")
    assert value(conn, CLAIM) == 2

    migrate(conn, "0013")
    assert [text for text in warnings if 'have lost theirs: "q"' in text]
    assert value(conn, "select count(*) from queue_options where name = 'limits'") == 0

    # The limit itself survives, so attaching it again restores its count.
    migrate(conn)
    conn.execute("""select alter_queue('q', options => '{"limits": ["tokens"]}')""")
    assert value(conn, CLAIM) == 0
