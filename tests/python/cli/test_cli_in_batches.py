"""`--in-batches` makes redrive and discard commit a whole queue in several transactions."""

import pytest

from support.commands.cli import pgq, pgq_json
from support.postgres.sql import scalar

JOBS = 1001


def kill_jobs(client, conn, count, **settings):
    client.create_queue("letters")
    client.alter_queue("q", **settings)
    client.enqueue_many("q", [{}] * count)
    conn.execute("select pgq_sql.dead_letter_job(job_id) from pgq_sql.jobs")


@pytest.mark.parametrize(
    ("selection", "settings"),
    [("--queue q", {}), ("--letters letters", {"dead_letter_queue": "letters"})],
)
def test_redrive_commits_in_batches(client, conn, database, selection, settings):
    kill_jobs(client, conn, JOBS, **settings)
    counts = pgq_json(database, "redrive", *selection.split(), "--in-batches")
    assert list(counts.values()) == [JOBS]
    assert scalar(conn, "select count(*) from pgq_sql.jobs where queue = 'q'") == JOBS
    assert scalar(conn, "select count(distinct xmin::text) from pgq_sql.job") > 1


def test_discard_in_batches_needs_confirmation(client, conn, database):
    kill_jobs(client, conn, 3)
    command = ("discard", "--queue", "q", "--in-batches")
    assert "--yes is required" in pgq(database, *command, fails=True).err
    assert pgq_json(database, *command, "--yes") == {"discarded": 3}


@pytest.mark.parametrize("command", ["redrive", "discard"])
def test_batches_need_a_selection_other_than_ids(database, command):
    assert "with job ids" in pgq(database, command, "1", "--in-batches", fails=True).err
    assert "exactly one of" in pgq(database, command, "--in-batches", fails=True).err
