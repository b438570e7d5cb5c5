"""A job that returns from a dead-letter queue has the id that its producer got."""

from datetime import timedelta

import psycopg
import pytest

from pgq_sql import PgqError
from support.install.upgrade import column, installed, migrate

DAY = timedelta(days=1)


@pytest.fixture(autouse=True)
def queues(client):
    client.create_queue("last")
    client.create_queue("letters", dead_letter_queue="last")
    client.alter_queue("q", dead_letter_queue="letters")


def die(client, queue="q", error="failure"):
    (job,) = client.claim(queue, "w")
    client.dead_letter(job.job_id, job.token, error)
    return job


def replay(client, queue="letters"):
    (letter,) = client.redrive_queue(queue)
    return letter.job_id


def test_the_id_leads_to_the_job_after_each_replay(client):
    job_id = client.enqueue("q", keep_done=DAY, external_id="e").job_id
    for error in ("first", "second"):
        old = die(client, error=error)
        assert client.get_result(job_id).error == error
        assert replay(client) == job_id
    assert client.signal(job_id, "approved") == "stored"
    assert client.get_job_by_external_id("q", "e").job_id == job_id
    assert [one.error for one in client.get_job_errors(job_id)] == ["first", "second"]
    (job,) = client.claim("q", "w")
    assert client.ack(job_id, old.token) == "lost"
    client.ack(job_id, job.token, 42)
    assert client.wait(job_id, 0) == 42


def test_a_job_without_history_is_not_dead_after_it_has_succeeded(client):
    client.alter_queue("q", keep_done=timedelta(0))
    job_id = client.enqueue("q").job_id
    die(client)
    replay(client)
    (job,) = client.claim("q", "w")
    client.ack(job_id, job.token)
    assert client.get_result(job_id) is None


def test_a_job_that_never_failed_keeps_its_id(client):
    job_id = client.enqueue("q").job_id
    client.dead_letter_job(job_id, None)
    assert replay(client) == job_id


def test_a_dead_letter_that_fails_often_and_dies_keeps_both_ids(client):
    client.alter_queue("letters", max_attempts=25, retry_delay=timedelta(0))
    job_id = client.enqueue("q").job_id
    die(client)
    for _ in range(25):
        (letter,) = client.claim("letters", "w")
        client.retry(letter.job_id, letter.token, "down")
    assert replay(client, "last") == letter.job_id
    assert replay(client) == job_id


@pytest.mark.parametrize("state", ["live", "gone"])
def test_an_id_in_a_payload_is_not_trusted(client, state):
    client.create_queue("other")
    other = client.enqueue("other").job_id
    if state == "gone":
        client.cancel(other)
    forged = {"schema": "pgq_sql.dead-letter.v1", "queue": "q", "payload": 1, "job_id": other}
    letter_id = client.enqueue("letters", forged).job_id
    assert replay(client) > letter_id


def test_an_imported_dead_letter_does_not_get_the_id_of_its_export(client):
    job_id = client.enqueue("q").job_id
    die(client)
    lines = list(client.export_jobs(["letters"]))
    client.purge_queue("letters")
    client.import_jobs(lines)
    assert replay(client) > job_id + 1


def test_dead_letters_and_dependents_of_release_0004_return_with_their_ids(server):
    failed = """
        select create_queue('letters'), create_queue('q', dead_letter_queue => 'letters');
        select enqueue('q'), enqueue('q'), enqueue('q', depends_on => '{2}');
        select dead_letter(job_id, token, 'failure') from claim('q', 'w', 2);
        select claim('q', 'w')"""
    with (
        installed(server, "0004", failed) as name,
        psycopg.connect(server.dsn(name, server.owner), autocommit=True) as conn,
    ):
        migrate(conn)
        replay = """pgq_sql.change_jobs('replay', '{"queue": "letters"}')"""
        outcomes = column(conn, f"select outcome from {replay}")
        assert outcomes == ["restored", "replayed", "replayed"]
        pop = "select job_id from pgq_sql.pop('q', 3) order by 1"
        assert [column(conn, pop), column(conn, pop)] == [[1, 2], [3]]


def test_a_signal_to_the_id_waits_in_the_dead_letter(client):
    job_id = client.enqueue("q").job_id
    die(client)
    assert client.signal(job_id, "approved", 7) == "stored"
    assert client.explain_signal(job_id, "approved").too_late == "dead"
    with pytest.raises(PgqError) as raised:
        client.redrive([job_id])
    assert f"Replay its dead letter, job {job_id + 1}." in raised.value.hint
    replay(client)
    (job,) = client.claim("q", "w")
    assert client.wait_for(job_id, job.token, "approved").value == 7
    client.dead_letter(job_id, job.token)
    client.purge_queue("letters")
    assert client.signal(job_id, "late") == "gone"
