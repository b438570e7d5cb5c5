"""The filter key `ended_within` selects the jobs of a recent outage."""

from datetime import timedelta

import pytest

from pgq_sql import Client
from support.commands.cli import pgq_json

HOUR = timedelta(hours=1)
RECENT = {"ended_within": HOUR}


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("q", keep_done=HOUR)
        yield client


def let_a_day_pass(conn):
    conn.execute("update pgq_sql.job set enqueued_at = enqueued_at - interval '1 day'")
    conn.execute("update pgq_sql.dead_job set dead_at = dead_at - interval '1 day'")


def payloads(client, job_filter):
    return [job.payload for job in client.find_jobs(job_filter)]


def test_the_time_counts_from_the_end(client, conn):
    client.enqueue_many("q", ["done", "cancelled", "live"])
    let_a_day_pass(conn)
    (job,) = client.claim("q", "w")
    client.ack(job.job_id, job.token)
    client.cancel(2)
    client.enqueue("q", "new")
    assert payloads(client, RECENT) == ["done", "cancelled"]
    assert client.change_jobs("cancel", RECENT) == []


@pytest.mark.parametrize("letters", [[], ["--letters", "letters"]])
def test_a_redrive_leaves_the_jobs_that_died_earlier(client, conn, database, letters):
    if letters:
        client.create_queue("letters")
        client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue_many("q", ["yesterday", "today"])
    client.dead_letter_job(1, "timed out")
    let_a_day_pass(conn)
    client.dead_letter_job(2, "timed out")
    assert [group.count for group in client.count_matching_by_error(RECENT)] == [1]
    pgq_json(database, "redrive", *letters, "--queue", "q", "--ended-within", "1h")
    assert payloads(client, {"queue": "q", "state": "ready"}) == ["today"]
    assert client.count_matching(RECENT | {"queue": "q"}) == 0
