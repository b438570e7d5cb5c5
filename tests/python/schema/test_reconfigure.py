"""The action reconfigure gives jobs their queue's current settings, and keeps their own."""

from datetime import UTC, datetime, timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json
from support.integrations.web import submit
from support.postgres.sql import scalar

HOUR = timedelta(hours=1)
READ = """select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class
    where relname in ('job', 'job_pkey', 'job_claim')"""
SETTINGS = "select max_attempts, retry_delay from pgq_sql.jobs where queue = 'q' order by job_id"


def reconfigure(client, queue="q", **options):
    changes = client.change_jobs("reconfigure", {"queue": queue}, **options)
    assert all(one.changed for one in changes)
    return [one.job_id for one in changes]


def test_live_and_dead_jobs_keep_only_their_own_settings(client, conn):
    client.enqueue("q")
    client.enqueue("q", max_attempts=5, keep_done=2 * HOUR)
    client.enqueue("q", max_attempts=2)
    client.enqueue("q", delay=HOUR)
    client.dead_letter_job(3)
    client.dead_letter_job(4)
    client.alter_queue("q", max_running=100)
    assert reconfigure(client) == []
    client.alter_queue("q", max_attempts=20, retry_delay=HOUR, keep_done=HOUR)
    client.enqueue("q")
    assert reconfigure(client, dry_run=True) == reconfigure(client) == [1, 2, 3, 4]
    assert reconfigure(client) == []
    client.redrive([3, 4])
    assert conn.execute(SETTINGS).fetchall() == [(n, HOUR) for n in (20, 5, 2, 20, 20)]
    kept = conn.execute("select keep_done from pgq_sql.job order by id").fetchall()
    assert kept == [(n * HOUR,) for n in (1, 2, 1, 1, 1)]


def test_a_job_in_its_last_attempt_is_retried_and_keeps_its_start(client):
    client.alter_queue("q", max_attempts=1)
    client.enqueue("q")
    (job,) = client.claim("q", "w")
    started = client.get_started_at(1)
    client.alter_queue("q", max_attempts=2, visibility_timeout=HOUR)
    assert reconfigure(client) == [1]
    assert client.get_started_at(1) == started
    assert client.retry(1, job.token, "down") == "retried"


def test_a_changed_expiry_counts_from_the_run_time_or_now(client, conn):
    client.enqueue("q", delay=HOUR)
    client.enqueue("q", expires_in=5 * HOUR)
    client.enqueue("q")
    client.suspend(3)

    def hours():
        rows = conn.execute("select expires_at from pgq_sql.jobs order by job_id")
        return [at and round((at - datetime.now(UTC)) / HOUR) for (at,) in rows]

    client.alter_queue("q", expires_in=2 * HOUR)
    reconfigure(client)
    assert hours() == [3, 5, 2]
    client.alter_queue("q", reset=["expires_in"])
    reconfigure(client)
    assert hours() == [None, 5, None]


@pytest.fixture
def letters(client):
    """Two dead letters. The job of the second has its own max_attempts."""
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters", expires_in=HOUR)
    for own in (None, 2):
        client.dead_letter_job(client.enqueue("q", max_attempts=own).job_id)
    client.alter_queue("q", max_attempts=20, retry_delay=HOUR, reset=["expires_in"])


@pytest.mark.usefixtures("letters")
@pytest.mark.parametrize("lists_own_settings", [True, False])
@pytest.mark.parametrize("replay_first", [True, False])
def test_dead_letters(client, conn, lists_own_settings, replay_first):
    if not lists_own_settings:  # as in release 0004
        conn.execute("update pgq_sql.job set payload = payload #- '{restore_data,own}'")
    queue = "q" if replay_first else "letters"
    if replay_first:
        client.redrive_queue("letters")
        assert [attempts for attempts, _ in conn.execute(SETTINGS)] == [25, 2]
    assert len(reconfigure(client, queue)) == 2
    assert reconfigure(client, queue) == []
    client.redrive_queue("letters")
    assert conn.execute(SETTINGS).fetchall() == [(20, HOUR), (2, HOUR)]
    assert conn.execute("select expires_at from pgq_sql.jobs").fetchall() == [(None,)] * 2
    client.alter_queue("q", max_attempts=30)
    reconfigure(client)
    assert conn.execute(SETTINGS).fetchall() == [(30, HOUR), (2, HOUR)]


@pytest.mark.alone
def test_a_range_of_one_id_reads_no_later_jobs(client, conn):
    client.enqueue_many("q", [1] * 2000)
    with conn.transaction():
        assert reconfigure(client, cursor="0:1", dry_run=True, conn=conn) == []
        assert scalar(conn, READ) < 50


def test_invalid_dead_letters_are_not_selected(client):
    letter = {"schema": "pgq_sql.dead-letter.v1", "payload": 1}
    for queue, saved in (("q", {"max_attempts": "many"}), ("q", 1), ("missing", {})):
        client.enqueue("q", letter | {"queue": queue, "restore_data": saved})
    assert reconfigure(client) == []


@pytest.mark.usefixtures("letters")
def test_alter_names_the_commands(client, database):
    client.enqueue("q")
    note = pgq(database, "alter", "q", "--retry-for", "6h").err
    for queue, count in (("q", 1), ("letters", 2)):
        assert f"pgq reconfigure --queue {queue}" in note
        assert pgq_json(database, "reconfigure", "--queue", queue) == {"reconfigured": count}
    assert "reconfigure" not in pgq(database, "alter", "q", "--retry-for", "6h").err
    assert pgq(database, "reconfigure", fails=True).code == 2


def test_the_dashboard_offers_it_for_jobs_with_older_settings(client, database):
    client.enqueue_many("q", [1, 2, 3])
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert "Reconfigure" not in web.get("/jobs/1").text
        client.alter_queue("q", max_attempts=20)
        assert "1 job reconfigured" in submit(web, web.get("/jobs/1"), "Reconfigure").text
        submit(web, web.get("/matching/reconfigure?queue=q"), "Reconfigure 2 jobs")
    assert [job.max_attempts for job in client.claim("q", "w", 3)] == [20] * 3
