"""Commands fetch only what they show."""

import json
import tracemalloc
from unittest.mock import patch

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from support.commands.cli import pgq, pgq_json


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


def assert_lists(client, dsn):
    kill(client, 4, payload=[7])
    assert pgq(dsn, "dead").out.count("[7]") == 4


def test_through_a_router(cluster):
    cluster.place("q", 1)
    with Client(cluster.shards[1]) as shard:
        assert_lists(shard, cluster.dsn)


def test_admin_suffices(client, conn, role):
    dsn = role()
    conn.execute("select pgq_sql.grant_access(%s, 'admin')", [conninfo_to_dict(dsn)["user"]])
    assert_lists(client, dsn)


@pytest.mark.parametrize(
    ("command", "is_advised"),
    [
        ("redrive --queue q --in-batches", False),
        ("discard 1", False),
        ("redrive --letters q", True),
        ("discard --queue q --yes", True),
    ],
)
def test_a_timeout_on_a_whole_queue_advises_batches(client, conn, database, command, is_advised):
    with conn.transaction():
        # A discard must get past its first reads. A replay without dead letters only reads.
        mode = "exclusive" if command.startswith("discard") else "access exclusive"
        conn.execute(f"lock table pgq_sql.job, pgq_sql.dead_job in {mode} mode")
        env = {"PGOPTIONS": "-c statement_timeout=300ms"}
        err = pgq(database, *command.split(), env=env, fails=True).err
    assert "statement timeout" in err
    assert ("add --in-batches" in err) == is_advised


def test_a_backslash_that_is_no_escape_needs_no_count_of_all_errors(client, database):
    client.create_queue("q")
    client.dead_letter_job(client.enqueue("q", 0).job_id, error=r"C:\Data is full")
    with patch.object(Client, "count_matching_by_error", side_effect=AssertionError):
        result = pgq_json(database, "redrive", "--error-pattern", r"C:\Data is full")
    assert result == {"redriven": 1}
