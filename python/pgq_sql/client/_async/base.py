"""The base class of the client's groups of methods."""

from __future__ import annotations

import copy
from types import TracebackType
from typing import Any, Self

from ..._db import _json
from ..._db._caller_transaction import AsyncJoinable
from ..._db._conninfo import AsyncPool
from .database import Database, Row


class BaseClient:
    """Calls the functions of one schema by name."""

    _time_zone: str | None = None
    """The default zone of cron expressions, which a framework may set. None means UTC."""

    def __init__(
        self,
        conninfo: str | AsyncPool | None = None,
        *,
        schema: str = "pgq_sql",
        dumps: _json.Dumps | None = None,
        loads: _json.Loads | None = None,
    ) -> None:
        self.schema = schema
        self._database = Database(conninfo, schema, dumps, loads)

    async def close(self) -> None:
        """Close the client's connections. A pool that was passed to the client stays open."""
        await self._database.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()

    def _with(self, database: Database) -> Self:
        """Return a copy of the client, of the same class, that calls through `database`."""
        clone = copy.copy(self)
        clone.schema, clone._database = database.schema, database
        return clone

    async def _rows(
        self, conn: AsyncJoinable | None, function: str, **arguments: object
    ) -> list[Row]:
        # The traced clients override this method.
        return await self._database.call(conn, function, arguments)

    async def _row(self, conn: AsyncJoinable | None, function: str, **arguments: object) -> Row:
        return (await self._rows(conn, function, **arguments))[0]

    async def _value(self, conn: AsyncJoinable | None, function: str, **arguments: object) -> Any:
        return (await self._rows(conn, function, **arguments))[0][0]
