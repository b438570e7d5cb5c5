"""Migrations keep declared schedules, with their next ticks, pauses and dormancy."""

import json

import pytest

from pgq_sql._schema import _install
from support.cases import lab
from support.install.install_methods import NEWEST
from support.install.upgrade import column, migrate, script, value
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

CLOCK = """create or replace function pgq_sql._now() returns timestamptz language sql volatile
    return timestamptz '2100-01-01 00:00:30Z' + current_setting('test.minute')::int * interval '1 m'
"""
STATE = """select s.name, s.payload, s.paused, s.next_run_at, s.changed_at, d.dormant_since
    from schedules s left join dormant_schedules d using (name) order by 1"""
DORMANT = "select name from dormant_schedules order by 1"


def listed(*names, payload=0):
    common = {"queue": "q", "every": "1 min", "misfire": "all", "payload": payload}
    options = {"options": {"max_run_time": "1 hour"}}
    return [json.dumps({"name": name, **common, **options}) for name in names]


def declare(conn, application, schedules, *, prune=False):
    queues = ["q"] if application.startswith("default:") else None
    call = "select outcome from declare_schedules(%s, %s::jsonb[], %s, %s)"
    return column(conn, call, application, schedules, queues, prune)


def start(conn, worker, application, schedules):
    """Make the calls of a worker of package 0.13."""
    declare(conn, application, schedules)
    call = "select report_schedules(%s, '{q}', %s::jsonb[], %s, every => '1 hour')"
    conn.execute(call, [worker, schedules, application])


def stop(conn, worker):
    conn.execute("select report_schedules(%s, '{q}', stopped => true)", [worker])


def at(conn, minute):
    conn.execute("select set_config('test.minute', %s, false)", [str(minute)])


def fired(conn):
    """Sweep, and return the schedule of each new job."""
    conn.execute("select sweep()")
    gone = "with gone as (delete from job returning headers ->> 'schedule' as name)"
    return column(conn, f"{gone} select name from gone order by 1")


def migrate_with_clock(conn, end):
    """Migrate with the test clock, which the migration's definitions would replace."""
    original = b"return clock_timestamp();"
    text = script(value(conn, "select version_num from alembic_version"), end)
    assert text.count(original) == 1
    conn.execute(text.replace(original, CLOCK.partition("volatile")[2].encode() + b";"))
    conn.commit()


@pytest.fixture
def release():
    return "0013"


@pytest.fixture
def old(old_database, connect):
    conn = connect(old_database, options="-c search_path=pgq_sql -c test.minute=0")
    conn.execute(CLOCK)
    conn.execute("select create_queue('q')")
    return conn


@pytest.mark.parametrize("application", ["shop", lab("default:app"), lab("django")])
def test_schedules_keep_their_state_in_both_directions(old, application):
    start(old, "first", application, listed("kept", "paused", "removed", "removed and paused"))
    old.execute("select pause_schedule('paused'), pause_schedule('removed and paused')")
    start(old, "second", application, listed("kept", "paused"))
    stop(old, "first")
    declare(old, "script", listed("script"))
    declare(old, "default:never reports", listed("unreported"))
    old.execute("select schedule('direct', 'q', every => '1 min')")
    assert column(old, DORMANT) == ["removed", "removed and paused"]

    for minute, end in [(100, NEWEST), (101, "0013"), (102, NEWEST)]:
        at(old, minute - 1)
        fired(old)
        before = old.execute(STATE).fetchall()
        migrate_with_clock(old, end)
        assert old.execute(STATE).fetchall() == before
        at(old, minute)
        old.execute("select report_schedules('second', '{q}', every => '1 hour')")
        assert fired(old) == ["direct", "kept", "script", "unreported"]
        assert declare(old, application, listed("kept", "paused"))[:2] == ["unchanged"] * 2
        start(old, "second", application, listed("kept", "paused"))

    # The schedule has been dormant for 102 minutes, and has missed one tick since the upgrade.
    start(old, "rollback", application, listed("removed", "removed and paused"))
    assert fired(old) == ["removed"]
    stop(old, "second")
    assert column(old, DORMANT) == ["kept", "paused"]


def test_a_schedule_keeps_the_ticks_of_a_restart_during_the_upgrade(old):
    start(old, "own", "default:app", listed("s"))
    start(old, "other", "default:other", [])
    stop(old, "own")
    at(old, 3)
    assert (fired(old), column(old, DORMANT)) == ([], ["s"])
    migrate_with_clock(old, NEWEST)
    start(old, "restarted", "default:app", listed("s"))
    assert fired(old) == ["s"] * 3


def test_the_definition_of_a_worker_of_0013_returns_after_a_rollback(old):
    start(old, "old", "shop", listed("s"))
    row = "select to_jsonb(s) - 'changed_at', o from schedules s, schedule_option o"
    before = old.execute(row).fetchall()
    migrate_with_clock(old, NEWEST)
    start(old, "new", "shop", listed("s", payload=1))
    assert value(old, "select payload from schedules") == 1
    stop(old, "new")
    assert old.execute(row).fetchall() == before


def test_a_second_upgrade_has_the_definitions_that_were_declared_in_between(old):
    migrate_with_clock(old, NEWEST)
    start(old, "first", "shop", listed("s"))
    stop(old, "first")
    migrate_with_clock(old, "0013")
    at(old, 1)
    start(old, "second", "shop", listed("s", payload=1))
    migrate_with_clock(old, NEWEST)
    start(old, "third", "shop", listed("s", payload=2))
    stop(old, "third")
    assert value(old, "select payload from schedules") == 1


def test_the_upgrade_names_the_pruned_schedules_whose_pauses_end(old):
    warnings = []
    old.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    declare(old, "shop", listed("a", "b", "c"))
    old.execute("select pause_schedule('a'), pause_schedule('b')")
    assert declare(old, "shop", [], prune=True) == ["pruned"] * 3
    migrate(old)
    assert [text for text in warnings if 'paused when they were pruned: "a", "b".' in text]
    assert declare(old, "shop", listed("a")) == ["created"]
    assert value(old, "select paused from schedules") is False


def test_the_upgrade_of_a_renamed_schema_copies_the_definitions(old, old_database):
    start(old, "old", "shop", listed("s"))
    old.execute("update schedule_report set silent_at = 'infinity'")
    old.execute("alter schema pgq_sql rename to renamed; set search_path = renamed")
    _install.migrate(old_database, schema="renamed")
    start(old, "new", "shop", listed("s", payload=1))
    stop(old, "new")
    assert value(old, "select payload from schedules") == 0


CALLS = {
    "declare": "select count(*) from declare_schedules('shop', %s::jsonb[])",
    "start": "select report_schedules('new', '{q}', %s::jsonb[], 'shop')",
    "stop": "select report_schedules('w', '{q}', stopped => true), %s::text",
    "schedule": "select schedule('s', 'q', every => '1 h'), %s::text",
    "unschedule": "select unschedule('s'), %s::text",
    "sweep": "select count(*), %s::text from sweep()",
}


@pytest.mark.parametrize("end", [NEWEST, "0013"])
def test_calls_that_wait_for_a_migration_succeed(old, old_database, connect, end):
    if end != NEWEST:
        migrate(old)
    start(old, "w", "shop", listed("s"))
    options = "-c search_path=pgq_sql -c test.minute=0"
    migrator = connect(old_database, options=options)
    callers = {name: connect(old_database, options=options) for name in CALLS}
    for name, caller in callers.items():
        # Compile the functions of the release that is about to be replaced.
        with caller.transaction(force_rollback=True):
            caller.execute(CALLS[name], [listed("s", "t", payload=1)])
    migrator.execute(script("0013" if end == NEWEST else NEWEST, end))
    calls = []
    for name, caller in callers.items():
        calls.append(Call(caller, CALLS[name], listed("s", "t", payload=1)))
        wait_for_lock(old, caller.info.backend_pid)
    migrator.commit()
    # A call that fails returns its SQLSTATE.
    results = {name: call.end() for name, call in zip(callers, calls, strict=True)}
    assert {name: got for name, got in results.items() if isinstance(got, str)} == {}

    start(old, "next", "shop", listed("s", "t", payload=2))
    assert column(old, "select payload from schedules") == [2, 2]
