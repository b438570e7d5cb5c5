"""The filter keys that select an error group, listed jobs, or the children of a job."""

from datetime import timedelta
from functools import partial

import psycopg
import pytest

from pgq_sql import Client, PgqError

LIVE = ["ready", "scheduled", "waiting", "suspended", "running"]
ERRORS = [
    *("E: 402 declined", "E: 403 declined\r\nmore", "E: 402 declined twice", "E: 503 later"),
    *(None, "", " \n", "x " * 150 + "a", "x " * 150 + "b", "100% _ \\ '"),
]


@pytest.fixture
def client(database):
    with Client(database) as client:
        yield client


def ids_of(client, job_filter, **options):
    return [job.job_id for job in client.find_jobs(job_filter, **options)]


def test_each_error_group_selects_the_jobs_that_it_counts(client):
    client.create_queue("dlq")
    client.create_queue("plain", max_attempts=1)
    for queue in ("a", "b"):
        client.create_queue(queue, max_attempts=1, dead_letter_queue="dlq")
    for queue in ("plain", "a", "b"):
        for error in ERRORS:
            for settle in (client.retry, client.dead_letter):
                client.enqueue(queue, {})
                (job,) = client.claim(queue, "w")
                settle(job.job_id, job.token, error=error)
    first, second = client.claim("dlq", "w", 2)
    client.retry(first.job_id, first.token, error="E: 1 later")
    client.dead_letter(second.job_id, second.token, error="E: 1 later")
    client.enqueue("dlq", {})

    selected = []
    for group in client.count_dead_by_error():
        job_filter = {"error_pattern": group.pattern or "", "reason": group.reason}
        if group.dead_letter_queue:
            job_filter |= {"queue": "dlq", "state": LIVE, "payload_has": {"queue": group.origin}}
        else:
            job_filter |= {"queue": group.origin, "state": "dead"}
        found = ids_of(client, job_filter)
        assert (len(found), found[-1]) == (group.count, group.job_id)
        selected += found
    assert len(set(selected)) == len(selected) == 6 * len(ERRORS)
    without_error = sum(one.count for one in client.count_dead_by_error() if one.pattern is None)
    assert client.count_matching({"error_pattern": ""}) == without_error > 0


def test_ids_and_parent_id(client, conn):
    client.create_queue("parents")
    client.create_queue("q", max_attempts=1)
    parent = client.enqueue("parents", {}, on_dead="run").job_id
    other = client.enqueue("q", {}, priority=-1).job_id
    query = (
        "select e.job_id from generate_series(1, 300) g,"
        " pgq_sql.enqueue('q', to_jsonb(g), parent_id => %s) e"
    )
    children = [row[0] for row in conn.execute(query, [parent])]
    assert ids_of(client, {"parent_id": parent}, n=1000) == children
    assert ids_of(client, {"parent_id": parent}, after=children[9], n=260) == children[10:270]
    assert client.count_matching({"parent_id": other}) == 0
    assert ids_of(client, {"ids": [other, parent, other, 2**63 - 1]}) == [parent, other]
    assert ids_of(client, {"ids": [other, children[0]], "parent_id": parent}) == children[:1]
    assert client.change_jobs("cancel", {"ids": []}) == []

    for job in client.claim("q", "w", 300):
        client.retry(job.job_id, job.token)
    assert client.count_matching({"parent_id": parent, "state": "dead"}) == 300
    (job,) = client.claim("parents", "w")
    client.ack(job.job_id, job.token)
    assert ids_of(client, {"parent_id": parent}, n=1000) == children

    for ids in (["x"], [1.5], [None], [[1]], [True], [2**63], [1] * 1001, 1):
        with pytest.raises((PgqError, psycopg.Error)) as raised:
            client.count_matching({"ids": ids})
        assert raised.value.sqlstate == "22023"


@pytest.mark.parametrize("kind", ["dead", "letter", "retrying"])
@pytest.mark.parametrize("members", ["1 sub-exception", "2 sub-exceptions"])
def test_the_patterns_of_an_exception_group(client, kind, members):
    client.create_queue("dlq")
    client.create_queue("q", dead_letter_queue="dlq" if kind == "letter" else None)
    scope = {"state": "retrying"} if kind == "retrying" else {}
    count = client.count_retrying_by_error if scope else client.count_matching_by_error
    error, pattern = f"Group: all ({members})", f"Group: all (#{members[1:]})"

    def fail(*errors):
        client.enqueue_many("q", list(errors))
        for job in client.claim("q", "w", len(errors)):
            settle = partial(client.retry, delay=timedelta(days=1)) if scope else client.dead_letter
            settle(job.job_id, job.token, error=job.payload)

    def selected_by(text):
        return client.count_matching(scope | {"error_pattern": text})

    fail(error)
    assert [group.pattern for group in count({})] == [pattern]

    fail(f"{error}: OSError: down\nTraceback", f"{error}: KeyError: a@example.com", f"{error} too")
    assert (selected_by(pattern), selected_by("Group"), selected_by(f"{pattern}: OSError")) == (
        3,
        0,
        0,
    )
    ends = [": <0 causes>", ": OSError: down", ": KeyError: <1 address>", " too"]
    selected = {group.pattern: selected_by(group.pattern) for group in count({})}
    assert selected == {pattern + end: 1 for end in ends}
