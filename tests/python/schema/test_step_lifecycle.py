"""What the lifecycle matrix does not cover of steps: dead letters, locks and invalid exports."""

import json
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from support.install.upgrade import column, value
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

ROWS = "select count(*) from job_step"


@pytest.fixture
def conn(conn):
    """Job 1 has the step "a", has taken the signal "b", waits for "c" and has the signal "d"."""
    conn.execute("""
        set search_path = pgq_sql;
        select create_queue('last'), create_queue('letters', dead_letter_queue => 'last');
        select create_queue('q', dead_letter_queue => 'letters', keep_done => '1 day');
        select enqueue('q', dedup_key => 'k', options => '{"external_id": "e"}')""")
    conn.execute("""
        select claim('q', 'w'), save_step(1, 1, 'a', '{"n": null}'), signal(1, 'b', 'null'),
          wait_for(1, 1, 'b'), wait_for(1, 1, 'c', '1 day'), signal(1, 'd', '1')""")
    return conn


def steps(conn, job_id):
    query = "select kind, name, outcome, value::text from get_steps(%s) order by name, kind"
    return conn.execute(query, [job_id]).fetchall()


def test_replay_gets_the_signals_sent_to_its_dead_letters(conn):
    before = steps(conn, 1)
    conn.execute("select dead_letter_job(1), signal_by_external_id('q', 'e', 'c', '2')")
    conn.execute("select signal(2, 'd', '\"too late\"'), signal(2, 'own')")
    conn.execute("""
        select save_step(job_id, token, 'a', '"own"'), wait_for(job_id, token, 'own'),
          dead_letter(job_id, token)
        from claim('letters', 'w')""")
    conn.execute("select signal_by_external_id('q', 'e', 'e', '3')")

    letter = value(conn, "select job_id from redrive_queue('last')")
    assert ("step", "a", "saved", '"own"') in steps(conn, letter)
    replay = value(conn, "select job_id from redrive_queue('letters')")
    sent = [("signal", "c", "stored", "2"), ("signal", "e", "stored", "3")]
    assert sorted(steps(conn, replay)) == sorted(before + sent)
    assert (
        value(conn, "select w.value from claim('q', 'w') c, wait_for(c.job_id, c.token, 'c') w")
        == 2
    )

    conn.execute("select purge_queue('q'), drop_queue('q', true)")
    conn.execute("select sweep()")
    assert value(conn, ROWS) == 0


def test_deferred_replacement_keeps_only_the_signals_that_were_not_received(conn):
    conn.execute("""
        create temp table item (n int, name text);
        create function pg_temp.changed() returns trigger language plpgsql as $$ begin
          perform enqueue('q', to_jsonb(new.n), dedup_key => 'k', dedup_mode => 'replace');
          perform signal(1, new.name) where new.name is not null;
          return null;
        end $$;
        create trigger changed after insert on item for each row execute function pg_temp.changed()
        """)
    insert = (
        "insert into item select n, case when n = %s then 's' end from generate_series(1, 300) n"
    )
    conn.execute(insert, [150])
    kept = [("signal", "d", "stored", "1"), ("signal", "s", "stored", "null")]
    assert (steps(conn, 1), value(conn, "select state from jobs")) == (kept, "ready")
    conn.execute(insert, [300])
    assert steps(conn, 1) == kept


def test_discard_done_deletes_the_rows_at_once(conn):
    conn.execute("select cancel(1), discard_done(1)")
    assert value(conn, ROWS) == 0


@pytest.mark.parametrize("locked", ["sweep_at is null", "sweep_at is not null"])
def test_sweep_deletes_rows_that_were_skipped(conn, connect, locked):
    other = connect(autocommit=False)
    other.execute(f"select from pgq_sql.job_step where {locked} limit 1 for update")
    conn.execute("select cancel(1), discard_done(1)")
    conn.execute("select sweep()")
    assert value(conn, ROWS) > 0
    other.rollback()
    conn.execute("select sweep()")
    assert value(conn, ROWS) == 0


def test_dead_letter_does_not_wait_for_a_sweep(conn, connect):
    before = steps(conn, 1)
    other = connect(autocommit=False)
    other.execute("select pgq_sql._sweep_steps(10)")
    conn.execute("set lock_timeout = '5 s'; select dead_letter_job(1)")
    # The replay does wait, because the sweep could delete the rows that the job gets back.
    replay = Call(conn, "select job_id from redrive_queue('letters')")
    wait_for_lock(connect(), conn.info.backend_pid)
    other.commit()
    assert steps(conn, replay.end()) == before


def test_digest_of_a_move_has_the_signal_that_it_waited_for(conn, connect):
    digest = "select digest from _lock_for_move(array[(_find_queue('q')).id])"
    before = value(conn, digest)
    sender = connect(autocommit=False)
    sender.execute("select pgq_sql.signal(1, 'late')")
    pid = conn.info.backend_pid
    with ThreadPoolExecutor() as pool:
        waited = pool.submit(value, conn, digest)
        wait_for_lock(connect(), pid)
        sender.commit()
        assert waited.result() == value(conn, digest) != before


def test_import_keeps_every_column(conn):
    rows = """select (to_jsonb(s) - 'job_id' - 'sweep_at')::text || (value is null)
        from job_step s where job_id = (select max(id) from job) order by 1"""
    before, lines = column(conn, rows), column(conn, "select export_jobs('{q}')")
    conn.execute("select purge_queue('q')")
    counts = dict(conn.execute("select * from import_jobs(%s)", [lines]).fetchall())
    assert (counts["step"], column(conn, rows)) == (5, before)


# The records are the step a, the waits b and c, and the signals b and d.
INVALID = [
    (0, {"name": ""}, "name must have 1 to 200 bytes"),
    (0, {"name": None}, '"name" is missing'),
    (0, {"bytes": 1}, 'unknown field "bytes"'),
    (0, {"depth": -1}, '"depth" must be between'),
    (0, {"created_at": "infinity"}, '"created_at" must be finite'),
    (0, {"deadline": "2100-01-01"}, '"deadline" is only for a wait'),
    (0, {"value": "x" * 2**20}, '"value" exceeds'),
    (0, {"outcome": "delivered"}, '"outcome" is only for'),
    (1, {"outcome": "delivered"}, '"outcome" of a wait'),
    (1, {"ended_at": "infinity"}, '"ended_at" must be finite'),
    (1, {"ended_at": None}, '"ended_at" must accompany'),
    (1, {"signal": "x"}, "no record matches the signal"),
    (1, {"signal": None}, '"value" is missing'),
    (2, {"signal": "x" * 201}, "signal must have 1 to 200 bytes"),
    (2, {"deadline": "infinity"}, '"deadline" must be finite'),
    (2, {"deadline": "9000-01-01"}, '"deadline" is out of range'),
    (2, {"value": None}, '"value" is only for'),
    (2, {"name": "a"}, "the record repeats"),
    (4, {"signal": "x"}, '"signal" is only for a wait'),
    (4, {"outcome": "signalled"}, '"outcome" of a signal'),
]


def test_import_rejects_invalid_records(conn):
    records = [json.loads(line) for line in column(conn, "select export_jobs('{q}')")]
    first = [record["type"] for record in records].index("step")
    for offset, change, message in INVALID:
        index = first + offset
        lines = [json.dumps(r | change if i == index else r) for i, r in enumerate(records)]
        with pytest.raises(psycopg.DataError, match=f"line {index + 1}: .*{message}"):
            conn.execute("select import_jobs(%s)", [lines])
