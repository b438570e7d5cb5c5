"""The least that a consumer can do: one claim for each notification, and one ack for each job.

It renews no lease, and finds no job whose notification it has missed. The producer is pgq_app's.
"""

from concurrent.futures import ThreadPoolExecutor
from functools import cache
from threading import get_ident
from typing import Any

import psycopg
from psycopg import sql

from bench.harness.task_apps import job
from bench.harness.task_apps.pgq_app import PROCESSES, enqueue, fill, install, unfinished

__all__ = ["PROCESSES", "enqueue", "fill", "install", "unfinished", "work"]

CLAIM = "select job_id, token, payload from pgq_sql.claim('bench', 'loop', %s)"


@cache
def _connection(_owner: object) -> psycopg.Connection[Any]:
    return psycopg.connect(job.URL, autocommit=True, prepare_threshold=0)


def _run(job_id: int, token: int, payload: dict[str, Any]) -> None:
    job.handle(**payload)
    _connection(get_ident()).execute("select pgq_sql.ack(%s, %s)", [job_id, token])


def work() -> None:
    """Run the loop."""
    listener, conn = _connection("listener"), _connection("claims")
    [(channel,)] = listener.execute("select pgq_sql.wait_begin('bench')")
    listener.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))
    conn.execute("select pg_notify(%s, '')", [channel])  # for the jobs that exist already
    with ThreadPoolExecutor(job.SLOTS) as threads:
        for _ in listener.notifies():
            for row in conn.execute(CLAIM, [job.SLOTS]):
                threads.submit(_run, *row)
