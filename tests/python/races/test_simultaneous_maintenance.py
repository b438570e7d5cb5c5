"""Of the claims that arrive together, one maintains the queue."""

import pytest

from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine

CLAIM = "select count(*), pg_current_xact_id_if_assigned() is not null from claim('q', 'w')"


@pytest.fixture
def sessions(connect):
    """Two sessions that have maintained the queue before."""
    both = [connect(options="-c search_path=pgq_sql -c test.seconds=0") for _ in range(2)]
    inject(both[0], STOPPED_CLOCK)
    both[0].execute("select create_queue('q', visibility_timeout => '10 s', retry_delay => '0')")
    for one in both:
        claim_at(one, 0)
    return both


def claim_at(conn, seconds):
    """Return the number of claimed jobs, and whether the transaction has written."""
    conn.execute("select set_config('test.seconds', %s, false)", [f"{seconds} s"])
    return conn.execute(CLAIM).fetchone()


def start_job(conn):
    conn.execute("select enqueue('q')")
    # Maintenance is due again by then, and gives the new lane its first watermark.
    assert claim_at(conn, 0.1) == (1, True)


def test_an_open_claim_keeps_others_from_writing_for_one_interval(sessions):
    first, second = sessions
    start_job(first)
    with first.transaction():
        assert claim_at(first, 2.01) == (0, True)
        assert claim_at(second, 2.02) == (0, False)
        assert claim_at(second, 2.06) == (0, True)


def test_a_rollback_leaves_the_sweep_to_the_next_claim(sessions):
    first, second = sessions
    start_job(first)
    with first.transaction(force_rollback=True):
        assert claim_at(first, 20.01) == (1, True)
        assert claim_at(second, 20.02) == (0, False)
    assert claim_at(second, 20.03) == (1, True)


def test_a_sweep_that_rolls_back_after_its_interval_is_repeated(sessions):
    first, second = sessions
    first.execute("select schedule('s', 'q', every => '10 s')")
    with first.transaction(force_rollback=True):
        assert claim_at(first, 10.01)[0] == 1
        assert claim_at(second, 10.2)[0] == 0
    assert claim_at(second, 10.3)[0] == 1


def test_a_claim_that_cannot_maintain_does_not_keep_others_from_it(sessions):
    first, second = sessions
    start_job(first)
    with first.transaction():
        first.execute("set transaction isolation level repeatable read")
        assert claim_at(first, 20.01) == (0, False)
        assert claim_at(second, 20.02) == (1, True)


@pytest.mark.parametrize("behind_running_job", [False, True])
def test_no_claim_reads_a_whole_run_of_expired_jobs(sessions, behind_running_job):
    first, second = sessions
    if behind_running_job:
        start_job(first)
    inject(first, redefine("_max_expired_run", "return 10;"))
    first.execute("select enqueue('q', expires_in => '1 s') from generate_series(1, 30)")
    first.execute("select enqueue('q')")
    with first.transaction():
        assert claim_at(first, 5.01)[0] == claim_at(second, 5.02)[0] == 0
