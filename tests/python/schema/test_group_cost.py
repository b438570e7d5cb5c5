"""The locks of a claim and the reads of a sweep do not grow with the number of groups."""

import pytest

from support.groups import GROUP_LOCKS, PARKED, fill, prepare, stop_groups
from support.sql import scalar


@pytest.fixture
def queue(conn, client):
    return prepare(conn)


def claim_and_count_locks(conn, function="claim"):
    with conn.transaction():
        jobs = scalar(conn, f"select array_agg(job_id) from {function}('q', 'w', 1)")
        return jobs, scalar(conn, GROUP_LOCKS)


def buffers(conn, query):
    plan = scalar(conn, f"explain (analyze, buffers, format json) {query}")[0]["Plan"]
    return plan["Shared Hit Blocks"] + plan["Shared Read Blocks"]


@pytest.mark.parametrize("groups", [40, pytest.param(400, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("state", "function", "order"),
    [
        ("running", "claim", "fifo"),
        ("retrying", "claim", "fifo"),
        ("blocked", "claim_group", "fifo"),
        ("retrying", "claim", "round_robin"),
    ],
)
def test_claim_passes_stopped_groups_with_few_locks(queue, client, groups, state, function, order):
    client.alter_queue("q", options={"group_order": order})
    stop_groups(queue, groups, state)
    last = scalar(queue, "select job_id from enqueue('q', group_key => 'a')")
    jobs, locks = claim_and_count_locks(queue, function)
    assert jobs == [last]
    assert locks <= 3


def test_empty_claim_parks_many_groups_with_few_locks(queue):
    stop_groups(queue, 100)
    assert claim_and_count_locks(queue) == (None, 0)
    assert scalar(queue, PARKED) == 100

    with queue.transaction():
        queue.execute("""select ack_many(array_agg(id), array_agg(token))
            from job where lease_until is not null""")
        assert scalar(queue, GROUP_LOCKS) == 0
    assert scalar(queue, PARKED) == 0


def test_claim_passes_groups_whose_first_job_is_locked(queue, connect):
    fill(queue, 100)
    other = connect(autocommit=False)
    other.execute("select pgq_sql.suspend(id) from pgq_sql.job")
    last = scalar(queue, "select job_id from enqueue('q', group_key => 'a')")
    assert claim_and_count_locks(queue) == ([last], 2)


@pytest.mark.parametrize("suspended", [False, True])
def test_idle_sweep_does_not_read_every_group(queue, suspended):
    if suspended:
        queue.execute("select suspend(job_id) from enqueue('q', group_key => 'a')")

    def cost(groups):
        fill(queue, groups, "1 day")
        return min(buffers(queue, "select * from sweep(10)") for _ in range(3))

    assert 2 * cost(200) > cost(2000)


def test_successive_sweeps_examine_every_group(queue):
    stop_groups(queue, 10)
    claim_and_count_locks(queue)
    # No function ends a job without unparking the next one.
    queue.execute("delete from job where lease_until is not null")
    stranded = "select count from sweep(4) where task = 'stranded'"
    assert [scalar(queue, stranded) for _ in range(3)] == [4, 4, 2]
    assert scalar(queue, "select count(*) from group_cursor") == 0


def test_drop_queue_deletes_the_position_of_sweeps(queue):
    stop_groups(queue, 10)
    claim_and_count_locks(queue)
    queue.execute("select sweep(4)")
    assert scalar(queue, "select count(*) from group_cursor") == 1
    queue.execute("select drop_queue('q', force => true)")
    assert scalar(queue, "select count(*) from group_cursor") == 0
