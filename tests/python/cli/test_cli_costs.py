"""Commands fetch only what they show, and state the cost of a large transaction first."""

import json
import tracemalloc
from unittest.mock import patch

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from pgq_sql.cli._operations import large_transactions
from support.commands.cli import assert_usage_error, pgq, pgq_json

NOTICE = "more than 3 jobs in one transaction, which can delay workers."
BATCHES = "add --older-than 0"


@pytest.fixture(autouse=True)
def small_threshold(monkeypatch):
    monkeypatch.setattr(large_transactions, "LARGE", 3)


def kill(client, n, queue="q", payload=None):
    client.enqueue_many(queue, [payload] * n)
    for job in client.claim(queue, "w", n=n):
        client.dead_letter(job.job_id, job.token, error="failed")


@pytest.mark.parametrize("command", ["jobs", "dead", "jobs --newest", "dead --older-than 0"])
def test_a_table_does_not_fetch_whole_payloads(client, database, command):
    payload = {"text": "x" * 500_000}
    kill(client, 10, payload=payload)
    pgq(database, *command.split())  # imports modules
    tracemalloc.start()
    try:
        table = pgq(database, *command.split()).out
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert table.count(json.dumps(payload)[:79] + "…\n") == 10
    assert peak < 1_000_000
    assert [job["payload"] for job in pgq_json(database, *command.split())] == [payload] * 10


def test_a_table_shows_each_kind_of_payload(client, conn, database):
    shown = {text: text for text in ("null", "true", "1.50", "[]", '{"a": [1, "é\\n"], "b": {}}')}
    shown |= {
        '"a \\"b\\"\\n\\u009b"': 'a "b"\\n\\u009b',
        '["\\u009b"]': '["\\u009b"]',
        json.dumps("é" * 80): "é" * 80,
        json.dumps("é" * 5000): "é" * 79 + "…",
    }
    for text in shown:
        conn.execute("select pgq_sql.enqueue('q', %s::jsonb)", [text])
    heading, *lines = pgq(database, "jobs").out.splitlines()
    assert [line[heading.index("payload") :] for line in lines] == list(shown.values())


def test_a_table_shows_the_task_of_a_large_dead_letter(client, database):
    client.create_queue("mails", dead_letter_queue="q")
    job_id = client.enqueue("mails", "x" * 5000, headers={"task": "send"}).job_id
    client.dead_letter_job(job_id, "failed")
    assert pgq(database, "jobs", "q").out.splitlines()[1].split()[1:3] == ["q", "send"]


@pytest.mark.parametrize("command", ["redrive", "discard"])
@pytest.mark.parametrize(
    ("dead", "options", "is_large"),
    [
        (4, "", True),
        (3, "", False),
        (5, "-n 4", True),
        (5, "-n 3", False),
        (4, "--dry-run", False),
        (4, "--older-than 0", False),
    ],
)
def test_only_a_large_transaction_has_a_notice(client, database, command, dead, options, is_large):
    kill(client, dead)
    result = pgq(database, command, "--queue", "q", "--yes", "--json", *options.split())
    assert (NOTICE in result.err, BATCHES in result.err) == (is_large, is_large)
    assert json.loads(result.out)
    left = {"-n 4": 1, "-n 3": 2, "--dry-run": 4}.get(options, 0)
    assert client.queue_stats("q").dead == left


def test_a_large_replay_has_a_notice(client, database):
    client.create_queue("mails", dead_letter_queue="q")
    for options in [], ["--older-than", "0"]:
        kill(client, 4, "mails")
        assert (BATCHES in pgq(database, "redrive", "--letters", "q", *options).err) != any(options)
        assert client.purge_queue("mails") == 4


def test_the_dead_jobs_of_a_dropped_queue_count(client, database):
    kill(client, 4)
    client.drop_queue("q", force=True)
    result = pgq(database, "discard", "--queue", "q", "--yes")
    assert (NOTICE in result.err, result.out) == (True, "4 dead jobs discarded\n")


def test_a_large_purge_advises_a_pause(client, database):
    client.create_queue("other")

    def purge(in_q, in_other):
        client.enqueue_many("q", [1] * in_q)
        client.enqueue_many("other", [1] * in_other)
        return pgq(database, "purge", "q", "other", "--yes").err

    assert purge(2, 1) == ""
    assert purge(2, 2).endswith("pgq pause other q\n")
    client.pause_queue("q")
    assert purge(2, 2).endswith("pgq pause other\n")
    client.pause_queue("other")
    assert purge(2, 2).endswith(f"{NOTICE}\n")


@pytest.mark.parametrize("command", ["purge q", "discard --queue q"])
def test_the_notice_precedes_the_question(client, database, command):
    assert_usage_error(command)
    kill(client, 4)
    client.enqueue_many("q", [1] * 4)
    with patch("pgq_sql.cli._input.options.sys") as terminal:
        terminal.stdin.isatty.return_value = True
        err = pgq(database, *command.split(), text="n\n", fails=True).err
    assert err.index(NOTICE) < err.index("Permanently delete")
    assert len(client.list_jobs()) == 8


def assert_lists_and_notices(client, dsn):
    """Return the notice of a discard, after checking a list and the other notices."""
    kill(client, 4, payload=[7])
    assert pgq(dsn, "dead").out.count("[7]") == 4
    for command in "redrive --queue q", "purge q":
        assert NOTICE in pgq(dsn, *command.split(), "--yes").err
    kill(client, 4)
    return pgq(dsn, "discard", "--queue", "q", "--yes").err


def test_through_a_router(cluster):
    cluster.place("q", 1)
    with Client(cluster.shards[1]) as shard:
        assert NOTICE in assert_lists_and_notices(shard, cluster.dsn)


def test_admin_suffices(client, conn, role):
    dsn = role()
    conn.execute("select pgq_sql.grant_access(%s, 'admin')", [conninfo_to_dict(dsn)["user"]])
    assert NOTICE in assert_lists_and_notices(client, dsn)


@pytest.mark.parametrize(
    ("command", "advised"),
    [
        ("jobs --task t", ["--queue", "--state"]),
        ("jobs q --task t", ["--state"]),
        ("jobs -q q --state dead", []),
        ("jobs q --by-error", []),
        ("dead --task t", ["--queue"]),
        ("cancel 1", []),
        ("cancel --queue q --yes", ["--state"]),
        ("redrive --queue q --older-than 0", []),
        ("redrive --letters q --task t", []),
        ("redrive --letters q", ["--older-than"]),
        ("discard --queue q --yes", ["--older-than"]),
    ],
)
def test_a_timeout_advises_only_options_that_can_be_added(client, conn, database, command, advised):
    with conn.transaction():
        conn.execute("lock table pgq_sql.job, pgq_sql.dead_job")
        env = {"PGOPTIONS": "-c statement_timeout=300ms"}
        err = pgq(database, *command.split(), env=env, fails=True).err
    assert "statement timeout" in err
    assert [word.rstrip(",") for word in err.split() if word.startswith("--")] == advised


def test_a_timeout_of_a_shortened_pattern_advises_the_whole_one(client, conn, database):
    with conn.transaction():
        conn.execute("lock table pgq_sql.job, pgq_sql.dead_job")
        env = {"PGOPTIONS": "-c statement_timeout=300ms"}
        err = pgq(database, "redrive", "--error-pattern", "no us…", env=env, fails=True).err
    assert "pgq dead --by-error --json" in err


def test_a_backslash_that_is_no_escape_needs_no_count_of_all_errors(client, database):
    client.create_queue("q")
    client.dead_letter_job(client.enqueue("q", 0).job_id, error=r"C:\Data is full")
    with patch.object(Client, "count_matching_by_error", side_effect=AssertionError):
        result = pgq_json(database, "redrive", "--error-pattern", r"C:\Data is full")
    assert result == {"redriven": 1}
