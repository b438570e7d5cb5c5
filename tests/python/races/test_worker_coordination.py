"""Workers that reserve a sweep or declare their schedules at the same time."""

from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call, scalar
from support.schema.injection import BLOCK, blocked_call, inject, wrap

RESERVE = "select pgq_sql.reserve_sweep('1 hour') = '0'"
DECLARE = """
select outcome from pgq_sql.declare_schedules(
  'app', array[jsonb_build_object('name', 's', 'queue', 'q', 'every', %s::text)])"""


def test_one_of_two_concurrent_callers_reserves_the_sweep(conn, connect):
    inject(conn, wrap("_record_sweep", before=BLOCK))
    with blocked_call(conn, connect(), RESERVE) as first:
        assert scalar(conn, RESERVE) is False
    assert first.end() is True


def test_a_list_of_schedules_is_replaced_after_the_lock_wait(conn, connect):
    conn.execute("select pgq_sql.create_queue('q')")
    other = connect()
    with conn.transaction():
        assert scalar(conn, DECLARE, "1 hour") == "created"
        call = Call(other, DECLARE, "2 hours")
        wait_for_lock(conn, other.info.backend_pid)
        waiting_at = scalar(conn, "select clock_timestamp()")
    assert call.end() == "updated"
    assert scalar(conn, "select max(replaced_at) from pgq_sql.schedule_declaration") > waiting_at
