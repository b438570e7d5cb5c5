"""Counts the work of a statement in units that do not depend on the machine's load."""

from ..postgres.sql import scalar


def buffers(conn, query, *, warm_up=False):
    """Run a query and return the pages that it accessed, including those of nested statements.

    `warm_up` runs it once before, so that the count excludes the catalog reads of planning.
    """
    if warm_up:
        conn.execute(query)
    plan = scalar(conn, f"explain (analyze, buffers, format json) {query}")[0]["Plan"]
    return plan["Shared Hit Blocks"] + plan["Shared Read Blocks"]
