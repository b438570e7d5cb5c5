"""With django-tenants, runs a task in the tenant that enqueued it.

The tenant is an attribute of Django's connection, which belongs to one thread. A coroutine's ORM
calls use the connection of the thread that `sync_to_async` gives it.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from importlib import import_module
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, connections

HEADER = "django_tenant"
"""The header with the name of the tenant's schema. A job without it runs in the public schema."""


def are_used() -> bool:
    """Return whether the project uses django-tenants."""
    # Test settings may keep the app, but replace its database backend.
    return "django_tenants" in sys.modules and hasattr(_connection(), "set_tenant")


def current() -> str | None:
    """Return the schema of this thread's tenant, or None for the public schema."""
    if not are_used():
        return None
    schema: str = _connection().schema_name
    return None if schema == _utils().get_public_schema_name() else schema


def headers() -> dict[str, str]:
    """Return the headers for a job that this thread enqueues."""
    return {} if (schema := current()) is None else {HEADER: schema}


async def async_headers() -> dict[str, str]:
    """Return the headers for a job that this coroutine enqueues."""
    return await sync_to_async(headers)() if are_used() else {}


def in_tenant(job_headers: object, call: Callable[[], Any]) -> Callable[[], Any]:
    """Wrap the call of a task, so that it runs in the tenant that the job's headers name."""
    if not are_used():
        return call
    from ..worker._job._consumers import is_coroutine_function

    schema = job_headers.get(HEADER) if isinstance(job_headers, Mapping) else None

    async def async_run(start: Callable[[], Awaitable[object]]) -> object:
        restore = await sync_to_async(_select)(schema)
        try:
            return await start()
        finally:
            await sync_to_async(restore)()

    def run() -> object:
        restore = _select(schema)
        try:
            result = call()
        finally:
            restore()
        # A plain wrapper around a coroutine function returns before the task has begun.
        return async_run(lambda: result) if inspect.isawaitable(result) else result

    return partial(async_run, call) if is_coroutine_function(call) else run


def _select(schema: object) -> Callable[[], None]:
    """Select a tenant for this thread, and return the function that restores the previous one."""
    connection, utils = _connection(), _utils()
    restore = partial(connection.set_tenant, connection.tenant, connection.include_public_schema)
    connection.set_schema_to_public()
    if schema not in (None, utils.get_public_schema_name()):
        try:
            # PostgreSQL would skip the schema of a deleted tenant, and use the public tables.
            connection.set_tenant(utils.get_tenant_model().objects.get(schema_name=schema))
        except BaseException:
            restore()
            raise
    return restore


def _connection() -> Any:
    return connections[getattr(settings, "TENANT_DB_ALIAS", DEFAULT_DB_ALIAS)]


def _utils() -> Any:
    return import_module("django_tenants.utils")
