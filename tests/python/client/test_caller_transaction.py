"""With every kind of `conn=`, calls use the caller's transaction and return the same results."""

import inspect
from dataclasses import fields, is_dataclass, replace
from datetime import UTC, datetime, timedelta, timezone

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, JobState, QueueFigures, QueueState, SeriesPoint
from support.client.clients import live_jobs
from support.client.drivers import DRIVERS, KINDS, SPECIAL, open_psycopg

SECOND = timedelta(seconds=1)
PAYLOAD = {SPECIAL: [SPECIAL, None, 1, 2.5, True, {"": []}], "big": 10**30}


@pytest.fixture(params=DRIVERS)
def app(request, database):
    with KINDS[request.param](database) as app:
        app.wait(app.client.create_queue("q"))
        yield app


class TestTransactions:
    def test_commit_with_business_rows(self, app, conn):
        # Enqueue first: the library must track a transaction that the client's call began.
        app.call("enqueue", "q", PAYLOAD)
        app.sql("create table business (id int)")
        app.call("enqueue_many", "q", [1, 2])
        assert live_jobs(conn) == 0
        app.commit()
        assert live_jobs(conn) == 3
        assert conn.execute("select from business").fetchall() == []

    @pytest.mark.parametrize("app", KINDS, indirect=True)
    def test_commit_without_other_statements(self, app, conn):
        app.call("enqueue", "q")
        assert live_jobs(conn) == 0
        app.commit()
        assert live_jobs(conn) == 1

    def test_rollback(self, app, conn):
        app.call("enqueue", "q")
        app.sql("create table business (id int)")
        app.rollback()
        assert live_jobs(conn) == 0
        assert conn.execute("select to_regclass('business')").fetchall() == [(None,)]

    def test_rollback_to_a_savepoint(self, app, conn):
        app.call("enqueue", "q", 1)
        undo = app.savepoint()
        app.call("enqueue", "q", 2)
        undo()
        app.call("enqueue", "q", 3)
        app.commit()
        rows = conn.execute("select payload from pgq_sql.jobs order by job_id").fetchall()
        assert rows == [(1,), (3,)]

    def test_effect_and_ack_together(self, app, conn):
        app.call("enqueue", "q")
        (job,) = app.call("claim", "q", "me")
        app.call("require_lease", job.job_id, job.token)
        app.sql("create table effect ()")
        assert app.call("ack", job.job_id, job.token) == "acked"
        app.commit()
        assert live_jobs(conn) == 0
        assert conn.execute("select from effect").fetchall() == []


def call_every_method(call, role, forever):
    """Call every method, in an order that gives meaningful results, and return them all."""
    results = []

    def record(method, *arguments, **options):
        result = call(method, *arguments, **options)
        results.append((method, result))
        return result

    every_setting = {
        "max_attempts": 3,
        "visibility_timeout": 60 * SECOND,
        "retry_backoff": "linear",
        "retry_factor": 1.5,
        "retry_delay": 0.001 * SECOND,
        "retry_max_delay": timedelta(days=2, microseconds=1000),
        "retry_jitter": (0.5, 1.25),
        "expires_in": timedelta(days=400),
    }
    record("check")
    record("schema_version")
    record("min_client_version")
    record("set_shard", 0)
    record("shard_number")
    record("set_storage", "logged")
    record("repair")
    record("create_queue", "dead")
    record("create_queue", "kept", **every_setting, keep_done=forever, keep_dead=timedelta(1))
    record("alter_queue", "kept", keep_dead=forever, notify=False, max_payload=10_000)
    record("alter_queue", "kept", reset=["max_attempts", "notify"], dead_letter_queue="dead")
    record("pause_queue", "kept", duration=timedelta(hours=1))
    record("pause_queue", "kept")
    record("resume_queue", "kept")
    options = {
        **every_setting,
        "priority": -7,
        "run_at": datetime(2020, 2, 29, 23, 59, 59, 999999, timezone(timedelta(hours=5.75))),
        "dedup_key": SPECIAL[:40],
        "dedup_mode": "replace",
        "headers": {SPECIAL: SPECIAL},
        "options": {},
    }
    one = record("enqueue", "kept", PAYLOAD, **options)
    record("enqueue", "kept", PAYLOAD, **options)
    record("enqueue", "q", None, delay=timedelta(hours=1))
    many = record(
        "enqueue_many",
        "q",
        [None, SPECIAL, {}, [], -1.5, PAYLOAD],
        priorities=[None, 1, -1, 0, 0, 2],
        delays=[None, timedelta(0), timedelta(microseconds=1), None, None, None],
        run_ats=[datetime(2021, 1, 1, tzinfo=UTC), None, None, None, None, None],
        headers=[None, {"a": SPECIAL}, {}, None, None, None],
        dedup_keys=[SPECIAL, None, "\\", '"', "NULL", "{}"],
    )
    record("enqueue_many", "q", [])
    record("claim_delay_ms", "q", 1)
    record("next_run_at", "q")
    record(
        "schedule", SPECIAL[:30], "q", cron="0 0 29 2 *", payload=PAYLOAD, timezone="Europe/Dublin"
    )
    record(
        "schedule",
        "s",
        "q",
        every=timedelta(days=9999),
        misfire_window=SECOND,
        headers={SPECIAL: 1},
    )
    record("next_runs", "0 0 29 2 *", after=datetime(2020, 1, 1, tzinfo=UTC), n=3)
    record("next_runs", "0 0 30 2 *")
    record("schedule", "jitter", "q", cron="0 0 29 2 *", retry_jitter=(0.5, 1.5))
    record("list_schedules")
    record("unschedule", "jitter")
    record("pause_schedule", "s")
    record("resume_schedule", "s")
    tick = record("run_schedule", "s").job_id
    record("cancel", tick)
    record("discard_done", tick)  # its headers have the current time
    record("unschedule", "s")
    record("declare_schedules", "a", [{"name": "d", "queue": "q", "cron": "0 0 29 2 *"}])
    record("report_schedules", "i", ["r"], schedules=[{"name": "é", "every": SECOND}], every=SECOND)
    record("declare_schedules", "a", [], queues=["q"], prune=True)
    record("get_progress", one.job_id)
    record("get_started_at", one.job_id)
    record("get_keep_dead", one.job_id)
    record("get_job_options", one.job_id)
    record("job_moved_to", one.job_id)
    record("get_job", one.job_id)
    record("get_job", 10**12)
    record("list_jobs")
    record("list_jobs", queue="q", payload_has={SPECIAL: [SPECIAL]}, after=1, n=5)
    record("list_jobs", state="running", worker=SPECIAL)
    record("suspend", many[2].job_id)
    record("resume", many[2].job_id)
    record("reprioritize", many[2].job_id, 3)
    record("reschedule", one.job_id + 1, delay=timedelta(hours=1))
    record("promote", one.job_id + 1)
    record("cancel", many[3].job_id)
    (kept,) = record("claim", "kept", SPECIAL[:30])
    jobs = record("claim", "q", "me", 4, visibility_timeout=20 * SECOND)
    ids, tokens = [job.job_id for job in jobs], [job.token for job in jobs]
    record("queue_stats", "q")
    record("retry_window", "q")
    record("heartbeat", kept.job_id, kept.token, extend=30 * SECOND, progress=PAYLOAD)
    record("heartbeat", kept.job_id, kept.token + 1)
    record("heartbeat_many", ids, tokens, extends=[None] * 4, progresses=[None, 1, SPECIAL, {}])
    record("require_lease", kept.job_id, kept.token)
    record("save_step", kept.job_id, kept.token, "é", PAYLOAD)
    record("signal", kept.job_id, SPECIAL[:30], PAYLOAD)
    record("signal_by_external_id", "kept", SPECIAL, "paid", PAYLOAD)
    record("wait_for", kept.job_id, kept.token, "paid", SECOND, signal=SPECIAL[:30])
    record("get_steps", kept.job_id)
    record("wait_for_any", kept.job_id, kept.token, "either", [SPECIAL[:30], "paid"])
    record("get_waits", kept.job_id)
    record("explain_signal", kept.job_id, "paid")
    record("fail_step", kept.job_id, kept.token, "ship", 1, message=SPECIAL[:30], data=PAYLOAD)
    record("begin_step", kept.job_id, kept.token)
    record("get_step_failures", kept.job_id)
    record("reopen_step", kept.job_id, "ship")
    record("wait_for_children", kept.job_id, kept.token)
    record("rerun_for_children", kept.job_id, kept.token, 0, [1])
    record("announce_stop", [kept.job_id], [kept.token])
    record("report_outage", [kept.job_id], [kept.token])
    record("save_retry_state", kept.job_id, kept.token, 1, state=PAYLOAD, error=SPECIAL[:30])
    record("get_retry_state", kept.job_id)
    record("restart_attempts", kept.job_id, kept.token)
    record("get_job", kept.job_id)
    record("ack", kept.job_id, kept.token, PAYLOAD)
    record("get_job", kept.job_id)
    record("release_many", ids, tokens, delays=[None, 0 * SECOND, None, None])
    (job,) = record("claim", "q", "me")
    record("retry", job.job_id, job.token, SPECIAL, delay=0 * SECOND)
    (job,) = record("claim", "q", "me")
    record("dead_letter", job.job_id, job.token, SPECIAL)
    record("get_job", job.job_id)
    record("redrive", [job.job_id], dry_run=True)
    record("redrive", queue="q", n=5)
    jobs = record("claim", "q", "me", 2)
    ids, tokens = [job.job_id for job in jobs], [job.token for job in jobs]
    record("retry_many", ids, tokens, [None, SPECIAL], delays=[timedelta(hours=1), 0 * SECOND])
    (job,) = record("claim", "q", "me")
    record("release", job.job_id, job.token, delay=0 * SECOND)
    (job,) = record("claim", "q", "me")
    record("dead_letter_many", [job.job_id], [job.token], [SPECIAL])
    record("discard_dead", queue="q")
    (job,) = record("claim", "q", "me")
    record("ack_many", [job.job_id, 10**12], [job.token, 1], [PAYLOAD, None])
    record("pop", "q", 2)
    record("enqueue", "kept", 1)
    (job,) = record("claim", "kept", "me")
    record("dead_letter", job.job_id, job.token)
    record("redrive_queue", "dead", 5)
    record("wait_begin", "q")
    record("wait_end", "q")
    record("wait_advice")
    record("sweep", 100)
    record("doctor")
    record("find_jobs", {"queue": "q", "payload_has": {SPECIAL: [SPECIAL]}})
    record("count_matching", {"queue": "q", "older_than": timedelta(0)}, bound=5)
    record("change_jobs", "cancel", {"queue": "q"}, n=1, dry_run=True)
    record("report_worker", "w", ["q*", "é"], instance="i", seq=1, counts={"q": {"dead": 1}})
    record("list_workers", "q")
    record("task_stats", "q", period=60 * SECOND, bound=5)
    record("queue_series", "q", step=3600 * SECOND)
    record("count_jobs")
    record("count_jobs", queue="q", state="scheduled")
    record("subscribe", "orders.#", "q")
    record("subscribe", "orders.*", "q")
    record("test_routing", "orders.eu")
    record("publish", "orders.eu", PAYLOAD, headers={SPECIAL: SPECIAL}, strict=True)
    record("set_remote_subscriptions", 1, ["remote.#"])
    record("unsubscribe", "orders.*", "q")
    record("purge_queue", "q")
    record("enqueue_many", "q", [PAYLOAD, 2])
    record("poll_queues", ["q*"])
    record("poll_queues_expecting_commits", ["q*"])
    _, (job,) = record("settle_and_claim", ["q"], "me", limits=[1], by_group=[False])
    settled = {"job_ids": [job.job_id], "tokens": [job.token], "actions": ["dead_letter"]}
    settled["error_details"] = [PAYLOAD]
    settled["keep_dones"] = [0 * SECOND]
    record("settle_and_claim", ["q*"], "me", errors=[SPECIAL], resent=[True], **settled)
    record("get_job_errors", job.job_id)
    record("get_external_ids", job.job_id)
    record("get_job_by_external_id", job.queue, "e")
    record("get_result", job.job_id)
    record("explain_job", job.job_id + 1)
    record("job_links", job.job_id, 5)
    record("count_dead_by_error", "q")
    record("count_matching_by_error", {"queue": "q"})
    record("count_dead_letters")
    record("count_substates", "q")
    record("count_retrying_by_error")
    record("estimate_jobs")
    record("queue_metrics")
    record("stall_metrics")
    record("backlog_limits")
    record("crashing_jobs")
    record("alter_queue", "q", dead_group="block")
    record("enqueue_many", "q", [1, 2, 3], group_keys=[SPECIAL, SPECIAL, None])
    (job, _) = record("claim", "q", "me", 5)
    record("dead_letter", job.job_id, job.token, SPECIAL)
    record("largest_groups", "q")
    record("blocked_groups")
    record("unblock_group", "q", SPECIAL)
    record("set_group_limits", "q", SPECIAL, rate_limit=record("unlimited"), rate_interval=SECOND)
    record("alter_group_limits", "q", SPECIAL, group_limit=2, reset=["rate_limit"])
    record("pause_group", "q", SPECIAL)
    record("group_settings", "q")
    record("resume_group", "q", SPECIAL)
    record("create_limit", "api", 5, SECOND)
    record("set_limit", "api", 10**15, SECOND)
    record("pause_limit", ["api"])
    record("limits")
    record("resume_limit", "api")
    record("drop_limit", "api")
    (job,) = record("claim_group", "q", "me", 5)
    record("ack_and_keep", job.job_id, job.token, 0 * SECOND, PAYLOAD)
    leaf = {"payload": PAYLOAD, "delay": timedelta(microseconds=1)}
    tree = record("enqueue_tree", {"queue": "q", "children": [{"children": [leaf, {}]}, {}]})
    root = tree[0].job_id
    record("enqueue", "q", parent_id=root, depends_on=[tree[-1].job_id], on_dead="hold")
    record("preview_cancel", [root])
    record("child_counts", [root, tree[1].job_id])
    record("pause_children", root)
    record("resume_children", root)
    record("child_results", root)
    record("cancel", root)
    record("cancel", tree[1].job_id, cascade=True)
    record("cancel_tree", tree[-1].job_id)
    record("create_queue", "restorable", keep_done=timedelta(1), keep_dead=timedelta.max)
    restorable = record("enqueue", "restorable", dedup_key=SPECIAL).job_id
    record("cancel", restorable)
    record("restore_job", restorable)
    record("release_dedup_key", "restorable", SPECIAL)
    record("dead_letter_job", restorable, SPECIAL)
    record("enqueue_outbox", "restorable", "q", PAYLOAD, group_key=SPECIAL, delay=timedelta(1))
    message = {"id": "0" * 36, "payload": PAYLOAD, "headers": None, "options": {}}
    record("deliver_outbox", "restorable", [message], dedup_for=timedelta(1))
    record("discard_done", restorable)
    record("purge_history", "q")
    record("reserve_sweep", timedelta(microseconds=1))
    record("sweep_queue", "restorable", 10)
    record("grant_access", role, "producer")
    record("revoke_access", role, "producer")
    record("purge_queue", "q")
    record("enqueue_many", "q", [PAYLOAD, 2])
    record("poll_queues", ["q*"])
    _, (job,) = record("settle_and_claim", ["q"], "me", limits=[1], by_group=[False])
    settled = {"job_ids": [job.job_id], "tokens": [job.token], "actions": ["dead_letter"]}
    record("settle_and_claim", ["q*"], "me", errors=[SPECIAL], resent=[True], **settled)
    record("export_jobs", [])
    call("create_queue", "copied")
    call("enqueue", "copied", PAYLOAD)
    record("import_jobs", call("export_jobs", ["copied"]))
    record("pop", "copied", n=2)
    record("drop_queue", "kept", force=True)
    record("raise_epoch", 2_000_000)
    return results


def normalized(value):
    """Pair a value with its type, and mask the times that differ between runs."""
    if isinstance(value, datetime):
        return value if value.year < 2025 else ("recently", value.tzinfo)
    if isinstance(value, QueueState | QueueFigures):
        value = replace(value, oldest_ready=value.oldest_ready and timedelta(0))
    if isinstance(value, SeriesPoint):
        value = replace(value, backlog=None, oldest_ready=None)  # depends on when a minute began
    if is_dataclass(value):
        return type(value), [normalized(getattr(value, field.name)) for field in fields(value)]
    if isinstance(value, dict):
        return type(value), [(key, normalized(value[key])) for key in value]
    if isinstance(value, list | tuple):
        return type(value), [normalized(item) for item in value]
    return type(value), value


@pytest.fixture(scope="module")
def forever(server):
    return timedelta.max if server.version >= 170000 else timedelta(9000)


@pytest.fixture(scope="module")
def psycopg_results(server, template, forever):
    role, _ = server.create_role()
    try:
        with server.database(template) as name, open_psycopg(server.dsn(name, server.owner)) as app:
            app.client.create_queue("q")
            return call_every_method(app.call, role, forever)
    finally:
        server.drop_role(role)


def test_every_method_returns_the_same_as_with_psycopg(app, role, forever, psycopg_results):
    results = call_every_method(app.call, conninfo_to_dict(role())["user"], forever)
    app.commit()
    assert {method for method, _ in results} == {
        name for name, _ in inspect.getmembers(Client, inspect.isfunction) if name[0] != "_"
    } - {"close", "wait", "is_router", "list_shards", "queue_shard", "shard_client"}
    for result, expected_result in zip(results, psycopg_results, strict=True):
        assert normalized(result) == normalized(expected_result), result[0]


def test_job_state_matches_psycopg_exactly(app, database):
    with open_psycopg(database) as reference:
        app.call("enqueue", "q", PAYLOAD, retry_jitter=(0, 1), expires_in=SECOND * 100)
        (job,) = app.call("claim", "q", "me")
        app.commit()
        (expected,) = reference.call("list_jobs")
        assert isinstance(expected, JobState)
        assert expected.payload == PAYLOAD
        assert (expected.run_at, expected.lease_until) == (job.run_at, job.lease_until)
        (found,) = app.call("list_jobs")
        assert repr(found) == repr(expected)
