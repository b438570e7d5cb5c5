"""Races on linked jobs that finish, fail or are redriven: no job is stranded.

Job 1 is the dependency or the parent of the other jobs.
"""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.races.interleaving import Race, run_step
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

ENQUEUE = "job_id from enqueue('q')"
ADD_CHILD = "job_id from enqueue('q', parent_id => 1)"
DEPEND = "job_id from enqueue('q', depends_on => '{1}')"
CLAIM = "job_id from claim('q', 'w')"
REDRIVE = "job_id from redrive('{1}')"
REDRIVE_ALL = "count(*) from redrive(queue => 'q')"
STRANDED = "count from sweep() where task = 'stranded'"
LETTERS = [
    "create_queue('letters', keep_done => '0')",
    "alter_queue('q', dead_letter_queue => 'letters')",
]

child_running = [ENQUEUE, CLAIM, ADD_CHILD, CLAIM]
dead_tree = [ENQUEUE, CLAIM, ADD_CHILD, ADD_CHILD, "dead_letter(1, 1)"]


@pytest.mark.parametrize(
    ("end", "result", "final_jobs"),
    [
        ("ack(1, 1)", "acked", [(2, "running", 1, 1)]),
        ("dead_letter(1, 1)", "dead", [(1, "dead", 1, 1), (2, "cancelled", 0, 0)]),
        ("retry(1, 1)", "retried", [(1, "running", 2, 2), (2, "waiting", 0, 0)]),
    ],
)
def test_dependency_is_settled_while_its_dependent_commits(stage, end, result, final_jobs):
    """The commit waits for the settle call, so no job is left waiting for a deleted one."""
    stage.select(ENQUEUE, CLAIM)
    producer, worker = stage.session(), stage.session()
    producer.execute("begin")
    assert run_step(producer, DEPEND) == 2
    with ThreadPoolExecutor(1) as pool:
        with worker.transaction():
            assert run_step(worker, end) == result
            commit = pool.submit(producer.execute, "commit")
            wait_for_lock(stage.conn, producer.info.backend_pid)
        commit.result(10)
    stage.select(CLAIM)
    assert stage.job_states() == final_jobs


@pytest.mark.parametrize("commits", [True, False])
def test_redrive_skips_a_tree_that_is_being_partly_discarded(stage, commits):
    third = (3, "ready", 0, 0)
    left = [third] if commits else [(2, "ready", 0, 0), third]
    after = {REDRIVE_ALL: 1 + len(left)}
    final_jobs = [(1, "waiting", 0, 1), *left]
    stage.race(
        Race(
            dead_tree,
            "discard_dead('{2}')",
            REDRIVE_ALL,
            0,
            final_jobs,
            commits=commits,
            then=after,
        )
    )


@pytest.mark.parametrize("commits", [True, False])
def test_dependency_is_redriven_while_its_dependent_is_claimed(stage, commits):
    """The redrive neither waits for the claim nor revokes its lease."""
    depend = "job_id from enqueue('q', depends_on => '{1}', on_dead => 'run')"
    second = (2, "running", 1, 1) if commits else (2, "ready", 0, 0)
    given = [ENQUEUE, CLAIM, depend, "dead_letter(1, 1)"]
    stage.race(Race(given, CLAIM, REDRIVE, 1, [(1, "ready", 0, 1), second], commits=commits))


def test_parent_moves_to_the_dead_letter_queue_while_its_child_is_acked(stage):
    """dead_letter does not wait for the ack, whose outcome the replayed parent has."""
    letter = (3, "ready", 0, 0)
    given = [*LETTERS, *child_running]
    stage.race(Race(given, "ack(2, 1)", "dead_letter(1, 1)", "dead", [letter]))
    stage.select("sweep()", "redrive_queue('letters')")
    assert stage.select("outcome from child_results(1)") == "acked"


def test_dead_parent_is_discarded_while_its_child_is_acked(stage):
    """discard_dead skips the link that the ack has locked."""
    stage.select(*child_running)
    worker, other = stage.session(), stage.session()
    other.execute("set statement_timeout = '5s'")
    with worker.transaction():
        assert run_step(worker, "ack(2, 1)") == "acked"
        assert run_step(other, "dead_letter(1, 1)") == "dead"
        assert run_step(other, "discard_dead('{1}')") == 1
    assert stage.job_states() == []


def test_sweep_skips_a_locked_child_of_a_dead_parent(stage):
    stage.select(*child_running)
    worker, other = stage.session(), stage.session()
    other.execute("set statement_timeout = '5s'")
    with worker.transaction(force_rollback=True):
        assert run_step(worker, "ack(2, 1)") == "acked"
        assert run_step(other, "dead_letter(1, 1)") == "dead"
        assert run_step(other, STRANDED) == 0
    assert stage.select(STRANDED) == 1
    assert stage.job_states() == [(1, "dead", 1, 1), (2, "dead", 1, 1)]


def test_batch_locks_its_parents_in_id_order(stage):
    """Locking them in the order of the items could deadlock with ack_many."""
    stage.select(ENQUEUE, ENQUEUE)
    options = '{"items": [{"parent_id": 2}, {"parent_id": 1}]}'
    holder, producer = stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job where id = 1 for update")
        call = Call(
            producer, f"select count(*) from enqueue_many('q', '{{1,2}}', options => '{options}')"
        )
        wait_for_lock(stage.conn, producer.info.backend_pid)
        unlocked = stage.select("id from job for update skip locked")
    assert call.end() == 2
    assert unlocked == 2
