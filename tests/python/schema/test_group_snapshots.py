"""Under a held snapshot, a grouped claim reads each finished job no more often than documented."""

import pytest

from harness.races.interleaving import CLOCK
from support.postgres.sql import scalar
from support.schema.groups import PARKED, advance_tail, prepare

JOBS = 70
FINISHED = 50
RUN = "select ack(job_id, token) from claim('q', 'w')"
ENTRIES = """select pg_stat_get_xact_tuples_returned('job_line'::regclass)
    + pg_stat_get_xact_tuples_returned('job_place'::regclass)"""


def load(conn, run_at=None):
    conn.execute(
        "select enqueue('q', group_key => 'g', run_at => %s) from generate_series(1, %s::int)",
        (run_at, JOBS),
    )


def load_with_side_rows(conn):
    """A run-time limit makes claims look for dependencies."""
    conn.execute("""select alter_queue('q', options => '{"max_run_time": "1 hour"}')""")
    load(conn)


def load_with_one_run_at(conn):
    load(conn, scalar(conn, "select _now() + '1 hour'"))
    conn.execute("set test.ahead = '1 hour'")


def load_and_redrive(conn):
    load(conn)
    conn.execute("select dead_letter_job(id) from job")
    conn.execute("select redrive(queue => 'q')")


def load_and_park(conn):
    load(conn)
    conn.execute("select ack(job_id, token) from claim('q', 'w', 2)")
    assert scalar(conn, PARKED) == JOBS - 2


def entries_read(conn):
    """Returns how many entries of the group indexes one claim and its ack read."""
    advance_tail(conn)
    with conn.transaction():
        before = scalar(conn, ENTRIES)
        assert scalar(conn, RUN) == "acked"
        return scalar(conn, ENTRIES) - before


@pytest.mark.parametrize(
    ("scenario", "reads"),
    [
        (load, 0),
        (load_with_side_rows, 0),
        (load_with_one_run_at, 2),
        (load_and_redrive, 1),
        (load_and_park, 3),
    ],
)
@pytest.mark.alone
def test_reads_per_finished_job(conn, client, connect, scenario, reads):
    prepare(conn)
    client.alter_queue("q", dead_group="skip")
    conn.execute(CLOCK.read_bytes())
    conn.execute("set test.ahead = '0'")
    report = connect(autocommit=False)
    report.execute("set transaction isolation level repeatable read")
    report.execute("select 1")
    scenario(conn)

    first = entries_read(conn)
    assert first > 0
    for _ in range(FINISHED - 1):
        assert scalar(conn, RUN) == "acked"
    assert round((entries_read(conn) - first) / FINISHED) == reads
