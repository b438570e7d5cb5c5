"""Extends `flush`, which `TransactionTestCase` runs after each test, to the jobs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any
from unittest.mock import patch

from django.core.management.commands import flush
from django.db import connections, transaction
from psycopg import sql

from ...._sql_interface._catalog import FLUSHED_TABLES
from ... import _migrating, _settings, client

# The schema can be missing, or migrated back to a release that lacks some tables. The names are
# therefore generated, and not read from a function, which would also need a further privilege.
EXISTING = """
    select tablename::text from pg_catalog.pg_tables
    where schemaname = %s and tablename = any (%s)"""
PAUSED = "select queue from {queues} where paused"


class Command(flush.Command):
    """Django's command does not know the queue's tables, because they have no models."""

    def handle(self, *args: Any, **options: Any) -> None:
        """Flush the database, delete all jobs and schedules, and resume the paused queues."""
        connection = connections[options["database"]]
        if connection.vendor != "postgresql" or not _migrating.holds_schema(connection.alias):
            super().handle(*args, **options)
            return
        flush_models = connection.ops.execute_sql_flush

        def flush_all(statements: Sequence[str]) -> None:
            with transaction.atomic(connection.alias):
                flush_models(list(statements))
                _delete_jobs(connection)

        # Django calls this method after the confirmation. It does not always send post_migrate.
        with patch.object(connection.ops, "execute_sql_flush", flush_all):
            super().handle(*args, **options)


def _delete_jobs(connection: Any) -> None:
    schema = _settings.current().schema
    with connection.cursor() as cursor:
        cursor.execute(EXISTING, [schema, FLUSHED_TABLES])
        tables = [sql.Identifier(schema, name).as_string() for (name,) in cursor.fetchall()]
        if not tables:
            return
        cursor.execute(";".join(f"delete from {table} where true" for table in tables))  # noqa: S608
        cursor.execute(PAUSED.format(queues=sql.Identifier(schema, "queues").as_string()))
        for (queue,) in cursor.fetchall():
            client.resume_queue(queue, conn=connection)
