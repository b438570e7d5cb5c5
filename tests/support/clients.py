"""Runs a test with an asynchronous client."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from pgq_sql import AsyncClient


def run(database: str, act: Callable[[AsyncClient], Awaitable[object]]) -> None:
    """Let it act with a client that has a queue q."""

    async def main() -> None:
        async with AsyncClient(database) as client:
            await client.create_queue("q")
            await act(client)

    asyncio.run(main())
