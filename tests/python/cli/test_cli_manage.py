"""The commands of `pgq` that change jobs and queues."""

import json
import os
from datetime import timedelta

import pytest

from pgq_sql import Client, InvalidState
from pgq_sql.cli._commands import dead as _dead
from support.commands.cli import assert_usage_error, pgq, pgq_json
from support.commands.terminal import on_a_terminal, read_until
from support.worker.workers import WAIT_TIMEOUT


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("mails", max_attempts=1)
        client.create_queue("idle")
        yield client


def dead_jobs(client, *payloads):
    """Create dead jobs and return their ids."""
    client.enqueue_many("mails", payloads)
    jobs = client.claim("mails", "me", len(payloads))
    for job in jobs:
        client.dead_letter(job.job_id, job.token, "no such host")
    return [job.job_id for job in jobs]


@pytest.mark.parametrize(
    "command",
    [
        "create",
        "create new --max-attempts x",
        "create new --keep-done 3",
        "create new --dead-group stop",
        "redrive",
        "redrive 1 --queue mails",
        "redrive 1 -n 1",
        "redrive 1 --letters mails",
        "redrive --letters mails -n -1",
        "redrive 1x",
        "redrive --queue mails -n -1",
        "discard",
        "discard --queue mails",
        "discard 1 --queue mails --yes",
        "unblock mails",
        "cancel",
        "cancel 1x",
        "promote",
        "purge",
        "purge mails",
        "purge --yes",
        "pause",
        "resume",
        "sweep -n -1",
    ],
)
def test_usage_error(command):
    assert_usage_error(command)


def test_create(database, client):
    assert pgq(database, "create", "new").out.startswith('queue "new" created\n')
    same = pgq(database, "create", "new", "--max-attempts", "9").out
    assert same.startswith('queue "new" already exists and was not changed\n')
    options = [
        *("--max-attempts", "3", "--visibility-timeout", "2m", "--keep-done", "7d"),
        *("--max-running", "9", "--group-limit", "4", "--dead-group", "skip"),
    ]
    result = pgq(database, "create", "all", *options, "--dead-letter-queue", "new", "--json").out
    assert json.loads(result).items() >= {"queue": "all", "created": True, "made": True}.items()
    result = pgq(database, "create", "all", "--json").out
    assert json.loads(result).items() >= {"queue": "all", "created": False, "made": False}.items()
    queues = {item["queue"]: item for item in pgq_json(database, "queues")}
    names = ("max_attempts", "visibility_timeout", "keep_done", "dead_letter_queue")
    assert [queues["all"][name] for name in names] == [3, 120, 604800, "new"]
    limits = ("max_running", "group_limit", "dead_group")
    assert [queues["all"][name] for name in limits] == [9, 4, "skip"]
    assert queues["new"]["max_attempts"] == queues["idle"]["max_attempts"]
    rejected = pgq(database, "create", "bad", "--max-attempts", "-1", fails=True)
    assert (rejected.code, rejected.err.count("\n")) == (1, 1)


def test_redrive(database, client):
    def run(*arguments):
        return pgq_json(database, "redrive", *arguments)

    first, second, third = dead_jobs(client, 1, 2, 3)
    dry_run = run(str(second), str(first), "--dry-run")
    assert [item["job_id"] for item in dry_run] == [second, first]
    output = pgq(database, "redrive", "-q", "mails", "-n", "1", "--dry-run").out
    assert output.splitlines()[1].split(maxsplit=1) == [str(first), "would be redriven"]
    assert len(client.list_jobs(state="dead")) == 3
    assert run(str(second), str(first)) == dry_run
    assert pgq(database, "redrive", "-q", "mails", "-n", "5").out.split() == [
        *("id", "outcome", str(third), "redriven")
    ]
    assert {job.state for job in client.list_jobs()} == {"ready"}
    assert run("--queue", "mails") == []
    result = pgq(database, "redrive", "--queue", "mails")
    assert (result.out, result.err) == ("", "no dead jobs\n")
    rejected = pgq(database, "redrive", str(first), fails=True)
    assert rejected.code == 1
    assert rejected.err.startswith(f"pgq: no such dead job: job {first}. ")
    assert rejected.err.count("\n") == 1


def test_blocked_groups(database, client):
    def run(command, code=0):
        result = pgq(database, *command.split(), fails=code != 0)
        assert result.code == code
        return result.out + result.err

    assert run("blocked") == "no group is blocked\n"
    client.alter_queue("mails", dead_group="block")
    client.enqueue_many("mails", [1, 2], group_keys=["ada", "ada"])
    (job,) = client.claim("mails", "me", 2)
    client.dead_letter(job.job_id, job.token, "no such host\nat all")
    _, line = run("blocked").splitlines()
    assert line.split()[:3] == ["mails", "ada", str(job.job_id)]
    assert line.endswith("no such host")
    (found,) = json.loads(run("blocked --json"))
    assert (found["group_key"], found["error"]) == ("ada", "no such host\nat all")
    assert run("unblock mails ada") == "group unblocked, skipping 1 dead job\n"
    assert [item.payload for item in client.claim("mails", "me")] == [2]
    assert run("unblock mails ada", code=1) == "the group is not blocked\n"
    result = json.loads(run("unblock mails ada --json", code=1))
    assert result == {"queue": "mails", "group_key": "ada", "unblocked": 0}


def test_discard(database, client):
    first, _, third, _ = dead_jobs(client, 1, 2, 3, 4)
    assert pgq(database, "discard", str(first), str(third)).out == "2 dead jobs discarded\n"
    assert pgq(database, "discard", str(first), fails=True).code == 1
    result = pgq(database, "discard", "--queue", "mails", "-n", "1", "--yes").out
    assert result == "1 dead job discarded\n"
    result = pgq(database, "discard", "--queue", "mails", "--yes", "--json").out
    assert json.loads(result) == {"discarded": 1}
    assert client.list_jobs() == []


@pytest.mark.parametrize(("reply", "code", "left"), [(b"n\n", 1, 1), (b"y\n", 0, 0)])
def test_discard_asks_for_confirmation(reply, code, left, database, client):
    dead_jobs(client, 1)
    with on_a_terminal(database, "discard", "--queue", "mails") as (process, terminal):
        assert b"all dead jobs of mails" in read_until(terminal, b"[y/N]")
        os.write(terminal, reply)
        assert process.wait(WAIT_TIMEOUT) == code
    assert len(client.list_jobs()) == left


@pytest.mark.parametrize("batch", [1000, 2])
def test_redrive_in_batches(batch, monkeypatch, database, client):
    monkeypatch.setattr(_dead, "BATCH", batch)
    ids = dead_jobs(client, 1, 2, 3, 4, 5)

    def run(*arguments):
        result = pgq(database, "redrive", "-q", "mails", "--json", *arguments)
        assert (result.code, result.err) == (0, "")
        return [(item["ordinal"], item["job_id"]) for item in json.loads(result.out)]

    assert run("-n", "0") == []
    assert run("--dry-run") == list(enumerate(ids, 1))
    assert run("-n", "3") == list(enumerate(ids[:3], 1))
    assert run() == list(enumerate(ids[3:], 1))


def test_failed_batch_rolls_back_earlier_batches(monkeypatch, database, client):
    monkeypatch.setattr(_dead, "BATCH", 2)
    dead_jobs(client, 1, 2, 3, 4, 5)
    calls = []
    redrive = Client.redrive

    def fail_late(self, **arguments):
        calls.append(arguments["n"])
        if len(calls) == 3:
            raise InvalidState("too late")
        return redrive(self, **arguments)

    monkeypatch.setattr(Client, "redrive", fail_late)
    result = pgq(database, "redrive", "-q", "mails", fails=True)
    assert "too late" in result.err
    assert calls == [2, 2, 1]
    assert {job.state for job in client.list_jobs()} == {"dead"}


def test_redrive_letters_by_filter(database, client):
    client.create_queue("sms", dead_letter_queue="idle")
    client.alter_queue("mails", dead_letter_queue="idle")
    for queue in ("mails", "sms"):
        for error in ("timeout", "refused"):
            client.dead_letter_job(client.enqueue(queue, error).job_id, error)

    def run(*arguments):
        return pgq_json(database, "redrive", "--letters", "idle", *arguments)

    assert run("--error-has", "timeout", "--dry-run") == {"replayed": 2}
    assert run("--error-has", "timeout", "--queue", "sms") == {"replayed": 1}
    assert [job.payload for job in client.list_jobs(queue="sms")] == ["timeout"]
    assert run("--queue", "mails") == {"replayed": 2}
    assert len(client.list_jobs(queue="idle")) == 1


def test_redrive_letters(monkeypatch, database, client):
    client.alter_queue("mails", dead_letter_queue="idle")
    dead_jobs(client, "a", "b", "c")
    client.enqueue("idle", "no letter")
    letters = [job.job_id for job in client.list_jobs(queue="idle")][:3]

    def run(*arguments):
        return pgq_json(database, "redrive", "--letters", "idle", *arguments)

    dry_run = run("--dry-run")
    assert [(item["letter_id"], item["queue"], item["job_id"]) for item in dry_run] == [
        (letter, "mails", None) for letter in letters
    ]
    output = pgq(database, "redrive", "--letters", "idle", "--dry-run").out.splitlines()
    assert output[0].split(maxsplit=1) == ["letter", "target queue"]
    assert output[1].split() == [str(letters[0]), "mails"]
    (first,) = run("-n", "1")
    assert (first["ordinal"], first["letter_id"]) == (1, letters[0])
    assert [job.payload for job in client.list_jobs(queue="mails")] == ["a"]
    monkeypatch.setattr(_dead, "BATCH", 1)
    result = pgq(database, "redrive", "--letters", "idle")
    rows = [line.split() for line in result.out.splitlines()]
    assert rows[0] == ["letter", "queue", "new", "id"]
    assert [row[:2] for row in rows[1:]] == [[str(letter), "mails"] for letter in letters[1:]]
    new = {str(job.job_id) for job in client.list_jobs(queue="mails")}
    assert {row[2] for row in rows[1:]} < new
    assert [job.payload for job in client.list_jobs(queue="mails")] == ["a", "b", "c"]
    assert [job.payload for job in client.list_jobs(queue="idle")] == ["no letter"]
    for name in ("nope", "nope -n 0"):
        result = pgq(database, "redrive", "--letters", *name.split(), fails=True)
        assert (result.code, result.out) == (1, "")
        assert 'queue "nope"' in result.err


def test_cancel(database, client):
    client.enqueue_many("mails", [1, 2, 3], delays=[None, timedelta(hours=1), None])
    (running,) = client.claim("mails", "me")
    result = pgq_json(database, "cancel", "2", "1", "2")
    assert result == [{"job_id": 2, "outcome": "cancelled"}, {"job_id": 1, "outcome": "cancelled"}]
    assert client.ack(running.job_id, running.token) == "gone"
    gone = pgq(database, "cancel", "2", "3", fails=True)
    assert (gone.code, gone.err) == (1, "")
    assert gone.out.split() == ["id", "outcome", "2", "gone", "3", "cancelled"]
    assert [job.state for job in client.list_jobs()] == ["cancelled"] * 3


def test_reschedule(database, client):
    client.enqueue_many("mails", range(3))
    client.claim("mails", "w")
    result = pgq_json(database, "reschedule", "2", "--run-at", "2100-01-31T12:00:00+01:00")
    assert result == [{"job_id": 2, "outcome": "rescheduled"}]
    assert client.get_job(2).run_at.timestamp() == 4105076400
    for option in (["--delay", "1h"], ["--run-at", "2100-01-31T12:00:00Z"]):
        assert pgq_json(database, "reschedule", "--queue", "mails", *option) == {"rescheduled": 2}
        assert client.count_matching({"state": "scheduled"}) == 2
    assert "running" in pgq(database, "reschedule", "1", "--delay", "0", fails=True).out
    assert "--run-at or --delay" in pgq(database, "reschedule", "2", fails=True).err


def test_promote(database, client):
    client.enqueue_many("mails", [1, 2, 3], delays=[timedelta(hours=1), None, None])
    client.suspend(3)
    result = pgq_json(database, "promote", "2", "1")
    assert [(item["job_id"], item["outcome"]) for item in result] == [(2, "ready"), (1, "promoted")]
    assert {job.state for job in client.list_jobs()} == {"ready", "suspended"}
    for job, outcome in ((3, "suspended"), (77, "gone")):
        rejected = pgq(database, "promote", str(job), fails=True)
        assert (rejected.code, rejected.out.split()[2:]) == (1, [str(job), outcome])


def test_restore_dead_letter_and_discard_done(database, client):
    client.alter_queue("mails", keep_done=timedelta(hours=1))
    client.enqueue_many("mails", [1, 2])
    pgq(database, "cancel", "1", "2")
    assert pgq_json(database, "restore", "1") == [{"job_id": 1, "outcome": "restored"}]
    result = pgq(database, "discard-done", "1", "2", fails=True)
    assert (result.code, result.out.split()[2:]) == (1, ["1", "live", "2", "discarded"])
    assert pgq(database, "dead-letter", "1", "--error", "spam").out.split()[2:] == ["1", "dead"]
    assert client.get_job(1).last_error == "spam"
    assert pgq(database, "restore", "2", fails=True).out.split()[2:] == ["2", "gone"]


def test_purge_history(database, client, monkeypatch):
    monkeypatch.setattr("pgq_sql.cli._commands.queues.HISTORY_BATCH", 2)
    client.enqueue_many("mails", [1, 2, 3, 4])
    client.pop("mails", 3)
    pgq(database, "purge", "mails", "--history", fails=True)
    assert "typo" in pgq(database, "purge", "mails", "typo", "--history", "--yes", fails=True).err
    removed = pgq_json(database, "purge", "mails", "--history", "--yes")
    assert removed == [{"queue": "mails", "removed": 3}]
    assert [job.job_id for job in client.list_jobs()] == [4]


def test_release_key(database, client):
    client.enqueue("mails", dedup_key="k")
    released = {"queue": "mails", "dedup_key": "k", "released": True}
    assert pgq_json(database, "release-key", "mails", "k") == released
    assert pgq(database, "release-key", "mails", "k", fails=True).out == "the key is not held\n"


def test_sweep_one_queue(database, client):
    for queue in ("idle", "mails"):
        client.enqueue_many(queue, [1, 2], expires_in=timedelta(0))
    counts = pgq_json(database, "sweep", "mails", "-n", "1", "--until-done")
    assert {"task": "expired", "count": 2} in counts


def test_purge(database, client):
    (dead,) = dead_jobs(client, 1)
    client.enqueue_many("mails", [1, 2, 3], delays=[None, timedelta(hours=1), None])
    (running,) = client.claim("mails", "me")
    client.enqueue("idle")
    result = pgq(database, "purge", "idle", "nope", "--yes", fails=True)
    assert (result.code, result.out) == (1, "")
    assert len(client.list_jobs()) == 5
    result = pgq(database, "purge", "mails", "idle", "mails", "--yes").out
    assert result == 'queue "mails": 2 jobs removed\nqueue "idle": 1 job removed\n'
    assert [job.job_id for job in client.list_jobs()] == [dead, running.job_id]
    result = pgq_json(database, "purge", "idle", "--yes")
    assert result == [{"queue": "idle", "removed": 0}]


@pytest.mark.parametrize(("reply", "code", "left"), [(b"n\n", 1, 1), (b"y\n", 0, 0)])
def test_purge_asks_for_confirmation(reply, code, left, database, client):
    client.enqueue("mails")
    with on_a_terminal(database, "purge", "mails") as (process, terminal):
        assert b"all live jobs of mails" in read_until(terminal, b"[y/N]")
        os.write(terminal, reply)
        assert process.wait(WAIT_TIMEOUT) == code
    assert len(client.list_jobs()) == left


def test_sweep(database, client, conn):
    client.enqueue("mails", expires_in=timedelta(0))
    result = pgq_json(database, "sweep")
    assert {"task": "expired", "count": 1} in result
    assert [item.state for item in client.list_jobs()] == ["dead"]
    table = pgq(database, "sweep", "-n", "0").out.splitlines()
    assert table[0].split() == ["task", "count"]
    assert [line.split()[0] for line in table[1:]] == [item["task"] for item in result]


def test_sweep_until_done(database, client):
    client.enqueue_many("mails", range(30), expires_in=timedelta(0))

    def expired(*arguments):
        found = pgq_json(database, "sweep", "-n", "2", *arguments)
        return sum(item["count"] for item in found if item["task"] == "expired")

    once = expired()
    assert 0 < once < 30
    assert expired("--until-done") == 30 - once
    assert expired("--until-done") == 0
    # A batch size of 0 must not loop forever.
    pgq(database, "sweep", "-n", "0", "--until-done")


def test_progress_bar_on_a_terminal_except_with_json(database, client):
    dead_jobs(client, *range(5))
    with on_a_terminal(database, "redrive", "--queue", "mails") as (process, terminal):
        output = read_until(terminal, b"redriven\r\n")
        assert process.wait(WAIT_TIMEOUT) == 0
    assert b"5/5" in output
    dead_jobs(client, *range(5))
    with on_a_terminal(database, "redrive", "--queue", "mails", "--json") as (process, terminal):
        output = read_until(terminal, b"]\r\n")
        assert process.wait(WAIT_TIMEOUT) == 0
    assert json.loads(output)[4]["ordinal"] == 5


def test_pause_and_resume(database, client):
    def paused():
        return [client.queue_stats(name).paused for name in ("mails", "idle")]

    assert pgq(database, "pause", "mails").out == 'queue "mails" paused\n'
    assert paused() == [True, False]
    assert pgq(database, "pause", "mails", "idle", "idle").out == (
        'queue "mails" was already paused\nqueue "idle" paused\n'
    )
    assert paused() == [True, True]
    # One unknown queue rolls back the whole command.
    result = pgq(database, "resume", "mails", "nope", fails=True)
    assert (result.code, result.out) == (1, "")
    assert 'queue "nope"' in result.err
    assert paused() == [True, True]
    assert pgq(database, "resume", "mails").out == 'queue "mails" resumed\n'
    assert pgq(database, "resume", "mails").out == 'queue "mails" was not paused\n'
    assert paused() == [False, True]
    result = pgq_json(database, "pause", "mails")
    assert result == [{"queue": "mails", "changed": True}]
    result = pgq_json(database, "pause", "mails", "idle")
    assert [item["changed"] for item in result] == [False, False]
