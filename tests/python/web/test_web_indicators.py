"""The tabs, the button Live and the times of schedules agree with what the page shows."""

import re
from datetime import timedelta

import pytest
from playwright.sync_api import expect

from pgq_sql.web._jobs import _order


@pytest.fixture
def backlog(client):
    """The task "mail" has a dead and a scheduled job, behind 30,000 other jobs."""
    for _ in range(30):
        client.enqueue_many("q", [0] * 1000)
    client.enqueue("q", headers={"task": "mail"}, delay=timedelta(hours=1))
    client.dead_letter_job(client.enqueue("q", headers={"task": "mail"}).job_id, "refused")


@pytest.mark.usefixtures("backlog")
def test_a_tab_counts_at_least_the_listed_jobs(page, url):
    for search in ("task=mail&state=dead", "task=mail"):
        page.goto(f"{url}/jobs?{search}")
        assert "~0" not in page.inner_text("nav.states")
    for state in ("scheduled", "dead"):
        expect(page.locator(f"nav.states .count.{state}")).to_have_text(re.compile(r"^~?[1-9]"))


@pytest.mark.usefixtures("backlog")
def test_the_total_of_a_paused_search_includes_the_other_tabs(page, url, monkeypatch):
    monkeypatch.setattr(_order, "timeout_of", lambda _: 0)
    page.goto(f"{url}/jobs?error_has=refused&after=0")
    expect(page.locator("#paused")).to_be_visible()
    expect(page.locator("nav.states .count")).to_have_text(["1+", "1"])
    assert "~0" not in page.inner_text("nav.states")


@pytest.mark.lab
def test_a_page_with_selected_text_is_not_live(page, url, client):
    page.goto(f"{url}/queue?name=q")
    live, ready = page.locator("#live"), page.locator(".tiles .ready strong")
    page.locator("h1").select_text()
    client.enqueue("q")
    expect(live).to_have_text("Not live", timeout=60_000)
    expect(ready).to_have_text("0")
    page.evaluate("getSelection().removeAllRanges()")
    expect(live).to_have_text("Live", timeout=60_000)
    expect(ready).to_have_text("1")


def test_next_runs_are_clock_times_in_the_zone_of_the_schedule(page, url, client):
    minutes = ",".join(map(str, range(60)))
    client.schedule("a", "q", cron="0 9 1 * *", timezone="America/New_York")
    client.schedule("b", "q", cron=f"{minutes} 3 29 2 *")
    client.schedule("c", "q", every=timedelta(days=1))
    page.set_viewport_size({"width": 1280, "height": 800})
    page.goto(f"{url}/schedules")
    monthly, yearly, daily = page.locator("td[data-label='Next runs']").all_inner_texts()
    assert len(re.findall(r"\w{3} \d{4}-\d\d-01 09:00 E[SD]T", monthly)) == 3
    assert re.findall(r"02-29 (03:\d\d) UTC", yearly) == ["03:00", "03:01", "03:02"]
    assert daily.count("UTC") == 3
    assert page.locator(".scroll").evaluate("table => table.scrollWidth <= table.clientWidth")
