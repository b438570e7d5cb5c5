"""An open transaction that has touched a running job delays only that job."""

import time
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count

import psycopg
import pytest

from pgq_sql import BatchConsumer, Client, Retry
from support.postgres.servers import wait_until
from support.worker.handlers import (
    HOUR,
    SECOND,
    WAIT_TIMEOUT,
    connect,
    in_runners,
    note,
    notes,
    outcomes,
    until,
    wait_for_note,
)

QUEUE_OPTIONS = {"max_attempts": 3}
PROMPTLY = 10.0
"""Seconds. A worker that waits until its call times out, after 15 seconds, is too late."""

TOUCHES = {
    "signal": lambda client, job, conn: client.signal(job.job_id, "approved", conn=conn),
    "cancel": lambda client, job, conn: client.cancel(job.job_id, conn=conn),
    "child": lambda client, job, conn: client.enqueue("idle", parent_id=job.job_id, conn=conn),
    "dependent": lambda client, job, conn: client.enqueue(
        "idle", depends_on=[job.job_id], conn=conn
    ),
    "parent": lambda _, job, conn: conn.execute(
        "select from pgq_sql.job where id = %s for update", [job.parent_id]
    ),
    "pause_group": lambda client, job, conn: client.pause_group("q", job.group_key, conn=conn),
}
LIMITS = {
    "groups": {},
    "max_running": {"max_running": 10},
    "rate_limit": {"rate_limit": 1000, "rate_interval": SECOND},
}


async def until_noted_or_lost(job, text):
    with connect() as conn:
        await until(lambda: job.lost or text in notes(conn, job.job_id))


async def handle(job):
    note(job.job_id, "started")
    if job.payload == "quick":
        return
    if job.payload == "reports":
        with connect() as conn:
            steps = count()
            await until(
                lambda: not job.set_progress(next(steps)) or "go" in notes(conn, job.job_id)
            )
        return
    await until_noted_or_lost(job, "go")
    if job.payload == "progress":
        job.set_progress("while locked")
    note(job.job_id, "lost" if job.lost else "continued")
    if job.payload == "progress":
        await until_noted_or_lost(job, "finish")
    if job.payload == "retry":
        raise Retry(HOUR, "later")


@dataclass
class Scene:
    """The test's side of a worker that runs `handle` for the queues q and r."""

    client: Client
    conn: psycopg.Connection
    grouped: bool = False

    def enqueue(self, queue, payload, **options):
        group = f"group {len(self.client.list_jobs())}" if self.grouped else None
        return self.client.enqueue(queue, payload, group_key=group, **options).job_id

    def wait_for(self, job_id, what, predicate):
        message = f"{what} of job {job_id}"
        wait_until(lambda: predicate(self.client.get_job(job_id)), PROMPTLY, message=message)

    def wait_until_done(self, job_id):
        self.wait_for(job_id, "the ack", lambda job: job.state == "done")

    def run_new_jobs(self):
        """The second round starts after the worker has tried to settle the locked job."""
        for _ in range(2):
            for job_id in [self.enqueue(queue, "quick") for queue in ("q", "r")]:
                self.wait_until_done(job_id)

    @contextmanager
    def locked(self, job_id, touch):
        with connect() as holder, holder.transaction():
            TOUCHES[touch](self.client, self.client.get_job(job_id), holder)
            yield


@pytest.fixture
def scene(client, conn):
    client.create_queue("r", keep_done=HOUR)
    client.create_queue("idle")
    return Scene(client, conn)


def check_that_only_the_locked_job_waits(mode, scene, touch, action):
    """Lock a job whose handler then does `action`, and check the other jobs and the outcome."""
    client, conn = scene.client, scene.conn
    parent = scene.enqueue("idle", "parent") if touch == "parent" else None
    locked = scene.enqueue("q", action, parent_id=parent, visibility_timeout=HOUR)
    peer = scene.enqueue("q", "ack")
    reporter = scene.enqueue("q", "reports")
    options = {"concurrency": 3, "renew_interval": SECOND / 4}
    with mode.running(client, {"q": handle, "r": handle}, **options) as worker:
        for job_id in (locked, peer, reporter):
            wait_for_note(conn, job_id, "started")
        with scene.locked(locked, touch):
            conn.execute(
                "insert into notes (job_id, text) values (%s, 'go'), (%s, 'go')", [locked, peer]
            )
            wait_for_note(conn, locked, "continued")
            scene.wait_until_done(peer)
            scene.run_new_jobs()
            for _ in range(2):
                check_renewal_and_progress(scene, reporter)
            note(reporter, "go")
            scene.wait_until_done(reporter)

        if action == "progress":
            scene.wait_for(locked, "the progress", lambda job: job.progress == "while locked")
            note(locked, "finish")
        wait_until(lambda: worker.report.claimed == settled(worker.report), WAIT_TIMEOUT)

    job = client.get_job(locked)
    assert notes(conn, locked).count("started") == 1
    if touch == "cancel":
        assert (job.state, outcomes(worker.report)) == ("cancelled", {"acked": 6, "lost": 1})
    elif action == "retry":
        assert (job.state, job.attempt, job.last_error) == ("scheduled", 1, "later")
        assert outcomes(worker.report) == {"acked": 6, "retried": 1}
    else:
        assert job.state == ("waiting" if touch == "child" else "done")
        assert outcomes(worker.report) == {"acked": 7}
    if touch in ("dependent", "parent") and action != "retry":
        # An ack skips a locked dependent, which a later claim of its queue then unparks.
        wait_until(lambda: client.claim("idle", "another worker"), WAIT_TIMEOUT)


def check_renewal_and_progress(scene, job_id):
    before = scene.client.get_job(job_id)
    scene.wait_for(job_id, "a renewal", lambda job: job.lease_until > before.lease_until)
    scene.wait_for(job_id, "new progress", lambda job: job.progress != before.progress)


def settled(report):
    return report.acked + report.retried + report.lost


@in_runners("threads")
@pytest.mark.parametrize("touch", TOUCHES)
def test_each_kind_of_transaction(mode, scene, touch):
    scene.grouped = touch == "pause_group"
    check_that_only_the_locked_job_waits(mode, scene, touch, "ack")


@in_runners("threads", "loop")
@pytest.mark.parametrize("action", ["retry", "progress"])
def test_a_retry_or_progress_of_the_locked_job(mode, scene, action):
    check_that_only_the_locked_job_waits(mode, scene, "signal", action)


@in_runners("loop", "processes")
def test_the_other_runners(mode, scene):
    check_that_only_the_locked_job_waits(mode, scene, "signal", "ack")


@in_runners("threads")
@pytest.mark.parametrize("touch", ["signal", "cancel"])
@pytest.mark.parametrize("limit", LIMITS)
def test_a_queue_with_limits(mode, scene, limit, touch):
    scene.grouped = limit == "groups"
    scene.client.alter_queue("q", **LIMITS[limit])
    check_that_only_the_locked_job_waits(mode, scene, touch, "ack")


async def handle_batch(batch):
    for job in batch:
        note(job.job_id, "started")
    if batch[0].payload == "quick":
        return None
    await until_noted_or_lost(batch[0], "go")
    return [Retry(HOUR) if job.payload == "retry" else job.payload for job in batch]


@in_runners("threads", "loop", "processes")
def test_jobs_that_are_settled_together_with_locked_jobs(mode, scene):
    client, conn = scene.client, scene.conn
    jobs = [scene.enqueue("q", payload) for payload in ["ack", "retry"] * 2]
    with mode.running(client, {"q": BatchConsumer(handle_batch), "r": handle}) as worker:
        wait_for_note(conn, jobs[-1], "started")
        with scene.locked(jobs[0], "signal"), scene.locked(jobs[1], "signal"):
            note(jobs[0], "go")
            scene.wait_until_done(jobs[2])
            scene.wait_for(jobs[3], "the retry", lambda job: job.state == "scheduled")
            scene.run_new_jobs()
        wait_until(lambda: settled(worker.report) == 8, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"acked": 6, "retried": 2}
    assert [client.get_job(job_id).state for job_id in jobs] == ["done", "scheduled"] * 2
    assert client.wait(jobs[0], 0) == "ack"
    assert [notes(conn, job_id).count("started") for job_id in jobs] == [1] * 4


@in_runners("threads", "loop")
@pytest.mark.parametrize(
    ("lease", "seconds"),
    [
        pytest.param(2 * SECOND, 3, id="after the lease"),
        pytest.param(HOUR, 20, id="after the call timeout", marks=pytest.mark.lab),
    ],
)
def test_a_transaction_that_ends_late(mode, scene, lease, seconds):
    client, conn = scene.client, scene.conn
    locked = scene.enqueue("q", "ack", visibility_timeout=lease)
    with mode.running(client, {"q": handle, "r": handle}) as worker:
        wait_for_note(conn, locked, "started")
        with scene.locked(locked, "signal"):
            note(locked, "go")
            wait_for_note(conn, locked, "continued")
            time.sleep(seconds)
            scene.run_new_jobs()
        wait_until(lambda: settled(worker.report) >= 5, WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"acked": 5}
    assert (client.get_job(locked).state, client.get_job(locked).attempt) == ("done", 1)
    assert notes(conn, locked) == ["started", "go", "continued"]


@in_runners("threads", "loop")
def test_a_cancel_that_rolls_back_after_the_lease(mode, scene):
    """Its lock also blocks the renewals, so the ack must have begun to wait in time."""
    client, conn = scene.client, scene.conn
    locked = scene.enqueue("q", "ack", visibility_timeout=4 * SECOND)
    with mode.running(client, {"q": handle}) as worker:
        wait_for_note(conn, locked, "started")
        with connect() as holder, holder.transaction(force_rollback=True):
            client.cancel(locked, conn=holder)
            note(locked, "go")
            expired = "select lease_until < now() from pgq_sql.job where id = %s"
            wait_until(lambda: conn.execute(expired, [locked]).fetchone()[0], WAIT_TIMEOUT)
        wait_until(lambda: settled(worker.report), WAIT_TIMEOUT)
    assert outcomes(worker.report) == {"acked": 1}


@in_runners("threads", "loop")
def test_a_change_of_limits_stops_only_its_own_queue(mode, scene):
    client = scene.client
    client.create_queue("limited", rate_limit=1000, keep_done=HOUR)
    with connect() as holder, holder.transaction():
        client.alter_queue("limited", rate_limit=500, conn=holder)
        delayed = scene.enqueue("limited", "quick")
        with mode.running(client, dict.fromkeys(["q", "r", "limited"], handle)):
            scene.run_new_jobs()
    mode.run(client, {"limited": handle})
    assert client.get_job(delayed).state == "done"
