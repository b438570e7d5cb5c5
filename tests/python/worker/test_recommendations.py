"""At its start, a worker without announce_stop recommends that option."""

import logging

import pytest

from pgq_sql import Worker
from pgq_sql.outbox import Forwarder


@pytest.fixture
def advice(client, caplog):
    """Runs a worker, and returns the levels of its recommendations."""
    client.create_queue("mails")
    caplog.set_level(logging.INFO, "pgq_sql.worker")

    def run(worker):
        caplog.clear()
        worker.run(until_idle=True)
        return [one.levelno for one in caplog.records if "--announce-stop" in one.getMessage()]

    return run


def test_following_the_advice_ends_it(client, advice):
    assert advice(Worker(client, {"mails": print})) == [logging.INFO]
    assert advice(Worker(client, {"mails": print}, announce_stop=True)) == []


def test_a_forwarder_gets_no_advice(client, advice):
    assert advice(Forwarder(client, "mails", client)) == []
