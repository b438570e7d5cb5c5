"""Which definition of a schedule fires while real workers start, stop and are killed."""

import asyncio
import logging
import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, AsyncWorker, InvalidState, Schedule, Worker
from pgq_sql.tasks import Tasks
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, SECOND, WAIT_TIMEOUT, messages, running

KILLED = """
from datetime import timedelta
from pgq_sql import Client
from pgq_sql.tasks import Tasks

tasks, second = Tasks(Client()), timedelta(seconds=1)

@tasks.task(queue="q", name="clean")
def clean(days: int) -> None: ...

for name in ("clean", "added"):
    tasks.schedule(clean.prepare(days=3), name=name, every=second)
tasks.worker(report_interval=second).run()
"""


@pytest.fixture
def calls():
    """The argument of each run of the task."""
    return []


@pytest.fixture
def release(client, calls):
    """Returns a worker whose schedules call a task with `days` every second."""

    def worker(days, names=("clean",), application=None, queue="q"):
        tasks = Tasks(client, application=application)

        @tasks.task(queue=queue, name="clean")
        def clean(days: int) -> None:
            calls.append(days)

        for name in names:
            tasks.schedule(clean.prepare(days=days), name=name, every=SECOND)
        return tasks.worker(report_interval=SECOND)

    return worker


@pytest.fixture
def live(conn):
    """Runs a worker, and waits until it has declared its schedules."""

    def reports():
        return conn.execute("select count(*) from pgq_sql.schedule_report").fetchone()[0]

    @contextmanager
    def run(worker):
        before = reports()
        with running(worker):
            wait_until(lambda: reports() > before, WAIT_TIMEOUT)
            yield

    return run


@pytest.fixture
def fires(client, calls):
    """Waits until exactly these schedules are awake with an argument, and one has run with it."""

    def wait(days, names=("clean",)):
        wait_until(lambda: awake(client) == dict.fromkeys(names, days), PROGRAM_TIMEOUT)
        calls.clear()
        wait_until(lambda: days in calls, WAIT_TIMEOUT)
        assert awake(client) == dict.fromkeys(names, days)

    return wait


def awake(client):
    found = client.list_schedules()
    return {one.name: one.payload["days"] for one in found if one.dormant_since is None}


def conflicts(client):
    return [one.subject for one in client.doctor() if one.finding == "conflicting schedule"]


@pytest.mark.parametrize("application", [None, "shop"])
def test_a_rollout_applies_although_an_old_worker_restarts(
    client, release, live, fires, application
):
    old, new = ("clean", "removed"), ("clean", "added")
    both = {"clean": 3, "added": 3, "removed": 30}
    with ExitStack() as new_workers:
        with live(release(30, old, application)):
            new_workers.enter_context(live(release(3, new, application)))
            # The first report skips a schedule whose tick is firing at that moment.
            wait_until(lambda: awake(client) == both, WAIT_TIMEOUT)
        with live(release(30, old, application)):
            assert awake(client) == both
            assert conflicts(client) == []
        fires(3, new)


def test_a_rollout_applies_after_a_tick_that_is_firing(client, conn, release, live, fires):
    with live(release(30)), ExitStack() as new_workers:
        with conn.transaction():
            conn.execute("select from pgq_sql.schedule for update")
            new_workers.enter_context(live(release(3)))
            assert awake(client) == {"clean": 30}
        fires(3)


def test_a_rollback_applies_when_the_last_new_worker_has_gone(client, release, live, fires):
    with live(release(30)):
        fires(30)
    with ExitStack() as old_workers:
        with live(release(3, ("clean", "added"))):
            with live(release(3, ("clean", "added"))):
                old_workers.enter_context(live(release(30)))
            fires(3, ("clean", "added"))
        fires(30)
        assert [one.name for one in client.list_schedules()] == ["added", "clean"]


def test_the_schedules_of_a_killed_worker_stop(client, database, release, live, fires):
    with live(release(30)):
        command, env = [sys.executable, "-c", KILLED], os.environ | {"PGQ_DSN": database}
        with subprocess.Popen(command, env=env) as process:
            try:
                wait_until(lambda: awake(client) == {"clean": 3, "added": 3}, PROGRAM_TIMEOUT)
            finally:
                process.kill()
        fires(30)


def test_a_second_named_service_is_refused(client, release, live, fires):
    with live(release(30, application="shop")):
        second = release(3, ("added", "clean"), "crm", "r")
        with pytest.raises(InvalidState, match='"clean" belongs to application "shop"'):
            second.run(until_idle=True)
        fires(30)


def test_the_first_service_returns_after_it_was_scaled_to_zero(client, release, live, fires):
    release(30, application="shop").run(until_idle=True)
    with live(release(3, application="crm", queue="r")):
        fires(3)
        assert conflicts(client) == ['schedule "clean"']
        with live(release(30, application="shop")):
            fires(30)
            assert conflicts(client) == ['schedule "clean"']


@pytest.mark.parametrize(("first", "second"), [(None, None), ("shop", None), (None, "crm")])
def test_without_both_names_a_second_service_starts_and_waits(
    client, release, live, fires, caplog, first, second
):
    with ExitStack() as later:
        with live(release(30, application=first)):
            later.enter_context(live(release(3, application=second, queue="r")))
            fires(30)
            (error,) = messages(caplog.records, logging.ERROR)
            assert error.startswith("schedule clean: a worker with other queues")
            assert conflicts(client) == ['schedule "clean"']
        fires(3)


@pytest.mark.parametrize("kind", ["async", "processes"])
def test_other_kinds_of_worker_are_rolled_out_and_back(client, database, live, kind):
    def schedules(days):
        return [Schedule("clean", "q", cron="0 0 29 2 *", payload={"days": days})]

    async def handle(job):
        pass

    async def run_async():
        async with AsyncClient(database) as own:
            worker = AsyncWorker(own, {"q": handle}, schedules=schedules(3))
            task = asyncio.create_task(worker.run())
            try:
                await asyncio.to_thread(wait_for, 3)
            finally:
                worker.stop()
                await task

    def wait_for(days):
        wait_until(lambda: awake(client) == {"clean": days}, PROGRAM_TIMEOUT)

    often = timedelta(seconds=0.1)
    with live(Worker(client, {"q": print}, schedules=schedules(30), report_interval=often)):
        if kind == "async":
            asyncio.run(run_async())
        else:
            with running(Worker(client, {"q": print}, schedules=schedules(3), processes=1)):
                wait_for(3)
        wait_for(30)
