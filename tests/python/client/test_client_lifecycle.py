"""The client's methods for deduplication, job control, dead jobs and inspection."""

from datetime import UTC, datetime, timedelta

import pytest
import sqlalchemy as sa

import pgq_sql
from pgq_sql import (
    Client,
    Enqueued,
    Finding,
    Heartbeat,
    Job,
    JobCount,
    JobState,
    Letter,
    Outcome,
    QueueState,
)
from support.client.clients import claim_one

SECOND = timedelta(seconds=1)
HOUR = timedelta(hours=1)


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("q", keep_done=HOUR)
        yield client


def dead_job(client, payload=None, queue="q"):
    client.enqueue(queue, payload)
    job = claim_one(client, queue)
    assert client.dead_letter(job.job_id, job.token, "why") == "dead"
    return job.job_id


class TestDedup:
    def test_enqueue(self, client):
        first = client.enqueue("q", 1, dedup_key="k")
        assert client.enqueue("q", 2, dedup_key="k") == Enqueued(first.job_id, "existing")
        replaced = client.enqueue("q", 4, dedup_key="k", dedup_mode="replace")
        assert replaced == Enqueued(first.job_id, "replaced")
        assert (job := client.get_job(first.job_id)).payload == 4
        assert job.dedup_key == "k"

    def test_enqueue_many(self, client):
        existing = client.enqueue("q", "there", dedup_key="a").job_id
        one, two, three = client.enqueue_many("q", [1, 2, 3], dedup_keys=["a", None, "b"])
        assert one == Outcome(1, existing, "existing")
        assert (two.outcome, three.outcome) == ("inserted", "inserted")
        results = client.enqueue_many("q", [4], dedup_keys=["a"], dedup_mode="replace")
        assert results == [Outcome(1, existing, "replaced")]

    def test_in_a_sqlalchemy_transaction(self, client, database):
        engine = sa.create_engine(database.replace("postgresql://", "postgresql+psycopg://"))
        with engine.connect() as app_conn:
            first = client.enqueue("q", dedup_key="k", conn=app_conn)
            again = client.enqueue("q", dedup_key="k", conn=app_conn)
            assert again == Enqueued(first.job_id, "existing")
            assert client.cancel(first.job_id, conn=app_conn) == "cancelled"
            assert client.enqueue("q", dedup_key="k", conn=app_conn).outcome == "inserted"
            assert client.count_jobs() == []
            app_conn.rollback()
        engine.dispose()
        assert client.enqueue("q", dedup_key="k").outcome == "inserted"


class TestConsume:
    def test_ack_with_a_result(self, client):
        client.enqueue_many("q", [1, 2, 3])
        one, two, three = client.claim("q", "me", 3)
        assert client.ack(one.job_id, one.token, {"sum": 1}) == "acked"
        client.ack_many([three.job_id, two.job_id], [three.token, two.token], ["three", "two"])
        jobs = [client.get_job(job.job_id) for job in (one, two, three)]
        assert [(job.state, job.result) for job in jobs] == [
            ("done", {"sum": 1}),
            ("done", "two"),
            ("done", "three"),
        ]

    def test_pop(self, client):
        client.enqueue_many("q", [1, 2, 3])
        (one,) = client.pop("q")
        assert isinstance(one, Job)
        assert (one.payload, one.attempt, one.token) == (1, 1, 1)
        assert [job.payload for job in client.pop("q", 5)] == [2, 3]
        assert client.pop("q") == []
        assert client.count_jobs() == [JobCount("q", "done", 3)]

    def test_heartbeat_with_progress(self, client):
        client.enqueue_many("q", [1, 2])
        one, two = client.claim("q", "me", 2)
        beat = client.heartbeat(one.job_id, one.token, progress={"done": 1})
        assert isinstance(beat, Heartbeat)
        assert beat.outcome == "extended"
        client.heartbeat_many(
            [two.job_id, one.job_id], [two.token, one.token], progresses=["two", None]
        )
        assert client.get_job(one.job_id).progress == {"done": 1}
        assert client.get_job(two.job_id).progress == "two"
        with pytest.raises(pgq_sql.PayloadTooLarge):
            client.heartbeat(one.job_id, one.token, progress="x" * 65_536)

    def test_require_lease(self, client, connect, conn):
        client.enqueue("q")
        job = claim_one(client)
        app_conn = connect(autocommit=False)
        client.require_lease(job.job_id, job.token, conn=app_conn)
        free = "select id from pgq_sql.job for update skip locked"
        assert conn.execute(free).fetchall() == []
        assert client.ack(job.job_id, job.token, conn=app_conn) == "acked"
        app_conn.rollback()
        assert conn.execute(free).fetchall() == [(job.job_id,)]

        with pytest.raises(pgq_sql.LeaseLost) as lost:
            client.require_lease(job.job_id, job.token + 1, conn=app_conn)
        assert lost.value.detail == f"job {job.job_id}, token {job.token + 1}"
        app_conn.rollback()
        with pytest.raises(pgq_sql.JobNotFound):
            client.require_lease(0, 1, conn=app_conn)


class TestControl:
    def test_cancel(self, client):
        client.enqueue("q")
        job = claim_one(client)
        assert client.cancel(job.job_id) == "cancelled"
        assert client.cancel(job.job_id) == "gone"
        assert client.ack(job.job_id, job.token) == "gone"
        assert client.get_job(job.job_id).state == "cancelled"

    def test_promote(self, client):
        job_id = client.enqueue("q", delay=HOUR).job_id
        assert client.promote(job_id) == "promoted"
        assert client.promote(job_id) == "ready"
        assert claim_one(client).job_id == job_id
        assert client.promote(job_id) == "running"

    def test_suspend_and_resume(self, client):
        job_id = client.enqueue("q").job_id
        assert client.suspend(job_id) == "suspended"
        assert client.claim("q", "me") == []
        assert client.resume(job_id) == "resumed"
        assert client.resume(job_id) == "ready"
        assert claim_one(client).job_id == job_id
        assert client.suspend(job_id) == "running"

    def test_reprioritize(self, client):
        job_id = client.enqueue("q").job_id
        client.enqueue("q", priority=1)
        assert client.reprioritize(job_id, 2) == "reprioritized"
        assert (job := claim_one(client)).job_id == job_id
        assert job.priority == 2
        assert client.reprioritize(job_id, 3) == "running"

    def test_pause_and_resume_queue(self, client):
        client.enqueue("q")
        assert client.pause_queue("q") is True
        assert client.pause_queue("q") is False
        assert client.claim("q", "me") == []
        assert client.resume_queue("q") is True
        assert client.resume_queue("q") is False
        claim_one(client)

    def test_alter_queue(self, client, conn):
        client.create_queue("letters")
        before = client.enqueue("q").job_id
        changed = client.alter_queue(
            "q",
            max_attempts=2,
            visibility_timeout=SECOND,
            retry_backoff="fixed",
            retry_factor=3,
            retry_delay=2 * SECOND,
            retry_max_delay=3 * SECOND,
            retry_jitter=(1, 1),
            expires_in=HOUR,
            keep_dead=5 * SECOND,
            dead_letter_queue="letters",
            notify=False,
            max_payload=6,
            reset=["keep_done"],
            options={},
        )
        assert changed is True
        assert client.alter_queue("q", max_attempts=2) is False
        row = conn.execute(
            "select max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay,"
            " retry_max_delay, retry_jitter::text, expires_in, keep_dead, dead_letter_queue,"
            " notify, max_payload, keep_done from pgq_sql.queues where queue = 'q'"
        ).fetchone()
        assert row == (
            *(2, SECOND, "fixed", 3, 2 * SECOND, 3 * SECOND, "[1,1]", HOUR, 5 * SECOND),
            *("letters", False, 6, timedelta(days=2)),
        )
        assert client.get_job(before).max_attempts == 25
        with pytest.raises(pgq_sql.InvalidState):
            client.alter_queue("letters", dead_letter_queue="q")

    def test_purge_queue(self, client):
        client.enqueue_many("q", [1, 2, 3])
        job = claim_one(client)
        assert client.purge_queue("q") == 2
        assert client.count_jobs() == [JobCount("q", "running", 1)]
        assert client.ack(job.job_id, job.token) == "acked"

    def test_drop_queue(self, client):
        client.enqueue_many("q", [1, 2])
        with pytest.raises(pgq_sql.InvalidState) as caught:
            client.drop_queue("q")
        assert caught.value.sqlstate == "JQ004"
        assert client.drop_queue("q", force=True) == 2
        with pytest.raises(pgq_sql.QueueNotFound):
            client.enqueue("q")


class TestDead:
    def test_redrive(self, client):
        one, two = dead_job(client, 1), dead_job(client, 2)
        assert client.redrive([two, one], dry_run=True) == [
            Outcome(1, two, "redriven"),
            Outcome(2, one, "redriven"),
        ]
        assert client.count_jobs() == [JobCount("q", "dead", 2)]
        assert client.redrive([two]) == [Outcome(1, two, "redriven")]
        assert client.redrive(queue="q", n=5) == [Outcome(1, one, "redriven")]
        assert [(job.payload, job.attempt) for job in client.claim("q", "me", 2)] == [
            (2, 1),
            (1, 1),
        ]
        assert client.get_job(one).redrives == 1
        with pytest.raises(pgq_sql.JobNotFound) as missing:
            client.redrive([one])
        assert missing.value.detail == f"job {one}"

    def test_discard_dead(self, client):
        one, *_ = [dead_job(client) for _ in range(3)]
        assert client.discard_dead([one]) == 1
        assert client.get_job(one) is None
        assert client.discard_dead(queue="q", n=1) == 1
        assert client.discard_dead(queue="q") == 1

    def test_redrive_queue(self, client):
        client.create_queue("letters")
        client.create_queue("origin", dead_letter_queue="letters")
        dead = dead_job(client, {"to": "a"}, "origin")
        assert client.get_job(dead) is None
        (letter,) = client.list_jobs(queue="letters")
        assert (letter.payload["job_id"], letter.payload["payload"]) == (dead, {"to": "a"})
        assert client.redrive_queue("letters", dry_run=True) == [
            Letter(1, letter.job_id, "origin", None)
        ]
        (replayed,) = client.redrive_queue("letters", 5)
        assert (again := claim_one(client, "origin")).job_id == replayed.job_id
        assert again.payload == {"to": "a"}


class TestInspect:
    def test_get_job(self, client):
        job_id = client.enqueue("q", {"n": 1}, headers={"h": 2}, expires_in=HOUR).job_id
        job = claim_one(client)
        expected = JobState(
            job_id=job_id,
            queue="q",
            state="running",
            priority=0,
            run_at=job.run_at,
            enqueued_at=job.enqueued_at,
            expires_at=job.run_at + HOUR,
            attempt=1,
            max_attempts=25,
            token=1,
            worker="me",
            lease_until=job.lease_until,
            last_error=None,
            visibility_timeout=30 * SECOND,
            retry_backoff="exponential",
            retry_factor=2.0,
            retry_delay=timedelta(milliseconds=500),
            retry_max_delay=3 * HOUR,
            retry_jitter=(0.8, 1.2),
            dedup_key=None,
            group_key=None,
            parent_id=None,
            waits_for=None,
            redrives=0,
            headers={"h": 2},
            payload={"n": 1},
            progress=None,
            result=None,
            reason=None,
            ended_at=None,
        )
        assert client.get_job(job_id) == expected
        client.dead_letter(job_id, job.token, "why")
        dead = client.get_job(job_id)
        assert (dead.state, dead.reason, dead.last_error) == ("dead", "failed", "why")
        assert dead.ended_at is not None
        assert abs(datetime.now(UTC) - dead.ended_at) < 60 * SECOND
        assert client.get_job(0) is None

    def test_list_jobs(self, client):
        client.create_queue("other")
        client.enqueue_many("q", [{"n": 1}, {"n": 2}, {"n": 3, "m": 1}])
        client.enqueue("other", {"n": 2}, delay=HOUR)
        first = claim_one(client)
        pages = [client.list_jobs(n=3)]
        pages.append(client.list_jobs(n=3, after=pages[0][-1].job_id))
        assert [[job.payload["n"] for job in page] for page in pages] == [[1, 2, 3], [2]]

        def numbers(jobs):
            return [job.payload["n"] for job in jobs]

        assert numbers(client.list_jobs(queue="other")) == [2]
        assert numbers(client.list_jobs(state="ready")) == [2, 3]
        assert client.list_jobs(worker="me") == [client.get_job(first.job_id)]
        assert numbers(client.list_jobs(payload_has={"n": 2})) == [2, 2]
        assert numbers(client.list_jobs(queue="q", payload_has={"m": 1})) == [3]

    def test_count_jobs(self, client):
        client.create_queue("other")
        client.enqueue("q")
        client.enqueue("other", delay=HOUR)
        scheduled, ready = JobCount("other", "scheduled", 1), JobCount("q", "ready", 1)
        assert client.count_jobs() == [scheduled, ready]
        assert client.count_jobs(queue="other") == [scheduled]
        assert client.count_jobs(state="ready") == [ready]

    def test_queue_stats(self, client):
        client.enqueue_many("q", [1, 2, 3])
        dead_job(client)
        client.pop("q")
        stats = client.queue_stats("q")
        assert stats == QueueState(
            queue="q",
            paused=False,
            ready=2,
            scheduled=0,
            waiting=0,
            suspended=0,
            running=0,
            dead=1,
            oldest_ready=stats.oldest_ready,
            done_last_minute=1,
            dead_last_minute=1,
            exact=True,
        )
        assert stats.oldest_ready is not None
        assert stats.oldest_ready > timedelta(0)
        assert client.queue_stats("q", bound=2).exact is False

    def test_doctor(self, client, connect):
        app_conn = connect(autocommit=False)
        app_conn.execute(
            "update pgq_sql.queue set paused = true;"
            " insert into pgq_sql.job (lane_id, run_at, enqueued_at, settings, payload)"
            " select (id << 16) + 32768, now() - interval '1 h', now(), version, '{}'"
            " from pgq_sql.queue where name = 'q'"
        )
        (found,) = [one for one in client.doctor(conn=app_conn) if "queue" in one.subject]
        assert found == Finding(
            "info", "paused with jobs waiting", 'queue "q"', found.detail, found.hint
        )
        app_conn.rollback()


@pytest.mark.parametrize(
    "call",
    [
        lambda c: c.enqueue("q", dedup_key=""),
        lambda c: c.enqueue("q", dedup_mode="replace"),
        lambda c: c.enqueue_many("q", [1], dedup_keys=["a", "b"]),
        lambda c: c.list_jobs(state="odd"),
        lambda c: c.queue_stats("q", 0),
        lambda c: c.redrive(),
        lambda c: c.redrive([1], queue="q"),
        lambda c: c.discard_dead(queue="q", n=-1),
        lambda c: c.alter_queue("q", reset=["odd"]),
    ],
)
def test_invalid_argument(shared_client, call):
    with pytest.raises(pgq_sql.InvalidArgument):
        call(shared_client)


def test_a_poll_can_expect_the_commit_of_an_open_producer(client, connect):
    client.enqueue("q", conn=connect(autocommit=False))
    assert [poll.due_in for poll in client.poll_queues(["q"])] == [None]
    (poll,) = client.poll_queues_expecting_commits(["q"])
    assert timedelta(0) < poll.due_in <= timedelta(seconds=0.5)


def test_a_publish_is_rejected_while_another_shard_subscribes(client):
    client.set_remote_subscriptions(1, ["orders.#"])
    with pytest.raises(pgq_sql.InvalidState):
        client.publish("orders.paid")
    client.set_remote_subscriptions(1, [])
    assert client.publish("orders.paid") == 0
