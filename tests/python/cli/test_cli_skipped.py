"""Bulk commands select the error group that was shown, and name the jobs that they skip."""

import json
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client
from pgq_sql.cli._commands import dead
from pgq_sql.cli._operations import changes
from support.commands.cli import pgq, pgq_json


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("q", max_attempts=1)
        yield client


def kill(client, error="timeout", queue="q", **options):
    client.enqueue(queue, {}, **options)
    (job,) = client.claim(queue, "w")
    client.retry(job.job_id, job.token, error=error)
    return job.job_id


def orphans(client, n):
    """Return dead jobs whose parent has ended."""
    client.create_queue("parents")
    parent = client.enqueue("parents", {}, on_dead="run").job_id
    ids = [kill(client, parent_id=parent) for _ in range(n)]
    (job,) = client.claim("parents", "w")
    client.ack(job.job_id, job.token)
    return ids


def test_a_printed_error_selects_its_group(database, client):
    errors = ["no user 1", "no user 22", "no user 3 here", "a\tb 1", "c\\n 1 \r\n", "\x1b[m", None]
    for error in errors:
        kill(client, error)
    heading, *lines = pgq(database, "dead", "--by-error").out.splitlines()
    assert len(lines) == 6
    for line in lines:
        selection = ("--error-pattern", line[heading.index("error") :])
        count = int(line.split()[0])
        assert pgq_json(database, "redrive", *selection, "--dry-run") == {"redriven": count}
        assert len(pgq_json(database, "dead", *selection)) == count
    assert pgq_json(database, "discard", "--error-pattern", "no user # h…", "--yes") == {
        "discarded": 1
    }
    kill(client, "no user 4 there")
    assert "2 error groups" in pgq(database, "redrive", "--error-pattern", "no…", fails=True).err


def test_by_error_takes_a_filter(database, client):
    client.create_queue("dlq")
    client.create_queue("other", max_attempts=1, dead_letter_queue="dlq")
    first = kill(client, "a 1", headers={"task": "t"})
    second = kill(client, "a 2")
    kill(client, "b", "other", headers={"task": "t"})

    def groups(*flags):
        found = pgq_json(database, "dead", "--by-error", *flags)
        return {(one["origin"], one["pattern"]): one["count"] for one in found}

    assert groups("--task", "t") == {("q", "a #"): 1, ("other", "b"): 1}
    assert groups("other", "--task", "t") == {("other", "b"): 1}
    assert groups("--ids", f"{first},{second}") == {("q", "a #"): 2}
    assert groups("--parent-id", str(first)) == groups("--reason", "expired") == {}


def test_redrive_names_skipped_jobs_in_every_form(database, client, monkeypatch):
    monkeypatch.setattr(dead, "BATCH", 2)
    ids = orphans(client, 3)
    named = f"3 jobs (parent ended): {' '.join(map(str, ids))}\n"
    for selection in ("-q q", "-q q -n 6", "-q q --json", "--error-has time"):
        others = [kill(client) for _ in range(3)]
        fails = not selection.startswith("-q")
        for flags, verb in (["--dry-run"], "would skip"), ([], "skipped"):
            result = pgq(database, "redrive", *selection.split(), *flags, fails=fails)
            assert (result.code, result.err) == (int(fails), f"pgq: {verb} {named}")
        assert [job.job_id for job in client.list_jobs(state="ready")] == others
        client.change_jobs("cancel", {"ids": others})
    for flags in ["--dry-run"], []:
        result = pgq(database, "redrive", str(ids[0]), *flags, fails=True)
        assert result.code == 1
        assert f"1 job (parent ended): {ids[0]}\n" in result.err


def test_orphans_do_not_use_up_n(database, client):
    orphans(client, 3)
    later = [kill(client) for _ in range(3)]
    redriven = pgq(database, "redrive", "-q", "q", "-n", "2", "--json")
    assert [row["job_id"] for row in json.loads(redriven.out)] == later[:2]
    assert "(parent ended)" in redriven.err
    filtered = pgq(database, "redrive", "--error-has", "time", "-n", "2", fails=True)
    assert "have used up -n" in filtered.err


def test_a_replay_continues_after_a_locked_tree(database, client, monkeypatch):
    monkeypatch.setattr(dead, "BATCH", 2)
    client.create_queue("dlq")
    client.alter_queue("q", dead_letter_queue="dlq")
    kill(client, parent_id=client.enqueue("q", {}, on_dead="run").job_id)
    (parent,) = client.claim("q", "w")
    client.dead_letter(parent.job_id, parent.token)
    later = [kill(client) for _ in range(4)]
    with psycopg.connect(database) as other:
        client.cancel(client.list_jobs(queue="dlq")[1].job_id, conn=other)
        first = pgq(database, "redrive", "--letters", "dlq", "-n", "1")
        replayed = pgq(database, "redrive", "--letters", "dlq", "--json")
    assert "no dead letters" not in first.out + first.err
    assert [row["job_id"] for row in json.loads(replayed.out)] == later
    assert "still has ready dead letters" in first.err
    assert "still has ready dead letters" in replayed.err


def test_a_locked_tree_behind_an_orphan_fails_the_redrive(database, client):
    orphans(client, 1)
    parent = client.enqueue("q", {}, on_dead="run").job_id
    child = kill(client, parent_id=parent)
    client.dead_letter_job(parent)
    kill(client)
    with psycopg.connect(database) as other:
        client.discard_dead([parent], conn=other)
        result = pgq(database, "redrive", "-q", "q", "-n", "2", fails=True)
    assert f"(locked by another transaction): {child}\n" in result.err


def test_locked_jobs_and_claimed_letters_are_named(database, client):
    locked = kill(client)
    with psycopg.connect(database) as other:
        other.execute("select from pgq_sql.dead_job for update")
        for command in ("redrive -q q", "discard -q q --yes"):
            kill(client)
            result = pgq(database, *command.split(), fails=True)
            assert result.err == f"pgq: skipped 1 job (locked by another transaction): {locked}\n"
            client.change_jobs("cancel", {"queue": "q"})
    client.create_queue("dlq")
    client.alter_queue("q", dead_letter_queue="dlq")
    kill(client)
    kill(client)
    (letter,) = client.claim("dlq", "w")
    result = pgq(database, "redrive", "--letters", "dlq", "--json", fails=True)
    assert len(json.loads(result.out)) == 1
    assert result.err == f"pgq: skipped 1 job (running): {letter.job_id}\n"


def test_a_locked_job_beside_an_orphan_fails_the_redrive(database, client):
    (orphan,), locked = orphans(client, 1), kill(client)
    with psycopg.connect(database) as other:
        other.execute("select pgq_sql.discard_dead(array[%s::bigint])", [locked])
        result = pgq(database, "redrive", "-q", "q", fails=True)
    assert result.code == 1
    assert f"(parent ended): {orphan}\n" in result.err
    assert f"(locked by another transaction): {locked}\n" in result.err


def test_jobs_that_no_repeat_can_change_are_named_without_failing(database, client):
    dropped = kill(client)
    client.drop_queue("q", force=True)
    client.create_queue("q", max_attempts=1)
    for command in ("redrive -q q", "discard -q q --yes"):
        result = pgq(database, *command.split())
        assert result.err.startswith(f"pgq: skipped 1 job (queue dropped): {dropped}\n")
    client.create_queue("dlq")
    client.alter_queue("q", dead_letter_queue="dlq")
    kill(client)
    (letter,) = client.list_jobs(queue="dlq")
    client.suspend(letter.job_id)
    result = pgq(database, "redrive", "--letters", "dlq")
    assert result.err.startswith(f"pgq: skipped 1 job (suspended): {letter.job_id}\n")


def test_a_confirmation_covers_only_the_jobs_that_it_counted(database, client, monkeypatch):
    kill(client)
    late = client.enqueue("q", {}, delay=timedelta(days=1)).job_id
    kill(client)
    questions, newer = [], []

    def confirm(question, *, yes):
        assert not yes
        questions.append(question)
        newer.append(kill(client))
        client.dead_letter_job(late, error="timeout")

    monkeypatch.setattr(changes, "confirm", confirm)
    assert pgq_json(database, "discard", "--error-pattern", "timeout") == {"discarded": 3}
    assert questions == ["Permanently discard 2 jobs?", "Permanently discard 3 jobs?"]
    assert [job.job_id for job in client.find_jobs({})] == newer
