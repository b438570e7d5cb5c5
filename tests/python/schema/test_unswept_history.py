"""doctor warns of expired history that nobody sweeps."""

import pytest

from support.postgres.sql import scalar

pytestmark = pytest.mark.usefixtures("quick_doctor")


def set_clock(conn, time):
    conn.execute(f"""create or replace function pgq_sql._now() returns timestamptz language sql
        return timestamptz '{time}+00'""")


def finish_job(conn, keep_done):
    conn.execute("set search_path = pgq_sql; set timezone = 'Pacific/Auckland'")
    conn.execute("select create_queue('mails', keep_done => %s), enqueue('mails')", [keep_done])
    assert scalar(conn, "select ack(job_id, token) from claim('mails', 'w')") == "acked"


def findings(conn):
    query = "select severity, detail, hint from pgq_sql.doctor() where finding = 'unswept history'"
    return conn.execute(query).fetchall()


@pytest.mark.parametrize("days", [1, 20])
def test_warning_begins_when_a_daily_sweep_is_overdue(conn, as_role, days):
    assert findings(conn) == []
    set_clock(conn, "2090-01-01 12:00")
    finish_job(conn, f"{days} days")
    set_clock(conn, f"2090-01-{days + 2} 23:59")
    assert findings(conn) == []
    set_clock(conn, f"2090-01-{days + 3} 00:00")
    ((severity, detail, hint),) = findings(as_role("observer"))
    assert severity == "warning"
    assert detail.endswith("last sweep: never")
    conn.execute(hint.partition("run: ")[2])
    set_clock(conn, "2091-01-01 00:00")
    assert findings(conn) == []


@pytest.mark.parametrize("unfinished", [False, True])
def test_no_warning_while_sweeps_catch_up(conn, unfinished):
    finish_job(conn, "1 day")
    set_clock(conn, "2090-01-01 12:00")
    conn.execute("select _record_sweep(%s)", [unfinished])
    set_clock(conn, "2090-01-01 12:59")
    assert findings(conn) == []
    set_clock(conn, "2090-01-01 13:01")
    assert len(findings(conn)) == 1
