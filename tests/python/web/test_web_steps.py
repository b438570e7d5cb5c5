"""The page of a job shows its steps, waits and signals, and sends a signal."""

from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app

SIGNAL = "/jobs/1/signal?name=approved"


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


@pytest.fixture
def web(database, client):
    client.enqueue("q")
    (job,) = client.claim("q", "w")
    client.save_step(1, job.token, "charge", "secret step")
    client.signal(1, "early", "secret signal")
    client.wait_for(1, job.token, "early")
    client.wait_for(1, job.token, "review", signal="approved")
    with opened(database) as web:
        web.get("/jobs/1").raise_for_status()
        yield web


def send(web, value, path=SIGNAL):
    return web.post(path, data={"csrf_token": web.cookies["pgq_csrf"], "value": value})


def test_a_signal_is_sent_once_and_logged_without_its_value(web, client, caplog):
    caplog.set_level("INFO", "pgq_sql.web.actions")
    assert SIGNAL in web.get("/jobs/1").text
    page = send(web, "0.12345678901234567890123").text
    assert "The signal was delivered (#1)." in page
    assert "0.12345678901234567890123" in page
    assert SIGNAL not in page
    assert client.get_job(1).state == "ready"
    assert '"signal": "approved"}: 1 signal delivered #1' in caplog.text
    assert "12345678901234567890123" not in caplog.text
    assert "already has a signal" in send(web, "").text
    client.cancel(1)
    assert "already ended (#1)" in send(web, "").text


def test_invalid_input_sends_nothing(web, client, caplog):
    for value in ("yes", "NaN", '"\\u0000"', '"\0"', "1e999999", "[" * 20_000):
        assert send(web, value).status_code == 400, value
    for name in ("", "x" * 201, "%00"):
        assert send(web, "1", f"/jobs/1/signal?name={name}").status_code == 400, name
    assert client.get_job(1).state == "scheduled"
    assert "yes" not in caplog.text


def test_a_wait_without_a_deadline_has_no_due_time(web, client):
    year = f'datetime="{client.get_job(1).run_at.year}'
    assert year not in web.get("/jobs/1").text + web.get("/jobs").text
    client.enqueue("q", run_at=client.get_job(1).run_at)
    assert year in web.get("/jobs/2").text
    assert year in web.get("/jobs").text


def test_values_can_be_hidden_and_read_only_offers_no_signal(web, database):
    assert web.get("/jobs/1").text.count("secret") == 3
    with opened(database, hide_payloads=True, read_only=True) as restricted:
        page = restricted.get("/jobs/1").text
    assert "charge" in page
    assert "secret" not in page
    assert SIGNAL not in page


def test_the_page_is_bounded_and_keeps_the_wait(web, conn):
    conn.execute(
        "select pgq_sql.signal(1, 's' || n, to_jsonb(repeat('x', 5000)))"
        " from generate_series(1, 999) n"
    )
    page = web.get("/jobs/1").text
    assert "Earlier entries not shown: 903." in page
    assert SIGNAL in page
    assert len(page) < 200_000
    rejected = send(web, "1")
    assert (rejected.status_code, "too many signals" in rejected.text) == (409, True)


def test_page_shows_sleeps_and_every_signal_of_a_wait(web, client):
    assert "waiting for another one (#1)" in send(web, "", "/jobs/1/signal?name=aproved").text
    page = send(web, "", "/jobs/1/promote").text
    assert "The job still waits" in page
    (job,) = client.claim("q", "w")
    client.wait_for_any(1, job.token, "vote", ["yes", "no"], options={"release": False})
    assert "/jobs/1/signal?name=no" in web.get("/jobs/1").text
    client.cancel(1)
    client.enqueue("q")
    (job,) = client.claim("q", "w")
    client.wait_for_any(2, job.token, "nap", ["nap"], timedelta(hours=1), options={"sleep": True})
    assert "Sleep <b>nap</b> · sleeping" in web.get("/jobs/2").text
    assert "sleep ends" in web.get("/jobs").text
