"""The other searches that the Jobs page offers if a search is rejected or finds nothing."""

import html
import re

import pytest
from psycopg.errors import QueryCanceled
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._common import _counts
from pgq_sql.web._jobs import _alternatives

TASK_ID = "0a1b2c3d-1111-4222-8333-abcdefabcdef"


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


@pytest.fixture(autouse=True)
def mails(client, monkeypatch):
    monkeypatch.setattr(_alternatives, "_SECONDS", 600)  # for a busy machine
    client.create_queue("mails")
    for task in ("send mail", "send mail", "bounce"):
        client.enqueue("mails", {"to": "a b"}, headers={"task": task})
    client.enqueue("q")
    client.dead_letter_job(1, 'Error: "smtp" timed out')


def offered_jobs(web, text):
    """Return the ids that each search offered for `text` finds."""
    page = web.get("/jobs", params={"q": text}).text
    found = {}
    for link, label in re.findall(r'href="([^"]*)">Search for (.*?)</a>', page):
        result = web.get(html.unescape(link)).raise_for_status().text
        found[html.unescape(label)] = "".join(re.findall(r'id="job-(\d+)"', result))
    return found


def test_a_failed_search_offers_searches_that_work(web, client):
    client.enqueue("q", {"order_id": 123})
    for text, label, expected in [
        ("order 123", '"123" in any argument', "5"),
        ("order #123", '"123" in any argument', "5"),
        ("order:123", '"123" in any argument', "5"),
        ("order_id: 123", "order_id:123", "5"),
        ("order_id = 123", "order_id=123", "5"),
        ('task:"send mail" a b', '"a b" in any argument', "21"),
        ("timed out", '"timed out" in errors', "1"),
        ("smtp", '"smtp" in errors', "1"),
        ("bounce", '"bounce" as a task', "3"),
    ]:
        assert offered_jobs(web, text)[label] == expected, text
    for text in ("order_id:123", "qeue:q order 123", "queue:mials", "a=1 b=2"):
        assert offered_jobs(web, text) == {}, text
    for text in ("queue:mails order 123", "queue:mails order:123"):
        assert offered_jobs(web, text)['"123" in any argument'] == "", text


def test_no_offered_search_uses_a_hidden_key(database):
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as web:
        assert offered_jobs(web, "timed out") == {'"timed out" in errors': "1"}


@pytest.mark.parametrize(
    "text",
    [
        "TimeoutError: timed out",
        "ValueError: invalid email",
        "Net::ReadTimeout",
        "status=502",
        "HTTP status=502",
        "status=502 retry=no",
        "YQ==",
        "group:admins",
    ],
)
def test_the_whole_text_as_an_error_or_an_argument(web, client, database, text):
    client.dead_letter_job(4, text)
    client.enqueue("q", {"value": text})
    found = offered_jobs(web, text)
    assert (found[f'"{text}" in errors'], found[f'"{text}" in any argument']) == ("4", "5")
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as hiding:
        assert offered_jobs(hiding, text) == {f'"{text}" in errors': "4"}


def test_an_argument_with_the_name_of_a_key(web, client):
    client.enqueue("q", {"state": "CA"})
    for text in ("state:CA", "queue:q state:CA"):
        assert offered_jobs(web, text) == {text.replace("state:", "state="): "5"}


def test_a_value_with_spaces(web, client):
    client.enqueue("q", {"name": "Ada Lovelace", "title": "Countess of Lovelace"})
    for text, label, expected in [
        ("name:Ada Lovelace", 'name:"Ada Lovelace"', "5"),
        ("name:'Ada Lovelace' queue:q", 'name:"Ada Lovelace"', "5"),
        ("'Ada Lovelace'", '"Ada Lovelace" in any argument', "5"),
        ("title:Countess of Lovelace", 'title:"Countess of Lovelace"', "5"),
        ("title: Countess of Lovelace queue:q", 'title:"Countess of Lovelace" queue:q', "5"),
        ("task:send mail", 'task:"send mail"', "21"),
        ("error:timed out", 'error:"timed out"', "1"),
    ]:
        assert offered_jobs(web, text).get(label) == expected, text
    assert not any(offered_jobs(web, "name:Ada Lovelace queue:mails").values())


def test_an_external_id_or_a_dedup_key(web, client):
    client.enqueue("q", external_id=TASK_ID)
    client.enqueue("q", external_id="order:7", dedup_key="cart:7")
    for text in ("{}", "'{}'", "task_id:{}", "shop.send[{}]"):
        found = offered_jobs(web, text.format(TASK_ID))
        assert found == {f'"{TASK_ID}" as an external id': "5"}, text
    assert list(offered_jobs(web, TASK_ID.upper()).values()) == ["5"]
    assert offered_jobs(web, "order:7") == {'"order:7" as an external id': "6"}
    assert offered_jobs(web, "cart:7") == {'"cart:7" as a dedup key': "6"}
    assert not any(offered_jobs(web, f"external_id:other {TASK_ID}").values())


def test_another_spelling(web, client):
    payload = {"name": "Ada", "paid": True, "price": "9.90", "tax": "0.5", "no": 7, "sum": 1200}
    client.enqueue("q", payload | {"cart": TASK_ID})
    for text, label in [
        ("name:'Ada'", "name:Ada"),
        ("name:\u2018Ada\u2019", "name:Ada"),
        ("name:ada", "name:Ada"),
        ('name:"Ada "', "name:Ada"),
        ("paid:True", "paid:true"),
        ("name:Ada paid:True", "paid:true"),
        ("price:9.9", "price:9.90"),
        ("price:9,90", "price:9.90"),
        ("tax:0.50", "tax:0.5"),
        ("no:007", "no:7"),
        ("no:#7", "no:7"),
        ("sum:1,200", "sum:1200"),
        (f"cart:{TASK_ID.replace('-', '')}", f"cart:{TASK_ID}"),
        ("9.9", '"9.90" in any argument'),
        ("True", '"true" in any argument'),
        ("no:7 queue:'q'", "queue:q"),
        ("no:7 state:Ready", "state:ready"),
    ]:
        assert offered_jobs(web, text).get(label) == "5", text


def test_a_second_bare_value_is_offered_as_a_replacement(web, client):
    client.enqueue("q", "bob")
    page = web.get("/jobs", params={"q": "bob", "within": "any_argument=ada"})
    assert page.status_code == 400
    link = '"/jobs?any_argument=bob">Search for "bob" in any argument instead of "ada"<'
    assert link in html.unescape(page.text)


def test_an_offer_is_text(web, client):
    client.enqueue("q", external_id="<b>x</b>")
    page = web.get("/jobs", params={"q": "<b>x</b>"}).text
    assert "&lt;b&gt;x&lt;/b&gt;&#34; as an external id" in page
    assert "<b>x" not in page


def test_offers_do_not_depend_on_hidden_values(database, client):
    texts = ["ada", "name:Ada Lovelace", "Ada Lovelace", "paid:True", "task:'greet'", "greet"]
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as web:
        web.get("/jobs")  # sets the cookie
        before = [web.get("/jobs", params={"q": text}).text for text in texts]
        payload = {"name": "Ada Lovelace", "paid": True, "user": "ada"}
        client.enqueue("q", payload, headers={"task": "greet"}, external_id=TASK_ID)
        assert [web.get("/jobs", params={"q": text}).text for text in texts] == before
        assert offered_jobs(web, TASK_ID) == {f'"{TASK_ID}" as an external id': "5"}


@pytest.mark.parametrize(
    ("count", "searches", "links", "untried"), [(0, 16, 0, 0), (1, 5, 5, 0), (None, 1, 5, 5)]
)
def test_offers_and_their_searches_are_bounded(web, monkeypatch, count, searches, links, untried):
    matching, tried = _counts.matching, []

    def counted(request, job_filter, bound, **changes):
        if bound != 1:  # a tab
            return matching(request, job_filter, bound, **changes)
        tried.append(job_filter)
        if count is None:
            raise QueryCanceled
        return _counts.Count(count)

    monkeypatch.setattr(_counts, "matching", counted)
    page = web.get("/jobs", params={"q": " ".join(f"a{i}=x" for i in range(50))}).text
    assert len(tried) == searches
    assert (page.count(">Search for"), page.count("not tried")) == (links, untried)
