"""A direct publish on a shard raises if it would miss a subscriber, so the caller can reroute."""

from pgq_sql import Client, InvalidState

with Client() as shard:
    # This call stands in for the router, which makes it when another shard subscribes.
    shard.set_remote_subscriptions(1, ["orders.#"])
    try:
        shard.publish("orders.paid", {"order": 7})
    except InvalidState:
        pass
    else:
        raise AssertionError("the subscriber on shard 1 was missed")
