"""`pgq job` shows why a job is waiting."""

from datetime import timedelta

from pgq_sql import Client, JobLink
from support.commands.cli import pgq, pgq_json


def test_job_shows_the_reasons(database):
    with Client(database) as client:
        client.create_queue("q")
        client.enqueue("q", 1)
        client.enqueue("q", 2, depends_on=[1], delay=timedelta(hours=1))
        client.claim("q", "w")
        assert client.job_links(1) == [JobLink(2, 1, "dependency")]
    assert "not running" not in pgq(database, "job", "1").out
    shown = pgq(database, "job", "2").out
    assert "dependency: job 1 must end first\n    scheduled: the job is not due until 2" in shown
    assert pgq_json(database, "job", "2")["wait_reasons"][0]["blocking_job_id"] == 1
