"""A job that died shows what became of its follow-up job, and the follow-up job links back."""

import re
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json

HOOK = {"on_failure": {"queue": "refunds"}}
FAILURE = {"queue": "q", "arguments": None, "reason": "manual", "error": None}


@pytest.fixture(autouse=True)
def queues(client):
    client.create_queue("refunds", keep_done=timedelta(0))
    client.create_queue("letters", keep_done=timedelta(0))


def note(dsn, job_id, name, hidden=False):
    """Return the text of a section of a job's page, and the ids that it links to."""
    with TestClient(create_app(dsn, auth=lambda _: True, hide_payloads=hidden)) as web:
        page = web.get(f"/jobs/{job_id}").raise_for_status().text
    if not (found := re.search(f'<section id="{name}".*?</section>', page, re.DOTALL)):
        return None
    links = [int(one) for one in re.findall(r'href="/jobs/(\d+)"', found[0])]
    return re.search("<p>(.*)</p>", found[0], re.DOTALL)[1], links


def die(client, queue="q"):
    job_id = client.enqueue(queue, options=HOOK).job_id
    client.dead_letter_job(job_id)
    return job_id


@pytest.mark.parametrize("hidden", [False, True])
def test_a_dead_job_shows_the_state_of_its_follow_up_job(client, database, hidden):
    def check(state, words):
        text, links = note(database, 1, "follow-up", hidden)
        assert (words in text, links) == (True, [2]), text
        assert pgq_json(database, "job", "1")["follow_up"]["state"] == state
        assert note(database, 2, "origin", hidden) == ("This is a follow-up job of job 1.", [1])

    client.alter_queue("refunds", keep_done=timedelta(hours=1))
    die(client)
    check("ready", "has not finished, and is ready")
    (job,) = client.claim("refunds", "w")
    check("running", "It is running")
    client.dead_letter(job.job_id, job.token, "broken")
    check("dead", "did not finish")
    client.redrive([2])
    (job,) = client.claim("refunds", "w")
    client.ack(job.job_id, job.token)
    check("done", "It ran")
    assert re.search(r"follow_up_of\s+job 1\b", pgq(database, "job", "2").out)


def test_a_follow_up_job_that_is_not_stored_has_no_link(client, database):
    die(client)
    (job,) = client.claim("refunds", "w")
    client.ack(job.job_id, job.token)
    text, links = note(database, 1, "follow-up")
    assert ("has finished or was removed" in text, links) == (True, [])
    assert pgq_json(database, "job", "1")["follow_up"]["state"] is None


def test_a_failed_job_that_is_not_stored_has_no_link(client, database):
    client.discard_dead([die(client)])
    text = "This is a follow-up job of job 1, which is no longer stored."
    assert note(database, 2, "origin") == (text, [])


@pytest.mark.parametrize("hidden", [False, True])
def test_links_lead_to_dead_letters(client, database, hidden):
    for queue in ("q", "refunds"):
        client.alter_queue(queue, dead_letter_queue="letters")
    die(client)
    (refund,) = client.find_jobs({"queue": "refunds"})
    client.dead_letter_job(refund.job_id)
    first, second = (letter.job_id for letter in client.find_jobs({"queue": "letters"}))
    text, links = note(database, first, "follow-up", hidden)
    assert (f"is now dead letter {second}" in text, links) == (True, [second])
    text = f"This is a follow-up job of job 1, which is now dead letter {first}."
    assert note(database, second, "origin", hidden) == (text, [first])
    shown = pgq_json(database, "job", str(first))["follow_up"]
    assert shown["state"] == "dead"

    client.change_jobs("replay", {"ids": [second]})
    (job,) = client.claim("refunds", "w")
    client.ack(job.job_id, job.token)
    assert "no longer stored" in note(database, first, "follow-up", hidden)[0]


def test_only_the_payload_names_an_earlier_death(client, database):
    client.redrive([die(client)])
    client.dead_letter_job(1)
    text = "According to its payload, this is a follow-up job of job 1."
    assert note(database, 2, "origin") == (text, [1])
    assert note(database, 2, "origin", hidden=True) is None
    assert note(database, 3, "origin", hidden=True)[1] == [1]


def test_a_payload_does_not_link_to_an_unrelated_job(client, database):
    client.enqueue("q")
    job_id = client.enqueue("q", {"failure": FAILURE | {"job_id": 1}}).job_id
    assert note(database, job_id, "origin")[1] == []
    assert note(database, job_id, "origin", hidden=True) is None
    for failure in ({"job_id": 1}, "x", *(FAILURE | {"job_id": v} for v in ("<b>", 10**30, 1.5))):
        assert note(database, client.enqueue("q", {"failure": failure}).job_id, "origin") is None


def test_the_links_work_through_a_router(cluster):
    for queue in ("orders", "refunds"):
        cluster.place(queue, 1)
    with Client(cluster.dsn) as front:
        dead = die(front, "orders")
        (refund,) = front.find_jobs({"queue": "refunds"})
        moved = front.enqueue("refunds", {"failure": FAILURE | {"job_id": 99 << 46}}).job_id
    assert note(cluster.dsn, dead, "follow-up")[1] == [refund.job_id]
    assert note(cluster.dsn, refund.job_id, "origin")[1] == [dead]
    assert note(cluster.dsn, moved, "origin")[1] == []


def two_letters(client):
    """Return the dead letters of job 1 and of its follow-up job, and the id of that job."""
    client.alter_queue("letters", keep_done=timedelta(hours=1))
    for queue in ("q", "refunds"):
        client.alter_queue(queue, dead_letter_queue="letters")
    client.enqueue("q", options=HOOK)
    for queue in ("q", "refunds"):
        (job,) = client.claim(queue, "w")
        client.dead_letter(job.job_id, job.token, "broken")
    first, second = (letter.job_id for letter in client.find_jobs({"queue": "letters"}))
    return first, second, job.job_id


@pytest.mark.parametrize("end", ["cancel", "ack"])
def test_a_dead_letter_that_has_ended_is_not_reported(client, database, end):
    first, second, _ = two_letters(client)
    if end == "ack":
        for letter in client.claim("letters", "w", 2):
            client.ack(letter.job_id, letter.token)
    else:
        client.cancel(first)
        client.cancel(second)
    text, links = note(database, first, "follow-up")
    assert ("no longer stored" in text, links) == (True, [])
    shown = pgq_json(database, "job", str(first))["follow_up"]
    assert shown["state"] is None
    text = "This is a follow-up job of job 1, which is no longer stored."
    assert note(database, second, "origin") == (text, [])


def pass_history(conn, letter_id, job_id):
    """Give a dead letter's history to a job, as does a replay that assigns a new id."""
    conn.execute("update pgq_sql.job_error set job_id = %s where job_id = %s", [job_id, letter_id])


def test_a_follow_up_job_that_was_replayed_with_a_new_id(client, conn, database):
    def check(state, words, links):
        text, found = note(database, first, "follow-up", hidden=True)
        assert (words in text, "dead letter" in text, found) == (True, False, links)
        shown = pgq_json(database, "job", str(first))["follow_up"]
        assert shown.keys() == {"outcome", "queue", "job_id", "state"}
        assert shown["state"] == state

    first, second, _ = two_letters(client)
    new_id = client.enqueue("refunds").job_id
    pass_history(conn, second, new_id)
    (job,) = client.claim("refunds", "w")
    check("running", f"replayed as job {new_id}. It is running", [new_id])
    client.ack(job.job_id, job.token)
    check(None, "no longer stored", [])


def test_a_failed_job_that_was_replayed_with_a_new_id(client, conn, database):
    first, second, _ = two_letters(client)
    new_id = client.enqueue("q").job_id
    pass_history(conn, first, new_id)
    text = f"This is a follow-up job of job 1, which is now job {new_id}."
    assert note(database, second, "origin") == (text, [new_id])
    assert f"job 1, now job {new_id}" in pgq(database, "job", str(second)).out


def test_a_replayed_follow_up_job_is_not_dead(client, database):
    first, second, refund = two_letters(client)
    client.change_jobs("replay", {"ids": [second]})
    (job,) = client.claim("refunds", "w")
    assert note(database, first, "follow-up")[1] == [refund]
    assert pgq_json(database, "job", str(first))["follow_up"]["state"] == "running"
    client.ack(job.job_id, job.token)
    assert pgq_json(database, "job", str(first))["follow_up"]["state"] is None
