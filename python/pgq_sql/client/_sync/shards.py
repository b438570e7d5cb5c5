"""Client methods that find the shards behind a router."""

from __future__ import annotations

from typing import Self

from ..._db._router_guard import IS_ROUTER
from ...models import Shard, ShardAddress
from .base import BaseClient

_SHARDS = """select shard, conninfo, schema, reachable, schema_version, error
    from {schema}.list_shards() order by shard"""
_QUEUE_SHARD = "select shard, conninfo, schema from {schema}.queue_shard(%(queue)s::text)"


class FindingShards(BaseClient):
    """Reads a router's shards and the placement of its queues."""

    def is_router(self) -> bool:
        """Return whether the client's schema is a router."""
        ((found,),) = self._database.query(IS_ROUTER, marker=self._database.router_marker)
        return bool(found)

    def list_shards(self) -> list[Shard]:
        """Return the router's shards. The list is empty if the server is not a router."""
        if not self.is_router():
            return []
        return [Shard(*row) for row in self._database.query(_SHARDS)]

    def queue_shard(self, queue: str) -> ShardAddress | None:
        """Return the shard on which a queue is placed, or None if the server is not a router."""
        if not self.is_router():
            return None
        (row,) = self._database.query(_QUEUE_SHARD, queue=queue)
        return ShardAddress(*row)

    def shard_client(self, queue: str) -> Self:
        """Return a new client that connects directly to the server of a queue. Close it after use.

        It has this client's login and connection options. This client must not use a pool.
        """
        return self._with(self._database.for_shard(self.queue_shard(queue)))
