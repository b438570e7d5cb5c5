"""Runs commands of incidents.md on a queue with the settings of production.md."""

import re
from pathlib import Path

import pytest

from support.commands.cli import pgq
from support.pages import set_clock

GUIDES = Path(__file__).parents[3] / "docs/howto"
WINDOW = "select shortest from pgq_sql.retry_window('mails')"


def run_section(database, heading):
    section = (GUIDES / "incidents.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    commands = re.findall(r"(?m)^\$ pgq (.+)", section)
    return "".join(pgq(database, *command.split()).out for command in commands)


@pytest.fixture
def dead(client, conn, database):
    """The ids of a job that died yesterday and of one that has just died."""
    client.create_queue("mails")
    settings = re.search(r"(?m)^pgq (alter mails .+)", (GUIDES / "production.md").read_text())
    pgq(database, *settings[1].split())
    ids = []
    for seconds, error in (0, "unrelated"), (86400, "outage"):
        set_clock(conn, "clock_timestamp()", seconds)
        ids.append(client.enqueue("mails").job_id)
        client.dead_letter_job(ids[-1], error)
    return ids


def test_a_service_is_down(client, conn, database, dead):
    before = conn.execute(WINDOW).fetchone()
    run_section(database, "A service is down")
    assert conn.execute(WINDOW).fetchone() > before
    assert [client.get_job(job_id).state for job_id in dead] == ["dead", "ready"]


def test_the_database_is_down(database, dead):
    output = run_section(database, "The database is down")
    assert "outage" in output
    assert "unrelated" not in output
