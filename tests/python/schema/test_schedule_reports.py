"""What the reports of declared schedules cost, and what a role can do with them."""

import psycopg
import pytest

from support.postgres.sql import scalar
from support.schema.cost import buffers

LIST = """
set search_path = pgq_sql;
select create_queue('q'), create_queue('p');
create function pg_temp.list(queue text, n integer) returns jsonb[] language sql as $$
  select array_agg(jsonb_build_object('name', queue || i, 'queue', queue, 'every', '10000 days'))
  from generate_series(1, n) i
$$;
create function pg_temp.start(worker text, queue text, n integer) returns void language sql as $$
  select count(*) from declare_schedules('default:app', pg_temp.list(queue, n), array[queue]);
  select report_schedules(worker, array[queue], pg_temp.list(queue, n), every => '1 hour');
$$"""
MORE_WORKERS = """insert into schedule_report
    select copy.* from schedule_report r, generate_series(2, 100) i,
      jsonb_populate_record(r, jsonb_build_object('instance', 'w' || i)) copy
    where r.instance = 'w1'"""
WRITES = """select relname, n_tup_ins + n_tup_upd + n_tup_del from pg_stat_xact_user_tables"""
ROW_LOCKS = """select count(*) from (
      select xmax from schedule union all select xmax from declared_schedule
    ) r where r.xmax = pg_current_xact_id()::xid"""


@pytest.mark.fresh
def test_a_regular_report_writes_only_its_own_row(conn):
    conn.execute(LIST)
    # Another service has scaled to zero.
    conn.execute("select pg_temp.start('asleep', 'p', 100)")
    conn.execute("select report_schedules('asleep', '{p}', stopped => true)")
    conn.execute("select pg_temp.start('w1', 'q', 1000)")
    conn.execute(MORE_WORKERS)
    report = "select report_schedules('w50', '{q}')"
    for plans in ("force_custom_plan", "force_generic_plan"):
        conn.execute(f"set plan_cache_mode = {plans}")
        # This allows one index lookup per schedule, but not a read of the list for each.
        assert buffers(conn, report, warm_up=True) < 5 * 1100

    with conn.transaction():
        before = dict(conn.execute(WRITES).fetchall())
        conn.execute(report)
        written = {table: n - before[table] for table, n in conn.execute(WRITES)}
        assert {table: n for table, n in written.items() if n} == {"schedule_report": 1}
        assert scalar(conn, ROW_LOCKS) == 0


@pytest.mark.fresh
def test_a_start_does_not_read_the_list_of_every_worker(conn):
    conn.execute(LIST)
    conn.execute("select pg_temp.start('w1', 'q', 200)")
    start = "select pg_temp.start('new', 'q', 200)"
    beside_one = buffers(conn, start, warm_up=True)
    conn.execute(MORE_WORKERS)
    assert buffers(conn, start, warm_up=True) < 2 * beside_one


def test_the_worker_capability_chooses_only_among_declared_definitions(conn, as_role):
    def listed(payload, name="s"):
        return [f'{{"name": "{name}", "queue": "q", "every": "1 h", "payload": "{payload}"}}']

    declare = "select pgq_sql.declare_schedules('app', %s::jsonb[])"
    report = "select pgq_sql.report_schedules('w', '{q}', %s::jsonb[], 'app')"
    payloads = "select array(select payload from pgq_sql.schedules)"
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute(declare, [listed("old")])
    conn.execute(declare, [listed("new")])
    worker = as_role("worker")
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        worker.execute(declare, [listed("own")])
    assert scalar(worker, report, listed("own") + listed("own", name="added"))
    assert scalar(conn, payloads) == ["new"]
    assert scalar(worker, report, listed("old"))
    assert scalar(conn, payloads) == ["old"]
