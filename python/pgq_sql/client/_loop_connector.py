"""Opens sync connections with the settings of an async pool."""

from __future__ import annotations

import asyncio
import concurrent.futures
import time
from dataclasses import dataclass

import psycopg

from .._db._conninfo import AnyConnection, AsyncPool
from .._db._psycopg_private import pool_callback
from ._async.connector import Connector as AsyncConnector
from ._sync.connector import Connector
from ._variants import evaluated

OPEN_TIMEOUT = 60.0
"""Seconds to wait for the event loop to get the credentials, connect and run `configure`."""
ABORT_INTERVAL = 0.05
"""Seconds between checks of whether the worker is still waiting."""


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop that is running in this thread, if any."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


@dataclass(frozen=True, repr=False, kw_only=True)
class LoopConnector(Connector):
    """Runs the pool's callbacks in `loop`, because they may use objects that are bound to it."""

    async_pool: AsyncPool
    loop: asyncio.AbstractEventLoop | None

    @property
    def needs_loop(self) -> bool:
        pool = self.async_pool
        return pool.connection_class is not psycopg.AsyncConnection or any(
            map(callable, (pool.conninfo, pool.kwargs, pool_callback(pool, "configure")))
        )

    def _open_session(self) -> AnyConnection:
        if self.needs_loop:
            return self._open_in_loop()
        dsn, options = self._pool_arguments(
            evaluated(self.async_pool.conninfo) or "", evaluated(self.async_pool.kwargs) or {}
        )
        return self._connect(psycopg.Connection, dsn, options or {})

    def _open_in_loop(self) -> AnyConnection:
        if self.loop is None or self.loop.is_closed() or self.loop is running_loop():
            raise psycopg.OperationalError("no event loop is free to run the pool's callbacks")
        connector = AsyncConnector(
            pool=self.async_pool, label=self.label, guard=self.guard, listener=self.listener
        )
        opened: concurrent.futures.Future[AnyConnection] = concurrent.futures.Future()

        async def open_and_deliver() -> None:
            try:
                conn = await connector.open_configured()
            except (SystemExit, KeyboardInterrupt) as error:  # these would end the loop
                if opened.set_running_or_notify_cancel():
                    opened.set_exception(error)
                return
            if opened.set_running_or_notify_cancel():
                opened.set_result(conn)
            else:
                await conn.close()

        task = asyncio.run_coroutine_threadsafe(open_and_deliver(), self.loop)
        deadline = time.monotonic() + OPEN_TIMEOUT
        while not (task.done() or opened.done() or self.aborted()) and time.monotonic() < deadline:
            concurrent.futures.wait([task], ABORT_INTERVAL)
        if not opened.cancel():
            return opened.result()
        if not task.cancel():
            task.result()
        raise psycopg.OperationalError("the event loop did not open a connection in time")
