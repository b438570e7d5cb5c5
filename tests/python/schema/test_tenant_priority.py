"""An urgent job starts next, however large its tenant's parked backlog is.

test_backlog_states.py compares the work of all calls at two sizes of such backlogs.
"""

import pytest

from support.postgres.sql import scalar
from support.schema.backlog_states import clock, in_groups
from support.schema.cost import STOPPED_CLOCK, buffers
from support.schema.injection import inject

pytestmark = [
    pytest.mark.alone,
    pytest.mark.parametrize("size", [12_000, pytest.param(100_000, marks=pytest.mark.lab)]),
    pytest.mark.parametrize("order", ["fifo", "round_robin"]),
    pytest.mark.parametrize("priority", [0, 1], ids=["lowest lane", "with hints"]),
]

MAX_BUFFERS = 1000
MAX_WRITES = 5000
"""The jobs and hints that one claim may write while it parks."""

CLAIM = "select count(*) from claim('q', 'w', 1, '1 day')"
RUNNING = "select array(select id from job where lease_until is not null order by id)"
WRITES = """select sum(n_tup_ins + n_tup_upd + n_tup_del) from pg_stat_xact_user_tables
    where relname in ('job', 'parked_rank')"""


@pytest.fixture
def db(conn, order):
    inject(conn, STOPPED_CLOCK)
    conn.execute(f"{clock(0)}; set search_path = pgq_sql")
    options = "options => jsonb_build_object('group_order', %s::text)"
    conn.execute(f"select create_queue('q', group_limit => 2, {options})", [order])
    # This creates the lowest lane.
    conn.execute("select enqueue('q', delay => '1 day')")
    return conn


def park(db, size):
    """Claims until no job is left in a lane, and checks the writes of each claim."""
    for _ in range(size // 500):
        with db.transaction():
            before = scalar(db, WRITES)
            assert scalar(db, CLAIM) == 0
            assert scalar(db, WRITES) - before <= MAX_WRITES
        if not scalar(
            db, "select count(*) from job where run_at <= _now() and lease_until is null"
        ):
            db.execute("vacuum (index_cleanup on) job, parked_rank")
            return
    pytest.fail("the claims have not parked the backlog")


def check_work(db, query):
    assert buffers(db, query) <= MAX_BUFFERS


def enqueue_urgent(db):
    return scalar(db, "select job_id from enqueue('q', group_key => 'g0', priority => 9)")


def test_in_a_full_tenant(db, size, priority):
    db.execute(in_groups(f"priorities => array_fill({priority}, array[{size}])", groups=1, n=size))
    db.execute("select claim('q', 'w', 2, '1 day')")
    park(db, size)
    urgent = enqueue_urgent(db)
    check_work(db, CLAIM)
    assert scalar(db, RUNNING) == [2, 3]

    for done, running in (2, [3, urgent]), (urgent, [3, 4]):
        check_work(db, f"select ack({done}, 1)")
        check_work(db, CLAIM)
        assert scalar(db, RUNNING) == running


def test_in_a_tenant_that_a_rate_holds(db, size, priority):
    db.execute("select set_group_limits('q', 'g0', rate_limit => 1, rate_interval => '1 min')")
    db.execute(in_groups(f"priorities => array_fill({priority}, array[{size}])", groups=1, n=size))
    db.execute("select ack(job_id, token) from claim('q', 'w')")
    park(db, size)
    urgent = enqueue_urgent(db)
    check_work(db, CLAIM)
    assert scalar(db, RUNNING) == []

    for second, expected in (61, urgent), (122, 3):
        db.execute(clock(second))
        check_work(db, CLAIM)
        assert scalar(db, RUNNING) == [expected]
        check_work(db, f"select ack({expected}, 1)")
        check_work(db, CLAIM)
        assert scalar(db, RUNNING) == []
