"""The search box of the Jobs page, its chips, and the agreement of counts."""

import html
import re

import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._jobs import _filter, _search_box
from support.integrations.web import checked_page


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


@pytest.fixture
def mails(client):
    client.create_queue("mails")
    for task in ("send mail", "send mail", "bounce"):
        client.enqueue("mails", {"to": "a b"}, headers={"task": task})
    client.enqueue("q")
    client.dead_letter_job(1, 'Error: "smtp" timed out')


@pytest.mark.usefixtures("mails")
def test_a_search_redirects_to_the_released_url(web):
    for text, expected in [
        ("", {}),
        (' Queue:mails  task:"send mail" ', {"queue": "mails", "task": "send mail"}),
        (
            r'error:"\"smtp\" timed" group:a:b\c',
            {"error_has": '"smtp" timed', "group_key": r"a:b\c"},
        ),
        ('payload:{"to": "a b"} state:dead', {"payload_has": '{"to": "a b"}', "state": "dead"}),
        ("error:\u201ctimed out\u201d task:\u201ea\u201c", {"error_has": "timed out", "task": "a"}),
        ("error_has:x older_than:2h ids:1,2", {"error_has": "x", "older_than": "2h", "ids": "1,2"}),
    ]:
        page = web.get("/jobs", params={"q": text}).raise_for_status()
        assert dict(page.url.params) == expected, text
    page = web.get("/jobs", params={"q": "queue:mails", "within": "queue=q&group_key=a%0Ab"})
    assert dict(page.url.params) == {"queue": "mails", "group_key": "a\nb"}
    assert [web.get("/jobs", params={"q": q}).url.path for q in ("2", " #2")] == ["/jobs/2"] * 2


@pytest.mark.parametrize(
    "value", ["a", "a b", '"', "\\", 'a\\" b\\', "a:b", "\n", "'", "\u201ca\u201d"]
)
def test_a_term_reads_back_as_its_value(value):
    assert _search_box.parse(_search_box.term("task", value), _filter.KEYS) == {"task": value}


@pytest.mark.usefixtures("mails")
def test_a_wrong_search_keeps_its_text_and_says_why(web):
    for text, message in [
        ("qeue:mails", "Cannot filter by qeue. Did you mean queue? The keys are queue, task"),
        ("error:timed out", "out has no key"),
        (":x", ":x has no key"),
        ("order 123", "123 has no key. Name an argument, as in order_id:123"),
        ('{"a": 1}', "To search by JSON"),
        ('queue:mails ""', "without a value"),
        ("a=", "needs a value"),
        ("a=1 a:2", "more than once"),
        ("arguments:[1] a=1", "must be a JSON object"),
        ("ended_witin:1h", "Did you mean ended_within?"),
        ('error:"timed', "closing quote"),
        ("queue: mails", "needs a value"),
        ("error:a error_has:b", "more than once"),
        ("queue:mials", "Did you mean"),
        ("state:late", "state"),
        ("older_than:soon", "is not a duration"),
        ("payload:{a}", "valid JSON"),
        ("payload:" + "[" * 3000, "valid JSON"),
    ]:
        page = web.get("/jobs", params={"q": text})
        assert page.status_code == 400, text
        assert message in re.search('id="problem".*', page.text)[0], text
        assert html.unescape(re.search('name="q" value="(.*?)"', page.text)[1]) == text
    assert web.get("/matching/cancel?state=ready&q=queue:mails").status_code == 400


def test_hidden_keys_are_neither_offered_nor_accepted(database):
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as web:
        assert "payload:" not in web.get("/jobs").text
        assert "argument" not in web.get("/jobs").text + web.get("/jobs?q=1").text
        for query in ("q=payload:1", "q=task:a", "q=a:1", "q=a%3D1", "q=ada", "within=task%3Da"):
            assert web.get(f"/jobs?{query}").status_code == 400


@pytest.mark.usefixtures("mails")
def test_complete_a_search_with_the_keyboard(page, url, client):
    page.clock.install()
    page.goto(f"{url}/jobs")
    box, options = page.get_by_role("combobox"), page.locator("#options code")
    page.keyboard.type("/qu")
    expect(options).to_have_text(["queue:"])
    page.keyboard.press("Tab")
    expect(options).to_have_text(["queue:mails", "queue:q"])
    page.keyboard.press("ArrowDown")

    client.enqueue("q")
    page.clock.fast_forward(3000)
    expect(page.locator("#job-5")).to_be_visible()
    page.keyboard.press("Enter")
    page.keyboard.type('task:"send m')
    page.keyboard.press("Tab")
    page.keyboard.type("dea")
    page.get_by_role("option", name="state:dead").click()
    expect(box).to_have_value('queue:mails task:"send mail" state:dead ')
    page.keyboard.press("ArrowUp")
    page.keyboard.press("Escape")
    expect(box).to_have_attribute("aria-expanded", "false")
    page.keyboard.press("Enter")
    page.wait_for_url("**/jobs?queue=mails&task=send+mail&state=dead")
    expect(page.locator("tbody tr")).to_have_count(1)


@pytest.mark.usefixtures("mails")
def test_search_chips_and_actions_need_no_script(browser, url):
    with checked_page(browser, java_script_enabled=False) as page:
        page.goto(f"{url}/jobs?queue=mails&state=ready")
        page.get_by_label("Search jobs").fill('task:"send mail"')
        page.get_by_role("button", name="Search").click()
        expect(page.locator("tbody tr")).to_have_count(1)
        page.get_by_role("link", name="state:ready Remove").click()
        expect(page.locator(".chips code")).to_have_text(["queue:mails", 'task:"send mail"'])
        expect(page.locator(".results :is(button, .button):visible")).to_have_count(1)
        page.get_by_text("Change all matching").click()
        page.get_by_text("Discard matching…").click()
        expect(page.locator("h1")).to_have_text("Discard 1 job?")


@pytest.mark.usefixtures("mails")
def test_jobs_and_health_are_on_the_first_screen(page, url):
    for width, lowest in ((1200, 320), (390, 420)):
        page.set_viewport_size({"width": width, "height": 800})
        page.goto(f"{url}/jobs?queue=mails")
        assert page.locator("#job-3").bounding_box()["y"] < lowest
    page.goto(url)
    assert page.locator("#health").bounding_box()["y"] < page.locator(".charts").bounding_box()["y"]


@pytest.mark.usefixtures("mails")
def test_a_backlog_does_not_hide_the_names_of_other_tasks(web, client):
    client.enqueue_many("q", [0] * 300)
    assert '<option value="task:bounce">' in web.get("/jobs").text


@pytest.fixture
def orders(client):
    client.enqueue("q", {"order": 2, "to": "ada@example.com", "name": 'Zoë "Z"', "state": "NY"})
    client.enqueue("q", {"order": "98", "url": "https://example.com/?a=1", "state": "NY"})
    client.enqueue("q", {"user": {"id": 10**30}, "at": "12:30", "größe": 1})


@pytest.mark.usefixtures("orders")
def test_a_search_by_argument(web):
    for text, expected in [
        ("order:2", "1"),
        ("order=98", "2"),
        ('"2"', "1"),
        ("queue:q 98", "2"),
        ("ada@example.com state:ready", "1"),
        (r'name:"Zoë \"Z\""', "1"),
        ("state=NY", "21"),
        ("order:2 state=NY", "1"),
        ("https://example.com/?a=1", "2"),
        ("12:30 größe:1", "3"),
        (f"{10**30}", "3"),
        (f"user.id:{10**30}", "3"),
        (f"user.id:{10**30 + 1}", ""),
        ('error:"x" ada', ""),
        ("queue:q tsak:send", ""),
    ]:
        page = web.get("/jobs", params={"q": text}).raise_for_status().text
        assert re.findall(r'id="job-(\d+)"', page) == list(expected), text
    assert web.get("/matching/cancel?queue=q&order=2").status_code == 400


@pytest.mark.usefixtures("orders")
def test_find_and_cancel_an_order(page, url, client):
    def search(text):
        page.get_by_label("Search jobs").fill(text)
        with page.expect_navigation():
            page.keyboard.press("Enter")

    page.goto(f"{url}/jobs?queue=q")
    search("2")
    expect(page.locator("h1")).to_contain_text("Job 2")
    page.get_by_role("link", name="Search for 2 in arguments").click()
    expect(page.locator(".chips code")).to_have_text(["queue:q", "any_argument:2"])
    expect(page.locator("tbody tr")).to_have_id("job-1")

    page.goto(f"{url}/jobs")
    search("order:98")
    search("state=NY")
    expect(page.locator("tbody tr")).to_have_id("job-2")
    page.get_by_text("Change all matching").click()
    page.get_by_text("Cancel matching…").click()
    with page.expect_navigation():
        page.get_by_role("button", name="Cancel").click()
    assert [job.job_id for job in client.find_jobs({"state": "ready"})] == [1, 3]


def test_the_page_of_a_missing_job_offers_the_search_in_arguments(web):
    page = web.get("/jobs?q=098")
    assert page.status_code == 404
    assert 'href="/jobs?q=any_argument%3A098"' in page.text
    assert "in arguments" not in web.get("/jobs?q=%2398").text


@pytest.mark.usefixtures("orders")
def test_a_search_that_times_out_can_be_narrowed(database, conn):
    app = create_app(database, auth=lambda _: True, statement_timeout=2)
    with TestClient(app) as web, conn.transaction():
        conn.execute("lock pgq_sql.done_job")
        page = web.get("/jobs?any_argument=ada")
    assert page.status_code == 504
    assert "add queue:NAME or choose a state" in page.text
    assert 'href="/jobs?any_argument=ada&amp;state=dead"' in page.text


@pytest.mark.parametrize("text", ["order:7", '"7"'])
def test_a_search_by_argument_repeats_only_on_request(page, url, client, text):
    page.clock.install()
    page.goto(f"{url}/jobs?q={text}")
    live = page.get_by_role("button", name="Live")
    expect(live).to_have_attribute("aria-pressed", "false")
    client.enqueue("q", {"order": 7})
    live.click()
    page.clock.fast_forward(3000)
    expect(page.locator("#job-1")).to_be_visible()


@pytest.mark.usefixtures("mails")
def test_the_tabs_of_a_search_by_argument_count_all_its_matches(web, client):
    client.enqueue_many("q", [{"to": "many"}] * 60)
    for text, expected in [
        ('to:"a b"', {"all": "3", "ready": "2", "dead": "1"}),
        ('to:"a b" state:dead', {"all": "3", "ready": "2", "dead": "1"}),
        ("to:many", {"all": "60", "ready": "60"}),
        ("to:nobody", {}),
    ]:
        page = web.get("/jobs", params={"q": text}).raise_for_status().text
        assert dict(re.findall(r'class="count (\w+)">(\d+)', page)) == expected, text


@pytest.mark.usefixtures("mails")
def test_an_empty_result_says_what_was_searched(web, client):
    client.enqueue("q", {"name": "Ada Lovelace"}, external_id="order-7")
    for text, terms in [
        ("order-7", ["any_argument:order-7"]),
        ("smtp", ["any_argument:smtp"]),
        ("name:Ada Lovelace", ["any_argument:Lovelace", "name:Ada"]),
    ]:
        page = web.get("/jobs", params={"q": text}).raise_for_status().text
        assert re.findall(r"<code>([^<]*)</code> <span role", page) == terms
        assert "This search is in the jobs' arguments" in page
        assert "external_id:ID" in page
    for text, job_id in [
        ("external_id:order-7", "5"),
        ("error:smtp", "1"),
        ('name:"Ada Lovelace"', "5"),
    ]:
        page = web.get("/jobs", params={"q": text}).text
        assert re.findall(r'id="job-(\d+)"', page) == [job_id]


def test_a_search_is_shown_as_text(web):
    for text in ("<b>x</b>", "<b>x</b> <b>x</b>"):  # without a match, and rejected
        page = web.get("/jobs", params={"q": text}).text
        assert "&lt;b&gt;x&lt;/b&gt;" in page
        assert "<b>x" not in page


def test_a_search_does_not_reveal_hidden_values(database, client):
    texts = ["ada", "name:Ada Lovelace", "Ada Lovelace", "paid:true", "task:greet", "greet"]
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as web:
        web.get("/jobs")  # sets the cookie
        before = [web.get("/jobs", params={"q": text}).text for text in texts]
        payload = {"name": "Ada Lovelace", "paid": True, "user": "ada"}
        client.enqueue("q", payload, headers={"task": "greet"})
        assert [web.get("/jobs", params={"q": text}).text for text in texts] == before
