"""Workers report their counts for each task."""

import json
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import BatchConsumer, Client, Worker
from pgq_sql.tasks import Tasks
from pgq_sql.worker._core._session import OwnSession
from support.commands.cli import pgq, pgq_json
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, running, set_timings

QUEUE_OPTIONS = {"max_attempts": 2}


@pytest.fixture(autouse=True)
def only_the_final_report(monkeypatch):
    set_timings(monkeypatch, first_report=WAIT_TIMEOUT, final_report_timeout=WAIT_TIMEOUT)


def enqueue(client, *names):
    for name in names:
        client.enqueue("q", headers={"task": name})


def completed(client):
    return {row.task: row.completed for row in client.task_stats()}


def test_typed_tasks(client, database):
    tasks = Tasks(client)

    @tasks.task(queue="q", name="divide")
    def divide(by: int) -> None:
        assert 1 / by

    for by in (0, 1, 2):
        divide.enqueue(by)
    tasks.worker().run(until_idle=True)
    (row,) = client.task_stats()
    assert (row.queue, row.task, row.completed, row.failed, row.dead) == ("q", "divide", 2, 2, 1)
    assert timedelta(0) < row.avg_run <= row.max_run
    assert [one["task"] for one in pgq_json(database, "tasks", "q")] == ["divide"]
    line = pgq(database, "tasks", "--period", "5m").out.splitlines()[-1]
    assert line.split()[:8] == ["q", "divide", "0", "0", "0", "1", "2", "2"]


@pytest.mark.parametrize("processes", [None, pytest.param(1, marks=pytest.mark.lab)])
def test_names_from_any_producer(client, processes):
    enqueue(client, "a", "a", "é\x1b", 7, ["a"], "x" * 201)
    client.enqueue("q")
    Worker(client, {"q": repr}, processes=processes).run(until_idle=True)
    assert completed(client) == {"a": 2, "é\x1b": 1, None: 4}


def test_handler_that_changes_the_headers(client):
    enqueue(client, "a")
    Worker(client, {"q": lambda job: job.headers.clear()}).run(until_idle=True)
    assert completed(client) == {"a": 1}


def test_batch_is_one_run_of_each_task_and_of_the_queue(client, conn):
    enqueue(client, "a", "a", "b")
    Worker(client, {"q": BatchConsumer(lambda _: None, size=3)}).run(until_idle=True)
    assert completed(client) == {"a": 2, "b": 1}
    (series,) = client.queue_series("q", step=timedelta(hours=1))
    assert series.completed == 3
    assert {row.max_run for row in client.task_stats()} == {series.max_run}
    assert conn.execute("select sum(runs) from pgq_sql.queue_minute").fetchone() == (1,)


def test_report_has_a_bounded_number_of_names(client, conn, monkeypatch):
    call, sent = OwnSession.call, []

    def record(self, function, *rest, **arguments):
        if function == "report_worker":
            sent.append(json.loads(arguments["options"])["task_counts"]["q"])
        return call(self, function, *rest, **arguments)

    monkeypatch.setattr(OwnSession, "call", record)
    conn.execute("""select pgq_sql.enqueue('q', headers => jsonb_build_object('task', 't' || g))
        from generate_series(1, 210) g""")
    Worker(client, {"q": repr}).run(until_idle=True)
    assert [len(tasks) for tasks in sent] == [201]
    assert completed(client)[None] == 10


def test_name_that_cannot_be_stored_does_not_block_reports(client, database, monkeypatch):
    set_timings(monkeypatch, first_report=0)
    enqueue(client, "NUL")
    with Client(database, loads=lambda text: json.loads(text.replace("NUL", r"\u0000"))) as odd:
        worker = Worker(odd, {"q": repr}, report_interval=timedelta(milliseconds=20))
        with running(worker):
            wait_until(lambda: completed(client) == {None: 1})


def test_schedules_name_their_task(client, database):
    client.schedule("nightly", "q", every=timedelta(days=1), headers={"task": "reports.build"})
    assert "reports.build" in pgq(database, "schedules").out


def test_worker_capability_suffices(client, role):
    dsn = role()
    client.grant_access(conninfo_to_dict(dsn)["user"], "worker")
    enqueue(client, "a")
    with Client(dsn) as limited:
        Worker(limited, {"q": repr}).run(until_idle=True)
    assert completed(client) == {"a": 1}
