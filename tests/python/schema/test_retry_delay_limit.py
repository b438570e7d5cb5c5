"""The default retry_max_delay yields to retry_delay. One that was set applies, with a warning."""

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
    ("created", "altered", "delay", "limit", "warnings"),
    [
        (LONG, {}, DAY, LIMIT, 0),
        ({}, LONG, DAY, LIMIT, 0),
        (LONG, {"retry_delay": 2 * DAY}, 2 * DAY, LIMIT, 0),
        (LONG, {"retry_delay": MINUTE}, MINUTE, LIMIT, 0),
        (LONG | {"retry_max_delay": DAY}, {"retry_delay": MINUTE}, MINUTE, DAY, 0),
        (LONG | {"retry_max_delay": MINUTE}, {"notify": False}, MINUTE, MINUTE, 1),
        (LONG | {"retry_max_delay": LIMIT}, {}, LIMIT, LIMIT, 1),
        (LONG | {"retry_max_delay": MINUTE}, {"reset": ["retry_max_delay"]}, DAY, LIMIT, 1),
        (LONG, {"retry_max_delay": LIMIT}, LIMIT, LIMIT, 1),
        ({"retry_max_delay": MINUTE}, LONG, MINUTE, MINUTE, 1),
        (GIVEN, LONG, LIMIT, LIMIT, 1),
        ({"retry_max_delay": 5 * MINUTE}, LONG, 5 * MINUTE, 5 * MINUTE, 1),
        (LONG | GIVEN, {"notify": False}, LIMIT, LIMIT, 1),
        (LONG | GIVEN, {"retry_max_delay": 2 * DAY}, DAY, 2 * DAY, 1),
        (LONG | GIVEN, {"reset": ["retry_max_delay"]}, DAY, LIMIT, 1),
        ({"retry_max_delay": 0 * MINUTE}, {}, 0 * MINUTE, 0 * MINUTE, 0),
    ],
)
def test_queue(client, conn, warned, created, altered, delay, limit, warnings):
    client.create_queue("r", **created, max_attempts=2, retry_jitter=(1, 1), conn=conn)
    client.alter_queue("r", **altered, conn=conn)
    client.enqueue("r", conn=conn)
    assert first_delay(conn) == delay
    shown = "select retry_max_delay, mean from pgq_sql.queues, pgq_sql.retry_window(queue)"
    assert conn.execute(f"{shown} where queue = 'r'").fetchone() == (limit, delay)
    assert warned == ["01JQ1"] * warnings


@pytest.mark.parametrize("way", ["enqueue", "enqueue_many", "enqueue_tree", "schedule"])
@pytest.mark.parametrize(
    ("queue", "job", "delay"),
    [
        ({}, LONG, DAY),
        ({"retry_delay": 30 * MINUTE}, LONG, DAY),
        ({"retry_max_delay": MINUTE}, LONG, MINUTE),
        (GIVEN, LONG, LIMIT),
        ({}, LONG | {"retry_max_delay": LIMIT}, LIMIT),
        (LONG, {"retry_max_delay": MINUTE}, MINUTE),
    ],
)
def test_job(client, conn, warned, way, queue, job, delay):
    client.create_queue("r", **queue, retry_jitter=(1, 1), conn=conn)
    if way == "schedule":
        client.schedule("s", "r", every=DAY, **job, conn=conn)
    elif way == "enqueue_tree":
        client.enqueue_tree({"queue": "r", **job}, conn=conn)
    else:
        getattr(client, way)("r", [1], **job, conn=conn)
    assert warned == ["01JQ1"] * (delay < DAY)
    if way == "schedule":
        client.run_schedule("s", conn=conn)
    assert first_delay(conn) == delay


def test_jobs_keep_the_limit_of_their_enqueue_also_in_an_export(client, conn):
    client.create_queue("r", **LONG, retry_jitter=(1, 1))
    for change in GIVEN, {"reset": ["retry_max_delay"]}, GIVEN:
        client.enqueue("r")
        assert client.alter_queue("r", **change) is True
        assert client.alter_queue("r", **change) is False
    lines = list(client.export_jobs(["r"]))
    client.purge_queue("r")
    client.drop_queue("r")
    client.import_jobs(lines)
    client.enqueue("r")
    with conn.transaction():
        conn.execute(FROZEN)
        conn.execute("select pgq_sql.retry(job_id, token) from pgq_sql.claim('r', 'w', 4)")
        delays = "select array(select run_at - now() from pgq_sql.jobs order by job_id)"
        assert conn.execute(delays).fetchone() == ([DAY, LIMIT] * 2,)


@pytest.mark.parametrize(("limit", "delay"), [(None, DAY), (LIMIT, LIMIT)])
@pytest.mark.usefixtures("warned")
def test_dead_letter(client, conn, limit, delay):
    client.create_queue("r", dead_letter_queue="q", retry_jitter=(1, 1), conn=conn)
    client.enqueue("r", **LONG, retry_max_delay=limit, conn=conn)
    conn.execute("select pgq_sql.dead_letter(job_id, token) from pgq_sql.claim('r', 'w')")
    conn.execute("select pgq_sql.redrive_queue('q')")
    assert first_delay(conn) == delay


def test_outbox(client, conn, warned):
    client.create_queue("r", **LONG, retry_jitter=(1, 1), conn=conn)
    conn.execute("select pgq_sql.enqueue_outbox('r', 'q')")
    assert (first_delay(conn), warned) == (DAY, [])
