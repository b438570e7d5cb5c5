"""A handler pauses its job's group, and workers obey the pauses and rates of groups."""

import asyncio
import logging
import threading
from datetime import UTC, datetime, timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import (
    UNLIMITED,
    AsyncClient,
    AsyncWorker,
    BatchConsumer,
    Client,
    PauseGroup,
    Report,
    Worker,
)
from pgq_sql.tasks import Tasks
from pgq_sql.worker._core._exchange import Exchange
from support.postgres.servers import ROOT, wait_until
from support.worker.proxied_worker import Work, both, running_worker
from support.worker.workers import (
    SECOND,
    WAIT_TIMEOUT,
    Record,
    force_prefetch,
    messages,
    running,
    states,
    unreachable,
)

HOUR = timedelta(hours=1)


def enqueue(client, names):
    """Enqueue jobs such as "a1", whose group is the letter. "-" stands for no group."""
    for name in names.split():
        client.enqueue("q", name, group_key=None if name[0] == "-" else name[0])


def paused(client):
    return [one.group_key for one in client.group_settings("q") if one.paused]


def run(client, handler, **options):
    return Worker(client, {"q": handler}, **options).run(until_idle=True)


def remaining(client):
    """Resume all groups, and return the payload and the attempt of each job that then runs."""
    for key in paused(client):
        client.resume_group("q", key)
    run(client, record := Record(), concurrency=1)
    return [(job.payload, job.attempt) for job in record.jobs]


def throttle_a1(job):
    if job.payload == "a1":
        raise PauseGroup(HOUR)


def throttle(_):
    raise PauseGroup(HOUR)


@both
@pytest.mark.parametrize("group_limit", [1, 2, UNLIMITED])
def test_group_waits_in_order_and_others_continue(client, database, kind, group_limit, monkeypatch):
    force_prefetch(monkeypatch, 10)
    client.alter_queue("q", group_limit=group_limit)
    enqueue(client, "a1 a2 b1 a3 b2 -1")
    with running_worker(kind, database, work := Work(act=throttle_a1), concurrency=1) as worker:
        worker.wait(acked=3)
    assert sorted(job.payload for job in work.jobs) == ["-1", "a1", "b1", "b2"]
    assert remaining(client) == [("a1", 1), ("a2", 1), ("a3", 1)]


@both
def test_a_pause_does_not_wait_for_the_change_of_another_group(client, database, connect, kind):
    enqueue(client, "a1 a2 b1 b2 -1")
    admin = connect(autocommit=False)
    admin.execute("select pgq_sql.set_group_limits('q', 'c', group_limit => 5)")
    with running_worker(kind, database, Work(act=throttle_a1), concurrency=1) as worker:
        worker.wait(acked=3)
        wait_until(lambda: paused(client) == ["a"])
        admin.commit()
    assert remaining(client) == [("a1", 1), ("a2", 1)]


def test_claim_in_flight_does_not_start_jobs_of_the_group(client, monkeypatch):
    client.alter_queue("q", group_limit=2)
    enqueue(client, "a1")
    claimed, record, send = threading.Event(), Record(), Exchange._send

    def handle(job):
        record(job)
        enqueue(client, "a2")
        assert claimed.wait(WAIT_TIMEOUT)
        raise PauseGroup(HOUR)

    def slow_response(self, settlements, lock_timeout, reply, session):
        send(self, settlements, lock_timeout, reply, session)
        if any(job.payload == "a2" for poll in reply.polls for job in poll.jobs):
            claimed.set()
            wait_until(lambda: worker._dispatcher._calls.settlements, WAIT_TIMEOUT)

    monkeypatch.setattr(Exchange, "_send", slow_response)
    with running(worker := Worker(client, {"q": handle}, concurrency=2)):
        wait_until(lambda: worker.report.released == 2, WAIT_TIMEOUT)
    assert record.payloads == ["a1"]


def test_job_is_not_released_before_the_pause_is_stored(client, conn, monkeypatch):
    enqueue(client, "a1 a2")
    seen, pause = [], Exchange._pause_groups

    def failing_once(self, *arguments):
        seen.append(states(conn)[0])
        (pause if len(seen) > 1 else unreachable)(self, *arguments)

    monkeypatch.setattr(Exchange, "_pause_groups", failing_once)
    assert run(client, throttle) == Report(claimed=1, released=1)
    assert (seen, paused(client)) == ([("running", 1)] * 2, ["a"])


def test_until_with_only_the_worker_capability(client, role, caplog):
    caplog.set_level(logging.INFO, "pgq_sql.worker")
    until = datetime.now(UTC) + HOUR
    client.grant_access(conninfo_to_dict(dsn := role())["user"], "worker")
    client.enqueue("q", group_key="a", max_attempts=1)

    def handle(job):
        with job.transaction() as own:
            own.execute("select 1")
            raise PauseGroup(until=until)

    with Client(dsn) as restricted:
        assert run(restricted, handle) == Report(claimed=1, released=1)
    assert client.group_settings()[0].paused_until == until
    assert any(f"group 'a' paused until {until}" in one for one in caplog.messages)
    assert remaining(client) == [({}, 1)]


def test_pause_after_a_committed_ack(client, caplog):
    enqueue(client, "a1")

    def handle(job):
        with job.transaction():
            pass
        raise PauseGroup(HOUR)

    assert run(client, handle) == Report(claimed=1, acked=1)
    assert (paused(client), messages(caplog.records, logging.ERROR)) == (["a"], [])


def test_raised_for_a_batch_pauses_its_groups_and_snoozes_other_jobs(client, conn):
    enqueue(client, "-1 a1 b1")
    assert run(client, BatchConsumer(throttle)) == Report(claimed=3, released=3)
    assert paused(client) == ["a", "b"]
    assert remaining(client) == [("a1", 1), ("b1", 1)]
    assert states(conn) == [("scheduled", 0)]


def test_waiting_batch_starts_without_the_jobs_of_the_group(client, monkeypatch):
    force_prefetch(monkeypatch, 5)
    client.alter_queue("q", group_limit=5)
    enqueue(client, "a1 b1 a2 b2")
    batches = []

    def handle(batch):
        batches.append([job.payload for job in batch])
        return [PauseGroup(HOUR) if job.group_key == "a" else None for job in batch]

    report = run(client, BatchConsumer(handle, size=2), concurrency=1)
    assert (batches, report) == ([["a1", "b1"], ["b2"]], Report(claimed=4, acked=2, released=2))


def pause_for_an_hour(_):
    raise PauseGroup(HOUR)


def test_child_process(client, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    enqueue(client, "a1 a2")
    assert run(client, pause_for_an_hour, processes=1) == Report(claimed=1, released=1)
    assert paused(client) == ["a"]


@pytest.mark.parametrize("is_async", [False, True])
def test_typed_task(client, database, is_async):
    tasks = Tasks(client)

    @tasks.task(queue="q", name="call", dead_letter_on=(Exception,))
    def call() -> None:
        raise PauseGroup(HOUR)

    async def run_async():
        async with AsyncClient(database) as own:
            return await AsyncWorker(own, tasks._handlers(True)).run(until_idle=True)

    call.using(group_key="a").enqueue()
    report = asyncio.run(run_async()) if is_async else tasks.worker().run(until_idle=True)
    assert (report, paused(client)) == (Report(claimed=1, released=1), ["a"])


@pytest.mark.parametrize(
    ("arguments", "error", "text"),
    [
        ({}, TypeError, "exactly one of duration and until"),
        ({"duration": HOUR, "until": datetime.now(UTC)}, TypeError, "exactly one"),
        ({"duration": 30}, TypeError, "duration must be timedelta, not int"),
        ({"duration": -HOUR}, ValueError, "duration must be from 0 to 285 years"),
        ({"until": "soon"}, TypeError, "until must be datetime, not str"),
        ({"until": datetime.fromisoformat("2030-01-01")}, ValueError, "must have a time zone"),
        ({"until": datetime.max.replace(tzinfo=UTC)}, ValueError, "within 285 years"),
    ],
)
def test_invalid_time(arguments, error, text):
    with pytest.raises(error, match=text):
        PauseGroup(**arguments)


def test_time_in_the_past_releases_the_job(client):
    enqueue(client, "a1 -1")
    seen = set()

    def handle(job):
        if job.payload not in seen:
            seen.add(job.payload)
            raise PauseGroup(until=datetime.now(UTC) - HOUR)

    assert run(client, handle, concurrency=1) == Report(claimed=4, acked=2, released=2)


class TestIdleWorker:
    @pytest.fixture
    def trips(self, monkeypatch):
        """The round trips of the test's workers."""
        found, send = [], Exchange._send

        def counted(self, *arguments):
            send(self, *arguments)
            found.append(arguments)

        monkeypatch.setattr(Exchange, "_send", counted)
        return found

    @staticmethod
    def worker(client, handler):
        return Worker(client, {"q": handler}, poll_interval=1000 * SECOND)

    @pytest.mark.parametrize("group_limit", [1, UNLIMITED])
    def test_wakes_when_the_rate_allows(self, client, trips, group_limit):
        interval = SECOND / 4
        client.alter_queue(
            "q", group_limit=group_limit, group_rate_limit=2, group_rate_interval=interval
        )
        enqueue(client, "a1 a2 a3 a4 a5 a6")
        with running(self.worker(client, record := Record())):
            record.wait(6)
        starts = sorted(job.observed_at for job in record.jobs)
        assert all(starts[i + 2] - starts[i] >= interval for i in range(4))
        assert len(trips) < 60

    @pytest.mark.usefixtures("no_polling")
    def test_wakes_at_the_end_of_a_pause(self, client, trips):
        enqueue(client, "a1 a2")
        client.pause_group("q", "a", duration=SECOND / 2)
        with running(self.worker(client, record := Record())):
            record.wait(2)
        assert len(trips) < 20

    @pytest.mark.usefixtures("no_polling")
    def test_wakes_when_the_group_is_resumed(self, client, trips):
        enqueue(client, "a1 a2")
        client.pause_group("q", "a")
        with running(self.worker(client, record := Record())):
            wait_until(lambda: trips, WAIT_TIMEOUT)
            assert record.jobs == []
            client.resume_group("q", "a")
            record.wait(2)
        assert len(trips) < 20
