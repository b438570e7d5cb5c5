"""Jobs end, die and come back while others are tied to them: nobody is stranded or waited for.

Job 1 is the one that others wait for, or their parent.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import Place, Race, Stage, say, staged
from support.servers import wait_for_lock

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

ENQUEUE = "job_id from enqueue('q')"
ADD = "job_id from enqueue('q', parent_id => 1)"
DEPEND = "job_id from enqueue('q', depends_on => '{1}')"
CLAIM = "job_id from claim('q', 'w')"
REDRIVE = "job_id from redrive('{1}')"
REDRIVE_ALL = "count(*) from redrive(queue => 'q')"
STRANDED = "count from sweep() where task = 'stranded'"
LETTERS = ["create_queue('letters')", "alter_queue('q', dead_letter_queue => 'letters')"]

child_at_work = [ENQUEUE, CLAIM, ADD, CLAIM]
dead_family = [ENQUEUE, CLAIM, ADD, ADD, "dead_letter(1, 1)"]


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.fixture
def stage(opened: Stage) -> Stage:
    return opened.fresh("create_queue('q', retry_delay => '0')")


@pytest.mark.parametrize(
    ("end", "answer", "ends"),
    [
        ("ack(1, 1)", "acked", [(2, "running", 1, 1)]),
        ("dead_letter(1, 1)", "dead", [(1, "dead", 1, 1)]),
        ("retry(1, 1)", "retried", [(1, "running", 2, 2), (2, "waiting", 0, 0)]),
    ],
)
def test_a_job_ends_while_the_producer_commits_who_waits_for_it(
    stage: Stage, end: str, answer: str, ends: list[Place]
) -> None:
    """The commit waits for that, and leaves nobody waiting for a job that is gone."""
    stage.say(ENQUEUE, CLAIM)
    producer, worker = stage.session(), stage.session()
    producer.execute("begin")
    assert say(producer, DEPEND) == 2
    with ThreadPoolExecutor(1) as pool:
        with worker.transaction():
            assert say(worker, end) == answer
            commit = pool.submit(producer.execute, "commit")
            wait_for_lock(stage.conn, producer.info.backend_pid)
        commit.result(10)
    stage.say(CLAIM)
    assert stage.places() == ends


@pytest.mark.parametrize("commits", [True, False])
def test_a_tree_of_which_somebody_discards_a_part(stage: Stage, commits: bool) -> None:
    """The redrive of its queue leaves it alone until it knows what is left."""
    third = (3, "ready", 0, 0)
    left = [third] if commits else [(2, "ready", 0, 0), third]
    after = {REDRIVE_ALL: 1 + len(left)}
    ends = [(1, "waiting", 0, 1), *left]
    stage.race(
        Race(dead_family, "discard_dead('{2}')", REDRIVE_ALL, 0, ends, commits=commits, then=after)
    )


@pytest.mark.parametrize("commits", [True, False])
def test_a_job_comes_back_while_a_claim_takes_one_that_went_on_without_it(
    stage: Stage, commits: bool
) -> None:
    """Who brings it back does not wait, and takes nothing away from who has that one."""
    depend = "job_id from enqueue('q', depends_on => '{1}', on_dead => 'run')"
    second = (2, "running", 1, 1) if commits else (2, "ready", 0, 0)
    given = [ENQUEUE, CLAIM, depend, "dead_letter(1, 1)"]
    stage.race(Race(given, CLAIM, REDRIVE, 1, [(1, "ready", 0, 1), second], commits=commits))


def test_a_parent_becomes_a_letter_while_its_child_ends(stage: Stage) -> None:
    """What is known of the child is left to who is writing it down."""
    letter = (3, "ready", 0, 0)
    given = [*LETTERS, *child_at_work]
    stage.race(Race(given, "ack(2, 1)", "dead_letter(1, 1)", "dead", [letter]))
    assert stage.say("sweep()", "count(*) from link") == 0


def test_a_sweep_leaves_a_child_of_a_dead_parent_to_who_works_on_it(stage: Stage) -> None:
    stage.say(*child_at_work)
    worker, other = stage.session(), stage.session()
    other.execute("set statement_timeout = '5s'")
    with worker.transaction(force_rollback=True):
        assert say(worker, "ack(2, 1)") == "acked"
        assert say(other, "dead_letter(1, 1)") == "dead"
        assert say(other, STRANDED) == 0
    assert stage.say(STRANDED) == 1
    assert stage.places() == [(1, "dead", 1, 1), (2, "dead", 1, 1)]
