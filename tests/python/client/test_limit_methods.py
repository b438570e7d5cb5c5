"""The client's methods for named limits."""

from datetime import timedelta

import pytest

from pgq_sql import InvalidArgument, InvalidState, LimitInfo

HOUR = timedelta(hours=1)


def paused(client):
    return {one.name: one.paused_until is not None for one in client.limits() if one.paused}


def test_create_change_use_and_drop(client):
    assert (client.create_limit("a", 5, HOUR), client.create_limit("a", 6, HOUR)) == (True, False)
    assert (client.set_limit("a", 5, HOUR), client.set_limit("a", 7, HOUR)) == (False, True)
    assert client.create_queue("other", limits=("a",))
    assert client.alter_queue("q", limits=["a"])
    client.enqueue("q", headers={"cost": {"a": 3}})
    client.claim("q", "me")
    assert client.limits() == [LimitInfo("a", 7, HOUR, 3, False, None, ["other", "q"], [])]
    with pytest.raises(InvalidState):
        client.drop_limit("a")
    client.alter_queue("q", limits=[])
    client.alter_queue("other", reset=["limits"])
    client.drop_limit("a")
    assert client.limits() == []


def test_pause_and_resume_one_or_several(client):
    for name in ("api", "b", "c"):
        client.create_limit(name, 5, HOUR)
    assert client.pause_limit("api")
    assert client.pause_limit(["api", "b"], HOUR)
    with pytest.raises(InvalidArgument, match="no such limit"):
        client.pause_limit(["c", "unknown"])
    assert paused(client) == {"api": False, "b": True}
    assert (client.resume_limit(["api", "b"]), client.resume_limit("api")) == (True, False)
    assert paused(client) == {}
