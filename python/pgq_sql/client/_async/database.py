"""Runs a client's statements: selects a connection, sends the values and reads the result."""

from __future__ import annotations

import copy
import os
import weakref
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from typing import Any, Self, TypeAlias

from psycopg import AsyncConnection, AsyncCursor, Error
from psycopg.rows import tuple_row

from ..._db import _json, _router_guard
from ..._db._arrays import with_literals
from ..._db._call_check import call_check
from ..._db._caller_transaction import (
    AsyncJoinable,
    Current,
    async_default_of,
    async_joined,
    has_unflushed,
    is_open,
    transaction_owner,
)
from ..._db._conninfo import (
    AsyncPool,
    LateDsn,
    LoginTarget,
    Target,
    with_address,
    with_defaults,
    with_login,
)
from ..._db._default_writes import TRANSACTION_ID, default_writes
from ..._db._diagnostics import escaped, may_need_escaping
from ..._db._listener_dsn import ListenerDsn
from ..._db._loaders import loaders
from ..._db._records import Reader, as_records, is_utf8, server_encoding, statement_codec
from ..._db._server_warnings import logging_warnings
from ..._db._session_jobs import note_jobs
from ..._db._sessions import REFUSALS, Sessions, may_repeat
from ..._db._statements import Statements, Values
from ..._db._test_guard import EnvironmentDsn, is_from_environment
from ..._db._waiting_borrowers import BRIEF_CALL, Borrower
from ..._sql_interface import _capabilities
from ...errors import Closed, InvalidState, NotAllowed, from_database, translated
from ...models import ShardAddress
from .connections import OwnConnections, PoolConnections, Source
from .connector import Connector, Guard, OwnConnection
from .isolation import needs_transaction, queue_transaction, read_committed
from .shared_connections import HandlerConnections, WorkerConnections

Row: TypeAlias = tuple[Any, ...]

SERVER_ENCODING = b"select pg_catalog.getdatabaseencoding()"
TRANSACTION_START = b"select pg_catalog.transaction_timestamp()"

MAX_CONNECTIONS = 8
"""The connection limit of a client. Pass a pool to use more connections."""
STEP_CONNECTIONS = 4
"""The connections on which all handlers of a worker save plain steps and send waits."""
EAGER_CONNECTIONS = 2
"""The connections that are opened together if a handler could block the loop that opens them."""


def _connector_for(target: str | LateDsn | LoginTarget) -> Connector:
    if isinstance(target, LateDsn):
        return Connector(late_dsn=target, from_environment=True)
    if isinstance(target, LoginTarget):
        return Connector(with_defaults(target.dsn), login=target.login)
    dsn = with_defaults(target)
    return Connector(dsn, from_environment=is_from_environment(target, dsn))


class Database:
    """The connections, statements and JSON codec with which a client reaches one schema."""

    def __init__(
        self,
        conninfo: str | AsyncPool | LateDsn | LoginTarget | None,
        schema: str,
        dumps: _json.Dumps | None,
        loads: _json.Loads | None,
    ) -> None:
        if conninfo is None:
            conninfo = EnvironmentDsn(os.environ.get("PGQ_DSN", "")) or LateDsn()
        self.target: Target = conninfo
        """The argument with which another client of this process reaches the same database."""
        # As the application passed them to the client.
        self.schema, self.dumps, self.loads = schema, dumps, loads
        self._set_codec(_json.checked(dumps) if dumps else _json.dumps, loads or _json.loads)
        self.router_marker = _router_guard.marker(schema)
        self.source: Source
        if isinstance(conninfo, str | LateDsn | LoginTarget):
            self.connector = _connector_for(conninfo)
            self.sessions = Sessions(None)
            self.source = OwnConnections(self.connector.open, self.sessions, MAX_CONNECTIONS)
        else:
            self.connector = Connector(pool=conninfo)
            self.sessions = Sessions(conninfo)
            self.source = PoolConnections(conninfo, self.connector.open_configured, self.sessions)
        self.current: Current | None = None
        """Returns the connection of a call that has no `conn`."""
        self._borrower = BRIEF_CALL
        self._closed = False
        self._on_close: list[Callable[[], object]] = []

    @property
    def conninfo(self) -> str | AsyncPool:
        """The application's connection string or pool. The default is the value of PGQ_DSN."""
        return self.target.dsn if isinstance(self.target, LoginTarget) else self.resolved_target

    @property
    def resolved_target(self) -> Target:
        """Like `target`, but a later change of PGQ_DSN does not affect it."""
        return self.target.read() if isinstance(self.target, LateDsn) else self.target

    def _set_codec(self, encode: Callable[[object], str], decode: _json.Loads) -> None:
        self.encode = encode
        self.statements = Statements(self.schema, encode)
        self._loaders, self.reader = loaders(decode), Reader(decode)

    # Copies

    def with_codec(self, encode: Callable[[object], str], decode: _json.Loads) -> Self:
        """Return a copy that shares the connections, and converts JSON with these functions."""
        clone = copy.copy(self)
        clone._set_codec(encode, decode)
        return clone

    def in_place_of(self, other: Self) -> Self:
        """Return a copy with the codec of `other`. Closing the copy leaves this object usable."""
        clone = self.with_codec(other.encode, other.loads or _json.loads)
        clone.dumps, clone.loads, clone._on_close = other.dumps, other.loads, []
        return clone

    def joining(self, current: Current | None) -> Self:
        """Return a copy that shares the connections, and has another default connection or none."""
        clone = copy.copy(self)
        clone.current = current
        return clone

    def for_borrower(self, borrower: Borrower) -> Self:
        """Return a copy for one job, which can wait for a connection of `for_handlers`."""
        clone = copy.copy(self)
        clone._borrower = borrower
        return clone

    def without_idle_connections(self, check: Callable[[], None]) -> Self:
        """Return a copy that opens a connection for each use, unless `check` raises."""

        async def connect() -> OwnConnection:
            check()
            return await self.connector.open()

        clone = copy.copy(self)
        clone.source = OwnConnections(connect, self.sessions, MAX_CONNECTIONS, keep_idle=False)
        return clone

    def for_handlers(self, limit: int, label: str | None = None) -> Self:
        """Return a copy with up to `limit` connections for handlers. A caller's pool is shared."""
        clone = self.joining(None)
        connector = replace(self.connector, label=label)
        if isinstance(self.source, PoolConnections):
            clone.source = self.source.for_handlers(connector.open_configured)
        else:
            pool = partial(HandlerConnections, connector.open, self.sessions)
            clone.source = pool(limit, blocking=False, for_brief_calls=pool(STEP_CONNECTIONS))
        return clone

    def for_worker(self, limit: int, label: str, guard: Guard, aborted: Callable[[], bool]) -> Self:
        """Return a copy with up to `limit` connections for a worker's own calls.

        The copy never borrows from a caller's pool.
        """
        connector = replace(self.connector, label=label, guard=guard, aborted=aborted)
        return self.through(connector, limit)

    def through(self, connector: Connector, limit: int = MAX_CONNECTIONS) -> Self:
        """Return a copy that opens its connections through `connector`, for queue calls only."""
        clone, eager = self.joining(None), connector.needs_loop
        clone.connector = connector
        clone.source = WorkerConnections(
            connector.open_for_worker,
            self.sessions,
            EAGER_CONNECTIONS if eager else limit,
            eager=eager,
        )
        return clone

    def at(self, target: str | LoginTarget, schema: str) -> Self:
        """Return a new object with the application's codec for another installation."""
        return type(self)(target, schema, self.dumps, self.loads)

    def for_shard(self, shard: ShardAddress | None) -> Self:
        """Return a new object with this login for a shard, or for this server if that is None."""
        if not isinstance(self.conninfo, str):
            raise InvalidState(
                "a client with a pool cannot connect to a shard",
                hint="Create a pool for the address that queue_shard() returns.",
            )
        if shard is None:
            return self.at(self.resolved_target, self.schema)
        dsn = with_address(with_defaults(self.conninfo), shard.conninfo)
        return self.at(with_login(dsn, self.connector.login), shard.schema)

    # Closing

    async def close(self) -> None:
        """Reject further calls, and close the connections and those of `close_with`."""
        self._mark_closed()
        await self.source.close()

    def close_with(self, origin: Any, owner: object) -> None:
        """Close this object when the database `origin` is closed or `owner` is collected.

        One of the two databases may be sync and the other async. A caller's pool stays open.
        """
        origin._require_usable()
        self._on_close = []
        if isinstance(self.conninfo, str) and isinstance(self.source, OwnConnections):
            origin._on_close.append(weakref.finalize(owner, self._close_now, self.source))

    def _close_now(self, source: OwnConnections) -> None:
        self._mark_closed()
        source.close_now()

    def _mark_closed(self) -> None:
        self._closed = True
        for callback in self._on_close:
            callback()

    def _require_usable(self) -> None:
        if self._closed:
            raise Closed("the client is closed", hint="Create a new client.")
        if check := call_check.get():
            check()

    # Connections

    def default_connection(self) -> AsyncJoinable | None:
        """Return the connection of a call that has no `conn`, or None for an own connection."""
        return None if self.current is None else async_default_of(self.current)

    async def default_transaction(self) -> AsyncJoinable | None:
        """Return the default connection, unless it commits each statement."""
        if (conn := self.default_connection()) is None:
            return None
        # This test works with every driver.
        first = await self._joined_rows(conn, TRANSACTION_START, {})
        return conn if first == await self._joined_rows(conn, TRANSACTION_START, {}) else None

    def borrow(self) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        """Borrow a connection. Its work is committed by the time the context exits."""
        self._require_usable()
        return self._connection()

    def _connection(self) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        if isinstance(self.source, HandlerConnections):
            return self.source.connection(self._borrower)
        return self.source.connection()

    def borrow_briefly(
        self, pool_timeout: float | None = None
    ) -> AbstractAsyncContextManager[AsyncConnection[Any]]:
        """Like `borrow`, for one statement of a handler, which waits until a connection is free.

        `pool_timeout` limits the wait for a caller's pool, which the handlers may have used up.
        """
        self._require_usable()
        if isinstance(self.source, PoolConnections):
            return self.source.connection(pool_timeout)
        if isinstance(self.source, HandlerConnections) and self.source.for_brief_calls:
            borrower = BRIEF_CALL if pool_timeout else self._borrower
            return self.source.for_brief_calls.connection(borrower)
        return self.source.connection()

    @asynccontextmanager
    async def begin(self, own: AsyncConnection[Any], first: str) -> AsyncIterator[None]:
        """Like `own.transaction()`, but first run these statements, which have no parameters.

        On the client's own connection they are sent together with BEGIN, which saves a round trip,
        and the end of the transaction resets the role and the settings.
        """
        text = self.statements.fill(first).replace(b"%%", b"%")
        if not is_utf8(own):
            text = text.decode().encode(statement_codec(own))
        if not isinstance(own, OwnConnection):
            async with own.transaction():
                if first:
                    with translated():
                        await AsyncCursor(own).execute(text, prepare=False)
                yield
            return
        own.needs_reset = True
        try:
            with translated():
                await self._own_cursor(own).execute(b"begin; " + text, prepare=False)
            own.in_block = True
            yield
        except BaseException:
            with suppress(Error):  # the connection is broken, and will be closed
                await own.end_block(b"ROLLBACK")
            raise
        await own.end_block(b"COMMIT")

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncConnection[Any]]:
        """Borrow a connection, and run the block in one READ COMMITTED transaction."""
        for this_try in self.sessions.tries():
            async with this_try, self.borrow() as own, queue_transaction(own):
                this_try.hand_over(own)
                yield own

    async def connect(self, dsn: str | None = None) -> OwnConnection:
        """Open an autocommit connection, to a listener's `dsn` if given. The caller closes it."""
        self._require_usable()
        listener = None if dsn is None else ListenerDsn(dsn)
        return await replace(self.connector, listener=listener).open_for_worker()

    # Statements

    async def query(self, template: str, /, **values: object) -> list[Row]:
        """Run a query as a call without `conn`. `{schema}` stands for the quoted schema name."""
        self._require_usable()
        text = self.statements.fill(template)
        try:
            with translated():
                if (conn := self.default_connection()) is None:
                    return await self._own_rows(text, values)
                return await self._joined_rows(conn, text, values)
        except NotAllowed as error:
            # For a role without any capability, the message names only the schema.
            error._explain(_capabilities.for_query(template))
            raise

    async def execute(
        self, conn: AsyncConnection[Any], function: str, **arguments: object
    ) -> AsyncCursor[Row]:
        """Call a function on a borrowed connection, at READ COMMITTED."""
        return await self.run(conn, *self.statements.call(function, arguments))

    async def run(
        self, conn: AsyncConnection[Any], text: bytes, values: Values
    ) -> AsyncCursor[Row]:
        """Run a statement on a borrowed connection, at READ COMMITTED."""
        async with read_committed(conn):
            return await self._send(conn, text, values)

    async def call(
        self, conn: AsyncJoinable | None, function: str, arguments: Mapping[str, object]
    ) -> list[Row]:
        """Call a function in the transaction of `conn`, of the default connection, or its own."""
        # Validate the arguments before acquiring a connection.
        text, values = self.statements.call(function, arguments)
        writes = default_writes.get() if conn is None else None
        conn = self._given_or_default(conn)
        if conn is None or (writes and writes.current is not self.current):
            writes = None
        # A job that has committed its ack cannot fail for a missing commit, so the call commits
        # by itself, unless it belongs with writes of the transaction.
        if writes and writes.may_be_acked() and not await self._has_written(conn):
            conn = None
        try:
            rows = await self._rows(conn, text, values)
        except NotAllowed as error:
            error._explain(_capabilities.for_call(function, arguments))
            raise
        if conn is not None:
            note_jobs(conn, function, arguments, rows)
            if writes is not None:
                writes.add(await self.transaction_id(conn), conn)
        return rows

    async def transaction_id(self, conn: AsyncJoinable | None) -> str | None:
        """Return the id of the transaction, or None if it has not written."""
        found: str | None = (await self._rows(conn, TRANSACTION_ID, {}))[0][0]
        return found

    async def _has_written(self, conn: AsyncJoinable | None) -> bool:
        if not is_open(transaction_owner(conn)):
            return False
        return has_unflushed(conn) or await self.transaction_id(conn) is not None

    async def select(self, conn: AsyncJoinable | None, template: str, values: Values) -> list[Row]:
        """Run a query as `call` runs a function. The query must end with its FROM clause."""
        text = self.statements.fill(template)
        try:
            return await self._rows(self._given_or_default(conn), text, values)
        except NotAllowed as error:
            error._explain(_capabilities.for_query(template))
            raise

    def _given_or_default(self, conn: AsyncJoinable | None) -> AsyncJoinable | None:
        self._require_usable()
        return self.default_connection() if conn is None else conn

    async def _rows(self, conn: AsyncJoinable | None, text: bytes, values: Values) -> list[Row]:
        try:
            if conn is None:
                return await self._own_rows(text, values)
            if not isinstance(conn, OwnConnection):
                text += _router_guard.GUARD
                values["marker"] = self.router_marker
            return await self._joined_rows(conn, text, values)
        except Exception as error:
            if (converted := from_database(error)) is None:
                raise
            try:
                raise converted from error
            finally:
                del converted  # its traceback refers to this frame

    async def _joined_rows(self, conn: AsyncJoinable, text: bytes, values: Values) -> list[Row]:
        target = async_joined(conn)
        if isinstance(target, AsyncConnection):
            return await (await self._send(target, text, values)).fetchall()
        if may_need_escaping(values):
            ((encoding,),) = self.reader.rows(await target(*as_records(SERVER_ENCODING, {})))
            values = escaped(values, encoding)
        return self.reader.rows(await target(*as_records(text, values)))

    async def _own_rows(self, text: bytes, values: Values) -> list[Row]:
        """Run a statement in its own transaction. Repeat it once if a stale session refuses it."""
        own = None
        try:
            async with self._connection() as own:
                return await self._fetch_committed(own, text, values)
        except REFUSALS as refusal:
            if own is None or not own.closed or not may_repeat(refusal):
                raise
        async with self._connection() as own:
            return await self._fetch_committed(own, text, values)

    async def _fetch_committed(
        self, own: AsyncConnection[Any], text: bytes, values: Values
    ) -> list[Row]:
        # Equivalent to read_committed(), without the cost of a context manager in each call.
        if not await needs_transaction(own):
            return await self._fetch(own, text, values)
        async with queue_transaction(own):
            return await self._fetch(own, text, values)

    async def _fetch(self, own: AsyncConnection[Any], text: bytes, values: Values) -> list[Row]:
        return await (await self.send_own(own, text, values)).fetchall()

    async def send_own(
        self, own: AsyncConnection[Any], text: bytes, values: Values
    ) -> AsyncCursor[Row]:
        """Run a statement on a connection that the caller has borrowed, in its open transaction.

        The next such call reuses the cursor, so only the borrower may call this.
        """
        if not isinstance(own, OwnConnection) or not is_utf8(own):
            return await self._send(own, text, values)
        return await self._own_cursor(own).execute(*with_literals(text, values), binary=True)

    def _own_cursor(self, own: OwnConnection) -> AsyncCursor[Row]:
        # Copies with different codecs share the connection, and a cursor has the loaders of one.
        if own.cached_cursor is None or own.cached_loaders is not self._loaders:
            own.cached_cursor, own.cached_loaders = self._cursor(own), self._loaders
        return own.cached_cursor

    async def call_own(
        self, own: AsyncConnection[Any], function: str, arguments: Mapping[str, object]
    ) -> list[Row]:
        """Like `call`, with `send_own`."""
        try:
            return await self._fetch(own, *self.statements.call(function, arguments))
        except Error as error:
            if (converted := from_database(error)) is None:
                raise
            try:
                raise converted from error
            finally:
                del converted  # its traceback refers to this frame

    async def _send(
        self, conn: AsyncConnection[Any], text: bytes, values: Values
    ) -> AsyncCursor[Row]:
        with nullcontext() if isinstance(conn, OwnConnection) else logging_warnings(conn):
            if is_utf8(conn):
                return await self._cursor(conn).execute(*with_literals(text, values), binary=True)
            statement, arguments = as_records(text, escaped(values, server_encoding(conn)))
            cursor = AsyncCursor(conn, row_factory=self.reader.row_maker)
            return await cursor.execute(
                statement.encode(statement_codec(conn)), arguments, binary=True
            )

    def _cursor(self, conn: AsyncConnection[Any]) -> AsyncCursor[Row]:
        # conn.cursor() would use the caller's cursor and row factories.
        cursor = AsyncCursor(conn, row_factory=tuple_row)
        for oid, loader in self._loaders:
            cursor.adapters.register_loader(oid, loader)
        return cursor
