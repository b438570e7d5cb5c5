"""Error histories and dead letters in `pgq job`, `pgq dead` and `pgq stats`."""

import json
import re
from datetime import timedelta

from pgq_sql import Client
from pgq_sql._schema import _install
from pgq_sql.cli._commands import listing
from support.commands.cli import assert_usage_error, pgq, pgq_json


def kill(client, *errors):
    for error in errors:
        client.enqueue("mails", 1)
        (job,) = client.claim("mails", "me")
        client.dead_letter(job.job_id, job.token, error)


def test_job_shows_each_attempt(database, client):
    client.create_queue("mails", max_attempts=30, retry_delay=timedelta(0))
    client.enqueue("mails", 1)
    for error in ["Boom \x1b[2J\r\n\tat a\u202e\rb\n", *[None] * 21]:
        (job,) = client.claim("mails", "w\n1")
        lease = {"job_ids": [1], "tokens": [job.token], "actions": ["retry"]}
        client.settle_and_claim([], "w", errors=[error], error_details=[{"a": 1}], **lease)
    parts = re.sub(r"at \S+Z ", "", pgq(database, "job", "1").out).split("\n\n")
    assert [part.split("\n") for part in parts[2:5]] == [
        [
            r"attempt 1 failed on w\n1",
            r"    Boom \u001b[2J",
            r"        at a\u202e\rb",
            '  details: {"a": 1}',
        ],
        ["(2 failed attempts not kept)"],
        [r"attempt 4 failed on w\n1", "    (no error text)", '  details: {"a": 1}'],
    ]
    assert pgq_json(database, "job", "1")["errors"][-1]["attempt"] == 22


def test_commands_point_to_dead_letters(database, client):
    client.create_queue("dlq")
    client.create_queue("mails", dead_letter_queue="dlq")
    kill(client, "no user 1", "no user 22")
    for command in ("stats", "top"):
        assert re.search(r"mails( +0){6} .* 2 dead letters in dlq", pgq(database, command).out)
    (stats,) = pgq_json(database, "stats", "mails")
    assert (stats["dead"], stats["dead_letters"]["count"]) == (0, 2)
    assert "2 dead in the dead-letter queue dlq" in pgq(database, "dead", "mails").err
    assert re.search(r"2 +mails +dlq .* no user #", pgq(database, "dead", "--by-error").out)
    for selection in ("--queue", "mails"), ("--error-has", "user"):
        assert "pgq redrive --letters dlq" in pgq(database, "redrive", *selection).err
        assert "pgq jobs dlq" in pgq(database, "discard", "--yes", *selection).err
    assert "pgq redrive --letters dlq" in pgq(database, "redrive", "--letters", "mails").err
    assert "pgq job 2" in pgq(database, "job", "1", fails=True).err
    assert "attempt 1 of job 1 failed" in pgq(database, "job", "2").out


def test_dead_filters_and_reports_its_limits(database, client, monkeypatch):
    client.create_queue("mails")
    kill(client, "full", "no user 1", "no user 22")
    assert [job["job_id"] for job in pgq_json(database, "dead", "--error-has", "user")] == [2, 3]
    for flags, total in ((), 3), (("--by-error",), 2):
        done = pgq(database, "dead", "-n", "1", "--json", *flags)
        assert len(json.loads(done.out)) == 1
        assert "--all" in done.err
        assert len(pgq_json(database, "dead", "-n", "1", "--all", *flags)) == total
    monkeypatch.setattr(listing, "BOUND", 2)
    assert "latest 2 jobs" in pgq(database, "dead", "--by-error").err
    assert pgq(database, "dead", "--by-error", "--all").err == ""
    assert_usage_error("dead --by-error --after 1")


def test_an_error_of_the_first_release_is_shown_after_the_upgrade(empty_database):
    dsn = empty_database
    _install.migrate(dsn, to="0001")
    with Client(dsn) as client:
        client.create_queue("mails")
        kill(client, "boom")
    _install.migrate(dsn)
    assert pgq(dsn, "job", "1").out.endswith("\nearlier error\n    boom\n")
