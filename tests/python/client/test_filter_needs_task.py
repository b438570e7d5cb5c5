"""The filter key `needs_task`, which is the manual's check before a task is removed."""

import json
from datetime import timedelta

import pytest

from pgq_sql import InvalidArgument
from pgq_sql.tasks import Failure, Tasks
from support.commands.cli import pgq

HOOK = {"on_failure": {"queue": "q", "headers": {"task": "old"}}}
USES = [{"headers": {"task": "old"}}, {"headers": {"task": "other"}, "options": HOOK}]


def needing(client, task="old"):
    return [job.job_id for job in client.find_jobs({"needs_task": task})]


def test_a_failure_task_is_needed_until_its_jobs_have_ended(client, database):
    tasks = Tasks(client)

    @tasks.task("old", queue="q")
    def give_up(failure: Failure) -> None: ...

    @tasks.task(queue="q", on_failure=give_up, max_attempts=1)
    def deliver(fails: bool) -> None:
        if fails:
            raise ConnectionError

    good, bad = deliver.enqueue(False).job_id, deliver.enqueue(True).job_id
    deliver.using(on_failure=None).enqueue(True)
    listed = json.loads(pgq(database, "jobs", "--needs-task", "old", "--json").out)
    assert [job["job_id"] for job in listed] == [good, bad]
    assert client.count_matching({"task": "old"}) == 0

    tasks.worker().run(until_idle=True)
    assert needing(client) == [bad]  # it can die again after a redrive
    client.change_jobs("discard", {"needs_task": "old"})
    assert needing(client) == []


@pytest.mark.parametrize("use", USES)
def test_a_job_that_a_redrive_restores_is_listed(client, use):
    first = client.enqueue("q").job_id
    waiting = client.enqueue("q", depends_on=[first], **use).job_id
    client.cancel(client.enqueue("q", keep_done=timedelta(days=1), **use).job_id)
    (job,) = client.claim("q", "w")
    client.dead_letter(job.job_id, job.token)
    assert client.claim("q", "w") == []  # cancels the dependent job
    assert client.get_job(waiting).state == "cancelled"
    assert needing(client) == [waiting]


@pytest.mark.parametrize("use", USES)
def test_dead_letters_and_jobs_in_an_outbox_are_listed(client, use):
    client.create_queue("letters")
    client.create_queue("outbox")
    client.create_queue("origin", dead_letter_queue="letters")
    client.enqueue("origin", **use)
    (job,) = client.claim("origin", "w")
    client.dead_letter(job.job_id, job.token)
    client.enqueue_outbox("outbox", "remote", **use)
    client.enqueue("origin", use)  # an ordinary payload names no task
    found = client.find_jobs({"needs_task": "old"})
    assert sorted(job.queue for job in found if job.queue != "q") == ["letters", "outbox"]
    assert needing(client, "unknown") == []


def test_an_empty_name_is_rejected(client):
    with pytest.raises(InvalidArgument, match="needs_task must not be empty"):
        needing(client, "")
