"""A restore brings back the dependents that the cancel ended, and a dry run predicts it."""

from datetime import timedelta

import pytest

from support.commands.cli import pgq


@pytest.fixture(autouse=True)
def history(client):
    client.alter_queue("q", keep_done=timedelta(days=1))


def restore(client, **job_filter):
    predicted, done = (
        {job.job_id: job.outcome for job in client.change_jobs("restore", job_filter, dry_run=dry)}
        for dry in (True, False)
    )
    assert predicted == done
    return done


def cancel_chain(client):
    client.enqueue("q")
    client.enqueue("q", depends_on=[1])
    client.enqueue("q", depends_on=[2])
    client.cancel(1)
    for _ in range(3):
        client.claim("q", "w", n=10)
    assert {job.state for job in client.find_jobs({})} == {"cancelled"}


@pytest.mark.parametrize("ids", [["1"], ["1", "2", "3"]])
def test_the_command_restores_dependents(client, database, ids):
    cancel_chain(client)
    pgq(database, "restore", *ids)
    assert [job.job_id for job in client.claim("q", "w", n=10)] == [1]
    assert [job.state for job in client.find_jobs({})] == ["running", "waiting", "waiting"]


def test_the_action_lists_dependents(client):
    cancel_chain(client)
    assert restore(client, ids=[1, 2]) == {1: "restored", 2: "restored", 3: "dependent restored"}


def test_a_child_returns_only_with_its_parent(client):
    client.enqueue_tree({"queue": "q", "children": [{"children": [{}]}]})
    client.cancel_tree(1)
    assert restore(client, ids=[2, 3]) == {2: "parent ended", 3: "parent ended"}
    assert restore(client, queue="q") == dict.fromkeys([1, 2, 3], "restored")
    assert [job.job_id for job in client.claim("q", "w", n=10)] == [3]


def test_one_job_returns_for_each_free_dedup_key(client):
    for key in "aab":
        client.cancel(client.enqueue("q", dedup_key=key).job_id)
    client.enqueue("q", dedup_key="b")
    assert restore(client, queue="q") == {1: "restored", 2: "duplicate", 3: "duplicate"}


def test_preview_cancel_follows_on_dead(client):
    client.enqueue("q")
    client.enqueue("q", keep_done=timedelta(0))
    for on_dead in ("cancel", "hold", "run"):
        client.enqueue("q", depends_on=[1, 2], on_dead=on_dead)
    client.enqueue("q", depends_on=[3])
    client.enqueue("q", depends_on=[4])
    found = client.preview_cancel([1, 2, 99])
    assert found == {1: "kept", 2: "deleted", 3: "dependent", 5: "runs", 6: "dependent"}
