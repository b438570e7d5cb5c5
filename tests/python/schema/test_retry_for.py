"""retry_for chooses the retry settings of queues and jobs, in every interface."""

import pickle
from datetime import timedelta
from itertools import product
from random import Random

import pytest

from pgq_sql import Client, InvalidArgument, Schedule
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain
from support.commands.cli import pgq, pgq_json

SECOND, MINUTE = timedelta(seconds=1), timedelta(minutes=1)
HOUR, DAY = timedelta(hours=1), timedelta(days=1)
SETTINGS = "max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter"
CLOCK = """
    create or replace function pgq_sql._now() returns timestamptz language sql
    return coalesce(nullif(current_setting('test.now', true), ''), '2100-01-01Z')::timestamptz"""


def settings(conn, view="jobs", where="true"):
    return conn.execute(f"select {SETTINGS} from pgq_sql.{view} where {where}").fetchall()


@pytest.fixture
def a_day(client, conn):
    """The settings for one day. The queue "q" has others."""
    client.create_queue("day", retry_for=DAY)
    client.alter_queue("q", retry_backoff="fixed", retry_max_delay=SECOND, retry_jitter=(0, 1))
    (chosen,) = settings(conn, "queues", "queue = 'day'")
    return chosen


def test_a_job_gets_the_same_settings_if_it_names_the_default_backoff(client, conn):
    """A formula serves retry_for alone, and a search serves it beside another setting."""
    random = Random(1)
    boundaries = [8 * 2**n + step for n in range(3, 14) for step in (-1, 0, 1)]
    exact_sums = [(4095 + 3600 * n) * 4 // 5 + step for n in (9, 29, 1000) for step in (-1, 0, 1)]
    spans = [1, 79, 80, 80.5, 28_799, 28_800, 315_576_000, *boundaries, *exact_sums]
    spans += [round(10 ** random.uniform(1.9, 8)) for _ in range(200)]
    conn.execute(
        "select pgq_sql.enqueue('q', to_jsonb(span), retry_backoff => backoff,"
        "  options => jsonb_build_object('retry_for', span))"
        " from unnest(%s::text[]) span, unnest(array[null, 'exponential']) backoff",
        [[f"{span} seconds" for span in spans]],
    )

    variants = f"select payload, count(distinct ({SETTINGS})) from pgq_sql.jobs group by 1"
    assert dict(conn.execute(variants).fetchall()) == {f"{span} seconds": 1 for span in spans}


def test_the_window_is_at_least_what_was_asked_and_not_much_more(client, conn):
    spans = [SECOND, 7 * SECOND, MINUTE, 40 * MINUTE, HOUR, DAY, 30 * DAY, 3650 * DAY]
    others = [
        {},
        {"max_attempts": 8},
        {"max_attempts": 500},
        {"retry_delay": SECOND / 10},
        {"retry_max_delay": 5 * MINUTE},
        {"retry_max_delay": 9999 * DAY},
        {"retry_factor": 1},
        {"retry_factor": 10},
        {"retry_backoff": "fixed"},
        {"retry_backoff": "linear"},
        {"retry_jitter": (1, 1)},
        {"retry_jitter": (0.5, 1.5)},
    ]
    for number, (span, given) in enumerate(product(spans, others)):
        client.create_queue(f"q{number}", retry_for=span, **given)
        (row,) = settings(conn, "queues", f"queue = 'q{number}'")
        chosen = dict(zip(SETTINGS.split(", "), row, strict=True))
        jitter = chosen["retry_jitter"] = (float(row[-1].lower), float(row[-1].upper))
        # retry_window only estimates the sum of over 1000 growing delays.
        error = 0.01 if chosen["max_attempts"] > 1000 else 1e-9
        ratio = client.retry_window(f"q{number}").shortest / span
        assert 1 - error <= ratio <= (1.6 if given else 1.11), (span, given)
        assert chosen["retry_delay"] * jitter[1] < MINUTE, (span, given)
        assert chosen.items() >= given.items()


def test_a_failing_job_lives_for_the_window(client, conn):
    conn.execute(CLOCK)
    client.enqueue("q", retry_for=DAY)
    due = "select set_config('test.now', run_at::text, false) from pgq_sql.jobs"
    while conn.execute(due).fetchone():
        assert conn.execute("select pgq_sql.retry(job_id, token) from pgq_sql.claim('q', 'w')")
    (age,) = conn.execute("select dead_at - enqueued_at from pgq_sql.dead_jobs").fetchone()
    assert DAY <= age <= 1.65 * DAY


def test_few_attempts_get_long_delays(client):
    for attempts in (2, 3):
        client.create_queue(f"q{attempts}", retry_for=DAY, max_attempts=attempts)
        assert DAY <= client.retry_window(f"q{attempts}").shortest <= 1.1 * DAY


def test_every_way_to_enqueue_chooses_the_same_settings(client, conn, a_day):
    client.subscribe(pattern="t", queue="q")
    client.enqueue("q", retry_for=DAY, dedup_key="k")
    client.enqueue("q", retry_for=HOUR, dedup_key="r")
    client.enqueue("q", retry_for=DAY, dedup_key="r", dedup_mode="replace")
    client.enqueue_many("q", [1], retry_for=DAY)
    client.enqueue_many("q", [1], retry_for=DAY, dedup_keys=["b"])
    client.enqueue_many("q", [1], retry_for=HOUR, items=[{"retry_for": DAY}])
    client.enqueue_tree({"queue": "q", "retry_for": DAY})
    client.publish("t", retry_for=DAY)
    assert client.schedule("s", "q", every=DAY, retry_for=DAY)
    assert not client.schedule("s", "q", every=DAY, retry_for=DAY)
    client.run_schedule("s")
    client.declare_schedules("app", [{"name": "d", "queue": "q", "every": DAY, "retry_for": DAY}])
    client.run_schedule("d")
    client.create_queue("outbox")
    client.enqueue_outbox("outbox", "q", retry_for=DAY)
    (message,) = client.pop("outbox")
    client.deliver_outbox("q", [message.payload])

    assert settings(conn) == [a_day] * 10


def test_an_export_keeps_the_settings(client, a_day, server, template):
    client.enqueue("q", retry_for=DAY)
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as target:
        target.import_jobs(client.export_jobs())
        assert target.retry_window("day") == client.retry_window("day")
        assert [job.max_attempts for job in target.list_jobs()] == [a_day[0]]


def test_the_later_of_retry_for_and_max_attempts_applies_to_a_task(client, conn, a_day):
    tasks = Tasks(client)

    @tasks.task(queue="q", retry_for=DAY)
    def patient() -> None:
        raise ConnectionError

    @tasks.task(queue="q", max_attempts=1)
    def hasty() -> None: ...

    patient.enqueue()
    patient.enqueue_many([patient.prepare(), patient.using(max_attempts=1).prepare()])
    patient.using(max_attempts=1).enqueue()
    hasty.using(retry_for=DAY).enqueue()
    assert [job.max_attempts for job in client.list_jobs()] == [a_day[0], a_day[0], 1, 1, a_day[0]]

    drain(client, tasks)
    states = [job.state for job in client.list_jobs()]
    assert sorted(states) == ["dead", "dead", "done", "scheduled", "scheduled"]


def test_a_pickled_schedule_keeps_the_option():
    schedule = Schedule("s", "q", every=DAY, retry_for=HOUR)
    assert pickle.loads(pickle.dumps(schedule)) == schedule


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"retry_for": 0 * SECOND}, "out of range"),
        ({"retry_for": -DAY}, "retry_for"),
        ({"retry_for": 4000 * DAY}, "out of range"),
        ({"retry_for": None, "options": {"retry_for": 60}}, "must be a string"),
        ({"max_attempts": 0}, "at least 1"),
        ({"max_attempts": 1}, "contradicts"),
        ({"retry_delay": 0 * SECOND}, "contradicts"),
        ({"retry_max_delay": 0 * SECOND}, "contradicts"),
        ({"retry_delay": 2 * DAY}, "contradicts"),
        ({"retry_delay": HOUR, "retry_max_delay": MINUTE}, "contradicts"),
        ({"max_attempts": 5, "retry_max_delay": HOUR}, "contradicts"),
        ({"max_attempts": 500, "retry_delay": HOUR}, "contradicts"),
        ({"retry_jitter": (0, 1)}, "starts too low"),
    ],
    ids=str,
)
def test_invalid_settings_are_rejected(client, given, message):
    for call in (
        lambda **given: client.create_queue("new", **given),
        lambda **given: client.alter_queue("q", **given),
        lambda **given: client.enqueue("q", **given),
        lambda **given: client.enqueue_many("q", [1], **given),
        lambda **given: client.enqueue_tree({"queue": "q", **given}),
        lambda **given: client.schedule("s", "q", every=DAY, **given),
        lambda options=None, **given: client.enqueue_outbox("q", "q", options=options, **given),
    ):
        with pytest.raises(InvalidArgument, match=message):
            call(**{"retry_for": DAY, **given})


def test_a_shorter_expiry_causes_a_warning(client, conn):
    client.alter_queue("q", expires_in=HOUR)
    warnings = []
    conn.add_notice_handler(lambda notice: warnings.append(notice.message_primary))

    query = """select pgq_sql.enqueue('q', expires_in => %s, options => '{"retry_for": "1 day"}')"""
    conn.execute(query, [2 * DAY])
    conn.execute(query, [None])

    assert warnings == ["expires_in (01:00:00) shortens retry_for (24:00:00)"]


def test_commands(database):
    assert "dead after 1d to 1.5d of" in pgq(database, "create", "q", "--retry-for", "1d").out
    assert not pgq_json(database, "alter", "q", "--retry-for", "1d")["changed"]
    assert "dead after 1.1d to 1.6d of" in pgq(database, "alter", "q", "--reset", "retry-for").out
    pgq(database, "enqueue", "q", "{}", "--retry-for", "1d")
    pgq(database, "schedules", "add", "s", "q", "--every", "1d", "--retry-for", "1d")
    with Client(database) as client:
        client.run_schedule("s")
        assert [job.max_attempts for job in client.list_jobs()] == [42, 42]
