"""The package reads the export files and task jobs that each release wrote."""

import json
from collections import Counter
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial

import pytest

from interface.sample_tasks import CALLS, VARIADIC, echo_tasks
from interface.samples import FOLDER, run_tasks
from pgq_sql import Client
from pgq_sql.testing import drain
from support.commands.cli import pgq, pgq_json


def release_of(folder):
    return tuple(map(int, folder.name.split(".")))


OLDEST, *INTERMEDIATE, LATEST = sorted(FOLDER.glob("*.*.*"), key=release_of)

pytestmark = pytest.mark.parametrize(
    "folder",
    [
        OLDEST,
        *(pytest.param(one, marks=pytest.mark.lab) for one in INTERMEDIATE),
        LATEST,
    ],
    ids=lambda one: one.name,
)

exact = partial(json.loads, parse_float=Decimal)


def read(path, loads=json.loads):
    return [loads(line) for line in path.read_text("utf-8").splitlines()]


def test_import_keeps_every_record_and_field(folder, database):
    _, *records, _ = read(folder / "export.jsonl", exact)
    counts = pgq_json(database, "import", str(folder / "export.jsonl"))
    expected = Counter(record["type"] for record in records)
    expected["queue"] = len({record["queue"] for record in records if record["type"] == "queue"})
    running = [record for record in records if "lease_until" in record]
    assert counts == {**expected, "existing_queue": 0, "released_job": len(running)}

    # The sample's ids have no gaps, so a new installation assigns the same ones.
    with Client(database) as client:
        _, *imported, _ = map(exact, client.export_jobs())
    for old, new in zip(records, imported, strict=True):
        # An import resets tokens, releases leases, and dates no queue in the future.
        reset = {"token", "created_at"}
        if old in running:
            reset |= {"lease_until", "worker", "attempt", "turn"}
        # retry_limit_given has had no meaning since 0013, and is no longer exported.
        kept = old.keys() - reset - {"retry_limit_given"}
        assert {key: new.get(key, "absent") for key in kept} == {key: old[key] for key in kept}


def test_imported_jobs_run(folder, database):
    pgq_json(database, "import", str(folder / "export.jsonl"))
    with Client(database) as client:
        done = client.get_job_by_external_id("mails", "order-1")
        assert client.get_result(done.job_id).result == {"sent": 1}
        for key in ("key", "window"):
            assert client.enqueue("mails", dedup_key=key).outcome == "existing"
        for state, action in {"suspended": client.resume, "cancelled": client.restore_job}.items():
            (job,) = client.list_jobs(queue="mails", state=state)
            action(job.job_id)
        letters = client.list_jobs(queue="letters")
        assert len(client.redrive_queue("letters")) == len(letters) > 0
        assert client.unblock_group("groups", "blocked") == 1
        client.resume_queue("routed")
        assert [job.payload for job in client.pop("routed")] == ["letter"]

        handlers = dict.fromkeys(["mails", "groups"], lambda _: None)
        live = [job for job in client.list_jobs() if job.state not in ("dead", "done")]
        pending = {job.job_id for job in live if job.queue in handlers}
        jobs = [run.job for run in drain(client, handlers, with_scheduled=True).runs]
    assert sorted(job.job_id for job in jobs) == sorted(pending)
    order = [job.payload for job in jobs]
    assert order.index("child") < order.index("parent")
    assert order.index("urgent") < order.index("dependent")
    assert [job.payload for job in jobs if job.group_key == "g"] == [
        f"group {n}" for n in range(1, 5)
    ]


def test_imported_steps_and_group_limits_apply(folder, database):
    if folder.name == "0.2.0":
        pytest.skip("the release had no steps and no limits per group")
    pgq_json(database, "import", str(folder / "export.jsonl"))
    with Client(database) as client:
        assert client.claim("tenants", "w", 10) == []
        client.resume_group("tenants", "paused")
        assert [job.group_key for job in client.claim("tenants", "w", 10)] == ["paused"] * 2

        (waiting,) = client.list_jobs(queue="steps")
        assert client.claim("steps", "w") == []
        client.signal(waiting.job_id, "approved", "yes")

        def resume(job):
            return job.step("charge", pytest.fail), job.wait_for("ask", signal="approved")

        seen = []
        drain(client, {"steps": lambda job: seen.append(resume(job))}, reraise=True)
    assert seen == [({"id": 7}, "yes")]


def test_imported_waits_limits_and_dead_trees_apply(folder, database):
    if release_of(folder) < (0, 4):
        pytest.skip("the release did not store these")
    pgq_json(database, "import", str(folder / "export.jsonl"))
    with Client(database) as client:
        (waiting,) = client.list_jobs(queue="reviews")
        assert client.claim("reviews", "w") == []
        client.signal(waiting.job_id, "rejected")
        (job,) = client.claim("reviews", "w")
        client.retry(job.job_id, job.token)
        # The stored retry_delay of an hour applies, although retry_max_delay is 5 minutes.
        assert client.get_job(job.job_id).run_at > datetime.now(UTC) + timedelta(minutes=10)

        client.redrive_queue("tree_letters")
        (parent,) = client.claim("trees", "w")
        assert [child.result for child in client.child_results(parent.job_id)] == [3]


def test_imported_pauses_follow_ups_and_step_failures_apply(folder, database):
    if release_of(folder) < (0, 5):
        pytest.skip("the release did not store these")
    pgq_json(database, "import", str(folder / "export.jsonl"))
    with Client(database) as client:
        assert client.next_run_at("charges") == datetime(2100, 1, 1, tzinfo=UTC)
        client.resume_queue("charges")
        (job,) = client.claim("charges", "w")
        client.dead_letter(job.job_id, job.token)
        (alert,) = client.claim("alerts", "w")
        assert (alert.priority, alert.payload["failure"]["arguments"]) == (3, "charge")

        (saga,) = client.list_jobs(queue="sagas")
        failures = client.get_step_failures(saga.job_id)
        assert [(one.name, one.outcome, one.followed, one.data) for one in failures] == [
            ("ship", "failed", True, {"sku": 1}),
            ("refund", "retrying", False, None),
        ]


def test_an_imported_retry_state_applies(folder, database):
    if release_of(folder) < (0, 7):
        pytest.skip("the release had no retry state")
    pgq_json(database, "import", str(folder / "export.jsonl"))
    assert "syncs" in pgq(database, "jobs", "--state", "retrying").out
    with Client(database) as client:
        (job,) = client.claim("syncs", "w")
        saved = client.get_retry_state(job.job_id)
    assert (saved.retries, saved.state) == (2, {"page": 3})


def test_tasks_get_their_arguments_and_callers_their_results(folder, client, conn):
    client.create_queue("tasks", keep_done=timedelta(days=1))
    registry, tasks, received = echo_tasks(client)
    for sample in read(folder / "tasks.jsonl"):
        name = sample["headers"]["task"]
        client.enqueue("tasks", sample["payload"], headers=sample["headers"])
        assert drain(client, registry, reraise=True).acked == 1
        if name == "variadic":
            assert received[name] == VARIADIC
            continue

        job_id = client.enqueue("tasks", sample["payload"], headers=sample["headers"]).job_id
        (job,) = client.claim("tasks", "w")
        result = json.dumps(sample["result"])
        conn.execute("select pgq_sql.ack(%s, %s, %s)", [job_id, job.token, result])
        for value in (received[name], tasks[name].job(job_id).result(timeout=10)):
            # The text shows a time zone and trailing zeros, which equality ignores.
            expected = CALLS[name][1]
            assert (value, type(value), str(value)) == (expected, type(expected), str(expected))
    assert received


def test_tasks_store_what_the_release_stored(folder, database):
    """The format of task jobs is public, and the previous package reads it during a rollout."""
    stored = list(map(json.loads, run_tasks(database)))
    assert [sample for sample in read(folder / "tasks.jsonl") if sample not in stored] == []
