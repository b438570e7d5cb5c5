"""Extends `flush`, which `TransactionTestCase` runs after each test, to the jobs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any
from unittest.mock import patch

from django.core.management.commands import flush
from django.db import connections, transaction
from psycopg import sql

from ... import _migrating, _settings, client

# The other tables describe the installation and its queues, which stay.
JOB_TABLES = """
    job job_error job_external_id dead_job done_job link dedup replacement
    job_retention failure_hook step_failure dead_purge dead_scan death_count
    passed_over suspect run_limit throttle group_cursor group_sweep queue_minute moved_jobs
    declared_schedule schedule_report
    schedule schedule_option schedule_declaration schedule_owner worker_report attempt_start
    custom_lease group_setting group_throttle postponed_job job_step job_wait pruned_pause
    task_minute queue_pause crash_count follow_up passed_producer stopping_lease retry_state
    stopped_attempt discarded_job imported_job operator_action
""".split()  # noqa: SIM905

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
        cursor.execute(EXISTING, [schema, JOB_TABLES])
        tables = [sql.Identifier(schema, name).as_string() for (name,) in cursor.fetchall()]
        if not tables:
            return
        cursor.execute(";".join(f"delete from {table} where true" for table in tables))  # noqa: S608
        cursor.execute(PAUSED.format(queues=sql.Identifier(schema, "queues").as_string()))
        for (queue,) in cursor.fetchall():
            client.resume_queue(queue, conn=connection)
