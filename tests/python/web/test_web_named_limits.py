"""The dashboard's lists and actions for named limits."""

import html
import logging
import re
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._common._queries import PAGE
from support.integrations.web import submit

HOUR = timedelta(hours=1)
NAME = "llm/tokens"
PAUSE, RESUME = (f"/limits/{action}?name={NAME}" for action in ("pause", "resume"))


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


@pytest.fixture
def web(database):
    with opened(database) as web:
        yield web


@pytest.fixture(autouse=True)
def limit(client):
    client.set_limit(NAME, 9000, HOUR)
    client.alter_queue("q", limits=[NAME])


def form(web, path):
    """Open a form, and return a function that submits it with some fields changed."""
    page = web.get(path).raise_for_status().text
    shown = dict(re.findall(r'name="(\w+)" value="(.*?)"', page))
    return lambda **fields: web.post(path, data=shown | fields)


def cell(page, label):
    return re.sub("<.*?>", "", re.search(rf'(?s)data-label="{label}">(.*?)</td>', page)[1]).strip()


def test_use_queues_and_line(web, client):
    client.set_limit("unused", 1, HOUR)
    client.create_queue("chat", limits=[NAME])
    client.create_queue("plain")
    for _ in range(2):
        client.enqueue("q", headers={"cost": {NAME: 6000}})
    assert len(client.claim("q", "w", 2)) == 1
    for path in ("/limits", "/queue?name=chat"):
        page = web.get(path).text
        shown = [cell(page, label) for label in ("Used", "Queues", "Line")]
        assert shown == ["6,000 of 9,000 per 1 h", "chat, q", "q"]
        assert ("unused" in page) == (path == "/limits")
    assert NAME not in web.get("/queue?name=plain").text
    assert re.search(rf"(?s)Named limit</b>.*{NAME}", web.get("/jobs/2").text)


def test_pause_and_resume_are_logged_and_return_to_the_queue(web, client, caplog):
    caplog.set_level(logging.INFO, "pgq_sql.web.actions")
    client.enqueue("q")
    pause = form(web, f"{PAUSE}&queue=q")
    assert pause(duration="2h").url.path == "/queue"
    # In SQL, a duration of zero resumes.
    for wrong in ("0", "0s", "0.1ms", "-1s", "soon"):
        assert pause(duration=wrong).status_code == 400, wrong
    assert "already paused for at least as long" in pause(duration="1 hour").text
    page = pause()
    assert "until resumed" in page.text
    assert client.claim("q", "w") == []
    assert submit(web, page, "Resume limit").url.path == "/queue"
    assert len(client.claim("q", "w")) == 1
    first, *_, last = caplog.messages
    assert first.endswith(f'pause limit {{"limit": "{NAME}", "duration": "2 h"}}: 1 limit paused')
    assert last.endswith(f'resume limit {{"limit": "{NAME}"}}: 1 limit resumed')


def test_findings_are_on_the_pages_of_their_queues(web, client):
    client.create_queue("plain")
    client.enqueue("q", headers={"cost": {NAME: 9001}})
    client.pause_limit(NAME)
    for path in ("/", "/queue?name=q"):
        page = web.get(path).text
        assert re.search(r'paused limit</b>\s.*href="/limits">Show limits', page), path
        assert re.search(r'oversized job</b>\s.*href="/jobs\?queue=q.*Show jobs', page), path
    assert "paused limit" not in web.get("/queue?name=plain").text


def test_a_form_that_is_sent_again_does_not_pause_again(web, client):
    pause = form(web, PAUSE)
    pause()
    assert client.resume_limit(NAME)
    assert "The limit was paused." in pause().text
    assert not client.resume_limit(NAME)


def test_the_form_of_a_queues_limits_keeps_its_named_limits(web, client):
    page = form(web, "/queue/limits?name=q")(max_running="3", group_rate_limit="7")
    assert "The limits were changed." in page.text
    form(web, "/queue/limits?name=q")(max_running="", group_rate_limit="")
    assert client.limits()[0].queues == ["q"]


@pytest.mark.parametrize("query", ["", "name=%3Ci%3E", "name=%00", f"name={NAME}&name=other"])
def test_wrong_names(web, client, query):
    web.get("/limits")
    token = {"csrf_token": web.cookies["pgq_csrf"]}
    posts = [web.post(f"/limits/{action}?{query}", data=token) for action in ("pause", "resume")]
    for page in (web.get(f"/limits/pause?{query}"), *posts):
        assert page.status_code in (400, 404)
        assert "<i>" not in page.text
    assert not client.limits()[0].paused


@pytest.mark.parametrize(
    ("capabilities", "read_only", "allowed"),
    [
        (["observer"], False, False),
        (["observer", "worker"], False, False),
        (["observer", "control"], False, True),
        (["admin"], True, False),
    ],
)
def test_who_can_pause_and_resume(client, role, capabilities, read_only, allowed):
    client.pause_limit(NAME, HOUR)
    dsn = role()
    for capability in capabilities:
        client.grant_access(conninfo_to_dict(dsn)["user"], capability)
    with opened(dsn, read_only=read_only) as web:
        for path in ("/limits", "/queue?name=q"):
            page = web.get(path).text
            assert NAME in page
            assert ("/limits/pause" in page) == ("/limits/resume" in page) == allowed
        for path in (PAUSE, RESUME):
            done = web.post(path, data={"csrf_token": web.cookies["pgq_csrf"]})
            assert done.status_code == (200 if allowed else 403)
    assert client.limits()[0].paused != allowed


def test_an_action_returns_to_its_page_of_the_list(web, client):
    for number in range(PAGE):
        client.set_limit(f"a{number}", 1, HOUR)
    client.pause_limit(NAME)
    first = web.get("/limits").text
    assert NAME not in first
    second = web.get("/limits" + html.unescape(re.search('rel="next" href="(.*?)"', first)[1]))
    assert f"<b>{NAME}</b>" in submit(web, second, "Resume limit").text
