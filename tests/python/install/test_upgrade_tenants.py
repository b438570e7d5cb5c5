"""An upgrade from 0013 frees the slots that the retrying jobs of a tenant hold."""

import pytest

from support.install.upgrade import column, migrate, value
from support.postgres.servers import wait_until

BACKLOG = list(range(4, 24))
CLAIM = "select job_id from claim('q', 'w', 10, '1 hour')"
ACK = "select ack(id, token) from job where lease_until is not null"
PARKED = "select count(*) from job where turn = _turn_parked_group()"


@pytest.fixture(scope="module")
def template(server):
    return server.template_of("0013")


def block_with_retries(conn, slots, own_limit, order):
    """On 0013, jobs that retry in a day take all slots of the group, and the others are parked."""
    conn.execute("set search_path = pgq_sql")
    options = "options => jsonb_build_object('group_order', %s::text)"
    conn.execute(
        f"select create_queue('q', group_limit => %s, {options})",
        [1 if own_limit else slots, order],
    )
    if own_limit:
        conn.execute("select set_group_limits('q', 'g', %s)", [slots])
    conn.execute("select enqueue('q', group_key => 'g') from generate_series(1, 23)")
    conn.execute("select retry(job_id, token, 'down', '1 day') from claim('q', 'w', 3)")
    wait_until(lambda: not column(conn, CLAIM) and value(conn, PARKED) == 23 - slots)


def next_claim(conn):
    """Waits for a claim that returns jobs, because claims run maintenance once per second."""
    claimed = []
    wait_until(lambda: claimed.extend(column(conn, CLAIM)) or claimed)
    return claimed


@pytest.mark.parametrize(("own_limit", "order"), [(False, "fifo"), (True, "round_robin")])
def test_the_backlog_of_a_tenant_runs_while_its_old_retries_wait(conn, own_limit, order):
    block_with_retries(conn, 3, own_limit, order)
    migrate(conn)

    started = next_claim(conn)
    while len(started) < len(BACKLOG):
        assert value(conn, "select count(*) from job where lease_until is not null") == 3
        conn.execute(ACK)
        started += next_claim(conn)
    assert started == BACKLOG

    conn.execute(ACK)
    assert column(conn, CLAIM) == []
    conn.execute("select promote(id) from generate_series(1, 3) id")
    assert sorted(next_claim(conn)) == [1, 2, 3]


def test_the_retry_of_a_sequence_keeps_its_slot(conn):
    block_with_retries(conn, 1, own_limit=False, order="fifo")
    migrate(conn)
    conn.execute("select sweep()")
    assert column(conn, CLAIM) == []
    conn.execute("select promote(1)")
    assert next_claim(conn) == [1]
