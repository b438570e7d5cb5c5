"""The dashboard's forms refuse a wrong value, and return with it."""

import html
import re
from datetime import UTC, datetime, timedelta

import psycopg
import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from pgq_sql import Client, InvalidArgument
from pgq_sql.web import create_app

GROUP = "queue=q&group_key=tenant8"
PAUSES = ("/queue/pause-until?name=q", f"/group/pause?{GROUP}")
RESCHEDULES = (
    "/jobs/1/reschedule",
    "/jobs/selected/reschedule?selected=1",
    "/matching/reschedule?queue=q",
)
QUEUE_LIMITS, GROUP_LIMITS = "/queue/limits?name=q", f"/group/limits?{GROUP}"


@pytest.fixture
def web(database, client):
    client.enqueue("q", group_key="tenant8")
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


def fields(page):
    found = re.findall(r'<input [^>]*?name="(\w+)"[^>]*? value="([^"]*)"', page.text)
    return {name: html.unescape(value) for name, value in found}


def send(web, page, **entered):
    return web.post(page.url, data=fields(page) | entered)


def refusal(web, path, **entered):
    """Return the message of a form that comes back with the entered values."""
    page = send(web, web.get(path), **entered)
    assert page.status_code == 400, entered
    assert entered.items() <= fields(page).items()
    assert "Go back" in page.text
    return html.unescape(re.search(r'id="problem".*?>(.*?)</p>', page.text)[1])


@pytest.mark.parametrize(
    ("path", "name"),
    [
        *((path, "duration") for path in PAUSES),
        *((path, "delay") for path in RESCHEDULES),
        (QUEUE_LIMITS, "rate_interval"),
        (QUEUE_LIMITS, "group_rate_interval"),
        (GROUP_LIMITS, "rate_interval"),
    ],
)
def test_a_wrong_duration_returns_the_form(web, client, path, name):
    for text, message in {
        "1,5 hours": "is not a duration",
        "15": "is ambiguous: write 15s or 15m",
        "-1h": "is negative",
        '"><i>': "is not a duration",
        "forever": "at most 285 years",
        "999999 days": "at most 285 years",
        "9" * 101: "at most 100 characters",
    }.items():
        assert message in refusal(web, path, **{name: text})
    assert len(client.claim("q", "w")) == 1


def test_other_wrong_values_return_the_form(web, client):
    for path in PAUSES:
        assert "at least 1 ms" in refusal(web, path, duration="0")
        assert "not both" in refusal(web, path, duration="1h", until="2100-01-01T00:00")
        assert "has passed" in refusal(web, path, until="2001-01-01T00:00")
        assert "within 285 years" in refusal(web, path, until="9999-01-01T00:00")
    for path in RESCHEDULES:
        assert "either a time or a delay" in refusal(web, path)
        assert "must be written as" in refusal(web, path, run_at="soon")
        assert "within 285 years" in refusal(web, path, run_at="0001-01-01T00:00")
    assert "must be JSON" in refusal(web, "/jobs/1/signal?name=paid", value="yes")
    assert len(client.claim("q", "w")) == 1


@pytest.mark.parametrize(
    ("path", "name", "most"),
    [
        (QUEUE_LIMITS, "max_running", 10_000),
        (QUEUE_LIMITS, "rate_limit", 10_000),
        (QUEUE_LIMITS, "group_limit", 10_000),
        (QUEUE_LIMITS, "group_rate_limit", 1_000_000),
        (GROUP_LIMITS, "group_limit", 10_000),
        (GROUP_LIMITS, "rate_limit", 1_000_000),
    ],
)
def test_a_limit_has_the_range_of_the_server(web, client, path, name, most):
    for text in ("0", "1,5", "many", "9" * 18, str(most + 1)):
        assert f"a whole number from 1 to {most}" in refusal(web, path, **{name: text})
    assert "were changed" in send(web, web.get(path), **{name: str(most)}).text
    change, *target = (
        (client.alter_queue, "q")
        if path == QUEUE_LIMITS
        else (client.set_group_limits, "q", "tenant8")
    )
    with pytest.raises(InvalidArgument):
        change(*target, **{name: most + 1})


def test_corrected_limits_keep_the_change_of_another_user(web, client, conn):
    opened = web.get(QUEUE_LIMITS)
    client.alter_queue("q", max_running=7)
    returned = send(web, opened, rate_limit="3", rate_interval="15")
    assert "were changed" in send(web, returned, rate_interval="1.5 hours").text
    query = "select max_running, rate_limit, rate_interval from pgq_sql.queues"
    assert conn.execute(query).fetchall() == [(7, 3, timedelta(minutes=90))]


def test_a_cleared_limit_stays_empty_in_a_returned_form(web, client, conn):
    client.alter_queue("q", max_running=7)
    entered = fields(web.get(QUEUE_LIMITS)) | {"max_running": "", "rate_limit": "many"}
    # The page's script omits empty fields.
    returned = web.post(QUEUE_LIMITS, data={name: text for name, text in entered.items() if text})
    assert "were changed" in send(web, returned, rate_limit="3").text
    query = "select max_running, rate_limit from pgq_sql.queues"
    assert conn.execute(query).fetchall() == [(None, 3)]


def test_a_shorter_pause_of_a_queue_is_reported(web):
    assert "Nothing was changed" not in send(web, web.get(PAUSES[0]), duration="2 hours").text
    page = send(web, web.get(PAUSES[0]), duration="5 minutes")
    assert "the queue is already paused for at least as long" in page.text


def test_correct_a_delay_in_a_browser(page, url, client):
    client.enqueue("q")
    page.goto(f"{url}/jobs/1/reschedule")
    delay = page.get_by_label("Or a delay from now")
    delay.fill("1,5 hours")
    page.click("button:text('Reschedule 1 job')")
    expect(page.locator("#problem")).to_contain_text("1,5 hours is not a duration")
    expect(delay).to_have_value("1,5 hours")
    delay.fill("1.5 hours")
    before = datetime.now(UTC)
    page.click("button:text('Reschedule 1 job')")
    expect(page.get_by_role("status")).to_contain_text("1 job rescheduled")
    assert before <= client.get_job(1).run_at - timedelta(minutes=90) <= datetime.now(UTC)


def test_a_pasted_group_key_leads_to_the_group_that_has_jobs(page, url, client):
    for key in ("tenant8", "tenant8", "other"):
        client.enqueue("q", group_key=key)
    page.goto(f"{url}/queue?name=q")
    page.get_by_label("Group key").fill("tenant8 ")
    page.click("text=Open group")
    expect(page.locator("h1")).to_have_text('Group "tenant8 "')
    page.click("text=Pause group…")
    expect(page.locator("main")).to_contain_text("This group has no unfinished jobs.")
    page.get_by_role("link", name="tenant8", exact=True).click()
    page.click("text=Pause group…")
    expect(page.locator("main")).to_contain_text("This group has 2 unfinished jobs.")
    page.click("button:text('Pause group')")
    expect(page.get_by_role("status")).to_have_text("The group was paused.")
    assert [job.group_key for job in client.claim("q", "w", n=3)] == ["other"]


def test_a_queue_distinguishes_keys_that_differ_in_white_space(web, client):
    client.pause_group("q", "tenant8 ")
    assert '>"tenant8 "</a>' in html.unescape(web.get("/queue?name=q").text)


@pytest.mark.lab
def test_a_group_can_be_paused_although_its_count_times_out(client, database):
    with (
        TestClient(create_app(database, auth=lambda _: True, statement_timeout=2)) as web,
        psycopg.connect(database) as locker,
    ):
        locker.execute("lock table pgq_sql.job")
        page = web.get(PAUSES[1]).raise_for_status()
        assert "exceeded the statement timeout" in page.text
        locker.rollback()
        assert "The group was paused." in send(web, page).text
    assert client.resume_group("q", "tenant8")


def test_forms_reach_each_shard_through_a_router(cluster):
    with (
        Client(cluster.dsn) as client,
        TestClient(create_app(cluster.dsn, auth=lambda _: True)) as web,
    ):
        for shard, queue in enumerate("abc"):
            cluster.place(queue, shard)
            for _ in range(shard + 2):
                client.enqueue(queue, group_key="k")
            pause = f"/group/pause?queue={queue}&group_key=k"
            assert f"{shard + 2} unfinished jobs" in web.get(pause).text
            assert "is ambiguous" in refusal(web, pause, duration="15")
            assert "The group was paused." in send(web, web.get(pause), duration="1h").text
            assert client.resume_group(queue, "k")
            job_id = client.enqueue(queue).job_id
            reschedule = f"/jobs/{job_id}/reschedule"
            assert "is not a duration" in refusal(web, reschedule, delay="1,5 hours")
            send(web, web.get(reschedule), delay="1.5 hours").raise_for_status()
            assert client.get_job(job_id).state == "scheduled"
