"""The dashboard explains a dormant schedule or a missing queue, and deletes a dormant schedule."""

import logging

import pytest
from playwright.sync_api import expect
from psycopg.conninfo import make_conninfo
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.integrations.web import submit

NEVER = "0 0 29 2 *"
NAME = "<i id=injected>a/b&c"
DECLARED = [{"name": NAME, "queue": "q", "cron": NEVER}]


def opened(dsn, **options):
    return TestClient(create_app(dsn, auth=lambda _: True, **options))


def names(client):
    return [one.name for one in client.list_schedules()]


@pytest.fixture
def dormant(client):
    client.declare_schedules("shop", DECLARED)
    client.report_schedules("old", ["q"], schedules=DECLARED, application="shop")
    client.report_schedules("old", ["q"], stopped=True)
    client.report_schedules("new", ["q"], schedules=[], application="shop")


@pytest.mark.usefixtures("dormant")
def test_run_and_delete_a_dormant_schedule(page, url, client, caplog):
    caplog.set_level(logging.INFO, "pgq_sql.web.actions")
    client.schedule("manual", "q", cron=NEVER)
    page.set_viewport_size({"width": 390, "height": 800})
    page.goto(f"{url}/schedules")
    row = page.locator("tr:has(.dormant)")
    expect(row).to_contain_text("start a worker that declares it")
    expect(page.get_by_text("Delete…")).to_have_count(1)
    assert page.evaluate("document.documentElement.scrollWidth") <= 390

    row.get_by_text("Run now…").click()
    expect(page.locator("main")).to_contain_text("The schedule is dormant")
    page.click("text=Go back")
    row.get_by_text("Delete…").click()
    expect(page.locator("main")).to_contain_text(NAME)
    page.click("button:text('Delete')")

    expect(page.get_by_role("status")).to_have_text("The schedule was deleted.")
    assert names(client) == ["manual"]
    assert f'delete schedule {{"schedule": "{NAME}"}}: 1 schedule deleted' in caplog.text


@pytest.mark.usefixtures("dormant")
def test_a_schedule_that_is_declared_again_is_not_deleted(client, database):
    with opened(database) as web:
        question = web.get("/schedules/delete", params={"name": NAME})
        client.report_schedules("rollback", ["q"], schedules=DECLARED, application="shop")
        assert "is declared again" in submit(web, question, "Delete").text
        assert web.get("/schedules/delete", params={"name": NAME}).status_code == 404
        assert "dormant" not in web.get("/schedules/run", params={"name": NAME}).text
    assert names(client) == [NAME]


@pytest.mark.usefixtures("dormant")
def test_delete_needs_a_dashboard_and_a_role_that_may(client, database, as_role):
    info = as_role("observer").info
    observer = make_conninfo(info.dsn, password=info.password)
    for dashboard in (opened(database, read_only=True), opened(observer)):
        with dashboard as web:
            listed = web.get("/schedules").text
            assert "dormant" in listed
            assert "Delete…" not in listed
            form = {"csrf_token": web.cookies["pgq_csrf"]}
            assert (
                web.post("/schedules/delete", params={"name": NAME}, data=form).status_code == 403
            )
    assert names(client) == [NAME]


def test_a_missing_queue_is_marked(client, database):
    client.schedule("s", "q", cron=NEVER)
    with opened(database) as web:
        assert "does not exist" not in web.get("/schedules").text
        client.drop_queue("q")
        assert "The queue does not exist" in web.get("/schedules").text
        assert "Its queue does not exist" in web.get("/schedules/run?name=s").text


def test_pausing_the_last_of_many_schedules_shows_a_message(page, url, client):
    for number in range(20):
        client.schedule(f"s{number:02}", "q", cron=NEVER)
    page.goto(f"{url}/schedules")
    for button, message in (("Pause", "paused"), ("Resume", "resumed")):
        page.locator("tr:has-text('s19')").get_by_role("button", name=button).click()
        expect(page.get_by_role("status")).to_have_text(f"The schedule was {message}.")
        expect(page.get_by_role("status")).to_be_in_viewport()
