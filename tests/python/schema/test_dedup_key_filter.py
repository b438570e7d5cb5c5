"""Filters select jobs by their dedup key."""

from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import InvalidArgument
from pgq_sql.web import create_app
from support.commands.cli import pgq_json
from support.postgres.sql import scalar

READ = """select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class
    where relname in ('job', 'job_pkey', 'job_claim')"""


def ids(client, **conditions):
    return [job.job_id for job in client.find_jobs(conditions)]


def test_it_selects_the_holder_and_the_jobs_that_ended_with_the_key(client):
    client.alter_queue("q", max_attempts=1)
    client.create_queue("other")
    client.enqueue("q", dedup_key="k")
    client.dead_letter_job(1)
    for queue, key in (("q", "k"), ("q", "K"), ("other", "k"), ("q", None)):
        client.enqueue(queue, dedup_key=key)
    assert ids(client, dedup_key="k") == [1, 2, 4]
    assert ids(client, dedup_key="k", queue="q") == [1, 2]
    assert ids(client, dedup_key="k", state="ready") == [2, 4]
    assert ids(client, dedup_key="k", ids=[2, 3]) == [2]
    assert [job.job_id for job in client.find_jobs({"dedup_key": "k"}, after=1, n=1)] == [2]
    assert client.count_matching({"dedup_key": "k"}) == 3
    client.release_dedup_key("q", "k")
    assert ids(client, dedup_key="k", queue="q") == [1]
    with pytest.raises(InvalidArgument):
        ids(client, dedup_key="")


@pytest.mark.alone
def test_it_does_not_read_the_backlog(client, conn):
    client.enqueue_many("q", [1] * 2000)
    job_id = client.enqueue("q", dedup_key="k").job_id
    selection = {"queue": "q", "dedup_key": "k"}
    with conn.transaction():
        assert len(client.find_jobs(selection, conn=conn)) == 1
        assert [one.job_id for one in client.change_jobs("cancel", selection, conn=conn)] == [
            job_id
        ]
        assert scalar(conn, READ) < 50


def test_the_command_line_and_the_dashboard_accept_it(client, database):
    client.alter_queue("q", keep_done=timedelta(0))
    for key in ("event 7", "event 8"):
        client.enqueue("q", dedup_key=key)
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        page = web.get("/jobs", params={"dedup_key": "event 8"}).text
    assert ("/jobs/1" in page, "/jobs/2" in page) == (False, True)
    assert pgq_json(database, "cancel", "--dedup-key", "event 7", "--yes") == {"cancelled": 1}
    assert ids(client, queue="q") == [2]
