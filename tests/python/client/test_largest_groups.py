"""largest_groups, and its lists in `pgq groups` and on the page of a queue."""

from datetime import timedelta

import psycopg
import pytest
from starlette.testclient import TestClient

from pgq_sql import UNLIMITED, InvalidArgument, QueueNotFound
from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json
from support.schema.cost import buffers

HOUR = timedelta(hours=1)


def add(client, keys, queue="q"):
    client.enqueue_many(queue, [{}] * len(keys), group_keys=keys)


def sizes(client, *arguments):
    return [(one.group_key, one.jobs, one.exact) for one in client.largest_groups("q", *arguments)]


def held(client):
    (one,) = client.largest_groups("q")
    return one.reason, one.blocking_job_id


@pytest.fixture
def group(client):
    """Jobs 1 to 3 are in the group "k", and a worker serves the queue."""
    add(client, ["k"] * 3)
    client.report_worker("w", ["q"])


def queue_page(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        return web.get("/queue?name=q").raise_for_status().text


def test_live_jobs_count_in_every_state(client):
    assert sizes(client) == []
    add(client, ["b", "b", "b", "b", "a", "c", "c"])
    client.enqueue("q")
    client.enqueue("q", group_key="b", delay=HOUR)
    client.enqueue("q", group_key="b", depends_on=[5])
    client.create_queue("other")
    add(client, ["a"] * 9, "other")
    client.suspend(4)
    client.claim("q", "w", 10)
    assert sizes(client) == [("b", 6, True), ("c", 2, True), ("a", 1, True)]
    assert sizes(client, 2, 2) == [("b", 2, False), ("c", 2, True)]
    assert {(one.running, one.sampled) for one in client.largest_groups("q")} == {(1, False)}


@pytest.mark.usefixtures("group")
class TestReasons:
    def test_slots(self, client):
        assert held(client) == (None, None)
        client.claim("q", "w")
        assert held(client) == ("group", 1)
        client.set_group_limits("q", "k", group_limit=UNLIMITED)
        assert held(client) == (None, None)
        client.claim("q", "w", 2)
        (one,) = client.largest_groups("q")
        assert (one.jobs, one.running, one.reason) == (3, 3, None)

    def test_retry_of_the_first_job(self, client):
        (job,) = client.claim("q", "w")
        client.retry(job.job_id, job.token, "failed", delay=HOUR)
        assert held(client) == ("backoff", 1)
        assert client.claim("q", "w") == []
        assert held(client) == ("backoff", 1)
        assert client.largest_groups("q")[0].until == client.get_job(1).run_at
        client.set_group_limits("q", "k", group_limit=2)
        assert held(client) == (None, None)

    def test_pauses(self, client):
        client.pause_group("q", "k", duration=HOUR)
        assert held(client) == ("group paused", None)
        assert client.claim("q", "w") == []
        assert held(client) == ("group paused", None)
        client.pause_queue("q")
        assert held(client) == ("paused", None)

    def test_rate_of_the_group(self, client):
        client.set_group_limits("q", "k", rate_limit=1, rate_interval=HOUR)
        (job,) = client.claim("q", "w")
        client.ack(job.job_id, job.token)
        assert client.claim("q", "w") == []
        assert held(client) == ("group rate limit", None)

    def test_limit_of_the_queue(self, client):
        client.alter_queue("q", group_limit=5, max_running=1)
        client.claim("q", "w")
        assert held(client) == ("max running", None)

    def test_dead_job(self, client):
        client.alter_queue("q", dead_group="block")
        (job,) = client.claim("q", "w")
        client.dead_letter(job.job_id, job.token, "failed")
        assert held(client) == ("blocked group", 1)

    def test_suspended_jobs(self, client):
        client.suspend(1)
        assert held(client) == (None, None)
        client.suspend(2)
        client.suspend(3)
        assert held(client) == ("suspended", 1)


@pytest.mark.alone
def test_a_large_group_is_found_among_many_small_ones_with_bounded_work(database, client):
    def grow(first):
        add(client, [f"a{number}" for number in range(first, first + 2000)])
        add(client, ["m"] * 4000)
        add(client, [f"z{number}" for number in range(first, first + 2000)])

    query = "select * from pgq_sql.largest_groups('q', 3, 100)"
    with psycopg.connect(database, autocommit=True) as conn:
        grow(0)
        small = buffers(conn, query, warm_up=True)
        for first in range(2000, 8000, 2000):
            grow(first)
        assert buffers(conn, query) < 2 * small
    (one,) = client.largest_groups("q", 1)
    assert (one.group_key, one.jobs, one.exact, one.sampled) == ("m", 10000, False, True)


def test_groups_of_similar_size_are_ranked_exactly(client):
    add(client, [f"a{number}" for number in range(900)])
    add(client, [f"b{number}" for number in range(20) for _ in range(100 + number)])
    assert sizes(client, 2) == [("b19", 119, True), ("b18", 118, True)]
    assert not client.largest_groups("q")[0].sampled


def test_wrong_arguments(client):
    with pytest.raises(QueueNotFound):
        client.largest_groups("missing")
    for n, bound in ((0, 1), (101, 1), (1, 0)):
        with pytest.raises(InvalidArgument, match="must be"):
            client.largest_groups("q", n, bound)
    assert client.largest_groups("q", 100, 2**31 - 1) == []


def test_the_command_and_the_page_show_keys_as_text(database, client):
    key = "<i>\x1b[31m"
    add(client, [key] * 1001)
    client.pause_group("q", key)
    printed = pgq(database, "groups", "largest", "q", "--bound", "5").out
    assert printed.splitlines()[1].split()[1:5] == ["5+", "0", "group", "paused"]
    assert pgq_json(database, "groups", "largest", "q")[0]["jobs"] == 1001
    page = queue_page(database)
    assert "1,001" in page[page.index("Largest groups") :]
    assert "Group paused" in page
    assert "<i>" not in page
    assert "\x1b" not in page + printed
