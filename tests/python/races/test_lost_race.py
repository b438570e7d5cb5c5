"""A consumer that has lost the race for a job gets the answer of a claim without its stages."""

import psycopg
import pytest

from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine

CLAIM = """
select outcome, extract(epoch from run_at - observed_at)::float8
from settle_and_claim('{q}', %s, options => '{"next_claim": true, "expect_commits": true}')"""


@pytest.fixture
def sessions(connect):
    both = [connect(options="-c search_path=pgq_sql -c test.seconds=0") for _ in range(2)]
    inject(both[0], STOPPED_CLOCK)
    both[0].execute("select create_queue('q')")
    for one in both:
        claim(one)  # a session's first claim always maintains the queue
        one.execute("set test.seconds = '2 s'")
    return both


def claim(conn, worker="w"):
    return conn.execute(CLAIM, [worker]).fetchall()


@pytest.mark.parametrize(
    ("jobs", "answer"),
    [
        ("enqueue('q')", [("blocked", None)]),
        ("enqueue('q', priority => 5), enqueue('q', delay => '9 s')", [("blocked", None)]),
        ("enqueue('q', delay => '9 s')", [("idle", 9)]),
        ("alter_queue('q', notify => false)", [("poll", None)]),
    ],
)
def test_the_answer_needs_no_claim(sessions, jobs, answer):
    winner, loser = sessions
    winner.execute(f"select {jobs}")
    with winner.transaction():
        claim(winner)
        with loser.transaction(force_rollback=True):
            inject(loser, redefine("_lost_race", "return null;"))
            assert claim(loser) == answer
        inject(loser, redefine("_run_claim", "raise exception 'the claim has run';"))
        assert claim(loser) == answer


@pytest.mark.parametrize("other", ["", ", priority => -1", ", group_key => 'g'"])
def test_a_second_job_is_claimed(sessions, other):
    winner, loser = sessions
    winner.execute(f"select enqueue('q'), enqueue('q'{other})")
    with winner.transaction():
        assert claim(winner)[0][0] == claim(loser)[0][0] == "claimed"


def test_a_job_does_not_wait_for_the_maintenance_of_another_claim(sessions):
    maintainer, other = sessions
    with maintainer.transaction():
        assert claim(maintainer) == [("idle", None)]
        other.execute("select enqueue('q')")
        assert claim(other) == [("claimed", 0), ("idle", None)]


def test_the_job_at_a_new_watermark_is_claimed(sessions):
    maintainer, other = sessions
    maintainer.execute("select enqueue('q'), enqueue('q')")
    claim(maintainer)
    for one in sessions:
        one.execute("set test.seconds = '3 s'")
    maintainer.execute("select sweep()")
    assert claim(other)[0][0] == "claimed"


def test_a_running_job_does_not_count_as_due(sessions):
    winner, loser = sessions
    winner.execute("select enqueue('q')")
    claim(winner)
    for one in sessions:
        one.execute("set test.seconds = '3 s'")
    with winner.transaction():
        assert claim(winner)[0][0] == claim(loser)[0][0] == "idle"


def test_the_job_of_a_claim_that_rolls_back_is_claimed(sessions):
    winner, loser = sessions
    winner.execute("select enqueue('q')")
    with winner.transaction(force_rollback=True):
        claim(winner)
        assert claim(loser) == [("blocked", None)]
    assert claim(loser)[0][0] == "claimed"


def test_an_invalid_worker_is_still_rejected(sessions):
    winner, loser = sessions
    with winner.transaction():
        claim(winner)
        with pytest.raises(psycopg.errors.InvalidParameterValue):
            claim(loser, worker="")
