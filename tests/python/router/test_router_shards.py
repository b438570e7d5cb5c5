"""Calls that involve several shards, or a shard that is down."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from pgq_sql import Client, router
from support.commands.cli import pgq
from support.postgres.cluster import routed_cluster
from support.postgres.servers import wait_for_lock


def session(dsn):
    return psycopg.connect(dsn, autocommit=True, options="-c search_path=pgq_sql")


def column(conn, query):
    return [row[0] for row in conn.execute(f"select {query}")]


def failure(conn, query):
    with pytest.raises(psycopg.Error) as caught:
        conn.execute(f"select {query}")
    return caught.value.diag


@pytest.fixture(scope="module")
def cluster(router_server, server, template):
    with routed_cluster(router_server, server, template) as started:
        for shard, queue in enumerate("abc"):
            router.place(started.dsn, queue, shard)
        yield started


@pytest.fixture
def routed(cluster):
    """A session of the router. The empty queues a, b and c are on shards 0, 1 and 2."""
    with session(cluster.dsn) as conn:
        conn.execute("select create_queue(q) from unnest('{a,b,c}'::text[]) q")
        yield conn
        conn.execute("select unschedule(name) from schedules")
        conn.execute("select drop_queue(queue, true) from queues")


def test_links_across_shards_are_rejected(routed):
    (job,) = column(routed, "job_id from enqueue('b')")
    for call in (
        f"enqueue('c', parent_id => {job})",
        f"enqueue('c', depends_on => array[{job}])",
        f"""enqueue_many('c', '{{1}}', options => '{{"items": [{{"parent_id": {job}}}]}}')""",
        """enqueue_tree('{"queue": "c", "children": [{"children": [{"queue": "b"}]}]}')""",
        f"""enqueue_tree('{{"queue": "c", "children": [{{"depends_on": [{job}]}}]}}')""",
        "create_queue('new', dead_letter_queue => 'b')",
        "alter_queue('c', dead_letter_queue => 'b')",
        f"redrive(array[1, {job}])",
        "export_jobs('{a,b}')",
    ):
        error = failure(routed, call)
        assert error.sqlstate == "22023", call
        assert "is on shard 1" in error.message_detail, call
    assert "several shards" in failure(routed, "export_jobs()").message_primary
    assert column(routed, "job_id from jobs") == [job]


def test_an_id_of_an_unknown_shard_is_not_gone(routed):
    for job in (3 << 46, 128 << 46, 2**63 - 1):
        assert failure(routed, f"cancel({job})").sqlstate == "JQ003"


def test_worker_functions_are_rejected(routed):
    for call in ("claim('a', 'w')", "ack(1, 1)", "pop('a')"):
        error = failure(routed, call)
        assert error.sqlstate == "0A000"
        assert "queue_shard" in error.message_hint
    assert column(routed, "shard_number()") == [None]


def test_a_down_shard_affects_only_its_queues(cluster, routed):
    routed.execute("select enqueue(queue), schedule(queue, queue, '@yearly') from queues")
    warnings = []
    routed.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    with cluster.down(0):
        for call in ("enqueue('a')", "get_job(1)", "list_jobs('a')", "unschedule('a')"):
            error = failure(routed, call)
            assert (error.sqlstate, error.message_primary) == ("08006", "shard 0 is unreachable")
        assert column(routed, "pause_schedule('c')") == [True]
        for source in ("queues", "jobs", "list_jobs()", "count_jobs()"):
            warnings.clear()
            assert column(routed, f"queue from {source}") == ["b", "c"]
            assert warnings == ["shard 0 is unreachable"]
        assert column(routed, "outcome from enqueue('b')") == ["inserted"]
        assert column(routed, "count(*) from next_runs('@daily')") == [10]
        assert column(routed, "reachable from list_shards()") == [False, True, True]
        errors = routed.execute("select finding, subject from doctor() where severity = 'error'")
        assert errors.fetchall() == [("unreachable shard", "shard 0")]
    assert column(routed, "outcome from enqueue('a')") == ["inserted"]


def test_a_read_reconnects_after_a_restart(cluster, routed):
    with cluster.down(1):
        pass
    assert column(routed, "queue from queues") == ["a", "b", "c"]


def test_publish_reports_every_missed_subscriber(cluster, routed):
    routed.execute("select subscribe('t', 'a'), alter_queue('c', max_payload => 1024)")
    with session(cluster.shards[2]) as shard:
        shard.execute("select subscribe('t', 'c')")
    with cluster.down(2):
        assert failure(routed, "publish('t')").sqlstate == "08006"
    assert column(routed, "queue from jobs") == []
    error = failure(routed, "publish('t', to_jsonb(repeat('x', 2000)), dedup_key => 'k')")
    assert error.sqlstate == "JQ007"
    assert error.message_detail.endswith("failed on shard 2 after publishing on shards {0}")
    assert column(routed, "publish('t', dedup_key => 'k')") == [2]
    assert column(routed, "queue from jobs") == ["a", "c"]


@pytest.mark.parametrize(("queues", "n"), [("abc", 2), ("ac", 3), ("b", 9)])
@pytest.mark.parametrize("id_range", [False, True])
def test_change_jobs_visits_each_job_once(routed, queues, n, id_range):
    jobs = [
        j for q in queues for j in column(routed, f"job_id from enqueue_many('{q}', '{{1,2,3}}')")
    ]
    call = """select * from change_jobs('cancel', '{"state": "ready"}', %s, %s, true)"""
    seen, cursor = [], f"0:{jobs.pop() - 1}" if id_range else None
    while rows := routed.execute(call, [cursor, n]).fetchall():
        seen += [row[0] for row in rows]
        if (cursor := rows[0][2]) is None:
            break
    assert seen == jobs


def test_place_waits_for_calls_that_use_the_old_route(cluster, routed):
    with session(cluster.dsn) as placer, ThreadPoolExecutor() as pool:
        with routed.transaction():
            routed.execute("select _route_queue('new')")
            placed = pool.submit(failure, placer, "place_queue('new', 1)")
            wait_for_lock(routed, placer.info.backend_pid)
            routed.execute("select create_queue('new')")
        assert placed.result().message_primary == 'queue "new" already exists on shard 0'


@pytest.mark.parametrize("call", ["enqueue('a')", "publish('t')"])
def test_an_old_snapshot_cannot_choose_a_route(routed, call):
    with routed.transaction(force_rollback=True):
        routed.execute("set transaction isolation level repeatable read")
        assert column(routed, "ready from queue_stats('a')") == [0]
        assert failure(routed, call).sqlstate == "25001"


def test_the_callers_formats_do_not_change_values(routed):
    routed.execute("set datestyle = sql, dmy; set intervalstyle = sql_standard")
    routed.execute("select enqueue('b', run_at => '2100-02-03Z', retry_delay => '1 day -2 hours')")
    assert column(routed, "run_at = '2100-02-03Z' and retry_delay = '22h' from jobs") == [True]


def test_doctor_reports_what_was_created_behind_the_router(cluster, routed):
    routed.execute("select schedule('s', 'a', '@yearly')")
    with session(cluster.shards[1]) as shard:
        shard.execute("select create_queue('stray'), schedule('s', 'b', '@yearly')")
    found = set(routed.execute("select finding, subject from doctor()"))
    assert found >= {("misplaced queue", "stray"), ("duplicate schedule", "s")}
    assert "stray" not in column(routed, "queue from queues")
    (hint,) = column(routed, "hint from doctor() where finding = 'misplaced queue'")
    assert routed.execute(hint.partition("run: ")[2]).fetchone() == (True,)
    assert "stray" in column(routed, "queue from queues")


def test_doctor_names_skipped_checks_and_a_shard_at_another_release(cluster, routed):
    report = pgq(cluster.dsn, "doctor").out
    assert "check skipped" in " ".join(report.split())
    assert "no problems" not in report
    with session(cluster.shards[1]) as shard:
        (original,) = column(shard, "pg_get_functiondef('schema_version'::regproc)")
        shard.execute("create or replace function schema_version() returns text return '0002'")
        try:
            found = set(routed.execute("select finding, subject from doctor()"))
        finally:
            shard.execute(original)
    assert ("shard release", "shard 1") in found


@pytest.mark.parametrize("id_range", [False, True])
def test_the_search_of_change_jobs_pauses_on_each_shard(cluster, routed, id_range):
    rare = []
    for queue in "ac":
        rare += column(routed, f"job_id from enqueue('{queue}', '1')")
        column(routed, f"count(*) from enqueue_many('{queue}', array_fill(jsonb '0', '{{16000}}'))")
        rare += column(routed, f"job_id from enqueue('{queue}', '1')")
    paused = """next_cursor from change_jobs('cancel', '{"payload_has": 1}', '%s+')"""
    assert column(routed, paused % "2/")[0].endswith(f"+{rare[2]}")
    seen, cursor = [], f"0:{rare[-1]}" if id_range else None
    with Client(cluster.dsn) as client:
        while batch := client.change_jobs("cancel", {"payload_has": 1}, cursor=cursor):
            seen += [job.job_id for job in batch]
            if (cursor := batch[0].next_cursor) is None:
                break
    assert seen == rare
