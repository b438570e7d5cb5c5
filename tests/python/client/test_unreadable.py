"""A JSON value that cannot be decoded affects only its own field."""

import asyncio
import json
from functools import partial

import pytest

from pgq_sql import AsyncClient, Client, InvalidJson, Unreadable
from pgq_sql.testing import assert_enqueued
from support.client.drivers import DRIVERS
from support.commands.cli import pgq, pgq_json

HUGE = "1" + "0" * 5000


def nested(depth):
    return "[" * depth + "]" * depth


def loads(text):
    if text == '"ä"':
        raise LookupError("secret")
    return json.loads(text)


def unreadable(text):
    return Unreadable(text, ValueError())


@pytest.mark.parametrize("driver", DRIVERS)
def test_through_every_driver(shared_database, driver):
    with DRIVERS[driver](shared_database, dumps=str, loads=loads) as app:
        for take in [("pop", "q"), ("claim", "q", "w"), ("claim_group", "q", "w")]:
            groups = ["g"] * 4 if take[0] == "claim_group" else None
            app.call("enqueue_many", "q", ["1", "1e5000", '"ä"', "2"], group_keys=groups)
            listed = app.call("list_jobs")[-4:]
            for jobs in (listed, app.call(*take, n=4)):
                assert [job.payload for job in jobs] == [1, unreadable(HUGE), unreadable('"ä"'), 2]
                assert isinstance(jobs[2].payload.error, LookupError)
        app.rollback()


def test_own_connections(client, conn, database):
    async def pop():
        async with AsyncClient(database) as other:
            return await other.pop("q", 2)

    deep = nested(12_000)  # more than the limit of Python 3.13
    conn.execute("select pgq_sql.enqueue_many('q', %s::jsonb[])", [[deep, "1", HUGE, "2"]])
    assert_enqueued(client, payload=1, n=1)
    with pytest.raises(AssertionError, match=r"\(unreadable\) 1000"):
        assert_enqueued(client, payload=3)
    assert [job.payload for job in client.pop("q", 2)] == [unreadable(deep), 1]
    assert [job.payload for job in asyncio.run(pop())] == [unreadable(HUGE), 2]


def test_other_fields(shared_database):
    with DRIVERS["psycopg2"](shared_database, dumps=str) as app:
        headers = f'{{"n": {HUGE}}}'
        tree = f'{{"queue": "q", "children": [{{"payload": 1, "headers": {headers}}}]}}'
        parent, _ = app.call("enqueue_tree", tree)
        (job,) = app.call("claim", "q", "w")
        assert (job.payload, job.headers) == (1, unreadable(headers))
        app.call("heartbeat", job.job_id, job.token, progress=HUGE)
        assert app.call("get_job", job.job_id).progress == unreadable(HUGE)
        app.call("ack", job.job_id, job.token, HUGE)
        assert app.call("child_results", parent.job_id)[0].result == unreadable(HUGE)
        app.rollback()


@pytest.mark.parametrize("dumps", [None, partial(json.dumps, default=str)])
def test_is_not_data(shared_database, dumps):
    value = Unreadable('"secret"', LookupError("secret"))
    assert repr(value) == "<Unreadable: LookupError, 8 characters>"
    with Client(shared_database, dumps=dumps) as client, pytest.raises(InvalidJson):
        client.enqueue("q", value)


def test_cli(client, conn, database):
    texts = [HUGE, nested(2000), nested(900), f"[-{HUGE}.5]"]
    readable = [nested(500), '{"a": ' * 500 + "1" + "}" * 500]
    conn.execute("select pgq_sql.enqueue_many('q', %s::jsonb[])", [texts + readable])
    jobs = client.claim("q", "w", 10)
    client.dead_letter_many([job.job_id for job in jobs], [job.token for job in jobs])
    for command in ("jobs", "dead"):
        rows = pgq_json(database, command)
        assert [row["payload"] for row in rows] == [*texts, *map(json.loads, readable)]
        assert [list(row.get("unreadable", ())) for row in rows] == [["payload"]] * 4 + [[]] * 2
        lines = pgq(database, command).out.splitlines()[1:]
        assert all(text[:70] in line for text, line in zip(texts + readable, lines, strict=True))
    for job, text in zip(jobs, texts, strict=False):
        assert text in pgq(database, "job", str(job.job_id)).out
        assert pgq_json(database, "job", str(job.job_id))["payload"] == text
