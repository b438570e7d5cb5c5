"""A parent waits for the live job that one of its declared children duplicates."""

import psycopg
import pytest

from pgq_sql.errors import InvalidState

KEYS = [{"dedup_key": "k"}, {"options": {"external_id": "k"}}]
each_key = pytest.mark.parametrize("key", KEYS, ids=["dedup key", "external id"])
KEY = KEYS[0]


def node(name, *children, **arguments):
    return {"queue": "q", "payload": name, "children": list(children), **arguments}


def rounds(client):
    """Return the names of the jobs that each claim gets, until none is ready."""
    names = []
    while jobs := client.claim("q", "w", 10):
        names.append("".join(sorted(job.payload for job in jobs)))
        for job in jobs:
            client.ack(job.job_id, job.token)
    return names


def start(client, tree):
    client.enqueue_tree(tree)
    (job,) = client.claim("q", "w")
    return job


@each_key
@pytest.mark.parametrize("siblings", ["", "a"])
def test_a_parent_waits_for_the_matched_job(client, key, siblings):
    job = start(client, node("m", **key))
    client.enqueue_tree(node("p", node("x", **key), *map(node, siblings), node("y", **key)))
    assert rounds(client) == list(siblings)
    client.ack(job.job_id, job.token)
    assert rounds(client) == ["p"]


def test_a_parent_waits_for_several_matched_jobs_and_its_dependency(client):
    jobs = [start(client, node(name, dedup_key=name)) for name in "abc"]
    children = [node("x", dedup_key=name) for name in "abc"]
    client.enqueue_tree(node("p", *children, depends_on=[jobs[0].job_id]))
    for job in jobs:
        assert rounds(client) == []
        client.ack(job.job_id, job.token)
    assert rounds(client) == ["p"]


def test_a_suspended_parent_stays_suspended(client):
    client.enqueue_tree(node("m", **KEY))
    client.enqueue_tree(node("p", node("x", **KEY), options={"suspended": True}))
    assert rounds(client) == ["m"]


@each_key
def test_two_branches_share_a_child(client, key):
    shared = node("m", node("l"), **key)
    client.enqueue_tree(node("p", node("a", shared), node("b", shared)))
    assert rounds(client) == ["l", "m", "ab", "p"]


def test_a_parent_waits_for_the_child_of_another_that_it_replaces(client):
    client.enqueue_tree(node("a", node("m", **KEY)))
    client.enqueue_tree(node("b", node("n", node("l"), dedup_mode="replace", **KEY)))
    assert rounds(client) == ["l", "n", "ab"]


@each_key
def test_the_death_of_the_matched_job_cancels_the_parent_until_a_redrive(client, key):
    job = start(client, node("m", **key))
    client.enqueue_tree(node("p", node("x", **key)))
    client.dead_letter(job.job_id, job.token)
    assert rounds(client) == []
    client.redrive([job.job_id])
    assert rounds(client) == ["m", "p"]


@pytest.mark.parametrize("succeeds", [True, False])
def test_the_matched_job_can_end_before_the_producer_commits(client, database, succeeds):
    job = start(client, node("m", **KEYS[1]))
    with psycopg.connect(database) as producer:
        client.enqueue_tree(node("p", node("x", **KEYS[1])), conn=producer)
        if succeeds:
            client.ack(job.job_id, job.token)
        else:
            client.dead_letter(job.job_id, job.token)
    assert rounds(client) == (["p"] if succeeds else [])
    assert client.get_job(job.job_id + 1).state == ("done" if succeeds else "cancelled")


@each_key
def test_a_child_cannot_duplicate_its_ancestor(client, key):
    with pytest.raises(InvalidState, match="could create a dependency cycle"):
        client.enqueue_tree(node("p", node("a", node("x", **key)), **key))
    assert rounds(client) == []


def test_a_tree_of_a_running_job_cannot_wait_for_a_newer_tree(client):
    job = start(client, node("r"))
    client.enqueue_tree(node("m", **KEY))
    with pytest.raises(InvalidState, match="could create a dependency cycle"):
        client.enqueue_tree(node("p", node("x", **KEY), parent_id=job.job_id))


def test_a_handler_that_repeats_its_children_by_external_id_ends(client):
    parent = start(client, node("p"))
    for expected in (["c"], []):
        client.enqueue("q", "c", parent_id=parent.job_id, external_id="c")
        assert rounds(client) == expected
        client.ack(parent.job_id, parent.token)
        if expected:
            (parent,) = client.claim("q", "w")
    assert rounds(client) == []


@pytest.mark.parametrize("position", [0, 2], ids=["root", "shared child"])
def test_a_redrive_restores_a_tree_with_a_shared_child(client, position):
    shared = node("m", **KEY)
    dead = client.enqueue_tree(node("p", node("a", shared), node("b", shared)))[position]
    client.dead_letter_job(dead.job_id)
    assert rounds(client) == []
    client.redrive([dead.job_id])
    assert rounds(client) == ["m", "ab", "p"]
