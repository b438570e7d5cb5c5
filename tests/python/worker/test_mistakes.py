"""The messages for a new user's mistakes name their cause."""

import pytest

from pgq_sql import BatchConsumer, Retry, Worker


@pytest.mark.parametrize("name", ["concurrency", "prefetch", "processes"])
def test_a_string_for_a_number_of_a_worker(client, name):
    with pytest.raises(TypeError, match=f"{name} must be a number, not str"):
        Worker(client, {"q": id}, **{name: "4"})


@pytest.mark.parametrize("name", ["weight", "limit", "size"])
def test_a_string_for_a_number_of_a_consumer(name):
    with pytest.raises(TypeError, match=f"{name} must be a number, not str"):
        BatchConsumer(id, **{name: "4"})


def test_a_reason_in_place_of_a_delay():
    with pytest.raises(TypeError, match=r"Retry\(reason="):
        Retry("the server is down")


def test_a_handler_that_acks_through_the_client(client, caplog):
    client.enqueue("q")

    Worker(client, {"q": lambda job: client.ack(job.job_id, job.token)}).run(until_idle=True)

    assert "client.ack in the handler" in caplog.text
