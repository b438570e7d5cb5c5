"""Counts the work of a statement in units that do not depend on the machine's load."""

from ..postgres.sql import scalar
from .injection import redefine

STOPPED_CLOCK = redefine(
    "_now", "return timestamptz '2100-01-01Z' + current_setting('test.seconds')::interval;"
)
"""Makes the setting test.seconds the clock of each session.

A call also does the maintenance that is due. With the real clock, more is due on a slow machine.
"""

# The catalogs have OIDs below 16384.
_BUFFERS_BY_RELATION = """select oid, pg_stat_get_xact_blocks_fetched(oid) from pg_class
    where oid >= 16384 and relpersistence <> 't' and pg_stat_get_xact_blocks_fetched(oid) > 0"""
_STATISTICS_READS = """select sum(pg_stat_get_xact_blocks_fetched(indexrelid))
    from pg_index where indrelid = 'pg_statistic'::regclass"""
_MAX_MEASUREMENTS = 5


def buffers(conn, query, *, warm_up=False):
    """Run a query and return the pages that it accessed, except in catalogs and temporary tables.

    EXPLAIN would include the catalogs, and a test cannot control when a session reads them. It does
    so on its first call of a function, which may be in a rare branch, and after DDL in any database
    has made it discard its caches.

    Pass `warm_up` if the query can be repeated. It then runs at least twice, so the count excludes
    the work of a first run, which marks the index entries of dead rows and fills the caches.
    """
    if warm_up:
        conn.execute(query)
        return with_warm_caches(conn, lambda: buffers(conn, query))
    # The session resets its counters only between transactions.
    with conn.transaction():
        # A parallel worker has its own counters.
        conn.execute("set local max_parallel_workers = 0")
        before = dict(conn.execute(_BUFFERS_BY_RELATION).fetchall())
        conn.execute(query)
        after = conn.execute(_BUFFERS_BY_RELATION).fetchall()
    return sum(pages - before.get(relation, 0) for relation, pages in after)


def with_warm_caches(conn, measure):
    """Call `measure` until the session refills no cache during the call, and return its result.

    A session that has discarded its caches reads the metapage of each index again. Its planner also
    reads pg_statistic again, which identifies such a call.
    """
    for _ in range(_MAX_MEASUREMENTS):
        with conn.transaction():
            before = scalar(conn, _STATISTICS_READS)
            result = measure()
            if scalar(conn, _STATISTICS_READS) == before:
                return result
    raise AssertionError(f"the session refilled its caches in all {_MAX_MEASUREMENTS} measurements")
