"""Runs the autoscaler's query of the manual, with no worker and only the capability it names."""

import re

import pytest

from support.integrations.grants import granted_template
from support.pages import code, set_clock, text_of
from support.postgres.sql import scalar
from support.schema.cost import buffers

SECTION = "docs/howto/autoscaling.md#Autoscaling"
QUERY = code(SECTION, "sql")
CAPABILITY = re.search(r"`(\w+)` capability", text_of(SECTION))[1]

JOB = "select enqueue('mails');"
CLAIM = "select claim('mails', 'w', visibility_timeout => '1 h');"
SCHEDULE = "select schedule('s', 'mails', every => '1 h');"
PAUSE = "select pause_queue('mails');"
GROUP = "select enqueue('mails', group_key => 'g') from generate_series(1, 3);"


def settled(call):
    return f"{JOB} select {call} from claim('mails', 'w');"


# Each state has the query's result at first, and two hours later.
STATES = {
    "empty": ("", 0, 0),
    "ready": (JOB, 1, 1),
    "ready in an unlisted queue": ("select create_queue('other'), enqueue('other')", 0, 0),
    "running, then expired lease": (JOB + CLAIM, 1, 1),
    "delayed": ("select enqueue('mails', delay => '1 h')", 0, 1),
    "due within the interval": ("select enqueue('mails', delay => '29 s')", 1, 1),
    "retrying": (settled("retry(job_id, token, 'error', delay => '1 h')"), 0, 1),
    "sleeping": (settled("wait_for(job_id, token, 'nap', timeout => '1 h')"), 0, 1),
    "waiting for a signal": (settled("wait_for(job_id, token, 'approved')"), 0, 0),
    "suspended": ("select suspend(job_id) from enqueue('mails', expires_in => '1 h')", 0, 0),
    "dead": (settled("dead_letter(job_id, token)"), 0, 0),
    "dead letter": (
        "select create_queue('letters'), alter_queue('mails', dead_letter_queue => 'letters');"
        + settled("dead_letter(job_id, token)"),
        0,
        0,
    ),
    "paused schedule": (SCHEDULE + "select pause_schedule('s')", 0, 0),
    "paused queue": (JOB + SCHEDULE + PAUSE, 0, 0),
    "paused queue with a lease": (JOB + CLAIM + PAUSE, 1, 0),
    "queue paused for an hour": (
        JOB + "select pause_queue_until('mails', duration => '1 h')",
        0,
        1,
    ),
    "paused group before a claim": (GROUP + "select pause_group('mails', 'g')", 1, 1),
    "group paused for an hour": (
        GROUP + "select pause_group('mails', 'g', duration => '1 h');" + CLAIM,
        0,
        1,
    ),
    "ready behind a paused group": (
        "select enqueue('mails', group_key => 'g') from generate_series(1, 200);"
        "select pause_group('mails', 'g');" + JOB,
        1,
        1,
    ),
}


@pytest.fixture(scope="module")
def granted(server, template_with_settable_clock):
    with granted_template(server, template_with_settable_clock, CAPABILITY) as granted:
        yield granted


@pytest.fixture
def database(clone, granted):
    with clone(granted.template) as dsn:
        yield dsn


@pytest.fixture
def autoscaler(conn, connect, database, granted):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('mails')")
    return connect(granted.dsn(database))


def two_hours_ago(conn, statements):
    set_clock(conn, "clock_timestamp()", -7200)
    conn.execute(statements)
    set_clock(conn, "clock_timestamp()", 0)


@pytest.mark.parametrize("state", STATES)
def test_state(conn, autoscaler, state):
    statements, at_first, later = STATES[state]

    conn.execute(statements)
    assert scalar(autoscaler, QUERY) == at_first

    conn.execute("select unschedule('s'), drop_queue('mails', force => true)")
    conn.execute("select create_queue('mails')")
    two_hours_ago(conn, statements)
    assert scalar(autoscaler, QUERY) == later


def test_a_due_schedule_counts_until_its_job_is_done(conn, autoscaler):
    # The only tick of the day was about an hour ago.
    cron = "to_char(now() at time zone 'UTC' - interval '1 h', 'MI HH24') || ' * * *'"
    two_hours_ago(conn, f"select schedule('s', 'mails', cron => {cron}, timezone => 'UTC')")
    assert scalar(conn, "select count(*) from jobs") == 0
    assert scalar(autoscaler, QUERY) == 1

    lease = conn.execute("select job_id, token from claim('mails', 'w', 1, '1 h')").fetchone()
    assert scalar(autoscaler, QUERY) == 1

    conn.execute("select ack(%s, %s)", lease)
    assert scalar(autoscaler, QUERY) == 0


def test_a_paused_group_needs_a_claim_every_hour(conn, autoscaler):
    two_hours_ago(conn, GROUP + "select pause_group('mails', 'g');" + CLAIM)
    assert scalar(autoscaler, QUERY) == 1

    assert conn.execute(CLAIM).fetchall() == []
    assert scalar(autoscaler, QUERY) == 0

    conn.execute("select resume_group('mails', 'g')")
    assert scalar(autoscaler, QUERY) == 1


def test_the_end_of_a_pause_counts_for_an_empty_queue(conn, autoscaler):
    set_clock(conn, "timestamptz '2000-01-01Z'", 0)
    conn.execute("select pause_queue_until('mails', duration => '1 h')")
    assert scalar(autoscaler, QUERY.replace("now()", "timestamptz '2000-01-01 00:59:00Z'")) == 0
    assert scalar(autoscaler, QUERY.replace("now()", "timestamptz '2000-01-01 00:59:30Z'")) == 1

    set_clock(conn, "clock_timestamp()", 0)
    assert scalar(autoscaler, QUERY) == 0


def test_a_listed_dead_letter_queue_counts(conn, autoscaler):
    conn.execute(STATES["dead letter"][0].replace("letters", "reports"))

    assert scalar(autoscaler, QUERY) == 1


@pytest.mark.parametrize("pause", ["", PAUSE], ids=["active", "paused"])
@pytest.mark.alone
def test_a_larger_backlog_costs_no_more(conn, autoscaler, pause):
    def pages_after_adding(jobs):
        for delay in ("0", "1 h"):
            conn.execute(
                "select count(*) from enqueue_many('mails', array_fill('1'::jsonb, array[%(n)s]),"
                " delays => array_fill(%(delay)s::interval, array[%(n)s]))",
                {"n": jobs, "delay": delay},
            )
        return buffers(autoscaler, QUERY, warm_up=True)

    conn.execute(pause)
    small = pages_after_adding(500)

    assert pages_after_adding(10000) <= 1.5 * small
