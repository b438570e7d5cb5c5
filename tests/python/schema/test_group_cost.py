"""Claims and sweeps cost no more with many groups, or with many finished jobs in a group."""

import pytest

from harness.races.interleaving import CLOCK
from support.postgres.sql import scalar
from support.schema.cost import buffers
from support.schema.groups import GROUP_LOCKS, PARKED, advance_tail, fill, prepare, stop_groups

pytestmark = pytest.mark.alone

LOAD = """select from enqueue_many(
    'q', array_fill('1'::jsonb, '{2100}'), group_keys => array_fill('g'::text, '{2100}'))"""


@pytest.fixture
def queue(conn, client):
    return prepare(conn)


def claim_and_count_locks(conn, function="claim"):
    with conn.transaction():
        jobs = scalar(conn, f"select array_agg(job_id) from {function}('q', 'w', 1)")
        return jobs, scalar(conn, GROUP_LOCKS)


@pytest.mark.parametrize("groups", [40, pytest.param(400, marks=pytest.mark.lab)])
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
    assert scalar(queue, "select count(*) from group_sweep") == 0


def test_drop_queue_deletes_the_position_of_sweeps(queue):
    stop_groups(queue, 10)
    claim_and_count_locks(queue)
    queue.execute("select sweep(4)")
    assert scalar(queue, "select count(*) from group_sweep") == 1
    queue.execute("select drop_queue('q', force => true)")
    assert scalar(queue, "select count(*) from group_sweep") == 0


@pytest.mark.parametrize(
    ("function", "settings"),
    [
        ("claim", {}),
        ("claim", {"options": {"group_order": "round_robin"}}),
        ("claim", {"group_limit": 3}),
        ("claim_group", {}),
    ],
    ids=["fifo", "round robin", "three slots", "batches"],
)
def test_claim_skips_the_finished_jobs_of_a_bulk_load(queue, client, connect, function, settings):
    """The snapshot keeps the index entries of the finished jobs alive."""
    client.alter_queue("q", **settings)
    queue.execute(CLOCK.read_bytes())
    queue.execute("set test.ahead = '0'")
    report = connect(autocommit=False)
    report.execute("set transaction isolation level repeatable read")
    report.execute("select 1")
    queue.execute(LOAD)

    def cost(finished):
        queue.execute(f"select ack(job_id, token) from claim_group('q', 'w', {finished})")
        advance_tail(queue)
        run = f"select ack(job_id, token) from {function}('q', 'w', 1)"
        return min(buffers(queue, run) for _ in range(3))

    assert 2 * cost(200) > cost(1800)
    assert scalar(queue, "select count(*) from job") == 2100 - 2000 - 6


def test_large_batch_keeps_its_order_and_its_explicit_run_times(queue):
    """Run times in the past count as now. A later call follows the whole batch."""
    queue.execute("""select from enqueue_many(
        'q', array_fill('1'::jsonb, '{450}'), group_keys => array_fill('g'::text, '{450}'),
        run_ats => array(
          select case when i > 300 then timestamptz '2100-01-01'
            when mod(i, 2) = 0 then '2000-01-01' end
          from generate_series(1, 450) i))""")
    last = scalar(queue, "select job_id from enqueue('q', group_key => 'g')")
    claimed = scalar(queue, "select array_agg(job_id) from claim_group('q', 'w', 500)")
    assert claimed == [*range(1, 301), last]
    assert scalar(queue, "select count(*) from job where run_at = '2100-01-01'") == 150


def test_round_robin_returns_to_a_slot_holder_at_the_tail(queue, client):
    client.alter_queue("q", options={"group_order": "round_robin"})
    queue.execute(CLOCK.read_bytes())
    queue.execute("set test.ahead = '0'")
    queue.execute("select enqueue('q', group_key => 'z')")
    queue.execute("select release(job_id, token) from claim('q', 'w')")
    queue.execute("select enqueue('q', group_key => 'a') from generate_series(1, 3)")
    advance_tail(queue)
    assert scalar(queue, "select min(run_at) = _queue_tail(min(lane_id) >> 16, _now()) from job")
    run = "select group_key from claim('q', 'w') where ack(job_id, token) = 'acked'"
    assert [scalar(queue, run) for _ in range(2)] == ["a", "z"]
