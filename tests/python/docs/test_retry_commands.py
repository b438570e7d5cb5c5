"""Runs the commands of the guides to retries and dead jobs."""

import re
import shlex
from datetime import timedelta

import pytest

from support.commands.cli import pgq
from support.pages import code, run_sql

RETRIES = "docs/howto/retries.md"
DEAD = "docs/howto/dead-jobs.md"


def run_commands(database, page):
    """Run the commands of a page or section, and return their outputs."""
    commands = re.findall(r"(?m)^\$ pgq (.*)", code(page, "console"))
    return [pgq(database, *shlex.split(command)).out for command in commands]


def test_retrying_jobs_are_listed_grouped_and_promoted(client, conn, database):
    client.create_queue("webhooks")
    errors = ["HTTPError: HTTP Error 502: Bad Gateway", "refused"]
    ids = [client.enqueue("webhooks", error).job_id for error in errors]
    conn.execute(
        "select pgq_sql.retry(job_id, token, payload #>> '{}', delay => '1 day')"
        " from pgq_sql.claim('webhooks', 'me', 2)"
    )

    listed, grouped, _ = run_commands(database, RETRIES)

    assert all(error in listed for error in errors)
    assert "HTTP Error 502" in grouped
    assert [client.get_job(job_id).state for job_id in ids] == ["ready", "scheduled"]


def test_the_retry_delay_is_fixed(conn, database):
    pgq(database, "create", "webhooks", "--retry-for", "6h")

    pgq(database, *shlex.split(code(f"{RETRIES}#Fixed retry delay", "sh"))[1:])

    window = conn.execute("select shortest, longest from pgq_sql.retry_window('webhooks')")
    assert window.fetchone() == (9 * timedelta(seconds=30),) * 2


def test_dead_jobs_are_listed_grouped_and_redriven(client, database):
    client.create_queue("webhooks")
    job_id = client.enqueue("webhooks", {}).job_id
    client.dead_letter_job(job_id, "HTTP 502")

    listed, grouped, shown, *_ = run_commands(database, DEAD)

    assert "HTTP 502" in listed
    assert "HTTP 502" in grouped
    assert "HTTP 502" in shown
    assert client.get_job(job_id).state == "ready"


@pytest.mark.parametrize("exists", [False, True], ids=["new queue", "existing queue"])
def test_a_dead_letter_returns_to_its_queue(conn, database, exists):
    if exists:
        pgq(database, "create", "webhooks")
    run_sql(conn, DEAD, pause=0)

    pgq(database, "redrive", "--letters", "webhooks.dead")

    jobs = conn.execute("select queue, payload from pgq_sql.jobs").fetchall()
    assert jobs == [("webhooks", {"order": 7})]
