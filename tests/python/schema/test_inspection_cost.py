"""The cost of listing and counting a queue does not depend on the size of other queues."""

import pytest

from support.schema.cost import buffers
from support.schema.injection import redefine

pytestmark = pytest.mark.alone


@pytest.fixture
def conn(conn):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue(q, keep_done => '1 day') from unnest('{a,b,c}'::text[]) q")
    return conn


def load(conn, queue, count):
    """Add `count` jobs each that are done, dead and ready."""
    conn.execute(
        "select count(*) from enqueue_many(%s,"
        " array(select to_jsonb(i %% 100) from generate_series(1, 3 * %s::int) i))",
        [queue, count],
    )
    for settle in ("ack_many", "dead_letter_many"):
        for start in range(0, count, 1000):
            conn.execute(
                f"select {settle}(array_agg(job_id), array_agg(token)) from claim(%s, 'w', %s)",
                [queue, min(1000, count - start)],
            )


def pages(conn, call):
    return buffers(conn, f"select * from {call}", warm_up=True)


def test_cost_does_not_grow_with_a_large_queue(conn):
    calls = ["queue_stats('b')", "list_jobs('a', n => 10)", "list_jobs('a', 'dead')"]
    for state in ("null", "'ready'", "'dead'", "'done'"):
        calls += [f"list_jobs('b', {state})", f"count_jobs('b', {state})"]
    load(conn, "a", 1000)
    load(conn, "b", 1)
    conn.execute("vacuum job")
    before = {call: pages(conn, call) for call in calls}
    load(conn, "a", 9000)
    conn.execute("vacuum job")
    for call in calls:
        assert pages(conn, call) <= before[call] + 20 < 1000, call


def test_a_rare_state_does_not_read_the_backlog(conn):
    makers = {
        "scheduled": "job_id from enqueue('a', delay => '1 h')",
        "suspended": "job_id, suspend(job_id) from enqueue('a')",
        "waiting": "job_id from enqueue('a', depends_on => '{1}')",
    }
    costs, expected = [], {state: [] for state in makers}
    for count in (1000, 9000):
        conn.execute(
            f"select count(*) from enqueue_many('a', array_fill(jsonb '1', '{{{count}}}'))"
        )
        for state, make in makers.items():
            expected[state].append(conn.execute(f"select {make}").fetchone()[:1])
            for call in (f"list_jobs('a', '{state}')", f"list_jobs(null, '{state}')"):
                assert conn.execute(f"select job_id from {call}").fetchall() == expected[state]
                costs.append(pages(conn, call))
    assert max(costs[6:]) <= max(costs[:6]) + 30


def test_cost_of_error_reports_is_bounded(conn):
    calls = ["get_job_errors(250)", "get_job_errors(850)"]
    calls += ["count_dead_by_error(bound => 100)", "count_dead_letters(bound => 100)"]
    conn.execute("select alter_queue('b', dead_letter_queue => 'c')")
    costs = []
    for count in (200, 1800):
        load(conn, "a", count)
        load(conn, "b", count)
        costs.append([pages(conn, call) for call in calls])
    for call, before, after in zip(calls, *costs, strict=True):
        assert after <= before + 20 < 200, call


def test_pages_and_counts_match_the_view(conn):
    """The queues are larger than a step, exactly as large, and smaller. One has two ids."""
    for queue, count in ("c", 2), ("a", 1000), ("b", 400):
        load(conn, queue, count)
    conn.execute("select drop_queue('c', true); select create_queue('c')")
    load(conn, "c", 2)
    conn.execute("select claim('b', 'w'), enqueue('b', delay => '1 h')")
    conn.execute("select suspend(job_id) from enqueue('b')")
    conn.execute("select cancel(job_id) from enqueue('b')")
    conn.execute("select enqueue('b', depends_on => array[job_id]) from enqueue('b')")
    for queue in ("a", "b", "c"):
        counts = conn.execute("select * from count_jobs() where queue = %s", [queue]).fetchall()
        assert conn.execute("select * from count_jobs(%s)", [queue]).fetchall() == counts
        for argument, condition in (
            ("state => null", "true"),
            ("state => 'done'", "state = 'done'"),
            ("worker => 'w'", "worker = 'w'"),
            ("payload_has => '1'", "payload = '1'"),
        ):
            view = f"select job_id from all_jobs where queue = %s and {condition} order by 1"
            expected = conn.execute(view, [queue]).fetchall()
            page = f"select job_id from list_jobs(%s, {argument}, after => %s, n => %s)"
            assert conn.execute(page, [queue, 0, 2**31 - 1]).fetchall() == expected
            for start in range(0, len(expected), 700):
                found = conn.execute(page, [queue, *expected[start], 700]).fetchall()
                assert found == expected[start + 1 : start + 701]


def test_empty_history_adds_nothing_to_the_estimate_of_a_lookup(conn):
    """A high estimate would trigger JIT compilation for a few hundred correlated lookups."""

    def estimate():
        explain = "explain (format json) select * from done_job where id = 1"
        return conn.execute(explain).fetchone()[0][0]["Plan"]["Total Cost"]

    assert estimate() < 1
    load(conn, "a", 1)
    redefine("_now", "return clock_timestamp() + interval '3 days';")(conn)
    conn.execute("select sweep()")
    assert estimate() < 1


def test_a_payload_index_is_used(conn):
    wanted = """'{"queue": "a", "payload_has": "rare"}'"""
    calls = [f"find_jobs({wanted})", f"count_matching({wanted})"]
    calls += [f"change_jobs('cancel', {wanted}, dry_run => true)"]
    calls += ["""count_matching('{"payload_has": 1}', bound => 2)"""]
    for table in ("job", "dead_job", "done_job"):
        conn.execute(f"create index on {table} using gin (payload jsonb_path_ops)")
    conn.execute("""select enqueue('a', '"rare"', delay => '1 h')""")
    costs = []
    for count in (400, 3600):
        load(conn, "a", count)
        conn.execute("vacuum job, dead_job, done_job")
        costs.append([pages(conn, call) for call in calls])
    assert all(large <= small + 30 for small, large in zip(*costs, strict=True)), costs

    expected = conn.execute("select job_id from all_jobs where payload = '1' order by 1").fetchall()
    page = """select job_id from find_jobs('{"payload_has": 1}', %s, %s)"""
    for table in ("done_job", "job", "dead_job"):
        for n in (5, 50, 500):
            assert conn.execute(page, [*expected[0], n]).fetchall() == expected[1 : n + 1]
        conn.execute(f"drop index {table}_payload_idx")
    assert pages(conn, calls[0]) > 3 * costs[1][0]


def test_cost_of_explaining_a_job_is_bounded(conn):
    conn.execute("select enqueue('a'), alter_queue('b', max_running => 5)")
    costs = []
    for count in (1100, 9900):
        calls = ["explain_job(1)", "job_links(1, 20)"]
        for queue, group in ("b", None), ("c", "g"):
            (last,) = conn.execute(
                "select max(job_id) from enqueue_many(%s, array_fill('1'::jsonb, array[%s::int]),"
                " group_keys => %s::text[], parent_id => 1)",
                [queue, count, [group] * count],
            ).fetchone()
            calls += [f"explain_job({last})", f"job_links({last}, 20)"]
        costs.append([pages(conn, call) for call in calls])
    assert all(large <= small + 20 < 200 for small, large in zip(*costs, strict=True)), costs


def test_cost_does_not_grow_with_paused_groups(conn):
    def pause(first, last):
        conn.execute(
            """select count(*)
            from enqueue_many('a', array_fill(jsonb '1', array[cardinality(%(keys)s::text[])]),
                group_keys => %(keys)s::text[])""",
            {"keys": [f"g{i}" for i in range(first, last)]},
        )
        conn.execute(
            "select count(pause_group('a', 'g' || i)) from generate_series(%s::int, %s - 1) i",
            [first, last],
        )

    calls = ["queue_stats('a', 1000)", "doctor()", "explain_job(1)"]
    pause(0, 1100)
    before = {call: pages(conn, call) for call in calls}
    pause(1100, 10_000)
    for call in calls:
        # An index can gain a level.
        assert pages(conn, call) <= 1.5 * before[call] + 20, call
