"""`buffers` counts the pages of the queue's tables, whatever the session has cached."""

import pytest

from support.postgres.sql import scalar
from support.schema.cost import buffers, with_warm_caches
from support.schema.injection import BLOCK, blocked_call, inject, redefine

pytestmark = pytest.mark.alone

ENQUEUE = "select pgq_sql.enqueue('q')"


def test_first_call_of_a_function_adds_nothing(admin, client):
    """An enqueue calls _register_producer only if its time bucket ends during the statement."""
    clock = "return statement_timestamp() + current_setting('test.elapsed')::interval;"
    inject(admin, redefine("_now", clock))
    admin.execute("set test.elapsed = '0'; set track_functions = 'pl'")
    calls = "select pg_stat_get_xact_function_calls('pgq_sql._register_producer'::regproc)"
    with admin.transaction():
        admin.execute(ENQUEUE)
        assert not scalar(admin, calls)
    usual = buffers(admin, ENQUEUE, warm_up=True)

    admin.execute("set test.elapsed = '1 s'")
    with admin.transaction():
        assert buffers(admin, ENQUEUE) == usual > 0
        assert scalar(admin, calls) == 1


def overflow_invalidations(server, admin, conn):
    """Make `conn` discard all its caches, with DDL in another database."""
    # An idle session could read the server's queue of invalidations before it overflows.
    with blocked_call(admin, conn, BLOCK.replace("perform", "select")) as call:
        server.execute("""do $$ begin
            for i in 1..100 loop
              create temp table t (a text primary key);
              drop table t;
            end loop;
          end $$""")
    call.end()


def test_measurement_is_repeated_after_ddl_in_another_database(server, admin, conn, client):
    query = "select * from pgq_sql.queue_stats('q')"
    usual = buffers(conn, query, warm_up=True)
    counts = []

    def measure():
        if not counts:
            overflow_invalidations(server, admin, conn)
        counts.append(buffers(conn, query))
        return counts[-1]

    assert with_warm_caches(conn, measure) == usual < counts[0]


@pytest.mark.parametrize("parallel", [False, True])
def test_each_page_of_a_scan_is_counted(conn, parallel):
    conn.execute("create table item as select generate_series(1, 2000) n")
    if parallel:
        conn.execute("""set parallel_setup_cost = 0; set parallel_tuple_cost = 0;
            set min_parallel_table_scan_size = 0; set parallel_leader_participation = off""")
    size = scalar(conn, "select pg_relation_size('item') / current_setting('block_size')::int")

    assert buffers(conn, "select count(*) from item", warm_up=True) == size > 1
