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

    async def is_router(self) -> bool:
        """Return whether the client's schema is a router."""
        ((found,),) = await self._database.query(IS_ROUTER, marker=self._database.router_marker)
        return bool(found)

    async def list_shards(self) -> list[Shard]:
        """Return the router's shards. The list is empty if the server is not a router."""
        if not await self.is_router():
            return []
        return [Shard(*row) for row in await self._database.query(_SHARDS)]

    async def queue_shard(self, queue: str) -> ShardAddress | None:
        """Return the shard on which a queue is placed, or None if the server is not a router."""
        if not await self.is_router():
            return None
        (row,) = await self._database.query(_QUEUE_SHARD, queue=queue)
        return ShardAddress(*row)

    async def shard_client(self, queue: str) -> Self:
        """Return a new client that connects directly to the server of a queue. Close it after use.

        It has this client's login and connection options. This client must not use a pool.
        """
        return self._with(self._database.for_shard(await self.queue_shard(queue)))
