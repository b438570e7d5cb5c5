"""A write to a view takes effect or is rejected."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from pgq_sql._schema._install import migrate
from support.postgres.servers import wait_until
from support.postgres.sql import scalar

SETUP = """
    set search_path = pgq_sql;
    select create_queue('a'), create_queue('b'), schedule('s', 'a', '0 3 29 2 *')"""

# The columns of schedules that are arguments of the function schedule, each with a new value.
ARGUMENTS = {
    "queue": "b",
    "cron": "0 5 1 1 *",
    "every": "1000 days",
    "timezone": "Asia/Tokyo",
    "payload": "[1]",
    "headers": '{"a": 1}',
    "priority": "3",
    "misfire": "skip",
    "misfire_window": "1 h",
    "overlap": "skip",
    "max_attempts": "2",
    "visibility_timeout": "5 s",
    "expires_in": "1 h",
    "retry_backoff": "fixed",
    "retry_factor": "3",
    "retry_delay": "2 s",
    "retry_max_delay": "1 h",
    "retry_jitter": "[1,2]",
    "group_key": "g",
    "dedup_key": "k",
}
RECORDS = {
    "last_run_at": "2020-01-01",
    "last_job_id": "7",
    "last_skip_at": "2020-01-01",
    "last_error": "text",
    "changed_at": "2020-01-01",
}
REPORT = {
    "worker": "x",
    "instance": "y",
    "host": "h",
    "pid": "1",
    "version": "2",
    "queues": "{b}",
    "concurrency": "3",
    "running": "1",
    "problem": "p",
    "first_seen_at": "2020-01-01",
    "last_seen_at": "2020-01-01",
    "busy_since": "2020-01-01",
}
WRITABLE = {
    "schedules": {"name", "paused", *ARGUMENTS, *RECORDS},
    "workers": set(REPORT),
    "remote_subscriptions": {"pattern", "shard"},
}


@pytest.fixture(autouse=True)
def schedule(conn):
    conn.execute(SETUP)


def stored(conn):
    return scalar(conn, "select to_jsonb(s) - 'changed_at' from schedule s")


def stored_after(conn, statement):
    with conn.transaction(force_rollback=True):
        conn.execute(statement)
        return stored(conn)


def edit(**changes):
    """Return an UPDATE that writes every writable column, as a table editor may."""
    values = (f"{name} = {changes.get(name, name)}" for name in sorted(WRITABLE["schedules"]))
    return f"update pgq_sql.schedules set {', '.join(values)}"


def test_every_writable_view_and_column_is_listed(conn):
    found = conn.execute("""
        select c.relname, array(
          select a.attname from pg_attribute a
          where a.attrelid = c.oid and pg_column_is_updatable(c.oid, a.attnum, true))
        from pg_class c
        where c.relnamespace = 'pgq_sql'::regnamespace and c.relkind = 'v'
          and pg_relation_is_updatable(c.oid, true) <> 0""")
    assert {view: set(columns) for view, columns in found} == WRITABLE, (
        "update WRITABLE in this file"
    )


def test_update_equals_a_call_of_schedule(conn):
    assert stored_after(conn, edit()) == stored(conn)
    for column, value in ARGUMENTS.items():
        changes = {column: f"'{value}'"} | ({"cron": "null"} if column == "every" else {})
        arguments = {"queue": "'a'", "cron": "'0 3 29 2 *'"} | changes
        call = f"select schedule('s', {', '.join(map(' => '.join, arguments.items()))})"
        expected = stored_after(conn, call)
        assert expected != stored(conn), column
        assert stored_after(conn, edit(**changes)) == expected, column
        alone = f"update schedules set {', '.join(map(' = '.join, changes.items()))}"
        assert stored_after(conn, alone) == expected, column


def test_update_pauses_and_resumes(conn):
    for paused, function in (("true", "pause_schedule"), ("false", "resume_schedule")):
        expected = stored_after(conn, f"select {function}('s')")
        conn.execute(edit(paused=paused))
        assert stored(conn) == expected
        conn.execute(edit(cron="'@yearly'"))
        assert scalar(conn, "select paused = (next_run_at is null) from schedules")


def test_edited_interval_fires_and_can_return_to_cron(conn):
    conn.execute("update schedules set cron = null, every = '100 ms', payload = '7'")
    wait_until(lambda: conn.execute("select payload from claim('a', 'w')").fetchone() == (7,), 30)
    query = "update schedules set cron = '@daily', every = null returning timezone"
    assert scalar(conn, query) == "UTC"


def test_one_update_sets_the_time_zone_of_all_schedules(conn):
    conn.execute("select schedule('t', 'a', every => '1000 days')")
    interval = "select to_jsonb(s) from schedules s where name = 't'"
    before, warnings = scalar(conn, interval), []
    conn.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    assert conn.execute("update schedules set timezone = 'Asia/Tokyo'").rowcount == 2
    assert scalar(conn, "select timezone from schedules where name = 's'") == "Asia/Tokyo"
    assert scalar(conn, interval) == before
    conn.execute("update schedules set cron = null, every = '1 h'")
    assert warnings == ['schedule "t" has an interval, so it ignores timezone']


@pytest.mark.parametrize("window", ["null", "'1 h'"])
def test_return_from_skip_keeps_only_a_chosen_window(conn, window):
    conn.execute(edit(misfire="'all'", misfire_window=window))
    before = stored(conn)
    conn.execute("update schedules set misfire = 'skip'")
    conn.execute("update schedules set misfire = 'all'")
    assert stored(conn) == before


def test_invalid_values_are_rejected(conn):
    for change in (
        "cron = 'often'",
        "cron = '0 0 30 2 *'",
        "timezone = 'Mars'",
        "cron = null, every = '0'",
        "misfire_window = '0'",
        "max_attempts = 0",
        "retry_backoff = 'x'",
        "headers = '[]'",
        "priority = 2000000000",
        "group_key = repeat('g', 9999)",
        "dedup_key = repeat('k', 9999)",
    ):
        with pytest.raises(psycopg.errors.InvalidParameterValue):
            conn.execute(f"update schedules set {change}")
    for view in ("schedules", "workers"):
        with pytest.raises(psycopg.errors.NotNullViolation):
            conn.execute(f"insert into {view} default values")


def test_renamed_schedule_keeps_its_own_options(conn):
    conn.execute("""
        select schedule('s', 'a', '@yearly', options => '{"keep_done": "1 h"}');
        select schedule('t', 'a', '@yearly', options => '{"keep_done": "2 h"}');
        delete from schedules where name = 't';
        update schedules set name = 't';
        select run_schedule('t')""")
    conn.execute("select ack(job_id, token) from claim('a', 'w')")
    assert scalar(conn, "select keep_until - done_at = '1 h' from done_jobs")


def test_records_can_be_changed_and_deleted(conn):
    conn.execute("""
        select report_worker('w', '{a}');
        insert into remote_subscriptions values ('t', 1)""")
    remote = {"pattern": "u", "shard": "2"}
    for view, values in {
        "schedules": RECORDS,
        "workers": REPORT,
        "remote_subscriptions": remote,
    }.items():
        for column, value in values.items():
            conn.execute(f"update {view} set {column} = '{value}'")
            assert scalar(conn, f"select {column} = '{value}' from {view}"), column
        assert conn.execute(f"delete from {view}").rowcount == 1
        assert conn.execute(f"table {view}").fetchall() == []


def test_concurrent_updates_both_apply(conn, admin):
    update, pid = edit(priority="priority + 1"), admin.info.backend_pid
    with ThreadPoolExecutor(1) as pool, conn.transaction():
        conn.execute(update)
        waiting = pool.submit(admin.execute, update)
        wait_until(lambda: scalar(conn, f"select pg_blocking_pids({pid})"), 30)
    waiting.result()
    assert stored(conn)["priority"] == 2


def test_only_a_grant_of_the_owner_allows_an_update(conn, as_role):
    editor = as_role("admin")
    pause = "update pgq_sql.schedules set paused = true returning next_run_at"
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        editor.execute(pause)
    conn.execute(f'grant update (paused) on schedules to "{editor.info.user}"')
    assert scalar(editor, pause) is None


@pytest.mark.parametrize("release", ["0005"])
@pytest.mark.lab
def test_migrations_with_a_view_of_the_application(old_database):
    with psycopg.connect(old_database, autocommit=True) as conn:
        conn.execute(SETUP)
        conn.execute("""
            create schema app; create view app.plans as table schedules;
            select schedule('on', 'a', '@yearly'), pause_schedule('on');
            select schedule('off', 'a', '@yearly');
            update app.plans set paused = not paused where name <> 's';
            update app.plans set cron = '* * * * *' where name = 's'""")
        migrate(old_database)
        assert scalar(conn, "select bool_and(paused) from app.plans where name <> 's'")
        assert scalar(conn, "select resume_schedule('on')")
        conn.execute("select schedule('s', 'a', '* * * * *')")
        assert scalar(conn, "select next_run_at < now() + '2 min' from app.plans where name = 's'")
        consistent = "select bool_and(paused = (next_run_at is null)) from app.plans"
        assert scalar(conn, consistent)
        migrate(old_database, to="0005", downgrade=True)
        assert conn.execute("update app.plans set priority = 1").rowcount == 3
        migrate(old_database)
        conn.execute("update app.plans set paused = not paused")
        assert scalar(conn, consistent)


def test_options_of_a_deleted_schedule_are_not_reported(conn):
    conn.execute("""
        select schedule('s', 'a', '@yearly', options => '{"on_failure": {"queue": "b"}}');
        delete from schedules;
        select drop_queue('b', force => true)""")
    assert scalar(conn, "select count(*) from schedule_options") == 0
    assert scalar(conn, "select count(*) from doctor() where finding ~ 'follow-up'") == 0


def test_deleted_schedule_stops_no_move_or_downgrade(conn, database):
    conn.execute("""
        select schedule('s', 'a', '@yearly', options => '{"on_failure": {"queue": "b"}}')""")
    exported = scalar(conn, "select _export_schedules('{a}')::text")
    conn.execute("delete from schedules")
    conn.execute("select _import_schedules(%s)", [exported])
    assert conn.execute("delete from schedules").rowcount == 1
    migrate(database, to="0004", downgrade=True)
