"""A pattern does not match the dead-letter queue of another queue that it matches."""

from datetime import timedelta

import pytest

from pgq_sql import Worker
from pgq_sql.testing import drain
from support.postgres.servers import wait_until
from support.worker.workers import Record, running

RUNS = {
    "drain": drain,
    "threads": lambda *given: Worker(*given).run(until_idle=True),
    "processes": lambda *given: Worker(*given, processes=1).run(until_idle=True),
}


@pytest.fixture(autouse=True)
def queues(client):
    client.create_queue("t.dead")
    client.create_queue("t.a", dead_letter_queue="t.dead", max_attempts=1)


@pytest.mark.parametrize(
    ("names", "served"),
    [
        (["t.*"], ["t.a"]),
        (["t.*", "t.dead"], ["t.a", "t.dead"]),
        (["*.dead"], ["t.dead"]),
    ],
)
def test_polls_and_reports_agree(client, conn, names, served):
    conn.execute("select pgq_sql.report_worker('w', %s)", [names])
    assert [one.queue for one in client.poll_queues(names)] == served
    assert [name for name in ("t.a", "t.dead") if client.list_workers(name)] == served


def test_a_former_dead_letter_queue_matches(client):
    client.alter_queue("t.a", reset=["dead_letter_queue"])
    assert [one.queue for one in client.poll_queues(["t.*"])] == ["t.a", "t.dead"]


@pytest.mark.parametrize("run", RUNS.values(), ids=RUNS)
def test_another_pattern_gets_the_letters(client, run):
    client.enqueue("t.a")
    # `int` fails for a job, and `id` succeeds.
    assert run(client, {"t.*": int}).dead == 1
    assert run(client, {"t.*": id}).acked == 0
    assert run(client, {"t.*": int, "*.dead": id}).acked == 1


def test_a_running_worker_leaves_a_new_dead_letter_queue(client):
    client.create_queue("t.later")
    record = Record()
    worker = Worker(client, {"t.*": record}, poll_interval=timedelta(seconds=0.02))
    with running(worker):
        client.enqueue("t.later", 1)
        record.wait(1)
        client.create_queue("t.b", dead_letter_queue="t.later")
        client.enqueue("t.b", 2)
        wait_until(lambda: worker.report.acked == 2)
        client.enqueue("t.later", 3)
        for count in (3, 4):
            client.enqueue("t.b", 2)
            wait_until(lambda count=count: worker.report.acked >= count)
    assert record.payloads == [1, 2, 2, 2]


@pytest.mark.fresh
def test_a_pattern_finds_its_queues_although_another_claim_fails(client, conn):
    client.create_queue("named")
    client.enqueue("named", "rejected")
    client.enqueue("t.a")
    conn.execute(
        "alter table pgq_sql.job add check (lease_until is null or payload <> '\"rejected\"')"
    )
    assert Worker(client, {"named": id, "t.*": id}).run(until_idle=True).acked == 1
