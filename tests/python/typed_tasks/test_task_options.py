"""A job that `Task.enqueue` has not created fails as its task declares."""

import asyncio
import os
from datetime import timedelta

import pytest
from psycopg import Connection
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks, current_job
from pgq_sql.testing import drain
from pgq_sql.worker import DeadLetter
from support.install.upgrade import migrate

HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
EXACT = {"retry_backoff": "fixed", "retry_delay": DAY, "retry_max_delay": DAY}

tasks = Tasks(Client())


@tasks.task(queue="q", delay=HOUR)
def give_up(failure: Failure) -> None: ...


ONCE = {"queue": "q", "max_attempts": 1, "on_failure": give_up}


@tasks.task(**ONCE)
def charge() -> None:
    job = current_job()
    raise OSError(f"attempt {job.attempt} of {job.max_attempts}")


@tasks.task(**ONCE)
async def async_charge() -> None:
    raise OSError


@tasks.task(**ONCE, transactional=True)
def book(conn: Connection) -> None:
    conn.execute("select 1 / 0")


@tasks.task(queue="q", on_failure=give_up)
def refuse() -> None:
    raise DeadLetter("refused")


@tasks.task(queue="q", timeout=timedelta(milliseconds=50), **EXACT)
def hang() -> None:
    current_job().lost.wait(30)


@tasks.task(queue="q", **EXACT)
def crash() -> None:
    os._exit(1)


@tasks.task(queue="q", **EXACT)
def stepped() -> None:
    current_job().step("divide", lambda: 1 / 0, max_attempts=2)


@tasks.task(queue="q", retry_for=DAY, retry_delay=HOUR)
def persist() -> None:
    raise OSError


@tasks.task(queue="q", retry_factor=0.5)
def invalid() -> None:
    raise OSError


@pytest.fixture(autouse=True)
def bound(client, database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)  # for the tasks of a child process
    client.alter_queue("q", retry_delay=HOUR)
    with tasks.bind(client):
        yield


def add(client, task, **options):
    return client.enqueue("q", {}, headers={"task": task.name}, **options).job_id


def follow_ups(conn):
    query = "select headers from pgq_sql.jobs where headers ->> 'task' = 'give_up'"
    return [headers for (headers,) in conn.execute(query)]


def in_threads(_client):
    tasks.worker().run(until_idle=True)


def in_coroutines(_client):
    asyncio.run(tasks.async_worker().run(until_idle=True))


def in_a_child(_client):
    tasks.worker(processes=1).run(until_idle=True)


def in_a_drain(client):
    drain(client, tasks)


@pytest.mark.parametrize("run", [in_threads, in_coroutines, in_a_child, in_a_drain])
def test_a_published_job_runs_once_and_has_its_follow_up(client, conn, caplog, run):
    client.subscribe("paid", "q")
    for task in (charge, async_charge, book, refuse):
        client.publish("paid", {}, headers={"task": task.name, "tenant": "a"})
    run(client)
    assert conn.execute("select attempt from pgq_sql.dead_jobs").fetchall() == [(1,)] * 4
    assert follow_ups(conn) == [{"task": "give_up", "tenant": "a"}] * 4
    assert "will be retried" not in caplog.text


def test_a_drain_in_a_transaction_applies_the_options_after_its_rollback(client, conn):
    with conn.transaction(force_rollback=True):
        for task in (charge, book):
            add(client, task, conn=conn)
        drain(client, tasks, conn=conn)
        assert len(follow_ups(conn)) == 2


def test_a_task_knows_its_last_attempt(client):
    plain, own = add(client, charge), add(client, charge, max_attempts=2)
    in_threads(client)
    assert "attempt 1 of 1" in client.get_job(plain).last_error
    assert "attempt 1 of 2" in client.get_job(own).last_error
    assert client.get_job(own).state == "scheduled"


@pytest.mark.parametrize(
    ("task", "run"), [(hang, in_threads), (crash, in_a_child), (stepped, in_threads)]
)
def test_a_timeout_a_crash_and_a_step_get_the_backoff(client, task, run):
    job_id = add(client, task)
    run(client)
    job = client.get_job(job_id)
    assert job.run_at - job.enqueued_at > DAY / 2


def test_retry_for_outlasts_the_queue_but_not_the_jobs_own_limit(client, caplog):
    client.alter_queue("q", max_attempts=1)
    plain, typed = add(client, persist), persist.enqueue().job_id
    in_threads(client)
    assert client.get_job(plain).max_attempts == client.get_job(typed).max_attempts > 1
    assert "dead-lettered" not in caplog.text
    own = add(client, persist, max_attempts=1)
    in_threads(client)
    assert client.get_job(own).state == "dead"


def test_a_postponed_job_gets_the_options_and_keeps_its_attempt(client):
    job_id = client.enqueue("q", {"unknown": 1}, headers={"task": charge.name}).job_id
    in_threads(client)
    job = client.get_job(job_id)
    assert (job.state, job.max_attempts) == ("scheduled", 1)


def test_a_removed_option_stays_removed(client, conn):
    silent, patient = charge.using(on_failure=None), charge.using(max_attempts=None)
    dying = [silent.enqueue(), *silent.enqueue_many([silent.prepare()])]
    retried = [patient.enqueue(), *charge.enqueue_many([patient.prepare()])]
    client.schedule("nightly", silent.prepare(), every=DAY)
    client.run_schedule("nightly")
    in_threads(client)
    assert [job.status() for job in dying + retried] == ["dead"] * 2 + ["scheduled"] * 2
    assert conn.execute("select count(*) from pgq_sql.dead_jobs").fetchone() == (3,)
    assert follow_ups(conn) == []


@pytest.mark.parametrize("is_producer", [False, True])
def test_on_failure_needs_the_capability_producer(client, conn, role, caplog, is_producer):
    dsn = role()
    for capability in ["worker", "producer"][: 1 + is_producer]:
        conn.execute(
            "select pgq_sql.grant_access(%s, %s)", [conninfo_to_dict(dsn)["user"], capability]
        )
    job_ids = [add(client, charge), add(client, charge), charge.enqueue().job_id]
    with Client(dsn) as limited, tasks.bind(limited):
        tasks.worker(concurrency=1, prefetch=0).run(until_idle=True)
    assert [client.get_job(one).state for one in job_ids] == ["dead"] * 3
    assert len(follow_ups(conn)) == (3 if is_producer else 1)
    assert caplog.text.count("lacks the capability producer") == (0 if is_producer else 1)


def test_invalid_options_are_logged_once_and_the_jobs_are_settled(client, caplog):
    job_ids = [add(client, invalid), add(client, invalid)]
    tasks.worker(concurrency=1, prefetch=0).run(until_idle=True)
    assert [client.get_job(one).state for one in job_ids] == ["scheduled"] * 2
    assert caplog.text.count("retry_factor is out of range") == 1


@pytest.mark.parametrize("release", ["0013"])
def test_jobs_and_schedules_of_release_0013_keep_their_options(old_database, connect):
    conn, header = connect(old_database), """headers => '{"task": "refuse"}'"""
    conn.execute(f"select pgq_sql.create_queue('q'), pgq_sql.enqueue('q', '{{}}', {header})")
    conn.execute(f"select pgq_sql.schedule('old', 'q', every => '1 day', {header})")
    migrate(conn)
    with Client(old_database) as upgraded, tasks.bind(upgraded):
        upgraded.run_schedule("old")
        in_threads(upgraded)
        assert conn.execute("select count(*) from pgq_sql.dead_jobs").fetchone() == (2,)
        assert follow_ups(conn) == []
        add(upgraded, refuse)
        in_threads(upgraded)
        assert len(follow_ups(conn)) == 1
