"""The types of steps and waits."""

# pyright: reportUnnecessaryTypeIgnoreComment=true

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, assert_type

import psycopg

from pgq_sql import AsyncRunningJob, RunningJob


def charge() -> int:
    return 1


async def async_charge() -> int:
    return 1


async def write(conn: psycopg.AsyncConnection[Any]) -> int:
    return (await conn.execute("select")).rowcount


def handle(job: RunningJob, conn: psycopg.Connection[Any]) -> None:
    assert_type(job.step("a", charge), int)
    assert_type(job.step("a", charge, conn=conn), int)
    assert_type(job.step("a", datetime.now, type=datetime), datetime)
    assert_type(job.transactional_step("a", lambda on: on.execute("select").rowcount), int)
    assert_type(job.wait_for("a"), Any)
    assert_type(job.wait_for("a", timedelta(days=1), type=list[int]), list[int])
    job.step("a", charge())  # type: ignore[arg-type]
    job.transactional_step("a", charge)  # type: ignore[arg-type]
    job.sleep("a", 5)  # type: ignore[arg-type]


async def async_handle(job: AsyncRunningJob) -> None:
    assert_type(await job.step("a", charge), int)
    assert_type(await job.step("a", async_charge), int)
    assert_type(await job.transactional_step("a", write), int)
    assert_type(await job.wait_for("a", signal="b", type=datetime), datetime)
    await job.sleep("a", timedelta(hours=1))
