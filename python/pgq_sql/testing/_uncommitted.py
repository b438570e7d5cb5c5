"""Detects enqueues that a helper cannot see, because another transaction has not committed them."""

from __future__ import annotations

import time
from collections.abc import Collection
from fnmatch import fnmatchcase

from .._text._warnings import warn
from ..client import Client
from ..client._internal import database_of
from ..errors import UncommittedJobsWarning
from ..worker._inline import is_pattern

GRACE = 1.0
"""Seconds for which a helper waits for such a transaction, which may be that of a worker."""
POLL_INTERVAL = 0.02

# A transaction that adds a job holds a shared advisory lock on the job's lane; see _lane_lock_key.
# The third column is the id of the lane's queue, or 0 for the lock that stands for all lanes.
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
select distinct a.virtualtransaction, a.pid,
  (((a.classid::bigint << 32) | a.objid::bigint) # (lane.oid::bigint << 31)) >> 16
from locks a
join locks w using (virtualtransaction)
join tables job on job.relname = 'job' and job.oid = w.relation
join tables lane on lane.relname = 'lane'
where w.mode = 'RowExclusiveLock' and a.locktype = 'advisory' and a.mode = 'ShareLock'
  and a.objsubid = 1
  and (((a.classid::bigint << 32) | a.objid::bigint) # (lane.oid::bigint << 31)) >> 44 = 0"""

MAY_READ_QUEUES = """\
select pg_catalog.has_table_privilege(c.oid, 'select')
from pg_catalog.pg_class c join pg_catalog.pg_namespace n on n.oid = c.relnamespace
where n.nspname = %(schema)s::text and c.relname = 'queue'"""


def wait_for_commits(client: Client, queues: Collection[str]) -> bool:
    """Warn if another transaction may have enqueued jobs in these queues, and stays open.

    Return whether all such transactions have ended during the call, if there were any.
    """
    __tracebackhide__ = True
    if not (producers := open_producers(client, queues)):
        return False
    deadline = time.monotonic() + GRACE
    while producers := producers & open_producers(client, queues):
        if time.monotonic() >= deadline:
            warn(invisible_jobs(producers))
            return False
        time.sleep(POLL_INTERVAL)
    return True


def open_producers(client: Client, queues: Collection[str]) -> set[tuple[str, int | None]]:
    """Return the virtual id and the process id of each other transaction that may have added jobs.

    `queues` holds the names or patterns of the queues that count.
    """
    database = database_of(client)
    locks = database.query(PRODUCERS, schema=client.schema)
    # Only the table has the ids of the queues. For a role that cannot read it, every lock counts.
    if locks and all(may for (may,) in database.query(MAY_READ_QUEUES, schema=client.schema)):
        rows = database.query("select id, name::text from {schema}.queue")
        names = {row[0]: row[1] for row in rows}
        locks = [one for one in locks if one[2] == 0 or _may_match(names.get(one[2]), queues)]
    return {(transaction, pid) for transaction, pid, _ in locks}


def _may_match(name: str | None, queues: Collection[str]) -> bool:
    """`name` is None for a queue whose creation is not committed."""
    if name is None:
        return any(map(is_pattern, queues))
    return any(fnmatchcase(name, one) for one in queues)


def invisible_jobs(producers: set[tuple[str, int | None]]) -> UncommittedJobsWarning:
    """Return the warning that explains why jobs may be missing."""
    _, pid = min(producers)
    return UncommittedJobsWarning(
        "another transaction has enqueued jobs that this check cannot see",
        detail=f"The transaction of server process {pid} is open." if pid else "It is prepared.",
        hint="Pass that transaction's connection or session as conn=, or end it first. In a"
        " coroutine, await the async_ version of the function.",
    )
