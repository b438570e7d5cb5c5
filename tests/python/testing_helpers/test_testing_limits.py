"""The helpers that skip delays also skip the timed pauses and the lines of named limits."""

from datetime import timedelta

import pytest

from pgq_sql import PauseLimit
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain, eager

HOUR = timedelta(hours=1)


@pytest.fixture(autouse=True)
def limits(client):
    for name in ("a", "b", "unused"):
        client.create_limit(name, 2, HOUR)
    client.alter_queue("q", limits=["a", "b"])


def throttle_once():
    errors = [PauseLimit(["a", "b", "unused", "typo"], HOUR)]

    def handle(_job=None) -> None:
        if errors:
            raise errors.pop()

    return handle


@pytest.mark.parametrize("group_key", [None, "g"])
@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_timed_pause_is_skipped_on_request(client, connect, in_transaction, group_key):
    conn, handlers = connect(autocommit=False) if in_transaction else None, {"q": throttle_once()}
    client.enqueue("q", group_key=group_key, conn=conn)
    assert [run.outcome for run in drain(client, handlers, conn=conn).runs] == ["released"]
    assert drain(client, handlers, with_scheduled=True, conn=conn).acked == 1
    assert [one.name for one in client.limits(conn=conn) if one.paused] == ["unused"]


def test_a_pause_without_an_end_applies(client):
    client.enqueue_many("q", range(3))
    assert drain(client, {"q": print}).acked == 2
    client.pause_limit("a")
    client.pause_limit("b", HOUR)
    assert drain(client, {"q": print}, with_scheduled=True).runs == ()


def test_another_queue_in_the_line_does_not_hold_the_drain(client):
    client.create_queue("other", limits=["a"])
    client.enqueue_many("other", range(2), headers=[{"cost": {"a": 2}}] * 2)
    assert drain(client, {"other": print}).acked == 1
    client.enqueue_many("q", range(3), headers=[{"cost": {"a": n}} for n in (1, 2, 9)])
    assert drain(client, {"q": print}, with_scheduled=True).acked == 3


def test_eager(client):
    handle = throttle_once()
    task = Tasks(client).task("call", queue="q")(lambda: handle())
    with eager(with_scheduled=True, reraise=True):
        assert [task.enqueue().status() for _ in range(3)] == ["done"] * 3
