"""The default retry_max_delay yields to retry_delay. One that was set applies, with a warning."""

from datetime import timedelta

import pytest

from pgq_sql.client._new_queues import creation_order

MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
LONG = {"retry_delay": HOUR}
FIVE = {"retry_max_delay": 5 * MINUTE}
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
        (LONG, {}, HOUR, 5 * MINUTE, 0),
        ({}, LONG, HOUR, 5 * MINUTE, 0),
        (LONG, {"retry_delay": 2 * HOUR}, 2 * HOUR, 5 * MINUTE, 0),
        (LONG, {"retry_delay": MINUTE}, MINUTE, 5 * MINUTE, 0),
        (LONG | {"retry_max_delay": HOUR}, {"retry_delay": MINUTE}, MINUTE, HOUR, 0),
        (LONG | {"retry_max_delay": MINUTE}, {"notify": False}, MINUTE, MINUTE, 1),
        (LONG | {"retry_max_delay": 5 * MINUTE}, {}, 5 * MINUTE, 5 * MINUTE, 1),
        (LONG | {"retry_max_delay": MINUTE}, {"reset": ["retry_max_delay"]}, HOUR, 5 * MINUTE, 1),
        (LONG, {"retry_max_delay": 5 * MINUTE}, 5 * MINUTE, 5 * MINUTE, 1),
        ({"retry_max_delay": MINUTE}, LONG, MINUTE, MINUTE, 1),
        (FIVE, LONG, 5 * MINUTE, 5 * MINUTE, 1),
        (LONG | FIVE, {"notify": False}, 5 * MINUTE, 5 * MINUTE, 1),
        (LONG | FIVE, {"retry_max_delay": 2 * HOUR}, HOUR, 2 * HOUR, 1),
        (LONG | FIVE, {"reset": ["retry_max_delay"]}, HOUR, 5 * MINUTE, 1),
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
        ({}, LONG, HOUR),
        ({"retry_delay": 30 * MINUTE}, LONG, HOUR),
        ({"retry_max_delay": MINUTE}, LONG, MINUTE),
        (FIVE, LONG, 5 * MINUTE),
        ({}, LONG | {"retry_max_delay": 5 * MINUTE}, 5 * MINUTE),
        (LONG, {"retry_max_delay": MINUTE}, MINUTE),
    ],
)
def test_job(client, conn, warned, way, queue, job, delay):
    client.create_queue("r", **queue, retry_jitter=(1, 1), conn=conn)
    if way == "schedule":
        client.schedule("s", "r", every=HOUR, **job, conn=conn)
    elif way == "enqueue_tree":
        client.enqueue_tree({"queue": "r", **job}, conn=conn)
    else:
        getattr(client, way)("r", [1], **job, conn=conn)
    assert warned == ["01JQ1"] * (delay < HOUR)
    if way == "schedule":
        client.run_schedule("s", conn=conn)
    assert first_delay(conn) == delay


def test_jobs_keep_the_limit_of_their_enqueue_also_in_an_export(client, conn):
    client.create_queue("r", **LONG, retry_jitter=(1, 1))
    for change in FIVE, {"reset": ["retry_max_delay"]}, FIVE:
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
        assert conn.execute(delays).fetchone() == ([HOUR, 5 * MINUTE] * 2,)


@pytest.mark.parametrize(("limit", "delay"), [(None, HOUR), (5 * MINUTE, 5 * MINUTE)])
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
    assert (first_delay(conn), warned) == (HOUR, [])


def test_default_limit_of_an_application():
    settings = {"a": LONG, "b": LONG | {"retry_max_delay": MINUTE}}
    queues = creation_order(["c"], settings, {"retry_max_delay": 10 * MINUTE})
    assert [queues[name]["retry_max_delay"] for name in "abc"] == [HOUR, MINUTE, 10 * MINUTE]
