"""Races between the producer of a successor and calls on its predecessor, job 1."""

import pytest

from harness.races.interleaving import Race, lock_all

REPLACE = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"


@pytest.fixture
def stage(stage):
    stage.select(REPLACE, "job_id from claim('q', 'w')")
    return stage


def test_cancelling_a_successor_skips_its_locked_key(stage):
    lock = lock_all("dedup")
    stage.race(Race([REPLACE], lock, "cancel(2)", "cancelled", [(1, "running", 1, 1)]))


@pytest.mark.parametrize("is_locked", [False, True])
def test_a_commit_cancels_a_predecessor_that_has_failed_unless_it_is_locked(stage, is_locked):
    producer, holder = stage.session(), stage.session()
    producer.execute("set statement_timeout = '5s'; set lock_timeout = '5s'")
    with holder.transaction(), producer.transaction():
        producer.execute(f"select {REPLACE}")
        assert stage.select("retry(1, 1)") == "retried"
        holder.execute("select from job where id = 1 and %s for key share", [is_locked])
    assert stage.select("job_id from claim('q', 'w')") == (1 if is_locked else 2)


def test_a_replacement_does_not_deadlock_with_the_death_of_a_named_predecessor(stage):
    given = ["enqueue('q', dedup_key => 'k', dedup_mode => 'replace', depends_on => '{1}')"]
    final_jobs = [(2, "ready", 0, 0)]
    stage.race(Race(given, REPLACE, "dead_letter(1, 1)", "cancelled", final_jobs, waits=True))
