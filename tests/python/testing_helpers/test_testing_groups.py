"""A drain ends although groups are held. `with_scheduled` skips rates and pauses with an end."""

from datetime import timedelta

import pytest

from pgq_sql import PauseGroup
from pgq_sql.testing import drain

HOUR = timedelta(hours=1)


@pytest.fixture(params=["own connections", "test's transaction"])
def payloads(request, client, connect):
    """Drains queue "q" and returns the payloads of the runs."""
    conn = connect(autocommit=False) if request.param == "test's transaction" else None

    def run(handler=lambda _: None, **options):
        drained = drain(client, {"q": handler}, conn=conn, reraise=True, **options)
        return " ".join(one.job.payload for one in drained.runs)

    return run


def enqueue(client, names, **options):
    for name in names.split():
        client.enqueue("q", name, group_key=name[0], **options)


def pausing_once(duration):
    errors = [PauseGroup(duration)]

    def handle(_):
        if errors:
            raise errors.pop()

    return handle


def test_pause_holds_the_group_until_delays_are_skipped(client, payloads):
    enqueue(client, "a1 a2 b1")
    enqueue(client, "c1", delay=2 * HOUR)
    enqueue(client, "d1", delay=4 * HOUR)
    assert payloads(pausing_once(3 * HOUR)) == "a1 b1"
    assert payloads(with_scheduled=True) == "c1 a1 a2 d1"


@pytest.mark.parametrize("group_limit", [1, 3])
def test_rates_are_skipped_but_not_pauses_without_an_end(client, payloads, group_limit):
    client.alter_queue("q", group_limit=group_limit, group_rate_limit=2, group_rate_interval=HOUR)
    client.pause_group("q", "b")
    enqueue(client, "a1 a2 a3 a4 b1 b2")
    enqueue(client, "c1", delay=5 * HOUR)
    assert payloads() == "a1 a2"
    assert payloads(with_scheduled=True) == "a3 a4 c1"
