"""A job's own keep_dead replaces that of its queue, and sweeps do not read kept jobs again."""

import json
from datetime import timedelta

import psycopg
import pytest

from harness.races.interleaving import CLOCK
from pgq_sql.tasks import Tasks
from support.commands.cli import pgq
from support.postgres.servers import wait_until
from support.postgres.sql import scalar

FOREVER = "9007199254740 ms"
READ = """select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class
    where relname in ('dead_job', 'dead_job_dead_at')"""


@pytest.fixture
def q(client, conn):
    """A connection whose clock can be set forward. The queue keeps dead jobs for a day."""
    conn.execute("set search_path = pgq_sql")
    conn.execute(CLOCK.read_text())
    conn.execute("select alter_queue('q', keep_dead => '1 day')")
    return conn


def wait(conn, duration):
    conn.execute(
        """select set_config('test.ahead',
            (coalesce(nullif(current_setting('test.ahead', true), ''), '0')::interval
                + %s::interval)::text, false)""",
        (duration,),
    )


def add(conn, keep_dead=None, n=1, group=None):
    query = """select array_agg(job_id) from enqueue_many('q',
        array_fill('1'::jsonb, array[%s::int]), group_keys => array_fill(%s::text, array[%s::int]),
        options => %s)"""
    return scalar(conn, query, n, group, n, json.dumps({"keep_dead": keep_dead}))


def kill(conn):
    conn.execute("select dead_letter(job_id, token, 'failed') from claim('q', 'w', 1000)")


def die(conn, keep_dead=None, n=1, group=None):
    ids = add(conn, keep_dead, n, group)
    kill(conn)
    return ids


def dead_after(conn, duration="0"):
    wait(conn, duration)
    conn.execute("select sweep()")
    return scalar(conn, "select array(select id from dead_job order by id)")


def settle(conn):
    """Sweeps until no range is left, which takes until older transactions on the server end."""

    def swept():
        conn.execute("select sweep()")
        return not scalar(conn, "select count(*) from dead_scan where dead_until < 'infinity'")

    wait_until(swept)


def test_each_job_stays_for_its_own_time(q):
    _, short, plain, long, forever = (die(q, k) for k in ("0", "1 hour", None, "7 days", FOREVER))
    assert dead_after(q) == short + plain + long + forever
    assert dead_after(q, "61 min") == plain + long + forever
    assert dead_after(q, "1 day") == long + forever
    assert dead_after(q, "6 days") == forever
    assert dead_after(q, "100 years") == forever
    q.execute("select discard_dead(queue => 'q')")
    settle(q)
    for table in ("job_retention", "dead_purge", "dead_scan"):
        assert scalar(q, f"select count(*) from {table}") == 0


def test_a_claim_deletes_a_job_of_a_queue_that_keeps_the_others_forever(q):
    q.execute("select alter_queue('q', keep_dead => %s)", (FOREVER,))
    plain, _ = die(q), die(q, "10 s")
    assert scalar(q, "select due_in from poll_queues('{q}')") <= timedelta(seconds=10)
    wait(q, "11 s")
    q.execute("select claim('q', 'w')")
    assert scalar(q, "select array(select id from dead_job)") == plain


@pytest.mark.parametrize("value", ["-1 s", "soon", 5, "9007199254741 ms"])
def test_an_invalid_value_is_named(q, value):
    with pytest.raises(psycopg.errors.InvalidParameterValue, match="keep_dead"):
        add(q, value)


@pytest.mark.alone
def test_kept_jobs_are_passed_in_bounded_steps_and_not_read_again(q):
    kept = [job for _ in range(10) for job in die(q, "30 days", 50)]
    plain = die(q)
    wait(q, "2 days")
    assert dict(q.execute("select * from sweep(100)").fetchall())["unfinished"] == 100
    assert scalar(q, "select count(*) from dead_job where id = any (%s)", plain) == 1
    settle(q)
    assert dead_after(q) == kept
    assert scalar(q, "select due_in from poll_queues('{q}')") > timedelta(days=27)
    with q.transaction():
        before = scalar(q, READ)
        q.execute("select sweep(), claim('q', 'w'), poll_queues('{q}')")
        assert scalar(q, READ) - before < 20
    q.execute(
        """select set_config(_setting_name('errors_swept'),
            floor(date_part('epoch', '2100-01-01Z'::timestamptz) / 60)::bigint::text, false),
            alter_queue('q', keep_dead => '0')"""
    )
    q.execute("delete from dead_purge")
    assert scalar(q, "select _nothing_to_sweep(id, '2100-01-01Z') from queue where current")


def test_jobs_that_died_in_one_statement_are_separated(q):
    kept = add(q, "30 days", 20)
    plain = add(q, n=20)
    q.execute("select _dead_letter_jobs(%s::bigint[], 'failed')", (kept + plain,))
    wait(q, "2 days")
    purged = [dict(q.execute("select * from sweep(5)").fetchall())["purged"] for _ in range(5)]
    assert purged == [5, 5, 5, 5, 0]
    assert dead_after(q) == kept


@pytest.mark.parametrize("obstacle", ["uncommitted", "locked"])
def test_a_job_behind_the_position_is_deleted(q, connect, obstacle):
    other = connect()
    other.execute("set search_path = pgq_sql")
    (late,) = add(q)
    if obstacle == "locked":
        kill(q)
    with other.transaction():
        if obstacle == "locked":
            other.execute("select from dead_job for update")
        else:
            other.execute("select dead_letter_job(%s)", (late,))
        kept = die(q, FOREVER)
        for _ in range(3):
            dead_after(q, "2 days")
    settle(q)
    assert dead_after(q) == kept


def test_a_raised_keep_dead_protects_a_job_behind_the_position(q):
    q.execute("select alter_queue('q', dead_group => 'block')")
    blocker, kept = die(q, group="g"), die(q, FOREVER)
    dead_after(q, "2 days")
    q.execute("select alter_queue('q', keep_dead => '5 days'), unblock_group('q', 'g')")
    assert dead_after(q) == blocker + kept
    assert dead_after(q, "4 days") == kept


def test_a_blocking_job_stays_until_it_is_unblocked(q):
    q.execute("select alter_queue('q', dead_group => 'block')")
    blockers, kept = die(q, "0", group="a") + die(q, group="b"), die(q, FOREVER)
    assert dead_after(q, "2 days") == blockers + kept
    settle(q)
    q.execute("select unblock_group('q', 'a'), unblock_group('q', 'b')")
    assert dead_after(q) == kept


def test_the_time_restarts_after_a_redrive(q):
    job = die(q, "1 hour")
    wait(q, "50 min")
    q.execute("select redrive(queue => 'q')")
    kill(q)
    assert dead_after(q, "50 min") == job
    assert dead_after(q, "11 min") == []


def test_a_replacement_takes_the_option_of_the_new_call(q):
    query = "select job_id from enqueue('q', '1', dedup_key => 'k', dedup_mode => 'replace', "
    q.execute(query + """options => '{"keep_dead": "0"}')""")
    job = scalar(q, query + """options => '{"max_run_time": "1 h"}')""")
    kill(q)
    assert dead_after(q, "1 hour") == [job]


def test_the_option_applies_after_the_queue_is_dropped(q):
    _, kept = die(q), die(q, "3 days")
    q.execute("select drop_queue('q', true)")
    assert dead_after(q, "2 days") == kept
    assert dead_after(q, "2 days") == []


def test_a_dead_letter_carries_the_option_to_its_replay(q):
    q.execute("select create_queue('dlq'), alter_queue('q', dead_letter_queue => 'dlq')")
    die(q, "0")
    assert dead_after(q, "2 days") == []
    job = scalar(q, "select job_id from redrive_queue('dlq')")
    assert scalar(q, "select keep_dead from job_retention where job_id = %s", job) == timedelta(0)


def test_an_import_behind_the_position_is_deleted(q):
    die(q), die(q, "3 days")
    lines = scalar(q, "select array(select export_jobs('{q}'))")
    q.execute("select discard_dead(queue => 'q')")
    kept = die(q, FOREVER)
    dead_after(q, "2 days")
    settle(q)
    q.execute("select import_jobs(%s)", (lines,))
    assert len(dead_after(q)) == 2
    assert dead_after(q, "2 days") == kept


def test_every_producer_stores_the_option(q, client):
    hours = [timedelta(hours=n) for n in range(7)]
    client.subscribe("topic", "q")
    client.enqueue("q", keep_dead=hours[0])
    client.enqueue_many("q", [1], keep_dead=hours[1])
    client.enqueue_many("q", [1, 2], keep_dead=hours[2], items=[None, {"keep_dead": hours[3]}])
    client.publish("topic", keep_dead=hours[4])
    client.enqueue_tree({"queue": "q", "payload": 1, "keep_dead": hours[5]})
    client.schedule("s", "q", every=timedelta(days=1), keep_dead=hours[6])
    client.run_schedule("s")
    client.enqueue("q", keep_dead=timedelta.max)
    stored = [client.get_keep_dead(job) for (job,) in q.execute("select id from job order by id")]
    assert stored == [*hours, timedelta.max]
    assert client.get_keep_dead(client.enqueue("q").job_id) is None


def test_an_outbox_a_task_and_the_command_store_the_option(q, client, database):
    @Tasks(client).task(queue="q", name="task", keep_dead=timedelta(hours=1))
    def task() -> None:
        pass

    task.enqueue()
    task.using(keep_dead=timedelta(0)).enqueue()
    pgq(database, "enqueue", "q", "1", "--keep-dead", "forever")
    client.create_queue("outbox")
    client.enqueue_outbox("outbox", "q", keep_dead=timedelta(hours=2))
    client.deliver_outbox("q", [job.payload for job in client.claim("outbox", "w")])
    stored = [client.get_keep_dead(job.job_id) for job in client.claim("q", "w", 10)]
    assert stored == [timedelta(hours=1), timedelta(0), timedelta.max, timedelta(hours=2)]
    assert "forever" in pgq(database, "job", "3").out
