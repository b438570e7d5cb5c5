"""Commands that select jobs by filter."""

import json
import os

import pytest

from pgq_sql.cli._commands import listing
from pgq_sql.cli._operations import changes
from support.commands.cli import UNREACHABLE, assert_usage_error, pgq, pgq_json
from support.commands.terminal import on_a_terminal, read_until


@pytest.fixture
def dsn(database, conn, monkeypatch):
    """A queue whose name is also a job id, with five scheduled jobs."""
    monkeypatch.setattr(changes, "BATCH", 2)
    monkeypatch.setattr(listing, "PAGE", 2)
    conn.execute("set search_path = pgq_sql; select create_queue('1')")
    conn.execute("select enqueue('1', p, delay => '1 h') from unnest('{1,0,1,0,1}'::jsonb[]) p")
    return database


def test_actions(dsn, conn):
    odd = ("--payload-has", "1")
    assert pgq(dsn, "suspend", *odd, "--dry-run").out == "3 jobs would be suspended\n"
    assert pgq(dsn, "suspend", *odd).out == "3 jobs suspended\n"
    assert pgq_json(dsn, "resume", "1") == [{"queue": "1", "changed": False}]
    assert pgq_json(dsn, "resume-jobs", "1") == [{"job_id": 1, "outcome": "resumed"}]
    assert pgq_json(dsn, "resume-jobs", "-q", "1") == {"resumed": 2}
    assert pgq_json(dsn, "promote", "--newer-than", "1h") == {"promoted": 5}
    conn.execute("select dead_letter(job_id, token, 'timeout') from claim('1', 'w', 5)")
    assert pgq_json(dsn, "discard", "-q", "1", "--dry-run") == {"discarded": 5}
    assert pgq_json(dsn, "redrive", "--error-has", "time", "-n", "3") == {"redriven": 3}
    assert "discard 1 job?" in pgq(dsn, "discard", *odd, fails=True).err
    assert pgq_json(dsn, "discard", *odd, "--yes") == {"discarded": 1}
    assert "Cancel 2 jobs?" in pgq(dsn, "cancel", *odd, fails=True).err
    assert pgq_json(dsn, "cancel", *odd, "--yes") == {"cancelled": 2}
    assert [job["job_id"] for job in pgq_json(dsn, "jobs", "--state", "cancelled")] == [1, 3]


def test_task_names(dsn, conn):
    assert "task" not in pgq(dsn, "jobs").out + pgq(dsn, "job", "1").out
    for task in ("7", 7, ["7"], "[red]\x1b\n", "x" * 300):
        conn.execute("select enqueue('1', headers => %s)", [json.dumps({"task": task})])
    assert [line.split()[2] for line in pgq(dsn, "jobs", "--all").out.splitlines()] == [
        *("state", *["scheduled"] * 4, "task", "scheduled"),
        *("7", "ready", "ready", r"[red]\u001b\n", "x" * 199 + "…"),
    ]
    assert pgq(dsn, "job", "6").out.splitlines()[3].split() == ["task", "7"]
    assert pgq_json(dsn, "cancel", "--task", "x" * 300, "--yes") == {"cancelled": 1}
    conn.execute("select dead_letter(job_id, token, 'no') from claim('1', 'w', 5)")
    lines = pgq(dsn, "dead", "--task", "7").out.splitlines()
    assert [line.split()[:3] for line in lines] == [["id", "queue", "task"], ["6", "1", "7"]]
    assert pgq_json(dsn, "redrive", "--task", "7") == {"redriven": 1}


def test_a_dead_letter_has_the_task_name_of_its_job(dsn, conn):
    conn.execute("select create_queue('dlq'), create_queue('f', dead_letter_queue => 'dlq')")
    conn.execute("""select enqueue('f', headers => '{"task": "resize"}')""")
    conn.execute("select dead_letter(job_id, token, 'no') from claim('f', 'w')")
    _, line = pgq(dsn, "jobs", "--task", "resize").out.splitlines()
    assert line.split()[:3] == ["7", "dlq", "resize"]
    assert pgq(dsn, "job", "7").out.splitlines()[3].split() == ["task", "resize"]


def test_trees(dsn, conn):
    conn.execute("select enqueue('1', parent_id => 1)")
    assert pgq_json(dsn, "cancel", "-q", "1", "--dry-run") == {"cancelled": 6}
    result = pgq(dsn, "cancel", "--payload-has", "1", "--yes", fails=True)
    assert result.out == "2 jobs cancelled\n1 job left unchanged: has children\n"


def test_list_and_count(dsn):
    result = pgq(dsn, "jobs", "--json", "-n", "4")
    assert len(json.loads(result.out)) == 4
    assert "--all" in result.err
    assert len(pgq_json(dsn, "jobs", "--all", "--newer-than", "1h")) == 5
    assert pgq(dsn, "jobs", "1", "--count", "--payload-has", "0").out == "2\n"
    assert pgq_json(dsn, "jobs", "--count", "--bound", "3") == {"count": 3}
    assert_usage_error("jobs --count --after 1")


@pytest.mark.parametrize("command", ["cancel", "promote", "suspend", "resume-jobs", "discard"])
def test_either_ids_or_a_filter_is_required(command):
    for arguments in ("", "--dry-run", "1 --dry-run", "1 --worker w", "--payload-has null"):
        assert_usage_error(f"{command} {arguments}")
    assert "exactly one of" in pgq(UNREACHABLE, command, fails=True).err


@pytest.mark.lab
def test_confirmation_and_progress_on_a_terminal(dsn):
    with on_a_terminal(dsn, "cancel", "-q", "1") as (_, terminal):
        read_until(terminal, b"Cancel 5 jobs?")
        os.write(terminal, b"y\n")
        assert b"5/5" in read_until(terminal, b"5 jobs cancelled")


def test_listings_can_start_with_the_newest_job(database, client, monkeypatch):
    def ids(*arguments):
        return [job["job_id"] for job in pgq_json(database, *arguments, "--newest")]

    client.enqueue_many("q", [{}] * 5)
    pgq(database, "dead-letter", "1", "3")
    assert ids("jobs", "-n", "2") == [5, 4]
    assert "--after 4" in pgq(database, "jobs", "--newest", "-n", "2").err
    assert ids("jobs", "q", "--after", "4") == [3, 2, 1]
    assert ids("dead") == [3, 1]
    monkeypatch.setattr(listing, "PAGE", 2)
    assert ids("jobs", "--all") == [5, 4, 3, 2, 1]
    assert_usage_error("jobs --newest --count")
    assert_usage_error("dead --newest --by-error")
