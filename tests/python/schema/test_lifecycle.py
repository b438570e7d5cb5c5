"""Cases that the pgTAP files do not cover: real time, session settings and extreme values."""

from datetime import timedelta

import psycopg
import pytest

from pgq_sql import Client, InvalidArgument
from support.postgres.sql import scalar


def test_pop_finishes_every_job_it_returns(conn):
    """The lease is so short that it expires during the call."""
    conn.execute("select pgq_sql.create_queue('q', visibility_timeout => '1 ms')")
    conn.execute("select pgq_sql.enqueue_many('q', array_fill('1'::jsonb, array[1000]))")
    assert scalar(conn, "select count(*) from pgq_sql.pop('q', 1000)") == 1000
    assert scalar(conn, "select count(*) from pgq_sql.jobs") == 0


@pytest.mark.parametrize("style", ["SQL, DMY", "SQL, MDY", "German", "Postgres"])
def test_history_expiry_ignores_datestyle_and_timezone(conn, style):
    conn.execute("select set_config('datestyle', %s, false)", [style])
    conn.execute("""
        set timezone = 'Asia/Kolkata';
        create or replace function pgq_sql._now() returns timestamptz
          return current_setting('test.now')::timestamptz;
        set test.now = '2030-03-04 10:00+00';
        select pgq_sql.create_queue('q', keep_done => '1 hour');
        select pgq_sql.enqueue('q'), pgq_sql.pop('q')""")
    for now, removed in (("2030-03-04 23:59+00", 0), ("2030-03-05 00:00+00", 1)):
        conn.execute("select set_config('test.now', %s, false)", [now])
        assert scalar(conn, "select count from pgq_sql.sweep() where task = 'history'") == removed


class TestInfiniteIntervals:
    @pytest.fixture(autouse=True)
    def newer(self, conn):
        if conn.info.server_version < 170000:
            pytest.skip("intervals are finite before PostgreSQL 17")

    def test_infinite_retention(self, conn):
        conn.execute(
            "select pgq_sql.create_queue('q', keep_done => 'infinity', keep_dead => 'infinity')"
        )
        conn.execute("select pgq_sql.enqueue_many('q', array['1', '2']::jsonb[])")
        conn.execute(
            "select case payload when '1' then pgq_sql.ack(job_id, token)"
            " else pgq_sql.dead_letter(job_id, token) end from pgq_sql.claim('q', 'w', 2)"
        )
        assert scalar(conn, "select min(count) from pgq_sql.sweep()") == 0
        assert conn.execute(
            "select payload, keep_until::text from pgq_sql.done_jobs"
        ).fetchall() == [(1, "infinity")]
        assert scalar(conn, "select payload from pgq_sql.dead_jobs") == 2

    def test_from_python(self, conn, database):
        with Client(database) as client:
            client.create_queue("q", keep_done=timedelta.max, keep_dead=timedelta.max)
            with pytest.raises(InvalidArgument):
                client.create_queue("r", expires_in=timedelta.max)
        kept = conn.execute("select keep_done::text, keep_dead::text from pgq_sql.queues")
        assert kept.fetchone() == ("infinity", "infinity")

    @pytest.mark.parametrize(
        "setting",
        [
            "keep_done => '-infinity'",
            "keep_dead => '-infinity'",
            "expires_in => 'infinity'",
            "visibility_timeout => 'infinity'",
            "retry_delay => 'infinity'",
        ],
    )
    def test_infinity_is_rejected(self, conn, setting):
        with pytest.raises(psycopg.Error) as rejected:
            conn.execute(f"select pgq_sql.create_queue('q', {setting})".encode())
        assert rejected.value.sqlstate == "22023"


# Enqueues the most deeply nested payload possible. Wrapping it in a dead letter exceeds the stack.
TOO_DEEP = """
    do $$
    declare
      p jsonb := '1';
    begin
      loop
        p := jsonb_build_array(p);
      end loop;
    exception when statement_too_complex then
      perform pgq_sql.enqueue('q', p, expires_in => '0');
    end $$"""


def test_payload_too_deep_for_a_dead_letter(admin):
    """The job goes to `dead_jobs`, and the rest of its batch reaches the dead-letter queue."""
    admin.execute("select pgq_sql.create_queue('letters'), pgq_sql.create_queue('other')")
    admin.execute("select pgq_sql.create_queue('q', dead_letter_queue => 'letters')")
    admin.execute("select pgq_sql.enqueue('q', '\"flat\"', expires_in => '0')")
    admin.execute("set max_stack_depth = '300kB'")  # building the payload takes quadratic time
    admin.execute(TOO_DEEP)
    admin.execute("select pgq_sql.enqueue('other')")
    assert scalar(admin, "select count(*) from pgq_sql.claim('other', 'w')") == 1
    admin.execute("select pgq_sql.sweep()")
    letters = admin.execute("select payload -> 'payload' from pgq_sql.jobs where queue = 'letters'")
    assert letters.fetchall() == [("flat",)]
    assert scalar(admin, "select array_agg(job_id) from pgq_sql.dead_jobs") == [2]


@pytest.mark.parametrize(
    ("name", "value"), [("standard_conforming_strings", "off"), ("quote_all_identifiers", "on")]
)
def test_session_settings_have_no_effect(server, conn, name, value):
    if not server.accepted({name: value}):
        pytest.skip("this version cannot change the setting")
    conn.execute("select pgq_sql.create_queue('q', keep_done => '1 day')")
    conn.execute("select pgq_sql.enqueue('q')")
    conn.execute("update pgq_sql.job set keep_done = '-2 days'; select pgq_sql.pop('q')")
    conn.execute(f"set {name} = {value}".encode())
    dropped = "select count from pgq_sql.sweep() where task = 'history'"
    assert scalar(conn, dropped) == 1
    assert conn.execute("select * from pgq_sql.doctor()").fetchall() == []
