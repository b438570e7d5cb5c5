"""An import adds no job that an earlier import has added to the queue."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

from pgq_sql import Client
from support.postgres.servers import wait_for_lock


@pytest.fixture
def other(server, template):
    with server.database(template) as name:
        yield server.dsn(name, server.owner)


@pytest.fixture
def target(other):
    with Client(other) as client:
        yield client


@pytest.fixture
def lines(client):
    client.enqueue_many("q", [1, 2, 2])
    return list(client.export_jobs())


def run(client, n=10):
    jobs = client.claim("q", "w", n=n)
    for job in jobs:
        client.ack(job.job_id, job.token)
    return [job.payload for job in jobs]


def test_a_job_that_has_left_no_history_does_not_run_again(lines, target):
    target.create_queue("q", keep_done=timedelta(0))
    target.import_jobs(lines)
    assert target.import_jobs(lines)["existing_job"] == 3
    assert run(target) == [1, 2, 2]
    assert target.import_jobs(lines)["existing_job"] == 3
    assert run(target) == []


def test_a_later_export_adds_only_its_new_jobs(lines, client, target):
    target.import_jobs(lines)
    client.claim("q", "w")
    client.enqueue("q", 3)
    target.import_jobs(client.export_jobs())
    assert run(target) == [1, 2, 2, 3]


def test_an_import_into_its_source_adds_nothing(lines, client):
    assert client.import_jobs(lines)["existing_job"] == 3
    assert run(client) == [1, 2, 2]


def test_each_purge_can_be_undone_once(lines, client):
    for payload in (1, 2, 2):
        client.purge_queue("q")
        client.import_jobs(lines)
        client.import_jobs(lines)
        assert run(client, n=1) == [payload]
    assert run(client) == []


def test_a_dropped_queue_can_be_imported_again(lines, target):
    target.import_jobs(lines)
    run(target)
    target.drop_queue("q")
    target.import_jobs(lines)
    assert run(target) == [1, 2, 2]


def test_another_queue_gets_its_own_copies(lines, target):
    target.import_jobs(lines)
    renamed = [line.replace('"queue": "q"', '"queue": "r"') for line in lines]
    assert target.import_jobs(renamed)["job"] == 3


def test_jobs_of_another_database_with_the_same_ids_are_added(lines, client, target):
    target.create_queue("q")
    target.enqueue_many("q", [1, 2, 2])
    client.purge_queue("q")
    client.import_jobs(lines)
    assert client.import_jobs(target.export_jobs())["job"] == 3


@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_a_repetition_waits_for_the_outcome_of_an_open_import(lines, other, target, connect, end):
    first, second = connect(other, autocommit=False), connect(other)
    target.import_jobs(lines, conn=first)
    with ThreadPoolExecutor() as pool:
        repeated = pool.submit(second.execute, "select pgq_sql.import_jobs(%s)", [lines])
        try:
            wait_for_lock(connect(other), second.info.backend_pid)
        finally:
            getattr(first, end)()
    repeated.result()
    assert run(target) == [1, 2, 2]
