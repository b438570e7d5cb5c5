"""External ids and initial state through the client and through tasks."""

from datetime import timedelta
from types import MappingProxyType
from uuid import UUID

import pytest

from pgq_sql import InvalidArgument
from pgq_sql.tasks import Tasks

ID = UUID(int=0xABC)
HOUR = timedelta(hours=1)


def test_uuid_is_the_same_id_in_every_method(client):
    client.create_queue("q")
    client.subscribe(pattern="t", queue="q")
    job_id = client.enqueue(
        "q", external_id=ID, child_results=[{"outcome": "acked", "result": 7}]
    ).job_id
    client.enqueue_many("q", [1], items=[{"external_id": ID, "keep_done": HOUR}])
    client.enqueue_tree({"queue": "q", "external_id": ID, "children": [{}]})
    client.publish("t", external_id=str(ID))
    found = client.get_job_by_external_id("q", ID)
    assert client.list_jobs() == client.find_jobs({"external_id": ID}) == [found]
    assert client.get_external_ids(job_id) == [str(ID)]
    assert client.child_results(job_id)[0].result == 7
    assert client.get_job_by_external_id("q", "other") is None


def test_aligned_window(client, conn):
    client.create_queue("q")
    client.enqueue("q", dedup_key="k", dedup_for=HOUR, dedup_aligned=True, dedup_offset=HOUR / 4)
    row = conn.execute("select mod(extract(epoch from until), 3600) from pgq_sql.dedup").fetchone()
    assert row == (900,)


def test_each_call_of_a_task_has_its_own_options(client):
    client.create_queue("q")

    @Tasks(client).task(name="echo", queue="q", max_attempts=7, dedup_for=HOUR)
    def echo(value: int) -> int:
        return value

    echo.enqueue_many(
        [
            echo.using(external_id=ID, suspended=True).prepare(1),
            echo.using(dedup_key="k", dedup_mode="debounce", max_attempts=2).prepare(2),
        ]
    )
    jobs = client.list_jobs()
    assert [(job.state, job.max_attempts) for job in jobs] == [("suspended", 7), ("scheduled", 2)]
    assert echo.using(external_id=ID, dedup_for=None).enqueue(3).job_id == jobs[0].job_id
    with pytest.raises(InvalidArgument, match="whole batch"):
        echo.using(external_id="x").enqueue_many([echo.prepare(1)])


def test_options_may_be_any_mapping(client):
    options = MappingProxyType({})
    client.enqueue("q", options=options)
    assert client.report_worker("w", ["q"], options=options)
    _, (job,) = client.settle_and_claim(["q"], "w", n=1, options=options)
    client.signal(job.job_id, "paid")
    wait = client.wait_for_any(job.job_id, job.token, "payment", ["paid"], options=options)
    assert wait.signal == "paid"
