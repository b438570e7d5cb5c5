"""A publish on a direct connection to a shard reaches that shard's subscribers."""

from pgq_sql import Client

with Client() as shard:
    shard.create_queue("audit")
    shard.subscribe(pattern="orders.#", queue="audit")
    if shard.schema_version() >= "0003":
        # This call stands in for the router, which makes it when another shard subscribes.
        shard.set_remote_subscriptions(1, ["orders.#"])
    assert shard.publish("orders.paid", {"order": 7}) == 1
    assert [job.payload for job in shard.claim("audit", "w")] == [{"order": 7}]
