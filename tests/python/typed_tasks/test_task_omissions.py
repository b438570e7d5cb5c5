"""What a worker does about the options, arguments and queues that an application has omitted."""

import asyncio
import logging
import pickle
import subprocess
import sys
from dataclasses import asdict
from datetime import date, timedelta

import pytest

from pgq_sql import Client, QueueNotFound, Retry
from pgq_sql.tasks import Failure, Tasks


def failing_task(client, **options):
    tasks = Tasks(client)
    hook = tasks.task("hook", queue="q")(lambda failure: failure["job_id"])
    return tasks, tasks.task("charge", queue="q", on_failure=hook, **options)(lambda: 1 / 0)


def lacking(caplog):
    parts = (message.partition("lacks its task's ")[2] for message in caplog.messages)
    return [part.partition(". ")[0] for part in parts if part]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_worker_warns_once_of_jobs_without_the_options_of_their_task(client, caplog, is_async):
    tasks, _ = failing_task(client, max_attempts=1)
    client.enqueue_many("q", [{}] * 3, headers=[{"task": "charge"}] * 3)
    if is_async:
        asyncio.run(tasks.async_worker().run(until_idle=True))
    else:
        tasks.worker().run(until_idle=True)
    assert lacking(caplog) == ["max_attempts=1 (it has 25) and on_failure"]


@pytest.mark.parametrize("settings", [{}, {"dead_letter_queue": "q"}, {"keep_dead": timedelta(0)}])
def test_a_death_without_the_follow_up_job_is_reported(client, caplog, settings):
    client.create_queue("once", max_attempts=1, **settings)
    tasks, charge = failing_task(client, retry_factor=3)
    charge.using(queue="once").enqueue()
    assert tasks.worker(["once"]).run(until_idle=True).dead == 1
    assert lacking(caplog) == []
    client.enqueue("once", headers={"task": "charge"})
    tasks.worker(["once"]).run(until_idle=True)
    assert lacking(caplog) == ["on_failure, and may lack retry_factor"]


@pytest.mark.parametrize("options", [{"max_attempts": 3}, {"retry_for": timedelta(hours=1)}])
def test_the_attempts_that_a_call_has_chosen_are_not_reported(client, caplog, options):
    tasks, charge = failing_task(client, **options)
    charge.using(max_attempts=1).enqueue()
    assert tasks.worker().run(until_idle=True).dead == 1
    assert lacking(caplog) == []


def test_a_death_before_the_end_of_retry_for_is_reported(client, caplog):
    client.alter_queue("q", max_attempts=1)
    client.enqueue("q", headers={"task": "charge"})
    failing_task(client, retry_for=timedelta(hours=1))[0].worker().run(until_idle=True)
    assert lacking(caplog) == ["retry_for and on_failure"]


def impatient_task(client):
    """Return tasks with one that has `retry_for`, and whose handler chooses to retry at once."""
    tasks = Tasks(client)

    @tasks.task("call", queue="q", retry_for=timedelta(minutes=1))
    def call():
        raise Retry(timedelta(0))

    return tasks, call


@pytest.mark.parametrize("capability", ["producer", "observer"])
def test_a_job_with_retry_for_may_end_early(client, as_role, caplog, capability):
    info = as_role("worker", capability).info
    impatient_task(client)[1].enqueue()
    with Client(f"{info.dsn} password='{info.password}'") as limited:
        assert impatient_task(limited)[0].worker().run(until_idle=True).dead == 1
    assert lacking(caplog) == []


@pytest.mark.parametrize("shared", ["max_attempts", "retry_for"])
def test_a_job_with_retry_for_may_resemble_its_queue(client, caplog, shared):
    tasks, call = impatient_task(client)
    attempts = client.get_job(call.enqueue().job_id).max_attempts
    if shared == "max_attempts":
        client.alter_queue("q", max_attempts=attempts, retry_delay=timedelta(0))
    else:
        client.alter_queue("q", retry_for=timedelta(minutes=1))
    assert tasks.worker().run(until_idle=True).dead == 1
    assert lacking(caplog) == []


@pytest.mark.parametrize(
    ("capability", "reported"), [("producer", []), ("observer", ["retry_for"])]
)
def test_a_missing_retry_for_is_reported_if_the_role_can_read_the_settings(
    client, as_role, caplog, capability, reported
):
    client.alter_queue("q", max_attempts=5)
    client.enqueue("q", headers={"task": "call"})
    info = as_role("worker", capability).info
    with Client(f"{info.dsn} password='{info.password}'") as limited:
        assert impatient_task(limited)[0].worker().run(until_idle=True).dead == 1
    assert lacking(caplog) == reported
    # Otherwise, the worker reports the early end with both of its possible causes.
    assert caplog.text.count("all its attempts within its task's retry_for") == (not reported)


def test_the_early_end_of_a_dead_letter_is_reported(client, caplog):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue("q", headers={"task": "call"})
    assert impatient_task(client)[0].worker().run(until_idle=True).dead == 1
    assert lacking(caplog) == []
    assert caplog.text.count("all its attempts within its task's retry_for") == 1


def test_a_role_that_cannot_read_options_compares_the_attempts(client, as_role, caplog):
    client.enqueue("q", headers={"task": "charge"})
    info = as_role("worker", "producer").info
    with Client(f"{info.dsn} password='{info.password}'") as limited:
        failing_task(limited, max_attempts=1)[0].worker().run(until_idle=True)
    assert lacking(caplog) == ["max_attempts=1 (it has 25), and may lack on_failure"]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("annotated", [True, False])
def test_a_follow_up_task_finds_default_arguments(client, annotated):
    tasks, failures = Tasks(client), []

    def typed(failure: Failure):
        failures.append(failure)

    def untyped(failure):
        failures.append(failure)

    hook = tasks.task(queue="q")(typed if annotated else untyped)

    @tasks.task(queue="q", max_attempts=1, on_failure=hook)
    def export(user: int = 0, day: date = date(2020, 1, 2), note=None, write=print):
        raise OSError

    @tasks.task(queue="q")
    def record(untyped, typed: dict): ...

    export.enqueue(7)
    tasks.worker().run(until_idle=True)
    (failure,) = failures
    found = failure.arguments if annotated else failure["arguments"]
    assert (found["user"], found["day"], found["note"]) == (7, "2020-01-02", None)
    for name in ("write", "unknown"):
        with pytest.raises(KeyError):
            found[name]
    # In every other use, the arguments are the stored payload.
    assert found == pickle.loads(pickle.dumps(found)) == {"user": 7}
    assert (asdict(failure) if annotated else failure)["arguments"] == {"user": 7}
    assert record.prepare(found, found).payload == {"untyped": found, "typed": found}
    assert hook.prepare(failure).payload["failure"]["arguments"] == {"user": 7}


@pytest.mark.parametrize(
    ("queues", "levels"), [(None, ["WARNING"]), (["q"], ["INFO"]), (["q", "back*"], [])]
)
def test_a_worker_names_the_declared_queues_that_it_leaves_out(client, caplog, queues, levels):
    tasks, charge = failing_task(client)
    with pytest.raises(QueueNotFound) as raised:
        charge.using(queue="backfill").enqueue()
    assert "a worker's --queue" in raised.value.hint
    tasks.queue("q")
    tasks.queue("letters")
    tasks.queue("backfill", dead_letter_queue="letters")
    tasks.create_queues()
    caplog.set_level(logging.INFO, "pgq_sql")
    tasks.worker(queues).run(until_idle=True)
    records = [one for one in caplog.records if "does not serve" in one.getMessage()]
    assert [one.levelname for one in records] == levels
    assert all("queues: backfill. " in one.getMessage() for one in records)


APPLICATION = """
from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks

tasks = Tasks(Client({database!r}))

@tasks.task(queue="q")
def hook(failure: Failure):
    print("kind:", failure.arguments["kind"], flush=True)

@tasks.task(queue="q", max_attempts=1, on_failure=hook)
def charge(kind: str = "card"):
    raise OSError

if __name__ == "__main__":
    charge.enqueue()
    tasks.worker(processes=2).run(until_idle=True)
"""


def test_child_processes_warn_once_and_find_defaults(client, database, tmp_path):
    client.enqueue_many("q", [{}] * 4, headers=[{"task": "charge"}] * 4)
    (script := tmp_path / "application.py").write_text(APPLICATION.format(database=database))
    done = subprocess.run([sys.executable, script], capture_output=True, text=True, check=True)
    assert done.stdout == "kind: card\n"
    assert done.stderr.count("lacks its task's") == 1
