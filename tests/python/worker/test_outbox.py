"""The forwarder delivers each committed job once, whatever happens to other jobs."""

import json
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import Client, InvalidArgument
from pgq_sql.outbox import Forwarder
from support.commands.cli import UNREACHABLE
from support.install.install_methods import pgq
from support.postgres.servers import wait_for_lock
from support.postgres.sql import scalar


@pytest.fixture(autouse=True)
def outbox(client):
    client.create_queue("out", max_attempts=1, retry_delay=timedelta(minutes=1))


def forward(client, target=None, **options):
    report = Forwarder(client, "out", target or client, **options).run(until_idle=True)
    return report.acked, report.retried, report.dead


def payloads(client, queue="q"):
    return [job.payload for job in client.list_jobs(queue=queue)]


def retry_now(client):
    for job in client.list_jobs(queue="out"):
        client.promote(job.job_id)


def test_command_forwards_committed_jobs_exactly(client, conn, database):
    number = "0.12345678901234567890123"
    conn.execute("select pgq_sql.enqueue_outbox('out', 'q', %s)", [number])
    with conn.transaction(force_rollback=True):
        client.enqueue_outbox("out", "q", conn=conn)
    done = pgq(database, "outbox", "out", "--target-dsn", database, "--until-idle", "--json")
    assert json.loads(done.out)["acked"] == 1
    assert scalar(conn, "select array_agg(queue || payload::text) from pgq_sql.jobs") == [
        f"q{number}"
    ]


def test_options_and_group_order(client):
    options = {"group_key": "g", "run_at": datetime(2100, 1, 1, tzinfo=UTC), "retry_jitter": (0, 1)}
    for n in range(10):
        client.enqueue_outbox("out", "q", n, **options)
    forward(client, batch_size=2)
    assert payloads(client) == list(range(10))
    first = client.list_jobs(queue="q")[0]
    assert {name: getattr(first, name) for name in options} == options


def test_crash_before_the_ack_adds_no_job(client):
    client.enqueue_outbox("out", "q")
    client.deliver_outbox("q", payloads(client, "out"))
    assert len(client.pop("q")) == 1
    assert forward(client) == (1, 0, 0)
    assert [job.state for job in client.list_jobs(queue="q")] == ["done"]


def test_bad_jobs_do_not_affect_others(client):
    client.alter_queue("q", max_payload=2000)
    for payload in (1, 2, "x" * 3000, 3):
        client.enqueue_outbox("out", "q", payload)
    client.enqueue_outbox("out", "later", 4)
    client.enqueue("out")
    assert forward(client) == (3, 1, 2)
    client.create_queue("later")
    client.alter_queue("q", max_payload=4000)
    retry_now(client)
    client.redrive(queue="out")
    assert forward(client) == (2, 0, 1)
    assert (payloads(client), payloads(client, "later")) == ([1, 2, 3, "x" * 3000], [4])


@pytest.mark.parametrize(("dead_group", "order"), [("skip", [1, 3, 2]), ("block", [1, 2, 3])])
def test_order_of_a_group_with_a_rejected_job(client, dead_group, order):
    client.alter_queue("out", dead_group=dead_group)
    client.alter_queue("q", max_payload=2000)
    for n in (1, 2, 3):
        client.enqueue_outbox("out", "q", [n, "x" * 3000 * (n == 2)], group_key="g")
    forward(client)
    client.alter_queue("q", max_payload=4000)
    client.redrive(queue="out")
    forward(client)
    assert [n for n, _ in payloads(client)] == order


@pytest.mark.parametrize("option", ["dedup_key", "external_id"])
def test_deliveries_lock_keys_in_one_order(client, conn, connect, option):
    for key in "baab":
        client.enqueue_outbox("out", "q", key, **{option: key})
    messages, other = payloads(client, "out"), connect()
    with ThreadPoolExecutor() as pool:
        with conn.transaction():
            client.deliver_outbox("q", messages[2:3], conn=conn)
            second = pool.submit(client.deliver_outbox, "q", messages[:2], conn=other)
            wait_for_lock(conn, other.info.backend_pid)
            client.deliver_outbox("q", messages[3:], conn=conn)
        assert second.result() == 2
    assert payloads(client) == ["a", "b"]


def test_outage_does_not_exhaust_attempts(client):
    client.enqueue_outbox("out", "q")
    with Client(UNREACHABLE) as down:
        assert forward(client, down) == (0, 1, 0)
    assert "cannot deliver to queue q" in client.list_jobs()[0].last_error
    retry_now(client)
    assert forward(client) == (1, 0, 0)


def test_queue_that_does_not_respond_is_skipped(client, conn):
    client.create_queue("stuck")
    client.enqueue_outbox("out", "stuck", dedup_key="k")
    client.enqueue_outbox("out", "stuck")
    client.enqueue_outbox("out", "q")
    with conn.transaction(force_rollback=True):
        client.enqueue("stuck", dedup_key="k", conn=conn)
        counts = forward(client, timeout=timedelta(seconds=1), batch_size=1, concurrency=1)
    assert counts == (1, 2, 0)


def test_invalid_arguments(client):
    with pytest.raises(TypeError, match="parent_id"):
        client.enqueue_outbox("out", "q", parent_id=1)
    with pytest.raises(TypeError, match="target must be a Client"):
        Forwarder(client, "out", "dsn")
    with pytest.raises(InvalidArgument, match="dedup_for"):
        Forwarder(client, "out", client, dedup_for=timedelta(0))


def test_a_delivery_that_a_read_only_session_refuses_is_repeated(client, database):
    values = iter(["on", "off"])

    def configure(conn):
        conn.execute(f"set default_transaction_read_only = {next(values)}")

    pool = ConnectionPool(database, open=False, configure=configure, kwargs={"autocommit": True})
    client.enqueue_outbox("out", "q", 1)
    assert forward(client, Client(pool)) == (1, 0, 0)
    assert payloads(client) == [1]
