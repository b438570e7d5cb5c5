"""Default retries outlast an outage, and the jobs of a failing schedule do not accumulate."""

from datetime import datetime, timedelta

import pytest

MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)
FOREVER = {"keep_dead": timedelta.max}
FREQUENT, RARE = (5, 14 * DAY), (25, None)
CLOCK = """create or replace function pgq_sql._now() returns timestamptz volatile
  return current_setting('test.now')::timestamptz"""
FAIL = "select count(pgq_sql.retry(job_id, token, 'outage')) from pgq_sql.claim('r', 'w', 100)"
SETTINGS = "select max_attempts, pgq_sql.get_keep_dead(job_id) from pgq_sql.jobs"
START = datetime.fromisoformat("2100-01-04 17:49:30Z")


@pytest.fixture
def move_to(conn):
    """Sets the clock of `conn`, which otherwise stands still."""

    def move(time):
        conn.execute("select set_config('test.now', %s, false)", [str(time)])

    move(START)
    conn.execute(CLOCK)
    return move


def value(conn, query):
    return conn.execute(query).fetchone()[0]


def test_a_failing_job_is_retried_for_a_day(client, conn, move_to):
    client.create_queue("r", conn=conn)
    client.enqueue("r", conn=conn)
    while due := value(conn, "select min(run_at) from pgq_sql.jobs"):
        move_to(due)
        assert value(conn, FAIL) == 1
    attempts, died = conn.execute("select attempt, dead_at from pgq_sql.dead_jobs").fetchone()
    assert attempts == 25
    assert DAY < client.retry_window("r", conn=conn).shortest <= died - START


@pytest.mark.parametrize(
    ("queue", "schedule", "expected"),
    [
        ({}, {"every": MINUTE}, FREQUENT),
        ({}, {"every": 59 * MINUTE}, FREQUENT),
        ({}, {"every": HOUR}, RARE),
        ({}, {"cron": "*/30 * * * *", "timezone": "Asia/Kolkata"}, FREQUENT),
        ({}, {"cron": "@hourly"}, RARE),
        ({}, {"cron": "@daily"}, RARE),
        ({}, {"cron": "*/5 9-17 * * *"}, FREQUENT),
        ({}, {"cron": "*/10 9-17 * * *"}, RARE),  # the last tick of the day
        ({}, {"every": MINUTE, "misfire": "skip"}, FREQUENT),
        ({}, {"every": MINUTE, "misfire": "all"}, RARE),
        ({}, {"every": MINUTE, "max_attempts": 9}, (9, 14 * DAY)),
        ({}, {"every": MINUTE, "retry_for": DAY}, (42, 14 * DAY)),
        ({}, {"every": MINUTE, "retry_delay": MINUTE}, FREQUENT),
        ({}, {"every": MINUTE, "keep_dead": 90 * DAY}, (5, 90 * DAY)),
        ({}, {"every": MINUTE, "max_run_time": HOUR}, FREQUENT),
        ({"max_attempts": 2}, {"every": MINUTE}, (2, 14 * DAY)),
        ({"retry_for": DAY}, {"every": MINUTE}, FREQUENT),
        ({"keep_dead": 90 * DAY}, {"every": MINUTE}, (5, None)),
    ],
)
@pytest.mark.parametrize("by_hand", [False, True])
def test_the_settings_of_a_scheduled_job(client, conn, move_to, queue, schedule, expected, by_hand):
    client.create_queue("r", **FOREVER | queue, conn=conn)
    client.schedule("s", "r", **schedule, conn=conn)
    if by_hand:
        client.run_schedule("s", conn=conn)
    else:
        move_to(value(conn, "select next_run_at from pgq_sql.schedules"))
        conn.execute("select pgq_sql.sweep()")
    assert conn.execute(SETTINGS).fetchall() == [expected]


@pytest.mark.parametrize("overlap", ["allow", "skip"])
def test_a_failing_minutely_schedule_keeps_ticking(client, conn, move_to, overlap):
    client.create_queue("r", **FOREVER, conn=conn)
    client.schedule("s", "r", every=MINUTE, overlap=overlap, conn=conn)
    for step in range(1, 61):
        move_to(START + step * MINUTE / 6)
        conn.execute(FAIL)
        assert value(conn, "select count(*) from pgq_sql.jobs") <= 1
    assert value(conn, "select count(*) from pgq_sql.all_jobs") == 10

    client.unschedule("s", conn=conn)
    for days, dead in (13, 9), (15, 0):
        move_to(START + days * DAY)
        conn.execute("select pgq_sql.sweep()")
        assert value(conn, "select count(*) from pgq_sql.dead_jobs") == dead


@pytest.mark.parametrize("cron", ["@hourly", "@daily"])
def test_the_job_of_a_rare_schedule_outlasts_six_hours(client, conn, move_to, cron):
    client.create_queue("r", conn=conn)
    client.schedule("s", "r", cron=cron, conn=conn)
    tick = value(conn, "select next_run_at from pgq_sql.schedules")
    for step in range(37):
        move_to(tick + step * 10 * MINUTE)
        conn.execute(FAIL)
    assert value(conn, "select min(enqueued_at) from pgq_sql.jobs") == tick
    assert value(conn, "select count(*) from pgq_sql.dead_jobs") == 0
