"""The client and the CLI show the warnings of the queue's functions."""

from datetime import timedelta

import pytest

from pgq_sql._db import _server_warnings
from support.client.drivers import DRIVERS, KINDS
from support.commands.cli import pgq

CONFLICT = {"retry_for": timedelta(hours=1), "expires_in": timedelta(minutes=1)}
WARNING = (
    "expires_in (00:01:00) shortens retry_for (01:00:00). Raise expires_in, or lower retry_for."
)


@pytest.fixture
def logged(caplog, monkeypatch):
    """Returns the client's warnings. The period in which they are not repeated never ends."""
    monkeypatch.setattr(_server_warnings, "REPEAT_AFTER", float("inf"))
    _server_warnings._log_once.cache_clear()
    return lambda: [one.message for one in caplog.records if one.name == "pgq_sql.client"]


def test_a_repeated_warning_is_logged_once(client, logged):
    client.enqueue("q", **CONFLICT)
    client.enqueue("q", **CONFLICT)
    assert logged() == [WARNING]


@pytest.mark.parametrize("driver", DRIVERS)
def test_connection_of_the_caller(client, database, logged, driver):
    with KINDS[driver](database) as app:
        app.call("enqueue", "q", **CONFLICT)
        app.commit()
    other_driver = any(name in driver for name in ("psycopg2", "asyncpg", "pg8000"))
    assert logged() == ([] if other_driver else [WARNING])


def test_cli(client, database):
    result = pgq(database, "alter", "q", "--retry-for", "1h", "--expires-in", "1m")
    assert result.err == f"pgq: warning: {WARNING}\n"


def test_a_parent_that_ran_after_its_children_gets_no_warning(client, logged):
    client.create_queue("parts")
    client.enqueue_tree({"queue": "q", "children": [{"queue": "parts"}]})
    client.pop("parts")
    (parent,) = client.claim("q", "w")
    client.enqueue("parts", depends_on=[parent.job_id])
    assert client.ack(parent.job_id, parent.token) == "acked"
    assert logged() == []


def test_import_of_an_old_export_without_subscriptions(client, logged):
    lines = list(client.export_jobs())
    client.import_jobs(lines)
    assert logged() == []
    client.import_jobs([*lines[:-1], lines[-1].replace("{}", '{"subscriptions": 1}')])
    (warning,) = logged()
    assert "omitted subscriptions: 1." in warning


def test_import_names_the_schedules_that_it_pauses(client, logged):
    client.schedule("s", "q", cron="@yearly")
    lines = list(client.export_jobs())
    client.unschedule("s")
    client.import_jobs(lines)
    (warning,) = logged()
    assert 'the imported schedules are paused until they are resumed or declared: "s"' in warning


def test_a_stored_schedule_that_is_declared_in_months(client, conn):
    conn.add_notice_handler(_server_warnings.log_warning)
    client.schedule("s", "q", every=timedelta(days=30))
    with _server_warnings.collected_warnings() as warnings:
        conn.execute("select pgq_sql.schedule('s', 'q', every => '1 month')")
    (warning,) = warnings
    assert "does not follow the calendar" in warning


@pytest.fixture
def failures(client):
    """`q` has a dead job, and `hooks` has a dead letter in `letters`. `idle` has neither."""
    client.create_queue("letters")
    for queue in ("hooks", "idle"):
        client.create_queue(queue, dead_letter_queue="letters")
    for queue in ("q", "hooks"):
        client.dead_letter_job(client.enqueue(queue).job_id)


def test_a_call_that_confuses_dead_jobs_and_dead_letters(client, failures):
    for call, arguments, advice in [
        (client.redrive_queue, {"dead_letter_queue": "q"}, "redrive(queue => 'q')"),
        (client.redrive_queue, {"dead_letter_queue": "hooks"}, "redrive_queue('letters')"),
        (client.redrive, {"queue": "hooks"}, "redrive_queue('letters')"),
        (client.redrive, {"queue": "letters"}, "holds dead letters"),
        (client.discard_dead, {"queue": "hooks"}, "in its dead-letter queue"),
        (client.discard_dead, {"queue": "letters"}, "holds dead letters"),
    ]:
        with _server_warnings.collected_warnings() as warnings:
            assert not call(**arguments)
            assert not call(**arguments, n=0)
        (warning,) = warnings
        assert advice in warning


def test_the_right_redrive_does_not_warn(client, failures, logged):
    assert client.redrive(queue="idle") == client.redrive_queue("idle") == []
    for count in (1, 0):
        assert len(client.redrive(queue="q")) == len(client.redrive_queue("letters")) == count
    assert logged() == []


def test_the_cli_names_the_right_command_once(database, failures):
    for command, advice in {
        "redrive --letters q": "pgq redrive --queue q",
        "redrive --letters q --dry-run": "pgq redrive --queue q",
        "redrive --letters hooks --dry-run": "--letters letters",
        "redrive --queue hooks": "--letters letters",
        "discard --queue hooks --yes": "pgq jobs letters",
    }.items():
        printed = pgq(database, *command.split()).err
        assert advice in printed
        assert "warning" not in printed
