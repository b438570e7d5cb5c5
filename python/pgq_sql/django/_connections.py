"""Clients that follow Django's settings and run their calls on Django's connection."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from functools import partial, wraps
from typing import TYPE_CHECKING, Any

from django.conf import settings
from django.db import connections
from django.utils.connection import ConnectionProxy

from .._db._conninfo import with_login
from ..client import AsyncClient, Client
from ..client._internal import database_of, set_time_zone, with_database
from . import _settings
from ._forks import must_avoid_django
from ._test_isolation import autocommit_connection


class _ThreadState(threading.local):
    before_use: Callable[[str | None], None] | None = None
    """Prepares the schema, and the queue that it is given, while this thread runs `migrate`."""
    headers: Mapping[str, object] | None = None
    """Further headers for the jobs that this thread enqueues."""


this_thread = _ThreadState()


def _before_enqueue(queue: str, keywords: dict[str, Any]) -> dict[str, Any]:
    if this_thread.before_use is not None:
        this_thread.before_use(queue)
    if this_thread.headers:
        keywords["headers"] = {**(keywords.get("headers") or {}), **this_thread.headers}
    return keywords


def _before_enqueue_tree(node: object) -> None:
    if this_thread.before_use is not None and isinstance(node, Mapping):
        this_thread.before_use(node.get("queue"))
        for child in node.get("children") or ():
            _before_enqueue_tree(child)


def _default_connection(kind: type, alias: str) -> Any:
    """Return Django's connection, or None if the call must open its own."""
    if must_avoid_django(is_async=kind is AsyncClient):
        return None
    return ConnectionProxy(connections, alias)


class _FromSettings:
    """Replaces the state of a client with one that is derived from the settings at each use."""

    _autocommit_connection = staticmethod(autocommit_connection)

    def __init__(self, kind: type[Client | AsyncClient]) -> None:
        self._kind = kind
        self._cached: tuple[object, Any] = None, None

    def __reduce__(self) -> tuple[object, ...]:
        names = {alias: entry["NAME"] for alias, entry in connections.settings.items()}
        return _in_child, (self._kind, names)

    def _resolved(self) -> Any:
        """Return an ordinary client for the current settings."""
        alias, schema = _settings.alias(), _settings.current().schema
        # The test runner changes this dictionary in place, and sends no signal.
        entry = connections[alias].settings_dict
        key = alias, schema, settings.TIME_ZONE, {**entry, "OPTIONS": dict(entry["OPTIONS"])}
        known, resolved = self._cached
        if key != known:
            target = with_login(_settings.unchecked_conninfo(), _settings.backend_login())
            plain: Any = self._kind(target, schema=schema)
            set_time_zone(plain, self._time_zone)
            # An idle connection would keep the test runner from dropping the test database.
            database = database_of(plain).without_idle_connections(_settings.require_access)
            current = partial(_default_connection, self._kind, alias)
            resolved = with_database(plain, database.joining(current))
            self._cached = key, resolved
        return resolved

    @property
    def schema(self) -> str:
        return vars(self).get("schema") or _settings.current().schema

    @property
    def _time_zone(self) -> str | None:
        return settings.TIME_ZONE or None

    @property
    def _is_migrating(self) -> bool:
        return this_thread.before_use is not None

    @property
    def _database(self) -> Any:
        # `Tasks.bind` stores the database to which it redirects the client.
        return vars(self).get("_database") or database_of(self._resolved())

    def _with(self, database: Any) -> Any:
        if database.current is None:
            _settings.require_access()  # the copy does not use Django's connection
        return with_database(self._resolved(), database)


class DjangoClient(_FromSettings, Client):  # type: ignore[override]
    """The class of `client`."""

    def _resolved(self) -> Any:
        if this_thread.before_use is not None:
            this_thread.before_use(None)
        return super()._resolved()

    if not TYPE_CHECKING:

        @wraps(Client.enqueue)
        def enqueue(self, queue, *arguments, **keywords):
            return super().enqueue(queue, *arguments, **_before_enqueue(queue, keywords))

        @wraps(Client.enqueue_many)
        def enqueue_many(self, queue, *arguments, **keywords):
            _before_enqueue(queue, {})
            return super().enqueue_many(queue, *arguments, **keywords)

        @wraps(Client.enqueue_tree)
        def enqueue_tree(self, tree, **keywords):
            _before_enqueue_tree(tree)
            return super().enqueue_tree(tree, **keywords)

    def close(self) -> None:
        """Do nothing, because the client keeps no connection of its own."""


class DjangoAsyncClient(_FromSettings, AsyncClient):  # type: ignore[override]
    """The class of `async_client`."""

    async def close(self) -> None:
        """Do nothing, because the client keeps no connection of its own."""


client: Client = DjangoClient(Client)
async_client: AsyncClient = DjangoAsyncClient(AsyncClient)


def _in_child(kind: type, names: Mapping[str, str]) -> Client | AsyncClient:
    """Return the client in a worker's child process, and give the ORM the parent's databases.

    The child has imported the settings again, so they do not name the test databases.
    """
    for alias, entry in connections.settings.items() if settings.configured else ():
        if entry["NAME"] != (name := names.get(alias, entry["NAME"])):
            # An app's start-up code may have connected.
            connections[alias].close()
            getattr(connections[alias], "close_pool", bool)()
            entry["NAME"] = name
    return client if kind is Client else async_client
