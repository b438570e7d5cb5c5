"""on_failure enqueues one follow-up job in the transaction in which a job dies."""

import asyncio
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, InvalidArgument, PgqError, QueueNotFound
from pgq_sql.tasks import Failure, Tasks
from pgq_sql.testing import drain, eager

HOOK = {"on_failure": {"queue": "hooks"}}
HOUR, SHORT = timedelta(hours=1), timedelta(milliseconds=1)


@pytest.fixture(autouse=True)
def hooks(client):
    client.create_queue("hooks")


def failures(conn):
    query = "select payload -> 'failure' from pgq_sql.jobs where queue = 'hooks' order by job_id"
    return [row[0] for row in conn.execute(query)]


def fail(client, queue="q"):
    (job,) = client.claim(queue, "w")
    client.dead_letter(job.job_id, job.token, "broken")


def test_the_follow_up_job_describes_the_failure(client, conn):
    job = client.enqueue("q", {"a": None}, headers={"task": "t"}, options=HOOK).job_id
    fail(client)
    assert client.get_job(job).state == "dead"
    assert failures(conn) == [
        {
            "job_id": job,
            "queue": "q",
            "task": "t",
            "arguments": {"a": None},
            "reason": "failed",
            "error": "broken",
        }
    ]


def test_every_cause_of_death_enqueues_one_job(client, conn):
    client.alter_queue("q", max_attempts=1)
    retried = client.enqueue("q", options=HOOK).job_id
    (job,) = client.claim("q", "w")
    client.retry(job.job_id, job.token, error="again")
    crashed = client.enqueue("q", visibility_timeout=SHORT, options=HOOK).job_id
    client.claim("q", "w")
    expired = client.enqueue("q", expires_in=SHORT, options=HOOK).job_id
    parent = client.enqueue("q", delay=HOUR, options=HOOK).job_id
    child = client.enqueue("q", delay=HOUR, parent_id=parent, options=HOOK).job_id
    client.dead_letter_job(parent)
    conn.execute("select pg_sleep(0.01)")
    client.sweep()
    client.sweep()
    assert sorted((one["job_id"], one["reason"]) for one in failures(conn)) == [
        (retried, "max attempts exceeded"),
        (crashed, "max attempts exceeded"),
        (expired, "expired"),
        (parent, "failed"),
        (child, "parent died"),
    ]


def test_other_ends_enqueue_nothing(client, conn):
    client.alter_queue("q", keep_done=timedelta(0))
    client.enqueue("q", retry_delay=timedelta(0), options=HOOK)
    (job,) = client.claim("q", "w")
    client.retry(job.job_id, job.token)
    (job,) = client.claim("q", "w")
    client.ack(job.job_id, job.token)
    client.cancel(client.enqueue("q", options=HOOK).job_id)
    client.enqueue("q", dedup_key="k", options=HOOK)
    client.enqueue("q", dedup_key="k", dedup_mode="replace")
    fail(client)
    assert failures(conn) == []
    conn.execute("update pgq_sql.failure_hook set sweep_at = now()")
    client.sweep()
    assert conn.execute("select count(*) from pgq_sql.failure_hook").fetchone() == (0,)


def test_a_rollback_of_the_death_enqueues_nothing(client, conn):
    job = client.enqueue("q", options=HOOK).job_id
    with conn.transaction(force_rollback=True):
        client.dead_letter_job(job, conn=conn)
        assert len(failures(conn)) == 1
    assert failures(conn) == []


@pytest.mark.parametrize("letters", [False, True])
def test_the_option_survives_a_redrive(client, conn, letters):
    if letters:
        client.create_queue("letters")
        client.alter_queue("q", dead_letter_queue="letters")
    job = client.enqueue("q", options=HOOK).job_id
    fail(client)
    if letters:
        client.redrive_queue("letters")
    else:
        client.redrive([job])
    fail(client)
    assert [one["queue"] for one in failures(conn)] == ["q", "q"]


def test_the_option_survives_an_export(client, conn):
    client.enqueue("q", options=HOOK)
    lines = [row[0] for row in conn.execute("select pgq_sql.export_jobs(array['q'])")]
    client.drop_queue("q", force=True)
    conn.execute("select pgq_sql.import_jobs(%s)", [lines])
    fail(client)
    assert len(failures(conn)) == 1


@pytest.mark.parametrize("policy", ["standard", "short", "singleton", "stately", "exclusive"])
def test_no_policy_absorbs_a_follow_up_job(client, policy):
    client.create_queue("other", policy=policy)
    client.enqueue_many("q", [1, 2], options={"on_failure": {"queue": "other", "priority": 3}})
    fail(client)
    fail(client)
    for expected in (1, 2):
        (job,) = client.claim("other", "w")
        assert job.payload["failure"]["arguments"] == expected
        client.ack(job.job_id, job.token)


def test_a_dropped_queue_causes_a_warning(client, conn):
    job = client.enqueue("q", options=HOOK).job_id
    client.drop_queue("hooks", force=True)
    notices = []
    conn.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    conn.execute("select pgq_sql.dead_letter_job(%s)", [job])
    assert notices == [f'job {job} is dead, but queue "hooks" of its on_failure does not exist']
    assert client.get_job(job).state == "dead"


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("hooks", "must be a JSON object"),
        ({}, "must be a JSON object"),
        ({"queue": "hooks", "headers": []}, "must be a JSON object"),
        ({"queue": "hooks", "options": HOOK}, 'does not accept "on_failure"'),
        ({"queue": "hooks", "dedup_key": "k"}, 'does not accept "dedup_key"'),
        ({"queue": "hooks", "priority": "high"}, "invalid value"),
        ({"queue": "hooks", "priority": 40000}, "out of range"),
        ({"queue": "hooks", "max_attempts": 0}, "at least 1"),
        ({"queue": "hooks", "delay": "-1 s"}, "delay"),
        ({"queue": "hooks", "options": {"keep_done": "soon"}}, "keep_done"),
        ({"queue": "hooks", "headers": {"a": "x" * 9000}}, "8192 bytes"),
    ],
)
def test_an_invalid_option_is_rejected_at_the_enqueue(client, value, message):
    with pytest.raises(PgqError, match=message):
        client.enqueue("q", options={"on_failure": value})


def test_a_missing_queue_is_rejected_at_the_enqueue(client):
    with pytest.raises(QueueNotFound):
        client.enqueue("q", options={"on_failure": {"queue": "missing"}})


@pytest.fixture
def app(client):
    tasks, seen = Tasks(client), []

    @tasks.task(queue="hooks", retry_for=HOUR, priority=2, keep_dead=HOUR, max_run_time=HOUR)
    def mark(failure: Failure) -> None:
        seen.append(failure)

    @tasks.task(queue="q", max_attempts=1, on_failure=mark)
    def export(row: int) -> None:
        raise ValueError("no bucket")

    return tasks, mark, export, seen


def test_every_way_to_enqueue_a_task_keeps_its_hook(client, database, app):
    tasks, _, export, seen = app

    async def from_asyncio():
        async with AsyncClient(database) as other:
            with tasks.bind(other):
                await export.async_enqueue(7)

    first = export.enqueue(1)
    export.enqueue_many([export.prepare(2), export.using(max_attempts=1).prepare(3)])
    parent = export.using(on_dead="run", options={"keep_done": "1 hour"})
    parent.using(children=[export.prepare(4)]).enqueue(5)
    client.schedule("s", export.prepare(6), every=HOUR, options={"keep_done": "1 hour"})
    client.run_schedule("s")
    asyncio.run(from_asyncio())
    export.using(on_failure=None).enqueue(8)
    drain(client, tasks, reraise=False)
    assert sorted(one.arguments["row"] for one in seen) == [1, 2, 3, 4, 5, 6, 7]
    (one,) = [one for one in seen if one.job_id == first.job_id]
    assert (one.queue, one.task, one.reason) == ("q", "export", "max attempts exceeded")
    assert one.error.startswith("ValueError: no bucket")


def test_the_follow_up_job_has_the_options_of_its_task(client, conn, app):
    _, mark, export, _ = app
    export.enqueue(1)
    fail(client)
    mark.enqueue(Failure(1, "q", None, {}, "failed", None))
    follow_up, direct = conn.execute(
        """select priority, max_attempts, retry_max_delay, headers, pgq_sql.get_keep_dead(job_id),
            (select max_run_time from pgq_sql.run_limit l where l.job_id = j.job_id)
        from pgq_sql.jobs j"""
    )
    assert follow_up == direct
    assert follow_up[0] == 2


def test_eager_mode_runs_the_hook(app):
    _, _, export, seen = app
    with eager(reraise=False):
        export.enqueue(1)
    assert [one.arguments for one in seen] == [{"row": 1}]


def test_a_worker_serves_the_queue_of_a_hook(app):
    tasks, mark, export, _ = app
    tasks.task("again", on_failure=mark.using(queue="urgent"))(export.__wrapped__)
    assert "urgent" in tasks.queues


def test_a_worker_creates_the_queue_of_a_scheduled_hook(client, conn, app):
    tasks, _, export, _ = app
    client.drop_queue("hooks")
    tasks.schedule(export.prepare(1), every=HOUR)
    tasks.worker(["q"], create_queues=True).run(until_idle=True)
    client.run_schedule("export")
    fail(client)
    assert [one["arguments"] for one in failures(conn)] == [{"row": 1}]


def test_a_hook_that_cannot_work_is_rejected_at_the_definition(app):
    tasks, mark, export, _ = app
    with pytest.raises(TypeError, match=r"with @tasks\.task\(\), not builtins\.function"):
        tasks.task("a", on_failure=lambda _: None)(export.__wrapped__)
    with pytest.raises(TypeError, match="must have a parameter named failure"):
        export.using(on_failure=export)
    with pytest.raises(InvalidArgument, match="because it has the option on_failure"):
        export.using(on_failure=mark.using(on_failure=mark))
