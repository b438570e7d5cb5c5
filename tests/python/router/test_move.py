"""Moving a queue keeps every job, and a failed move leaves the queue where it was."""

import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client, InvalidArgument, InvalidState, QueueNotFound, router
from pgq_sql.outbox import Forwarder
from pgq_sql.router._move_shard import MoveShard
from support.commands.cli import pgq_json
from support.postgres.servers import wait_for_lock, wait_until
from support.worker.workers import crash

DAY = timedelta(1)


@pytest.fixture
def clients(cluster):
    """Clients of the router, of the shard that has queue q, and of the target shard."""
    cluster.place("q", 1, keep_done=DAY)
    with (
        Client(cluster.dsn) as front,
        Client(cluster.shards[1]) as old,
        Client(cluster.shards[2]) as new,
    ):
        yield front, old, new


def rows(dsn, query):
    with psycopg.connect(dsn) as conn:
        return conn.execute(query).fetchall()


def test_move_with_live_producers_and_a_running_job(cluster, clients):
    front, old, new = clients
    front.subscribe(pattern="t", queue="q")
    front.enqueue("q", "running")
    (running,) = old.claim("q", "w")
    sent, stop = {"q": [], "t": []}, threading.Event()

    def produce(send, name):
        while not stop.is_set():
            payload = f"{name}{len(sent[name])}"
            send(name, payload)
            sent[name].append(payload)

    with ThreadPoolExecutor() as pool:
        producers = [
            pool.submit(produce, front.enqueue, "q"),
            pool.submit(produce, front.publish, "t"),
        ]
        try:
            wait_until(lambda: all(sent.values()))
            moving = pool.submit(router.move, cluster.dsn, ["q"], 2)
            wait_until(lambda: moving.done() or old.queue_stats("q").paused)
            assert old.ack(running.job_id, running.token) == "acked"
            counts = moving.result()
            wait_until(lambda: sum(map(len, sent.values())) > counts["job"] + 5)
        finally:
            stop.set()
    assert [each.exception() for each in producers] == [None, None]
    received = [job.payload for batch in iter(lambda: new.pop("q", n=500), []) for job in batch]
    assert {name: [each for each in received if each[0] == name] for name in sent} == sent
    assert (counts["done_job"], counts["released_job"]) == (1, 0)
    assert rows(cluster.shards[1], "table pgq_sql.all_jobs") == []


def test_a_repeated_import_after_a_move_restores_only_purged_jobs(cluster, clients):
    front, old, new = clients
    front.enqueue_many("q", ["ran", "waits"])
    lines = list(old.export_jobs(["q"]))
    old.purge_queue("q")
    old.import_jobs(lines)
    old.discard_done(old.pop("q")[0].job_id)
    router.move(cluster.dsn, ["q"], 2)
    assert new.import_jobs(lines)["existing_job"] == 2
    new.purge_queue("q")
    new.import_jobs(lines)
    assert [job.payload for job in new.pop("q", n=5)] == ["waits"]


def test_max_crashes_applies_after_a_move(cluster, clients):
    front, old, new = clients
    front.alter_queue("q", max_attempts=42, max_crashes=4)
    job_id = front.enqueue("q").job_id
    crash(old, job_id, times=2)
    router.move(cluster.dsn, ["q"], 2)
    ((job_id,),) = rows(cluster.shards[2], "select job_id from pgq_sql.jobs")
    # The move restarts the count.
    crash(new, job_id, times=4)
    assert new.get_job(job_id).last_error.startswith("max_crashes reached")


def test_state_survives_a_move_and_the_move_back(cluster, clients):
    front, old, _ = clients
    cluster.place("linked", 1, dead_letter_queue="q")
    front.pause_queue("linked")
    front.dead_letter_job(front.enqueue("q", "dead").job_id, "why")
    delayed = front.enqueue("q", "delayed", delay=DAY, dedup_key="k", external_id="e")
    front.enqueue("linked", "dependent", depends_on=[delayed.job_id])
    schedule = {"cron": "@yearly", "payload": None, "overlap": "skip", "keep_done": DAY}
    old.declare_schedules("app", [{"name": "s", "queue": "q", **schedule}])
    rows(
        cluster.shards[1],
        "update pgq_sql.schedule set tick_at = '2020-01-01Z', due_at = now() returning 1",
    )
    old.sweep()
    queries = (
        "select queue, state, payload, last_error from pgq_sql.all_jobs order by job_id",
        "select run_at from pgq_sql.jobs where state = 'scheduled'",
        "select queue, paused, dead_letter_queue from pgq_sql.queues order by 1",
        "select to_jsonb(s) - 'last_job_id' from pgq_sql.schedule s",
        "select j.headers from pgq_sql.schedule s join pgq_sql.job j on j.id = s.last_job_id",
        "table pgq_sql.schedule_option",
        "table pgq_sql.declared_schedule",
        "table pgq_sql.schedule_definition",
        "select child from pgq_sql.link",
    )
    before = [rows(cluster.shards[1], query) for query in queries]
    assert all(before)
    for source, target in ((1, 2), (2, 1)):
        assert pgq_json(cluster.dsn, "router", "move", "q", "linked", str(target))["job"] == 3
        assert [rows(cluster.shards[target], query) for query in queries] == before
        assert not any(rows(cluster.shards[source], query) for query in queries)
        holder = front.enqueue("q", dedup_key="k").job_id
        assert (holder >> 46, front.get_external_ids(holder)) == (target, ["e"])


def test_outbox_delivers_once_across_a_move_while_a_shard_is_down(cluster, clients, client):
    front, _, new = clients
    cluster.place("down", 0)
    client.create_queue("out", retry_delay=DAY)
    client.enqueue_outbox("out", "q", 1)
    front.deliver_outbox("q", [client.list_jobs()[0].payload])
    client.enqueue_outbox("out", "down")
    client.enqueue_outbox("out", "q", 2)
    router.move(cluster.dsn, ["q"], 2)
    with cluster.down(0):
        report = Forwarder(client, "out", front).run(until_idle=True)
    assert (report.acked, report.retried) == (2, 1)
    assert [job.payload for job in new.list_jobs()] == [1, 2]


@pytest.mark.parametrize(
    ("call", "query", "expected"),
    [
        ("publish('t')", "select queue, state from pgq_sql.all_jobs", [("q", "ready")]),
        ("unschedule('s')", "select name from pgq_sql.schedules", []),
        ("schedule('s', 'other', '@daily')", "select queue from pgq_sql.schedules", [("other",)]),
    ],
)
def test_calls_for_all_shards_wait_until_the_old_copy_is_gone(
    cluster, clients, monkeypatch, call, query, expected
):
    front, _, _ = clients
    cluster.place("other", 0)
    front.subscribe(pattern="t", queue="q")
    front.schedule("s", "q", cron="@yearly")
    drop, calls = MoveShard.delete, []

    def drop_and_call(source, *arguments):
        counts = drop(source, *arguments)
        calls.append(pool.submit(caller.execute, f"select pgq_sql.{call}"))
        wait_for_lock(observer, caller.info.backend_pid)
        commit = source.conn.commit

        def commit_last():
            wait_for_lock(observer, caller.info.backend_pid)
            commit()

        source.conn.commit = commit_last
        return counts

    monkeypatch.setattr(MoveShard, "delete", drop_and_call)
    with (
        psycopg.connect(cluster.dsn, autocommit=True) as caller,
        psycopg.connect(cluster.dsn, autocommit=True) as observer,
        ThreadPoolExecutor() as pool,
    ):
        router.move(cluster.dsn, ["q"], 2)
        assert calls[0].result().fetchone() == (1,)
    assert rows(cluster.dsn, query) == expected


def test_rejected_move_changes_nothing(cluster, clients, monkeypatch):
    front, old, new = clients
    front.enqueue("q")

    def rejected(kind, message, queue="q", shard=2, **options):
        with pytest.raises(kind, match=message):
            router.move(cluster.dsn, [queue], shard, **options)
        assert not front.queue_stats("q").paused
        assert new.list_jobs() == []

    rejected(QueueNotFound, None, queue="missing")
    rejected(InvalidArgument, "no shard 9", shard=9)
    rejected(InvalidState, "already routed", shard=1)
    (job,) = old.claim("q", "w")
    rejected(InvalidState, "still running", timeout=timedelta(milliseconds=50))
    old.release(job.job_id, job.token)
    monkeypatch.setattr(MoveShard, "import_schedules", lambda *_: old.enqueue("q"))
    rejected(InvalidState, "added on the shard")
    monkeypatch.setattr(MoveShard, "running", lambda *_: old.resume_queue("q") and 0)
    rejected(InvalidState, "was resumed")
    new.create_queue("q")
    rejected(InvalidState, "already exists")
    cluster.place("other", 1, dead_letter_queue="q")
    rejected(InvalidState, "dead-letter queue")
    assert front.queue_stats("q").ready == 2


@pytest.mark.parametrize(
    ("holder", "moved", "staying"),
    [
        ("job", ["q", "letters"], "alerts"),
        ("job", ["alerts"], "q"),
        ("schedule", ["q", "letters"], "alerts"),
        ("dead letter", ["alerts"], "q"),
        ("job", ["q", "letters", "alerts"], None),
    ],
)
def test_a_move_names_the_on_failure_queue_first(cluster, clients, holder, moved, staying):
    front, old, _ = clients
    cluster.place("alerts", 1)
    cluster.place("letters", 1)
    front.alter_queue("q", dead_letter_queue="letters")
    hook = {"on_failure": {"queue": "alerts"}}
    if holder == "schedule":
        front.schedule("s", "q", cron="@yearly", options=hook)
        assert front.list_schedules()[0].options == hook
    else:
        job_id = front.enqueue("q", options=hook).job_id
        assert front.get_job_options(job_id) == hook
        if holder == "dead letter":
            front.dead_letter_job(job_id)
    seen = []

    def warn(text):
        seen.append((text, old.queue_stats(moved[0]).paused))

    router.move(cluster.dsn, moved, 2, force=True, warn=warn)
    assert len(seen) == bool(staying)
    for text, was_paused in seen:
        assert f'queue "alerts", which the on_failure of {holder} ' in text
        assert f'Move queue "{staying}" to shard 2' in text
        assert not was_paused
    is_reported = "missing follow-up queue" in [one.finding for one in front.doctor()]
    assert is_reported == (bool(staying) and holder != "dead letter")


def test_move_keeps_the_retries_that_a_consumer_counts(cluster, clients):
    front, old, new = clients
    front.enqueue("q")
    (job,) = old.claim("q", "w")
    old.save_retry_state(job.job_id, job.token, 2, state={"page": 3}, error="timeout")
    old.release(job.job_id, job.token, delay=DAY)
    router.move(cluster.dsn, ["q"], 2)
    (moved,) = new.find_jobs({"queue": "q", "state": "retrying"})
    stored = front.get_retry_state(moved.job_id)
    assert (stored.retries, stored.failures, stored.state) == (2, 1, {"page": 3})
    assert old.get_retry_state(job.job_id) is None
