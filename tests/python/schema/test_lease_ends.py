"""Every way to end a lease has the same rules for the order and the payloads of its jobs."""

import pytest

from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject

STORED_VALUES_READ = """select pg_stat_get_xact_blocks_fetched(reltoastrelid)
    from pg_class where oid = 'job'::regclass"""


@pytest.mark.parametrize(
    ("while_running", "seconds", "call"),
    [
        ("1", 0, "retry(1, 1)"),
        ("1", 0, "retry(1, 1, delay => '1 s')"),
        ("1", 0, "release(1, 1)"),
        ("1", 60, "sweep_queue('q')"),
        ("heartbeat(1, 1, '30 s')", 60, "sweep_queue('q')"),  # The lease ends at max_run_time.
        ("announce_stop('{1}', '{1}')", 60, "sweep_queue('q')"),
    ],
)
@pytest.mark.fresh
def test_the_payload_is_not_read(admin, while_running, seconds, call):
    inject(admin, STOPPED_CLOCK)
    admin.execute("set search_path = pgq_sql; set test.seconds = '0 s'")
    admin.execute("select create_queue('q', visibility_timeout => '5 s')")
    admin.execute("""
        select enqueue('q', to_jsonb(string_agg(md5(n::text), '')), group_key => 'g',
          options => '{"max_run_time": "10 s"}')
        from generate_series(1, 2000) n""")
    admin.execute("select from claim('q', 'w')")
    admin.execute(f"select {while_running}")
    admin.execute(f"set test.seconds = '{seconds} s'")

    with admin.transaction():
        before = scalar(admin, STORED_VALUES_READ)
        admin.execute(f"select {call}")
        assert scalar(admin, STORED_VALUES_READ) == before
        assert scalar(admin, "select lease_until is null and payload <> '1' from job")
        assert scalar(admin, STORED_VALUES_READ) > before


def test_expired_leases_keep_their_order_whether_or_not_they_use_an_attempt(admin):
    admin.execute("set search_path = pgq_sql")
    admin.execute("select create_queue('q')")
    admin.execute("select enqueue('q') from generate_series(1, 4)")
    admin.execute("select from claim('q', 'w', 4)")
    admin.execute("select announce_stop('{2,4}', '{1,1}')")
    admin.execute("update job set lease_until = now()")
    admin.execute("select sweep_queue('q')")

    claimed = admin.execute("select job_id, attempt from claim('q', 'w', 4)").fetchall()

    assert claimed == [(1, 2), (2, 1), (3, 2), (4, 1)]
