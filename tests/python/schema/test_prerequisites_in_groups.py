"""A job does not keep the slot of its group from the jobs that it waits for."""

from datetime import timedelta

import pytest

from support.postgres.servers import wait_until


def claim(client):
    return client.claim("q", "w", 10)


def drain(client):
    """Ack every job that can run, and return the payloads in order."""
    payloads = []
    while jobs := claim(client):
        for job in jobs:
            payloads.append(job.payload)
            client.ack(job.job_id, job.token)
    return payloads


@pytest.fixture
def parent(client):
    """A running job of the group g."""
    client.create_queue("other")
    client.enqueue("q", "parent", group_key="g")
    (job,) = claim(client)
    return job


def wait(client, job):
    assert client.wait_for(job.job_id, job.token, "go").outcome == "waiting"


@pytest.mark.parametrize("depth", [1, 2])
@pytest.mark.parametrize("order", ["add wait", "add claim wait", "wait add", "wait claim add"])
def test_a_descendant_runs_while_the_parent_waits_for_its_signal(client, parent, order, depth):
    client.enqueue("q", "earlier", group_key="g")
    above = parent.job_id
    if depth == 2:
        above = client.enqueue("other", parent_id=above).job_id
    for action in order.split():
        if action == "add":
            client.enqueue("q", "child", group_key="g", parent_id=above)
        elif action == "wait":
            wait(client, parent)
        else:
            assert claim(client) == []

    assert drain(client) == ["earlier", "child"]
    client.enqueue("q", "later", group_key="g")
    (later,) = claim(client)
    client.signal(parent.job_id, "go")
    assert claim(client) == []
    client.ack(later.job_id, later.token)
    assert [job.payload for job in claim(client)] == ["parent"]


def test_a_dependency_of_a_child_runs_while_the_parent_waits(client):
    client.create_queue("other")
    older = client.enqueue("q", "older", group_key="g", delay=timedelta(hours=1)).job_id
    client.enqueue("q", "parent", group_key="g")
    (parent,) = claim(client)
    client.enqueue("other", parent_id=parent.job_id, depends_on=[older])
    wait(client, parent)
    client.promote(older)
    assert drain(client) == ["older"]


def test_a_child_runs_after_a_pause_of_the_group(client, parent):
    wait(client, parent)
    client.pause_group("q", "g")
    client.enqueue("q", "child", group_key="g", parent_id=parent.job_id)
    assert claim(client) == []
    client.resume_group("q", "g")
    assert drain(client) == ["child"]


@pytest.mark.parametrize(("queue", "group_key"), [("q", None), ("q", "h"), ("other", "g")])
def test_a_parent_keeps_a_slot_that_its_children_do_not_need(client, parent, queue, group_key):
    client.enqueue(queue, "child", group_key=group_key, parent_id=parent.job_id, delay=timedelta(1))
    client.enqueue("q", "later", group_key="g")
    wait(client, parent)
    assert claim(client) == []
    client.signal(parent.job_id, "go")
    assert [job.payload for job in claim(client)] == ["parent"]


@pytest.mark.parametrize(("children", "started"), [(9_999, []), (10_000, ["later"])])
def test_a_parent_with_too_many_children_to_search_frees_its_slot(
    client, parent, children, started
):
    client.enqueue_many("other", [0] * children, parent_id=parent.job_id)
    client.enqueue("q", "later", group_key="g")
    wait(client, parent)
    assert drain(client) == started


@pytest.mark.parametrize("settle", ["ack", "release", "retry", "wait_for_children"])
def test_a_child_runs_before_the_next_run_of_its_parent(client, parent, settle):
    client.enqueue("q", "child", group_key="g", parent_id=parent.job_id)
    assert claim(client) == []
    getattr(client, settle)(parent.job_id, parent.token)
    if settle == "retry":
        client.promote(parent.job_id)
    assert drain(client) == ["child", "parent"]


def test_a_child_runs_before_a_parent_that_is_ahead_of_it(client):
    parent = client.enqueue("q", "parent", group_key="g").job_id
    client.enqueue("q", "child", group_key="g", parent_id=parent)
    assert drain(client) == ["child", "parent"]


def test_a_dependency_runs_before_a_dependent_that_is_ahead_of_it(client):
    first = client.enqueue("q", "dependency", group_key="g", delay=timedelta(hours=1)).job_id
    client.enqueue("q", "dependent", group_key="g", depends_on=[first])
    assert claim(client) == []
    client.promote(first)
    assert drain(client) == ["dependency", "dependent"]


def test_a_claim_skips_a_locked_parent_whose_child_needs_its_slot(client, parent, connect):
    wait(client, parent)
    client.enqueue_many("q", ["child"] * 2000, group_keys=["g"] * 2000, parent_id=parent.job_id)
    holder, claimer = connect(), connect()
    claimer.execute("set statement_timeout = '10s'")
    with holder.transaction():
        holder.execute("select from pgq_sql.job where id = %s for update", [parent.job_id])
        assert client.claim("q", "w", conn=claimer) == []
    wait_until(lambda: [job.payload for job in claim(client)] == ["child"])
