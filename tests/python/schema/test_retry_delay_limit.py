"""retry_max_delay stops the growth of a given retry_delay, but does not shorten it."""

from datetime import timedelta

import pytest

MINUTE = timedelta(minutes=1)
LIMIT = timedelta(hours=3)
DAY = timedelta(days=1)
LONG = {"retry_delay": DAY}
GIVEN = {"retry_max_delay": LIMIT}
FROZEN = "create or replace function pgq_sql._now() returns timestamptz volatile return now()"


@pytest.fixture
def warned(conn):
    """The warnings of `conn`, which is in a transaction with a clock that stands still."""
    notices = []
    conn.add_notice_handler(lambda notice: notices.append(notice.sqlstate))
    with conn.transaction():
        conn.execute(FROZEN)
        yield notices


def first_delay(conn):
    conn.execute("select pgq_sql.retry(job_id, token) from pgq_sql.claim('r', 'w')")
    return conn.execute("select run_at - now() from pgq_sql.jobs").fetchone()[0]


@pytest.mark.parametrize(
    ("created", "altered", "delay", "limit"),
    [
        (LONG, {}, DAY, LIMIT),
        ({}, LONG, DAY, LIMIT),
        (LONG, {"retry_delay": MINUTE}, MINUTE, LIMIT),
        (LONG | GIVEN, {}, DAY, LIMIT),
        (LONG, {"retry_max_delay": MINUTE}, DAY, MINUTE),
        (GIVEN, LONG, DAY, LIMIT),
        ({"retry_max_delay": 0 * MINUTE}, {}, 0 * MINUTE, 0 * MINUTE),
    ],
)
def test_queue(client, conn, warned, created, altered, delay, limit):
    client.create_queue("r", **created, max_attempts=2, retry_jitter=(1, 1), conn=conn)
    client.alter_queue("r", **altered, conn=conn)
    client.enqueue("r", conn=conn)
    assert first_delay(conn) == delay
    shown = "select retry_max_delay, mean from pgq_sql.queues, pgq_sql.retry_window(queue)"
    assert conn.execute(f"{shown} where queue = 'r'").fetchone() == (limit, delay)
    assert warned == []


@pytest.mark.parametrize("way", ["enqueue", "enqueue_many", "enqueue_tree", "schedule"])
@pytest.mark.parametrize(
    ("queue", "job"),
    [({}, LONG), (GIVEN, LONG), ({"retry_for": DAY}, LONG), ({}, LONG | GIVEN), (LONG, GIVEN)],
)
def test_job(client, conn, warned, way, queue, job):
    client.create_queue("r", **queue, retry_jitter=(1, 1), conn=conn)
    if way == "schedule":
        client.schedule("s", "r", every=DAY, **job, conn=conn)
    elif way == "enqueue_tree":
        client.enqueue_tree({"queue": "r", **job}, conn=conn)
    else:
        getattr(client, way)("r", [1], **job, conn=conn)
    assert warned == []
    if way == "schedule":
        client.run_schedule("s", conn=conn)
    assert first_delay(conn) == DAY


def test_the_limit_stops_the_growth(client):
    client.create_queue("r", **LONG, **GIVEN, max_attempts=4, retry_jitter=(1, 1))
    assert client.retry_window("r").mean == 3 * DAY


@pytest.mark.parametrize("limit", [None, LIMIT])
@pytest.mark.usefixtures("warned")
def test_dead_letter(client, conn, limit):
    client.create_queue("r", dead_letter_queue="q", retry_jitter=(1, 1), conn=conn)
    client.enqueue("r", **LONG, retry_max_delay=limit, conn=conn)
    conn.execute("select pgq_sql.dead_letter(job_id, token) from pgq_sql.claim('r', 'w')")
    conn.execute("select pgq_sql.redrive_queue('q')")
    assert first_delay(conn) == DAY


def test_outbox(client, conn, warned):
    client.create_queue("r", **LONG, retry_jitter=(1, 1), conn=conn)
    conn.execute("select pgq_sql.enqueue_outbox('r', 'q')")
    assert (first_delay(conn), warned) == (DAY, [])
