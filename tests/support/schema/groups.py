"""Fills the queue "q" with many groups."""

from support.postgres.sql import scalar
from support.schema.injection import inject, redefine

FILL = """select count(*) from enqueue_many(
    'q', array_fill('1'::jsonb, array[%(n)s::int]),
    group_keys => array(select 'g' || i from generate_series(1, %(n)s::int) i),
    delays => array_fill(%(delay)s::interval, array[%(n)s::int]))"""
GROUP_LOCKS = """select count(*) from pg_locks
    where pid = pg_backend_pid() and locktype = 'advisory' and mode = 'ExclusiveLock'"""
PARKED = "select count(*) from job where turn = _turn_parked_group()"
CONSUME = {
    "running": "select count(*) from claim('q', 'busy', %s::int)",
    "retrying": """select count(retry(job_id, token, delay => '1 hour'))
        from claim('q', 'busy', %s::int)""",
    "blocked": "select count(dead_letter(job_id, token)) from claim('q', 'busy', %s::int)",
}


def prepare(conn):
    """Stops the maintenance of claims, which depends on the time. Returns the connection."""
    inject(conn, redefine("_maintain_for_claim", "return true;"))
    conn.execute("set search_path = pgq_sql")
    conn.execute("select alter_queue('q', visibility_timeout => '1 hour', dead_group => 'block')")
    return conn


def fill(conn, groups, delay="0"):
    """Adds one job to each of the groups g1, g2 and so on."""
    conn.execute(FILL, {"n": groups, "delay": delay})


def stop_groups(conn, groups, state="running"):
    """Gives each group one job that occupies or blocks it, and a second one that must wait."""
    fill(conn, groups)
    for start in range(0, groups, 250):
        size = min(groups - start, 250)
        assert scalar(conn, CONSUME[state], size) == size
    fill(conn, groups)


def advance_tail(conn):
    """Sweeps twice, each time later than the interval between two watermarks."""
    for _ in range(2):
        conn.execute("""select set_config('test.ahead',
            (current_setting('test.ahead')::interval + '2 s')::text, false)""")
        conn.execute("select sweep()")
