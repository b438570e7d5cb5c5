"""The dashboard drops no condition, and shows each one as the server reads it."""

import html
import re

import pytest
from starlette.testclient import TestClient

from pgq_sql.web import create_app


@pytest.fixture
def web(database, client):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


def terms(page):
    """Return the terms of a page's chips, or of its confirmation."""
    part = re.search(r'class="(?:chips|terms)".*?</(?:nav|dd)>', page.text, re.DOTALL)[0]
    return [html.unescape(term) for term in re.findall("<code>(.*?)</code>", part, re.DOTALL)]


def test_a_repeated_name_is_rejected(web):
    for url in [
        "/jobs?any_argument=acme&any_argument=123",
        "/jobs?queue=q&queue=",
        "/jobs?q=tenant:acme&q=order:1",
        "/jobs?within=task%3Da&within=queue%3Dq",
        "/jobs?within=task%3Da&task=b",
        "/jobs?within=task%3Da%26task%3Db",
        "/jobs?task=a&q=task:b",
        "/jobs?any_argument=acme&q=any_argument:123",
        '/jobs?arguments={"a": 1}&q=a:2',
        '/jobs?q=arguments:{"a": 1} a:2',
        '/jobs?q=arguments:{"a": 1, "a": 2} b:2',
        '/jobs?payload_has={"user": {"a": 1, "a": 2}}',
        '/matching/cancel?arguments={"a": 1, "a": 2}',
        '/matching/cancel?headers_has={"a": 1, "a": 2}',
        "/jobs/selected/cancel?selected=1&list=%3Ftask%3Da%26task%3Db",
        "/dead?queue=q&queue=",
        "/retrying?queue=a&queue=q",
        "/tasks?queue=a&queue=q",
        "/letters/redrive?queue=a&queue=q",
        "/group/pause?queue=q&group_key=a&group_key=b",
    ]:
        page = web.get(url)
        assert (page.status_code, "more than once" in page.text) == (400, True), url


def test_a_repetition_that_drops_nothing_is_accepted(web):
    for url, expected in [
        ("/jobs?queue=&queue=q&after=5&after=0", ["queue:q"]),
        ("/jobs?queue=q&q=queue:q", ["queue:q"]),
        ('/jobs?arguments={"a": 1}&q=a:1 b:2', ["a:1", "b:2"]),
    ]:
        assert terms(web.get(url).raise_for_status()) == expected
    assert web.get("/dead?queue=q&queue=q").status_code == 200


def test_a_parameter_of_the_application_can_have_several_values(web):
    assert web.get("/?scope=ops&scope=read").status_code == 200


def test_a_bare_value_does_not_replace_the_active_one(web):
    within = {"within": "any_argument=acme"}
    assert "can have only one" in web.get("/jobs", params=within | {"q": "ada"}).text
    opened = web.get("/jobs", params=within | {"q": "123"}).text
    link = html.unescape(re.search('href="([^"]*)">Search for 123', opened)[1])
    assert "can have only one" in web.get(link).text
    replaced = web.get("/jobs", params=within | {"q": "any_argument:ada"})
    assert terms(replaced) == ["any_argument:ada"]


def test_an_action_with_a_repeated_name_changes_nothing(web, client):
    client.enqueue_many("q", [1, 2])
    web.get("/")
    form = {"csrf_token": web.cookies["pgq_csrf"], "count": "2", "last_id": "2"}
    for url, more in [
        ("/matching/cancel?queue=q", {"count": ["1", "2"]}),
        ("/matching/cancel?queue=q", {"last_id": ["1", "2"]}),
        ("/matching/cancel?queue=q", {"confirmed": ["1", ""]}),
        ("/matching/cancel?any_argument=1&any_argument=2", {}),
        ("/queue/pause?name=other&name=q", {}),
    ]:
        assert web.post(url, data=form | more).status_code == 400, (url, more)
    assert len(client.find_jobs({})) == 2
    assert not client.resume_queue("q")


@pytest.mark.parametrize(
    ("key", "values"),
    [
        ("older_than", {"0": "0s", "1:30:00": "90min", "1m": "1min", "30 days": "30d"}),
        ("newer_than", {"1.5 sec": "1.5s", "2 hours": "2h", "1us": "0.000001s", "P1W": "7d"}),
        ("ended_within", {"2 s": "2s", "1h30m": "90min"}),
        ("ids", {"#1, 02": "1,2"}),
    ],
)
def test_a_value_is_shown_as_it_is_read(web, key, values):
    for typed, shown in values.items():
        for path in ("/jobs", "/matching/cancel"):
            page = web.get(path, params={key: typed}).raise_for_status()
            assert terms(page) == [f"{key}:{shown}"]
        assert terms(web.get("/jobs", params={"q": f"{key}:{shown}"})) == [f"{key}:{shown}"]


def test_the_terms_of_a_filter_find_the_same_jobs(web, client):
    payload = {"no": 123, "ok": True, "state": "NY", "qeue": '<b> "x"', "a b": "", "n": 100}
    client.enqueue("q", payload | {"long": "x" * 300, "http": "//x"})
    client.enqueue("q")
    for arguments, expected in [
        ('{"no": "123"}', ["no:123"]),
        ('{"no": 123, "ok": true}', ["no:123", "ok:true"]),
        ('{"state": "NY", "http": "//x"}', ["state=NY", "http=//x"]),
        (r'{"qeue": "<b> \"x\""}', [r'qeue="<b> \"x\""']),
        (f'{{"long": "{"x" * 300}"}}', ["long:" + "x" * 300]),
        (' {"no": 123, "a b": ""}', ['arguments:{"no": 123, "a b": ""}']),
        ('{"n": 1e2}', ['arguments:{"n": 1e2}']),
    ]:
        for path in ("/jobs", "/matching/cancel"):
            page = web.get(path, params={"arguments": arguments}).raise_for_status()
            assert terms(page) == expected
            assert "<b> " not in page.text.replace("</b> ", "")
        again = web.get("/jobs", params={"q": " ".join(expected)})
        assert (terms(again), re.findall(r'id="job-(\d+)"', again.text)) == (expected, ["1"])


def test_a_chip_removes_only_its_argument(web):
    page = web.get("/jobs", params={"q": "a:1 b:2 queue:q"})
    links = re.findall(r'href="([^"]*)" title="Remove', page.text)
    assert [terms(web.get(html.unescape(link))) for link in links] == [
        ["a:1", "b:2"],
        ["queue:q", "b:2"],
        ["queue:q", "a:1"],
    ]


def test_an_invalid_value_is_shown_as_it_was_given(web):
    for key, value in [
        ("older_than", "soon"),
        ("older_than", "15"),
        ("newer_than", "1,5h"),
        ("ended_within", "1:30"),
        ("older_than", "infinity"),
        ("older_than", "100000000years"),
        ("ids", "x"),
        ("arguments", "[1]"),
        ("arguments", r'{"a": "\ud800"}'),
    ]:
        page = web.get("/jobs", params={key: value})
        assert (page.status_code, terms(page)) == (400, [f"{key}:{value}"])
    assert web.get("/jobs", params={"older_than": "\0"}).status_code == 400
