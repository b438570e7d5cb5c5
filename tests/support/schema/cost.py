"""Counts the work of a statement in units that do not depend on the machine's load."""

from ..postgres.sql import scalar
from .injection import redefine

STOPPED_CLOCK = redefine(
    "_now", "return timestamptz '2100-01-01Z' + current_setting('test.seconds')::interval;"
)
"""Makes the setting test.seconds the clock of each session.

A call also does the maintenance that is due. With the real clock, more is due on a slow machine.
"""


def buffers(conn, query, *, warm_up=False):
    """Run a query and return the pages that it accessed, including those of nested statements.

    `warm_up` runs it once before, so that the count excludes the catalog reads of planning.
    """
    if warm_up:
        conn.execute(query)
    plan = scalar(conn, f"explain (analyze, buffers, format json) {query}")[0]["Plan"]
    return plan["Shared Hit Blocks"] + plan["Shared Read Blocks"]
