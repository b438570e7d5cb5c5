"""JSON that no queue can store is refused before it is sent. The tests lower the limits."""

import asyncio
import json
from datetime import timedelta

import pytest

from pgq_sql import AsyncClient, Client, InvalidArgument, PayloadTooLarge
from pgq_sql._db import _json
from pgq_sql.testing import drain

LIMIT = 1000
FITS = "x" * (LIMIT - 2)
LARGE = FITS + "x"
CALLS = {
    "payload": lambda client: client.enqueue("q", LARGE),
    "bytes": lambda client: client.enqueue("q", "\N{GRINNING FACE}" * (LIMIT // 4)),
    "headers": lambda client: client.enqueue("q", headers={"a": LARGE}),
    "options": lambda client: client.enqueue(
        "q", child_results=[{"outcome": "acked", "result": LARGE}]
    ),
    "payloads": lambda client: client.enqueue_many("q", [1, LARGE]),
    "batch headers": lambda client: client.enqueue_many("q", [1, 2], headers=[None, {"a": LARGE}]),
    "whole batch": lambda client: client.enqueue_many("q", [FITS] * 5),
    "tree": lambda client: client.enqueue_tree({"queue": "q", "payload": LARGE}),
    "publish": lambda client: client.publish("topic", LARGE),
    "schedule": lambda client: client.schedule("s", "q", every=timedelta(1), payload=LARGE),
    "result": lambda client: client.ack(1, 1, result=LARGE),
    "results": lambda client: client.ack_many([1], [1], results=[LARGE]),
    "signal": lambda client: client.signal(1, "name", LARGE),
    "filter": lambda client: client.find_jobs({"payload_has": LARGE}),
}


@pytest.fixture
def low_limits(monkeypatch):
    monkeypatch.setattr(_json, "MAX_BYTES", LIMIT)
    monkeypatch.setattr(_json, "MAX_ARRAY_BYTES", 4 * LIMIT)


def test_the_limit_is_the_highest_max_payload(client):
    client.alter_queue("q", max_payload=_json.MAX_BYTES)
    with pytest.raises(InvalidArgument):
        client.alter_queue("q", max_payload=_json.MAX_BYTES + 1)


@pytest.mark.usefixtures("low_limits")
class TestLowLimits:
    @pytest.mark.parametrize("name", CALLS)
    def test_every_argument_of_every_client(self, client, database, name):
        async def call_async():
            async with AsyncClient(database) as async_client:
                await CALLS[name](async_client)

        with pytest.raises(PayloadTooLarge):
            CALLS[name](client)
        with Client(database, dumps=json.dumps) as custom, pytest.raises(PayloadTooLarge):
            CALLS[name](custom)
        with pytest.raises(PayloadTooLarge):
            asyncio.run(call_async())

    def test_the_callers_transaction_continues(self, client, connect):
        conn = connect(autocommit=False)
        with pytest.raises(PayloadTooLarge, match=r"payloads\[1\] has 1001 bytes .* is 1000"):
            client.enqueue_many("q", [FITS, LARGE], conn=conn)
        client.enqueue("q", FITS, conn=conn)
        assert len(client.enqueue_many("q", [FITS] * 4, conn=conn)) == 4

    @pytest.mark.parametrize("own_ack", [False, True])
    def test_a_handlers_result_is_dropped(self, client, connect, caplog, own_ack):
        def handle(job):
            return job.ack(conn=connect(), result=LARGE) if own_ack else LARGE

        job_id = client.enqueue("q", keep_done=timedelta(1)).job_id
        assert drain(client, {"q": handle}, reraise=True).acked == 1
        assert client.wait(job_id) is None
        assert "result dropped: too large" in caplog.text

    def test_a_steps_value_ends_the_job(self, client):
        client.enqueue("q")
        (run,) = drain(client, {"q": lambda job: job.step("load", lambda: LARGE)}).runs
        assert (run.outcome, type(run.exception)) == ("dead", PayloadTooLarge)
