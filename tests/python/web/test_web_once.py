"""A form is applied once, and only to the confirmed jobs, while other jobs change."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._forms import _once
from support.integrations.web import submit
from support.postgres.servers import wait_until

WAITING = """select count(*) from pg_locks
  where not granted
    and database = (select oid from pg_database where datname = current_database())"""


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


@pytest.fixture
def web(database):
    with opened(database) as web:
        yield web


def ids_in(client, state):
    return [job.job_id for job in client.find_jobs({"state": state})]


@pytest.mark.parametrize(
    ("path", "button", "message"),
    [
        ("/schedules/run?name=s", "Run now", "1 job enqueued (#3)."),
        ("/jobs/2/copy", "Enqueue a copy", "1 job enqueued (#3)."),
        ("/matching/discard?state=dead", "Discard 1 job", "1 job discarded."),
        ("/jobs/selected/redrive?selected=1", "Redrive 1 job", "1 job redriven."),
        ("/jobs/2", "Suspend", "1 job suspended."),
    ],
)
def test_another_process_reports_the_first_outcome(web, client, database, path, button, message):
    client.enqueue_many("q", [1, 2])
    client.dead_letter_job(1)
    client.schedule("s", "q", cron="0 0 29 2 *")
    question = web.get(path)
    assert message in submit(web, question, button).text
    before = client.find_jobs({})
    with opened(database) as other:
        other.cookies = web.cookies
        assert message in submit(other, question, button).text
    assert client.find_jobs({}) == before


def test_a_new_confirmation_is_a_new_action(web, client):
    client.enqueue("q")
    for _ in range(2):
        submit(web, web.get("/jobs/1/copy"), "Enqueue a copy")
    assert ids_in(client, "ready") == [1, 2, 3]


def test_a_repetition_waits_for_the_first_request(database, client, conn, monkeypatch):
    client.schedule("s", "q", cron="0 0 29 2 *")
    with opened(database, statement_timeout=60) as web, ThreadPoolExecutor() as threads:
        question = web.get("/schedules/run?name=s")
        with conn.transaction():
            conn.execute("lock pgq_sql.job in share mode")
            sent = [threads.submit(submit, web, question, "Run now") for _ in range(2)]
            wait_until(lambda: conn.execute(WAITING).fetchone()[0], 20, message="the first request")
            with monkeypatch.context() as patch:
                patch.setattr(_once, "_WAIT_SECONDS", 0.2)
                impatient = submit(web, question, "Run now")
        assert (impatient.status_code, "was already sent" in impatient.text) == (409, True)
        assert "1 job enqueued (#1)." in submit(web, question, "Run now").text
        assert any("1 job enqueued (#1)." in one.result().text for one in sent)
    assert ids_in(client, "ready") == [1]


def test_an_action_that_has_failed_can_be_sent_again(web, client):
    client.schedule("s", "q", cron="0 0 29 2 *")
    question = web.get("/schedules/run?name=s")
    client.unschedule("s")
    assert "enqueued" not in submit(web, question, "Run now").text
    client.schedule("s", "q", cron="0 0 29 2 *")
    assert "1 job enqueued (#1)." in submit(web, question, "Run now").text


def test_the_control_capability_is_sufficient(client, role):
    dsn = role()
    client.enqueue("q")
    for capability in ("observer", "control"):
        client.grant_access(conninfo_to_dict(dsn)["user"], capability)
    with opened(dsn) as web:
        page = web.get("/jobs/1")
        for _ in range(2):
            assert "1 job suspended." in submit(web, page, "Suspend").text


@pytest.mark.parametrize("count", [3, 2500])
def test_jobs_that_have_begun_to_match_are_reported(database, client, conn, count):
    client.enqueue_many("q", range(count + 1))
    client.suspend(2)
    with opened(database, statement_timeout=60) as web:
        question = web.get("/matching/cancel?state=ready")
        client.resume(2)
        result = submit(web, question, f"Cancel {count:,} jobs").text
    assert f"{count:,} jobs cancelled. 1 job unchanged: not part of the confirmation (#2)" in result
    assert ids_in(client, "ready") == [2]


def test_a_large_tree_is_cancelled_although_another_job_has_begun_to_match(database, client):
    client.enqueue("q", "other")
    client.enqueue_tree({"queue": "q", "children": [{}] * 1100})
    (other,) = client.claim("q", "w")
    client.dead_letter(other.job_id, other.token, "down")
    with opened(database, statement_timeout=60) as web:
        question = web.get("/matching/cancel?queue=q")
        client.redrive([1])
        assert "1,101 jobs cancelled." in submit(web, question, "Cancel 1,101 jobs").text
    assert (ids_in(client, "ready"), ids_in(client, "dead")) == ([1], [])


def test_a_confirmed_retry_is_cancelled_during_its_next_attempt(web, client):
    client.alter_queue("q", retry_delay=timedelta(hours=1))
    client.enqueue_many("q", [1, 2])
    for job in client.claim("q", "w", n=2):
        client.retry(job.job_id, job.token, error="down")
    question = web.get("/matching/cancel?queue=q&state=retrying&error_pattern=down")
    client.promote(1)
    assert len(client.claim("q", "w")) == 1
    assert "2 jobs cancelled." in submit(web, question, "Cancel 2 jobs").text


def test_a_newer_letter_does_not_replace_a_confirmed_one(web, client):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue_many("q", [1, 2, 3])
    client.dead_letter_job(1)
    client.dead_letter_job(2)
    question = web.get("/letters/redrive?queue=letters")
    client.cancel(ids_in(client, "ready")[1])
    client.dead_letter_job(3)
    assert "1 job redriven. 1 job unchanged" in submit(web, question, "Redrive 2 jobs").text
    assert [job.payload for job in client.find_jobs({"queue": "q", "state": "ready"})] == [2]
