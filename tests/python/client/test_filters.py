"""Listing, counting and changing jobs by filter."""

from datetime import timedelta

import pytest

from pgq_sql import Client, InvalidArgument, QueueNotFound, UnknownOption

HOUR = timedelta(hours=1)
QUEUE = {"queue": "q"}


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("q", keep_done=HOUR)
        client.create_queue("other")
        yield client


def ids(client, **conditions):
    return [job.job_id for job in client.find_jobs(conditions)]


def fail_ready_jobs(client, queue="q"):
    for job in client.claim(queue, "w", 100):
        client.dead_letter(job.job_id, job.token, "100% full")


def change(client, action, conditions, **options):
    """Return the outcomes by id. A dry run must predict them and change nothing."""
    before = client.find_jobs({})
    predicted = client.change_jobs(action, conditions, dry_run=True, **options)
    assert client.find_jobs({}) == before
    assert client.change_jobs(action, conditions, **options) == predicted
    return {job.job_id: job.outcome for job in predicted}


def test_each_key_selects_live_dead_and_done_jobs(client, conn):
    for _ in range(3):
        job_id = client.enqueue(
            "q", {"a": 1, "b": 2}, headers={"h": 1, "task": "t"}, group_key="g"
        ).job_id
        conn.execute("update pgq_sql.job set enqueued_at = now() - interval '2 hours'")
        fail_ready_jobs(client)
    client.redrive([1])
    (job,) = client.claim("q", "w")
    client.ack(job.job_id, job.token)
    client.redrive([job_id])
    client.claim("q", "w")
    client.enqueue("other", {"a": 2}, headers={"h": 2}, group_key="G")
    keys = {"payload_has": {"a": 1}, "headers_has": {"h": 1}, "error_has": "% f", "worker": "w"}
    keys |= {**QUEUE, "group_key": "g", "older_than": HOUR, "state": ["done", "dead", "running"]}
    keys["task"] = "t"
    for key, value in keys.items():
        assert ids(client, **{key: value}) == [1, 2, 3], key
    assert [client.count_matching(keys, bound=n) for n in (None, 0, 2, 9)] == [3, 0, 2, 3]
    assert ids(client, newer_than=HOUR) == [4]
    assert ids(client, newer_than=HOUR, queue="q") == ids(client, error_has="1%") == []


def test_a_mistake_changes_nothing(client):
    client.enqueue("q", {})
    wrong = [{key: None} for key in ("queue", "state", "payload_has", "worker", "older_than")]
    wrong += [{"state": state} for state in ("redy", "dead", [], [None], ["ready", "done"])]
    wrong += [{"older_than": age} for age in ("", "soon", 5, -HOUR)]
    wrong += [{"task": task} for task in ("", None, 7, ["t"])]
    wrong += [None, {}, {"error_has": ""}, {"payload_has": {}}, {"headers_has": []}]
    for conditions in wrong:
        with pytest.raises(InvalidArgument):
            client.change_jobs("cancel", conditions)
    with pytest.raises(UnknownOption):
        client.change_jobs("cancel", {**QUEUE, "group": "g"})
    with pytest.raises(QueueNotFound):
        client.change_jobs("cancel", {"queue": ""})
    assert change(client, "cancel", {"older_than": timedelta(0)}) == {1: "cancelled"}


def test_batches_end_while_jobs_arrive_and_die_again(client):
    client.enqueue_many("q", [0] * 5)
    cursor, batches = None, []
    for _ in range(3):
        fail_ready_jobs(client)
        batch = client.change_jobs("redrive", QUEUE, cursor=cursor, n=2)
        batches.append([job.job_id for job in batch])
        cursor = batch[0].next_cursor
        client.enqueue_many("q", [0] * 5)
    assert (batches, cursor) == ([[1, 2], [3, 4], [5]], None)


def test_cancel_requires_matching_descendants_or_cascade(client):
    for queue, parent in ("q", None), ("q", 1), ("q", None), ("q", 3), ("other", 4):
        client.enqueue(queue, {}, parent_id=parent)
    assert change(client, "cancel", QUEUE, n=1) == {1: "cancelled", 2: "cancelled"}
    assert change(client, "cancel", QUEUE) == {3: "has children", 4: "has children"}
    assert change(client, "cancel", QUEUE, cascade=True) == dict.fromkeys([3, 4, 5], "cancelled")


def test_redrive_includes_trees_and_reports_jobs_that_stay_dead(client):
    for queue, parent in ("q", None), ("q", 1), ("q", None), ("q", 3), ("other", None):
        client.enqueue(queue, {}, parent_id=parent, on_dead="run")
    fail_ready_jobs(client)
    fail_ready_jobs(client, "other")
    client.drop_queue("other", force=True)
    for parent in client.claim("q", "x", 10):
        client.dead_letter(parent.job_id, parent.token)
    client.discard_dead([3])
    outcomes = change(client, "redrive", {"worker": "w"})
    assert outcomes == {1: "redriven", 2: "redriven", 4: "parent ended", 5: "queue dropped"}
    assert change(client, "discard", {"worker": "w"}) == {4: "discarded", 5: "discarded"}


def test_error_has_searches_the_original_error_of_a_dead_letter(client):
    client.alter_queue("q", dead_letter_queue="other")
    client.enqueue("other", {"error": "timeout"})
    client.enqueue_many("q", [1, 2])
    for job, error in zip(client.claim("q", "w", 2), ["a timeout", "refused"], strict=True):
        client.dead_letter(job.job_id, job.token, error=error)
    (letter,) = client.find_jobs({"error_has": "timeout"})
    assert letter.payload["error"] == "a timeout"


def test_the_pattern_of_each_error_selects_only_the_jobs_that_it_counts(client):
    error = "ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)"
    for text in (error, error, f"{error}: OSError: down", f"{error}: KeyError: 'id'"):
        client.dead_letter_job(client.enqueue("q").job_id, text)

    filters = [{"error_pattern": one.pattern} for one in client.count_dead_by_error("q")]

    assert [len(client.change_jobs("discard", one)) for one in filters] == [2, 1, 1]
