"""The dashboard's lists, pages and actions for groups."""

import html
import re
from datetime import UTC, datetime, timedelta
from urllib.parse import urlencode

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

from pgq_sql import UNLIMITED
from pgq_sql.web import create_app
from pgq_sql.web._groups._groups import LISTED
from support.integrations.web import submit

KEY = "-<i>/..\r\n\x1b&=% ".ljust(1000, "x")
GROUP = urlencode({"queue": "q", "group_key": KEY})


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


@pytest.fixture
def web(database):
    with opened(database) as web:
        yield web


def form(web, path):
    """Open a form, and return a function that submits it with some fields changed."""
    page = web.get(path).raise_for_status().text
    shown = dict(re.findall(r'name="(\w+)" value="(.*?)"', page))
    return lambda **fields: web.post(path, data=shown | fields)


def block(client, key):
    client.alter_queue("q", dead_group="block")
    for _ in range(2):
        client.enqueue("q", group_key=key)
    (job,) = client.claim("q", "w")
    client.dead_letter(job.job_id, job.token, "failed")


def test_pause_and_resume_return_to_the_page_of_the_job(web, client):
    client.enqueue("q", group_key=KEY)
    pause = form(web, f"/group/pause?{GROUP}&job=1")
    for wrong in (
        {"duration": "soon"},
        {"duration": "0"},
        {"until": "2001-01-01T00:00"},
        {"until": "tomorrow"},
        {"until": "2200-01-01T00:00", "duration": "1 hour"},
    ):
        assert pause(**wrong).status_code == 400, wrong
    assert client.group_settings() == []
    assert pause(until="2200-01-01T00:00").url.path == "/jobs/1"
    assert client.group_settings()[0].paused_until == datetime(2200, 1, 1, tzinfo=UTC)
    assert "already paused for at least as long" in pause(duration="1 hour").text
    page = pause()
    assert "until resumed" in page.text
    assert "<i>" not in page.text
    assert "\x1b" not in page.text
    assert submit(web, page, "Resume group").url.path == "/jobs/1"
    assert len(client.claim("q", "w")) == 1


def test_only_edited_limits_of_a_group_change(web, client):
    def limits():
        (one,) = client.group_settings()
        return one.group_limit, one.rate_limit, one.rate_interval

    save = form(web, f"/group/limits?{GROUP}")
    client.set_group_limits("q", KEY, rate_limit=5)
    for wrong in ({"group_limit": "many"}, {"group_limit": "0"}, {"rate_interval": "soon"}):
        assert save(**wrong).status_code == 400, wrong
    assert "set for this group" in save(group_limit="Unlimited", rate_interval="1 min").text
    assert limits() == (UNLIMITED, 5, timedelta(minutes=1))
    save = form(web, f"/group/limits?{GROUP}")
    assert "Nothing was changed" in save().text
    save(rate_limit="")
    assert limits() == (UNLIMITED, None, timedelta(minutes=1))
    submit(web, web.get(f"/group/remove-limits?{GROUP}"), "Remove limits")
    assert client.group_settings() == []


def test_group_limits_of_a_queue(web, client, conn):
    path = "/queue/limits?name=q"
    page = form(web, path)(group_limit="unlimited", group_rate_limit="7", group_rate_interval="2m")
    for shown in ("limit</dt><dd>unlimited", "rate limit</dt><dd>7", "rate interval</dt><dd>2 min"):
        assert f"Group {shown}" in page.text
    assert 'name="group_limit" value="unlimited"' in web.get(path).text
    assert form(web, path)(group_rate_interval="soon").status_code == 400
    form(web, path)(group_rate_limit="unlimited", group_rate_interval="")
    assert conn.execute("select from pgq_sql.queue_options where name ~ 'group'").fetchall() == []


def test_the_pages_of_the_list_have_each_group_once(web, client):
    keys = sorted(f"{letter}{number}" for letter in "aZé" for number in range(LISTED // 2))
    block(client, keys[0])
    block(client, keys[-1])
    for key in keys[:-1]:
        client.pause_group("q", key)
    client.create_queue("other")
    client.pause_group("other", "b")
    first = web.get("/queue?name=q").text
    second = web.get("/queue" + html.unescape(re.search('rel="next" href="(.*?)"', first)[1])).text
    lists = [page[page.index("Rate interval") :] for page in (first, second)]
    found = [re.findall(r'href="/group\?.*?">(.*?)</a>', one) for one in lists]
    assert found == [keys[:LISTED], keys[LISTED:]]


def test_wrong_names(web, client):
    assert web.get("/group?queue=missing&group_key=k").status_code == 404
    for query in ("queue=q", f"{GROUP}x", "queue=q&group_key=%00"):
        assert web.get(f"/group?{query}").status_code == 400, query


def test_an_observer_sees_groups_but_no_controls(client, role):
    block(client, KEY)
    client.pause_group("q", KEY)
    dsn = role()
    user = conninfo_to_dict(dsn)["user"]
    client.grant_access(user, "observer")
    with opened(dsn) as web:
        for path in ("/queue?name=q", f"/group?{GROUP}", "/jobs/2"):
            page = web.get(path).text
            assert "until resumed" in page, path
            assert "/group/" not in page, path


def test_the_same_form_pauses_a_queue_for_a_time(web, client):
    client.enqueue("q")
    pause = form(web, "/queue/pause-until?name=q")
    assert pause(duration="soon").status_code == 400
    assert "2200-01-01" in pause(until="2200-01-01T00:00").text
    assert client.claim("q", "w") == []
