"""Queries and runners for the tests of consumers."""

from __future__ import annotations

import asyncio
from typing import Any

from pgq_sql import AsyncClient, AsyncWorker, Report

EFFECTS = "select coalesce(array_agg(n order by n), '{}') from effects"

ERRORS = "select last_error from pgq_sql.all_jobs order by job_id"


def run_async(database: str, handlers: dict[str, Any], **options: Any) -> Report:
    """Run an AsyncWorker until it is idle."""

    async def main() -> Report:
        async with AsyncClient(database) as client:
            return await AsyncWorker(client, handlers, **options).run(until_idle=True)

    return asyncio.run(main())
