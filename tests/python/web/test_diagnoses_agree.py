"""The log, explain_job, doctor and the dashboard agree on each way in which a job waits or dies."""

import html
import logging
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import AbandonLease, Consumer, DeadLetter, Snooze, Worker
from pgq_sql.web import create_app
from support.pages import set_clock
from support.worker.workers import WAIT_TIMEOUT

HOUR = timedelta(hours=1)


@dataclass
class Way:
    """How the latest job reaches its state, and what an operator sees 6 minutes later."""

    setup: str
    """Calls of SQL functions, separated by semicolons."""
    state: str
    reasons: str
    """Those of explain_job, or the reason of a dead job."""
    findings: str = ""
    advice: str = ""
    """A part of the hint of each finding."""
    handler: Callable | Consumer | None = None
    """A worker drains the queue with it after the setup."""
    logged: list[str] = field(default_factory=list)
    """The levels of that worker's records about the job."""
    failures: int = 0
    """The figure of the Failures chart."""
    later: str = "report_worker('w', '{q}'); sweep()"
    """The calls after the 6 minutes."""
    job: int | None = None
    """The job to examine, if it is an earlier one."""


def raises(error):
    def handler(_job):
        raise error

    return handler


def hangs(job):
    job.lost.wait(WAIT_TIMEOUT)


JOB = "enqueue('q')"
LAST_ATTEMPT = "enqueue('q', max_attempts => 1)"
GROUPED = "enqueue('q', group_key => 'g')"
DELAYED = "enqueue('q', delay => '1 h')"
EXPIRING = "enqueue('q', delay => '1 s', expires_in => '4 min')"
CLAIM = "claim('q', 'w', 10)"
CRASH = "claim('q', 'w', visibility_timeout => '4 min')"
REPORT = "report_worker('w', '{q}')"
RUN_LIMIT = """alter_queue('q', options => '{"max_run_time": "1 s"}')"""
NO_BACKLOG = """alter_queue('q', options => '{"max_backlog": 0}')"""
CRASH_LIMIT = """alter_queue('q', options => '{"max_crashes": 5}')"""
SHORT_CRASH = "claim('q', 'w', visibility_timeout => '10 ms'); pg_sleep(0.02); sweep(); "
NAMED_LIMIT = """set_limit('l', 1, '1 h'); alter_queue('q', options => '{"limits": ["l"]}')"""
FAIL = "retry(job_id, token, 'no', '0') from claim('q', 'w')"
EXHAUSTED = "max attempts exceeded"

WAYS = {
    # Workers
    "busy workers": Way(JOB, "ready", "ready", "backlog", "add workers"),
    "behind other jobs": Way(f"{JOB}; {JOB}", "ready", "backlog", "backlog"),
    "no worker": Way(
        JOB, "ready", "no live worker, ready", "backlog, no live worker", later="sweep()"
    ),
    "no worker, with a rate limit": Way(
        f"alter_queue('q', rate_limit => 9); {JOB}",
        "ready",
        "no live worker, ready",
        "backlog, no live worker",
        later="sweep()",
    ),
    "worker of another queue": Way(
        JOB,
        "ready",
        "no live worker, ready",
        "backlog, no live worker",
        later="report_worker('w', '{other}')",
    ),
    "stopped worker": Way(
        JOB,
        "ready",
        "no live worker, ready",
        "backlog, no live worker",
        later="report_worker('w', '{q}', stopped => true)",
    ),
    "silent worker": Way(
        f"{JOB}; {REPORT}",
        "ready",
        "no live worker, ready",
        "backlog, no live worker, silent worker",
        later="sweep()",
    ),
    "stalled worker": Way(
        JOB,
        "ready",
        "ready",
        "backlog, stalled worker",
        later="report_worker('w', '{q}', problem => 'a handler hangs')",
    ),
    "unknown task": Way(
        """enqueue('q', headers => '{"task": "t"}'); """
        f"retry(job_id, token, 'unknown task t') from {CLAIM}",
        "retrying",
        "backoff, unknown task",
        "unknown task",
    ),
    # The job itself
    "delay": Way(DELAYED, "scheduled", "scheduled"),
    "suspension": Way(f"{JOB}; suspend(1)", "suspended", "suspended"),
    "snooze": Way(JOB, "scheduled", "scheduled", handler=raises(Snooze(HOUR))),
    "signal": Way(f"{JOB}; {CLAIM}; wait_for(1, 1, 'paid')", "awaiting_signal", "wait"),
    "sleep": Way(JOB, "sleeping", "wait", handler=lambda job: job.sleep("nap", HOUR)),
    "first failure": Way(
        JOB, "retrying", "backoff", handler=raises(OSError()), logged=["WARNING"], failures=1
    ),
    "third failure": Way(
        f"{JOB}; {FAIL}; {FAIL}",
        "retrying",
        "backoff",
        "jobs keep failing",
        handler=raises(OSError()),
        logged=["WARNING"],
        failures=1,
    ),
    "max_run_time with attempts left": Way(
        f"{RUN_LIMIT}; {JOB}", "retrying", "backoff", handler=hangs, logged=["WARNING"], failures=1
    ),
    "expired lease": Way(f"{JOB}; {CRASH}", "ready", "ready", failures=1),
    "expired lease without a sweep": Way(
        f"{JOB}; {CRASH}", "ready", "lease expired", "nobody sweeps", later=REPORT
    ),
    "expiry without a sweep": Way(EXPIRING, "ready", "expired", "backlog", later=REPORT),
    # The queue
    "paused queue": Way(f"{JOB}; pause_queue('q')", "ready", "paused", "paused with jobs waiting"),
    "paused above max_backlog": Way(
        f"{NO_BACKLOG}; {JOB}; pause_queue('q')",
        "ready",
        "paused",
        "backlog above threshold, paused with jobs waiting",
        "resume_queue",
    ),
    "max_running": Way(
        f"alter_queue('q', max_running => 1); {JOB}; {JOB}; {CLAIM}",
        "ready",
        "max running",
        "backlog",
        "Raise the limit",
    ),
    "rate limit": Way(
        f"alter_queue('q', rate_limit => 1, rate_interval => '1 h'); {JOB}; {JOB}; {CLAIM}",
        "ready",
        "rate limit",
        "backlog",
        "Raise the limit",
    ),
    "named limit": Way(
        f"{NAMED_LIMIT}; {JOB}; {JOB}; {CLAIM}", "ready", "named limit", "backlog", "set_limit"
    ),
    "paused limit": Way(
        f"{NAMED_LIMIT}; {JOB}; pause_limit('l')", "ready", "limit paused", "backlog", "pause_limit"
    ),
    # The group
    "full group": Way(
        f"{GROUPED} from generate_series(1, 150); {CLAIM}; {CLAIM}",
        "waiting",
        "group",
        "backlog behind group",
    ),
    "paused group": Way(
        f"{GROUPED}; pause_group('q', 'g'); {CLAIM}", "scheduled", "group paused", "paused group"
    ),
    "group rate limit": Way(
        f"set_group_limits('q', 'g', 9, 1, '1 h'); "
        f"{GROUPED}; {GROUPED}; {GROUPED}; {CLAIM}; {CLAIM}",
        "scheduled",
        "group rate limit",
        "group backlog",
        job=2,
    ),
    "blocked group": Way(
        f"alter_queue('q', dead_group => 'block'); {GROUPED}; {GROUPED}",
        "waiting",
        "blocked group",
        "blocked group",
        handler=raises(DeadLetter("no")),
        failures=1,
    ),
    # Other jobs
    "children": Way(f"{JOB}; enqueue('q', parent_id => 1); {CLAIM}", "waiting", "children", job=1),
    "dependency": Way(
        f"{DELAYED}; enqueue('q', depends_on => '{{1}}'); {CLAIM}", "waiting", "dependency"
    ),
    "held by a dead dependency": Way(
        f"{JOB}; enqueue('q', depends_on => '{{1}}', on_dead => 'hold')",
        "suspended",
        "failed dependency",
        handler=raises(DeadLetter("no")),
        failures=1,
    ),
    "cancelled by a dead dependency": Way(
        f"{JOB}; enqueue('q', depends_on => '{{1}}', on_dead => 'cancel')",
        "cancelled",
        "failed dependency",
        handler=raises(DeadLetter("no")),
        failures=1,
    ),
    # Deaths, as in docs/reference/monitoring.md
    "DeadLetter": Way(
        JOB, "dead", "failed", handler=raises(DeadLetter("no")), logged=["ERROR"], failures=1
    ),
    "dead_letter_on": Way(
        JOB,
        "dead",
        "failed",
        handler=Consumer(raises(OSError()), dead_letter_on=(OSError,)),
        logged=["ERROR"],
        failures=1,
    ),
    "last failure": Way(
        LAST_ATTEMPT, "dead", EXHAUSTED, handler=raises(OSError()), logged=["ERROR"], failures=1
    ),
    "timeout": Way(
        LAST_ATTEMPT,
        "dead",
        EXHAUSTED,
        handler=Consumer(hangs, timeout=timedelta(milliseconds=50)),
        logged=["ERROR"],
        failures=1,
    ),
    "max_run_time": Way(
        f"{RUN_LIMIT}; {LAST_ATTEMPT}",
        "dead",
        EXHAUSTED,
        handler=hangs,
        logged=["WARNING", "ERROR"],
        failures=1,
    ),
    "AbandonLease": Way(
        "enqueue('q', max_attempts => 1, visibility_timeout => '1 min')",
        "dead",
        EXHAUSTED,
        handler=raises(AbandonLease()),
        logged=["WARNING", "ERROR"],
        failures=1,
    ),
    "killed worker": Way(f"{LAST_ATTEMPT}; {CRASH}", "dead", EXHAUSTED, failures=1),
    "max_crashes": Way(
        f"{CRASH_LIMIT}; enqueue('q', max_attempts => 42); {SHORT_CRASH * 4}{CRASH}",
        "dead",
        "max crashes reached",
        "job keeps crashing",
        "visibility_timeout",
        failures=5,
    ),
    "expiry": Way(EXPIRING, "dead", "expired", failures=1),
    "dead parent": Way(
        f"{JOB}; enqueue('q', parent_id => 1); dead_letter_job(1)", "dead", "parent died"
    ),
    "dead_letter_job": Way(f"{JOB}; dead_letter_job(1)", "dead", "failed"),
}
WAYS_IN_CI = {
    "busy workers",
    "no worker, with a rate limit",
    "silent worker",
    "delay",
    "signal",
    "third failure",
    "expired lease without a sweep",
    "paused above max_backlog",
    "named limit",
    "paused group",
    "children",
    "cancelled by a dead dependency",
    "last failure",
    "AbandonLease",
    "expiry",
}


def call(conn, calls):
    for one in calls.split("; "):
        conn.execute(f"select {one}")


def stage(way, conn, client):
    """Bring the job into its state, and return its id."""
    conn.execute("set search_path = pgq_sql")
    client.alter_queue(
        "q",
        max_attempts=5,
        retry_delay=HOUR,
        retry_max_delay=HOUR,
        retry_jitter=(1, 1),
        visibility_timeout=HOUR,
        keep_done=HOUR,
    )
    call(conn, way.setup)
    (last,) = conn.execute(
        "select max(job_id) from (select job_id from jobs union select job_id from dead_jobs) j"
    ).fetchone()
    if way.handler:
        Worker(client, {"q": way.handler}).run(until_idle=True)
    # Workers of other queues sweep in the meantime.
    for seconds in (30, 90):
        set_clock(conn, "clock_timestamp()", seconds)
        call(conn, "sweep()")
    set_clock(conn, "clock_timestamp()", 360)
    call(conn, way.later)
    return way.job or last


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.mark.parametrize(
    "way",
    [
        pytest.param(way, id=name, marks=() if name in WAYS_IN_CI else pytest.mark.lab)
        for name, way in WAYS.items()
    ],
)
def test_every_source_gives_the_same_account(way, conn, client, database, caplog):
    caplog.set_level(logging.WARNING)
    job_id = stage(way, conn, client)

    records = [one for one in caplog.records if getattr(one, "job_id", None) == job_id]
    assert [one.levelname for one in records] == way.logged

    explained = client.explain_job(job_id)
    deaths = dict(conn.execute("select job_id, reason from dead_jobs").fetchall())
    assert deaths.get(job_id, ", ".join(one.reason for one in explained)) == way.reasons
    assert conn.execute("select deaths from queue_metrics()").fetchone() == (len(deaths),)

    # Other tests on the same server can cause findings about vacuum.
    findings = [one for one in client.doctor() if one.subject.startswith(("queue ", "worker "))]
    causes = [one for one in findings if one.finding != "jobs are dying"]
    assert len(findings) - len(causes) == bool(deaths)
    assert ", ".join(sorted(one.finding for one in causes)) == way.findings
    assert all(way.advice in one.hint for one in causes)

    with TestClient(create_app(database, auth=lambda _: True)) as web:
        overview, page, listing, dead = (
            html.unescape(web.get(path).text)
            for path in ("/", f"/jobs/{job_id}", f"/jobs?queue=q&state={way.state}", "/dead")
        )
    unlinked = re.sub("</?a[^>]*>", "", overview)
    assert all(f"{one.subject}: {one.finding}</b>" in unlinked for one in findings)
    assert re.search(r"Failures</h2>\s*<p><strong>(\d+)", overview)[1] == str(way.failures)
    assert f"badge {way.state}" in re.search(r"<h1>.*</h1>", page)[0]
    assert all(one.detail in page for one in explained)
    assert f'id="job-{job_id}"' in listing
    assert all(f">{reason}<" in dead for reason in deaths.values())


def test_a_start_within_the_rate_interval_shows_a_consumer_that_does_not_report(conn, client):
    conn.execute("set search_path = pgq_sql")
    client.alter_queue("q", rate_limit=1, rate_interval=HOUR)
    client.enqueue_many("q", [1, 2])

    def is_missing(minutes, calls="sweep()"):
        set_clock(conn, "clock_timestamp()", 60 * minutes)
        call(conn, calls)
        return "no live worker" in [one.finding for one in client.doctor()]

    assert not is_missing(100, "pop('q')")
    assert [is_missing(minutes) for minutes in (101, 102, 159, 163)] == [False, False, False, True]
