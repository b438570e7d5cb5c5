"""Handlers with steps, which child processes can import."""

from datetime import timedelta


def record(conn, n):
    conn.execute("insert into effects values (%s)", [n])
    return n


def order(job):
    first = job.transactional_step("first", lambda conn: record(conn, 1))
    job.set_progress("half")
    try:
        approval = job.wait_for("approved")
    except Exception:
        approval = "swallowed"
    job.sleep("nap", timedelta(0))
    return [first, approval, job.step("last", lambda: job.attempt)]


async def async_order(job):
    async def write(conn):
        await conn.execute("insert into effects values (1)")
        return 1

    first = await job.transactional_step("first", write)
    job.set_progress("half")
    try:
        approval = await job.wait_for("approved")
    except Exception:
        approval = "swallowed"
    await job.sleep("nap", timedelta(0))
    return [first, approval, await job.step("last", lambda: job.attempt)]
