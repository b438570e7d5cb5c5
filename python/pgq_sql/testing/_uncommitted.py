"""Detects enqueues that a helper cannot see, because another transaction has not committed them."""

from __future__ import annotations

import time

from ..client import Client
from ..client._internal import database_of
from ..errors import InvalidState

GRACE = 1.0
"""Seconds for which a helper waits for such a transaction, which may be that of a worker."""
POLL_INTERVAL = 0.02

# A transaction that adds a job holds a shared advisory lock on the job's lane; see _lane_lock_key.
PRODUCERS = """\
with locks as materialized (
  select locktype, pid, relation, classid, objid, objsubid, mode, virtualtransaction
  from pg_catalog.pg_locks
  where pid is distinct from pg_catalog.pg_backend_pid() and granted and database = (
    select oid from pg_catalog.pg_database where datname = pg_catalog.current_database())
), tables as (
  select c.relname, c.oid
  from pg_catalog.pg_class c join pg_catalog.pg_namespace n on n.oid = c.relnamespace
  where n.nspname = %(schema)s::text and c.relname in ('job', 'lane')
)
select distinct a.virtualtransaction, a.pid
from locks a
join locks w using (virtualtransaction)
join tables job on job.relname = 'job' and job.oid = w.relation
join tables lane on lane.relname = 'lane'
where w.mode = 'RowExclusiveLock' and a.locktype = 'advisory' and a.mode = 'ShareLock'
  and a.objsubid = 1
  and (((a.classid::bigint << 32) | a.objid::bigint) # (lane.oid::bigint << 31)) >> 44 = 0"""


def require_all_visible(client: Client) -> bool:
    """Raise InvalidState if another transaction has enqueued jobs and stays open.

    Return whether such a transaction has ended during the call.
    """
    __tracebackhide__ = True
    if not (producers := open_producers(client)):
        return False
    deadline = time.monotonic() + GRACE
    while producers := producers & open_producers(client):
        if time.monotonic() >= deadline:
            raise invisible_jobs(producers)
        time.sleep(POLL_INTERVAL)
    return True


def open_producers(client: Client) -> set[tuple[str, int | None]]:
    """Return the virtual id and the process id of each other transaction that has added jobs."""
    return set(database_of(client).query(PRODUCERS, schema=client.schema))


def invisible_jobs(producers: set[tuple[str, int | None]]) -> InvalidState:
    """Return the error that explains why jobs may be missing."""
    _, pid = min(producers)
    return InvalidState(
        "another transaction has enqueued jobs that this check cannot see",
        detail=f"The transaction of server process {pid} is open." if pid else "It is prepared.",
        hint="Pass that transaction's connection or session as conn=, or end it first. In a"
        " coroutine, await the async_ version of the function.",
    )
