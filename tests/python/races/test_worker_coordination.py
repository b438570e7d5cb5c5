"""Workers that reserve a sweep or declare their schedules at the same time."""

import pytest

from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call, scalar
from support.schema.injection import BLOCK, blocked_call, inject, wrap

RESERVE = "select pgq_sql.reserve_sweep('1 hour') = '0'"
LIST = "array[jsonb_build_object('name', 's', 'queue', 'q', 'every', %s::text)]"
DECLARE = f"select outcome from pgq_sql.declare_schedules(%s, {LIST})"
REPORT = f"select pgq_sql.report_schedules('w', '{{q}}', {LIST}, 'app')"


def test_one_of_two_concurrent_callers_reserves_the_sweep(conn, connect):
    inject(conn, wrap("_record_sweep", before=BLOCK))
    with blocked_call(conn, connect(), RESERVE) as first:
        assert scalar(conn, RESERVE) is False
    assert first.end() is True


@pytest.mark.parametrize(("application", "outcome"), [("app", "deferred"), ("other", "JQ004")])
def test_a_declaration_sees_the_worker_that_it_has_waited_for(conn, connect, application, outcome):
    conn.execute("select pgq_sql.create_queue('q')")
    other = connect()
    with conn.transaction():
        assert scalar(conn, DECLARE, "app", "1 hour") == "created"
        call = Call(other, DECLARE, application, "2 hours")
        wait_for_lock(conn, other.info.backend_pid)
        assert scalar(conn, REPORT, "1 hour")
    assert call.end() == outcome
