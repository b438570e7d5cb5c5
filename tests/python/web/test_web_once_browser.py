"""Double clicks, and actions while a worker runs, in Chromium."""

from datetime import timedelta

import pytest
from playwright.sync_api import expect

from pgq_sql import Worker
from support.integrations.web import checked_page
from support.postgres.servers import wait_until
from support.worker.workers import running


@pytest.mark.parametrize("scripts", [True, False])
def test_a_double_click_runs_a_schedule_once(browser, url, client, scripts):
    client.schedule("s", "q", cron="0 0 29 2 *")
    with checked_page(browser, java_script_enabled=scripts) as page:
        page.goto(f"{url}/schedules/run?name=s")
        statuses = []

        def lose_first_response(route):
            """Keep the page open for the second click, as a slow response does."""
            statuses.append(route.fetch(max_redirects=0).status)
            route.fulfill(status=204)

        page.route("**/schedules/run*", lose_first_response, times=1)
        button = page.get_by_role("button", name="Run now")
        with page.expect_response("**/schedules/run*"):
            button.click()
        assert statuses == [303]
        if scripts:
            expect(button).to_be_disabled()
        else:
            button.click()
            expect(page.locator("#outcomes")).to_have_text("1 job enqueued (#1).")
    assert len(client.find_jobs({})) == 1


def test_cancel_while_a_worker_retries_the_jobs(page, url, client):
    def fail(job):
        raise ConnectionError("down")

    def retrying():
        return {job.job_id for job in client.find_jobs({"state": "retrying"})}

    delay = timedelta(milliseconds=300)
    client.alter_queue("q", max_attempts=10_000, retry_delay=delay, retry_max_delay=delay)
    late = client.enqueue("q", delay=timedelta(hours=1)).job_id
    client.enqueue_many("q", range(20))
    with running(Worker(client, {"q": fail})):
        button = page.get_by_role("button", name="Cancel")

        def asks():
            page.goto(f"{url}/matching/cancel?queue=q&state=retrying")
            return button.count()

        wait_until(asks, 30, message="a retrying job")
        count = int(button.inner_text().split()[1])
        client.promote(late)
        wait_until(lambda: late in retrying(), 30, message="another match")
        button.click()
        expect(page.locator("#outcomes")).to_contain_text(f"{count} job")
        expect(page.locator("#outcomes")).to_contain_text("cancelled.")
    left = [job.job_id for job in client.find_jobs({}) if job.state != "cancelled"]
    assert (len(left), late in left) == (21 - count, True)


@pytest.mark.parametrize("scripts", [True, False])
def test_go_back_keeps_the_selected_rows(browser, url, client, scripts):
    client.enqueue_many("q", [1, 2, 3])
    with checked_page(browser, java_script_enabled=scripts) as page:
        page.goto(f"{url}/jobs?queue=q")
        for job_id in (1, 3):
            page.get_by_label(f"Select job {job_id}").check()
        page.click("text=Suspend selected")
        page.click("text=Go back")
        expect(page.locator("[name=selected]:checked")).to_have_count(2)
        page.get_by_label("Select job 1").uncheck()
        page.click("text=Suspend selected")
        page.click("button:text('Suspend 1 job')")
        expect(page.locator("#outcomes")).to_have_text("1 job suspended.")
        expect(page.locator("[name=selected]:checked")).to_have_count(0)
    assert client.get_job(3).state == "suspended"
