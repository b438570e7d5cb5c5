"""Provides a sync and an async client, of which the application may have given only one."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from functools import cached_property, partial
from typing import Any, TypeVar

from .._db._caller_transaction import USE_ASYNC_FORM, Current
from .._db._json import round_trip
from ..client import AsyncClient, Client
from ..client._internal import (
    database_of,
    for_handlers,
    joining,
    redirected,
    running_on,
    with_database,
)
from ..errors import InvalidState

C = TypeVar("C", Client, AsyncClient)

task_transaction: ContextVar[tuple[Clients, Current] | None]
task_transaction = ContextVar("pgq_sql.task_transaction", default=None)
"""In a transactional task, its clients and the connection that replaces their default one."""


def _address(client: Client | AsyncClient) -> tuple[object, str]:
    return database_of(client).target, client.schema


def _reject_other_kind() -> None:
    raise InvalidState(
        "bind has no client of this kind to redirect the call to",
        hint="With a pool or a client subclass, pass both: tasks.bind(client, async_client).",
    )


class Clients:
    """The clients of a registry. Those that it creates close with their origin or this object."""

    def __init__(
        self,
        client: Client | AsyncClient,
        other: AsyncClient | None = None,
        current: Current | None = None,
    ) -> None:
        if not isinstance(client, Client | AsyncClient):
            raise TypeError(
                f"client must be a Client or AsyncClient, not {type(client).__name__};"
                " create one with Client(connection_string)"
            )
        if other and not (isinstance(client, Client) and isinstance(other, AsyncClient)):
            raise TypeError("two clients must be a Client and an AsyncClient, in that order")
        if current is not None and not callable(current):
            raise TypeError(
                f"conn must be a function that returns a connection, not {type(current).__name__};"
                " pass one session with task.using(conn=session)"
            )
        self.current = current
        self._given = [client, other] if other else [client]
        self.has_async = isinstance(self._given[-1], AsyncClient)
        self._derived: dict[object, Any] = {}
        self._redirected: list[Client | AsyncClient] = []
        self._on_shards: dict[tuple[str, str], Clients] = {}
        self._for_transactions: dict[object, Any] = {}

    @cached_property
    def custom_round_trips(self) -> list[Callable[[object], object]]:
        databases = [database_of(one) for one in self._given]
        return [
            partial(round_trip, one.dumps, one.loads) for one in databases if one.dumps or one.loads
        ]

    def can_store(self, value: object) -> bool:
        """Return whether the encoder of any client turns the value into valid jsonb."""
        for client in self._given:
            with suppress(Exception):
                round_trip(database_of(client).dumps, None, value)
                return True
        return False

    def joined(self, client: C) -> C:
        """Return a client whose calls run on the registry's default connection, if it has one."""
        running = task_transaction.get()
        current = running[1] if running and running[0] is self else self.current
        return client if current is None else joining(client, current)

    def at_server_of(self, worker: Client | AsyncClient) -> Clients:
        """Return clients for the server of a worker, which differs if the tasks use a router."""
        dsn, schema = database_of(worker).conninfo, worker.schema
        given: list[Any] = self._given
        servers = [(database_of(client).conninfo, client.schema) for client in given]
        if not isinstance(dsn, str) or (dsn, schema) in servers:
            return self
        if (dsn, schema) not in self._on_shards:
            target = database_of(worker).resolved_target
            copies = [
                self._own(c, with_database(c, database_of(c).at(target, schema))) for c in given
            ]
            self._on_shards.setdefault((dsn, schema), Clients(*copies))
        return self._on_shards[dsn, schema]

    @property
    def sync(self) -> Client:
        return self._get(Client)

    @property
    def async_(self) -> AsyncClient:
        return self._get(AsyncClient)

    def for_transactions(self, client: C) -> C:
        """Return a copy with connections for job transactions, which the worker limits."""
        database = database_of(client)  # that of Django's clients changes with the settings
        if database not in self._for_transactions:
            created = self._own(client, for_handlers(client, sys.maxsize))
            self._for_transactions.setdefault(database, created)
        found: C = self._for_transactions[database]
        return found

    def close_transaction_connections(self) -> None:
        """Close the connections of `for_transactions`, each as soon as it is idle."""
        created, self._for_transactions = self._for_transactions, {}
        for client in created.values():
            if close := getattr(database_of(client).source, "close_now", None):
                close()

    @contextmanager
    def in_test(
        self, current: Current, for_jobs: Callable[[Any], Any], keep_default: bool
    ) -> Iterator[None]:
        """Run calls on `current()`, and job transactions on the clients that `for_jobs` returns."""
        previous = self.current, self._for_transactions
        self.current, self._for_transactions = self.current if keep_default else None, {}
        try:
            with ExitStack() as stack:
                for kind in ("sync", "async_"):
                    with suppress(InvalidState):
                        stack.enter_context(running_on(client := getattr(self, kind), current))
                        self._for_transactions[database_of(client)] = for_jobs(client)
                for client in self._redirected:
                    stack.enter_context(running_on(client, current))
                yield
        finally:
            self.current, self._for_transactions = previous

    @contextmanager
    def replacing(self, clients: Sequence[Client | AsyncClient]) -> Iterator[None]:
        """Redirect the application's clients to the database of these until the block ends."""
        addresses = [_address(client) for client in clients]
        with ExitStack() as stack:
            for client in clients:
                is_async = isinstance(client, AsyncClient)
                # The test helpers bind copies of the application's clients.
                if _address(self._given[-1 if is_async else 0]) in addresses:
                    continue
                database: Any
                try:
                    database = database_of(self.async_ if is_async else self.sync)
                except InvalidState:
                    database = database_of(client).without_idle_connections(_reject_other_kind)
                stack.enter_context(redirected(client, database))
                self._redirected.append(client)
            yield

    def _get(self, kind: type[C]) -> C:
        for client in self._given:
            if isinstance(client, kind):
                return client
        (given,) = self._given
        origin = database_of(given)  # changes while another registry's `bind` redirects the client
        found: C | None = self._derived.get(origin)
        if found is not None:
            return found
        # A pool serves only one kind of client, and a subclass's behaviour cannot be copied.
        if not isinstance(origin.conninfo, str) or type(given) not in (Client, AsyncClient):
            hint = "With a pool or a client subclass, pass both: Tasks(client, async_client)."
            raise InvalidState(
                f"the tasks have no {kind.__name__}",
                hint=f"{USE_ASYNC_FORM} {hint}" if kind is Client else hint,
            )
        created = kind(origin.target, schema=given.schema, dumps=origin.dumps, loads=origin.loads)
        own = self._own(given, joining(created, origin.current))
        kept: C = self._derived.setdefault(origin, own)  # another thread may have been first
        return kept

    def _own(self, origin: Client | AsyncClient, client: C) -> C:
        database_of(client).close_with(database_of(origin), self)
        return client
