"""The dashboard's pages in Chromium."""

from datetime import timedelta
from urllib.parse import quote

import pytest
from playwright.sync_api import expect
from psycopg.conninfo import conninfo_to_dict

from support.integrations.web import checked_page

MARKUP = "\"'></pre></title><i id=injected>{{ 7 * 7 }}&amp;"
NUMBERS = "[9007199254740993, 0.10000000000000000000010, 0.00000001]"


@pytest.fixture(autouse=True)
def clock(page):
    page.clock.install()


def refresh_until(page, selector):
    """Advance the page's timers until an element is visible."""
    for _ in range(400):
        if page.locator(selector).is_visible():
            return
        page.clock.fast_forward(1000)
        page.wait_for_timeout(50)
    pytest.fail(f"{selector} did not appear")


def test_find_a_failed_job_redrive_it_and_see_it_finish(page, url, client):
    messages = []
    page.on("console", lambda message: messages.append(message.text))
    client.alter_queue("q", keep_done=timedelta(days=1))
    client.enqueue_many("q", [1, 2])
    errors = ["timeout", 'Traceback (most recent call last):\n  File "a.py"\nFull: mailbox 7']
    for job, error in zip(client.claim("q", "w", n=2), errors, strict=True):
        client.dead_letter(job.job_id, job.token, error)
    client.pause_queue("q")

    page.goto(url)
    page.click("header >> text=Dead")
    page.click("tr:has-text('Full: mailbox #') >> text=Find similar")
    expect(page.locator("td.details .failure")).to_have_text(["Full: mailbox 7"])
    page.click("text=#2")
    expect(page.locator("#attempts pre")).to_have_text(errors[1])
    page.click("button:text('Redrive')")
    expect(page.get_by_role("status")).to_have_text("1 job redriven.")
    expect(page.locator("#reasons")).to_contain_text("Paused")

    client.resume_queue("q")
    (job,) = client.claim("q", "w")
    client.ack(job.job_id, job.token, result="sent")
    refresh_until(page, "h1 .done")
    expect(page.locator("#result pre")).to_have_text('"sent"')
    assert messages == []


def test_cancel_a_job_and_restore_it(page, url, client):
    client.alter_queue("q", keep_done=timedelta(days=1))
    client.enqueue("q", {"to": MARKUP * 20}, headers={"task": "mail"})
    client.enqueue("q", depends_on=[1])
    page.set_viewport_size({"width": 390, "height": 800})
    page.goto(f"{url}/jobs/1")
    page.click("text=Cancel…")
    expect(page.locator("#jobs")).to_contain_text("#1 mail")
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
    page.click("button:text('Cancel 1 job and 1 dependent')")
    page.click("button:text('Restore')")
    expect(page.get_by_role("status")).to_have_text("1 job restored.")
    assert client.get_job(1).state == "ready"


def test_reschedule_a_job(page, url, client):
    client.enqueue("q")
    page.goto(f"{url}/jobs/1")
    page.click("text=Reschedule…")
    page.get_by_label("Time (UTC)").fill("2100-01-31T12:00")
    page.click("button:text('Reschedule 1 job')")
    expect(page.get_by_role("status")).to_have_text("1 job rescheduled.")
    assert client.get_job(1).run_at.timestamp() == 4105080000


def test_send_a_signal_at_phone_width(page, url, client):
    name = MARKUP + "x" * 100
    client.enqueue("q")
    (job,) = client.claim("q", "w")
    client.save_step(1, job.token, MARKUP, MARKUP)
    client.wait_for(1, job.token, "review", timedelta(days=3), signal=name)
    page.set_viewport_size({"width": 390, "height": 800})
    page.goto(f"{url}/jobs/1")
    expect(page.locator("#reasons")).to_contain_text(name)
    assert page.evaluate("document.documentElement.scrollWidth") == 390
    page.click("text=Send signal…")
    page.get_by_label("Value").fill('{"ok": true}')
    page.click("button:text('Send signal')")
    expect(page.get_by_role("status")).to_have_text("The signal was delivered (#1).")
    expect(page.locator("#injected")).to_have_count(0)
    (job,) = client.claim("q", "w")
    assert client.wait_for(1, job.token, "review").value == {"ok": True}


def test_markup_stays_text_and_numbers_stay_exact_at_phone_width(page, url, client, conn):
    value = {MARKUP: MARKUP}
    client.alter_queue("q", keep_done=timedelta(days=1))
    client.enqueue("q", value, headers=value, group_key=MARKUP, dedup_key=MARKUP)
    client.enqueue("q", value, headers={"task": MARKUP}, external_id=MARKUP)
    for job in client.claim("q", MARKUP, n=2):
        client.heartbeat(job.job_id, job.token, progress=value)
    conn.execute(
        "select pgq_sql.settle_and_claim('{q}', 'w', 0, '{1}', '{1}', '{dead_letter}',"
        " errors => array[%(text)s], error_details => array[to_jsonb(%(text)s::text)])",
        {"text": MARKUP},
    )
    client.ack(2, 1, result=value)
    conn.execute("select pgq_sql.enqueue('q', %s)", [NUMBERS])
    client.schedule(MARKUP, "q", cron="@yearly")
    client.report_worker(MARKUP, ["q"], host=MARKUP, version=MARKUP, problem=MARKUP)

    page.set_viewport_size({"width": 360, "height": 700})
    search = f"?error_has={quote(MARKUP)}"
    paths = ["", "jobs/1", "jobs/2", "dead", "schedules", "workers"]
    for path in [*paths, f"jobs{search}", f"matching/discard{search}"]:
        page.goto(f"{url}/{path}")
        assert "<i id=injected>" in page.inner_text("main"), path
        assert page.locator("#injected").count() == 0, path
        assert page.evaluate("document.documentElement.scrollWidth") == 360, path
    page.goto(f"{url}/jobs/3")
    assert "".join(page.inner_text("#payload pre").split()) == NUMBERS.replace(" ", "")


def test_keyboard_theme_and_refresh_keep_their_state(page, url, client):
    page.goto(f"{url}/queues")
    page.click("#theme")
    page.keyboard.type("gj")
    page.wait_for_url("**/jobs")
    expect(page.locator("html")).to_have_css("color-scheme", "dark")
    page.keyboard.type("/queue:q")
    client.enqueue_many("q", [1, 2])
    refresh_until(page, "#job-2")
    page.keyboard.press("Enter")
    page.wait_for_url("**/jobs?queue=q")
    page.keyboard.type("jjk")
    expect(page.locator(":focus")).to_have_text("#2")


def test_the_banner_shows_only_while_the_database_is_unreachable(page, serve, proxy, client):
    page.goto(serve(dsn=proxy.dsn) + "/queues")
    proxy.refuse()
    proxy.cut()
    refresh_until(page, "#banner:text('The database is unreachable.')")
    expect(page.locator("table")).to_be_visible()
    assert page.reload().status == 503
    expect(page.locator("#banner")).to_be_visible()
    proxy.accept()
    refresh_until(page, "table")
    expect(page.locator("#banner")).to_be_hidden()


def test_a_refresh_keeps_the_selection(page, url, client):
    client.enqueue_many("q", [1, 2, 3])
    page.goto(f"{url}/jobs?state=ready")
    expect(page.get_by_text("Cancel selected")).to_be_hidden()
    page.click("text=Select all")
    page.get_by_label("Select job 2").uncheck()
    client.cancel(2)
    client.enqueue("q", 4)
    refresh_until(page, "#job-4")
    client.suspend(1)
    refresh_until(page, "#selected:has-text('2 selected. The list has changed')")
    expect(page.locator("#live")).to_have_text("Not live")
    page.click("text=Cancel selected")
    page.click("button:text('Cancel 2 jobs')")
    expect(page.locator("#outcomes")).to_have_text("2 jobs cancelled.")
    assert [job.job_id for job in client.find_jobs({"state": "ready"})] == [4]


def test_pause_limit_and_resume_a_group(page, url, client):
    key = f"-/{MARKUP}\n".ljust(1000, "x")
    client.enqueue("q", group_key=key)
    page.set_viewport_size({"width": 360, "height": 700})

    def click(text, next_text):
        page.get_by_text(text, exact=True).click()
        expect(page.locator("body")).to_contain_text(next_text)
        assert page.locator("#injected").count() == 0, text
        assert page.evaluate("document.documentElement.scrollWidth") == 360, text

    page.goto(f"{url}/jobs/1")
    click("Pause group…", "Pause this group?")
    page.get_by_label("Duration").first.fill("2 hours")
    click("Pause group", "The group was paused.")
    assert client.claim("q", "w") == []
    page.goto(f"{url}/queue?name=q")
    click("Limits…", "Limits of group")
    page.fill("[name=group_limit]", "unlimited")
    click("Save limits", "The limits were changed.")
    expect(page.locator("#groups tbody").last).to_contain_text("unlimited")
    click("Resume group", "The group was resumed.")
    assert [job.group_key for job in client.claim("q", "w")] == [key]
    page.get_by_label("Group key").fill("a/b")
    click("Open group", "Group a/b")


def test_pause_and_resume_a_named_limit(page, url, client):
    name = "llm/".ljust(100, "x")
    client.set_limit(name, 10**15, timedelta(hours=1))
    client.alter_queue("q", limits=[name])
    client.enqueue("q")
    page.set_viewport_size({"width": 360, "height": 700})

    def click(text, next_text):
        page.get_by_text(text, exact=True).click()
        expect(page.locator("body")).to_contain_text(next_text)
        assert page.evaluate("document.documentElement.scrollWidth") == 360, text

    page.goto(f"{url}/queues")
    click("Named limits", "0 of 1,000,000,000,000,000 per 1 h")
    click("Pause limit…", "Pause this limit?")
    page.get_by_label("Duration").fill("2 hours")
    click("Pause limit", "The limit was paused.")
    assert client.claim("q", "w") == []
    page.goto(f"{url}/jobs/1")
    click("Open named limits", "ends in 2 h")
    click("Resume limit", "The limit was resumed.")
    expect(page.locator("h1")).to_have_text("q")
    assert len(client.claim("q", "w")) == 1


NEW_ACTIONS = {
    "selection": ("/jobs", "Suspend selected…", "Suspend 1 job", "1 job suspended."),
    "limits": ("/queue?name=q", "Change limits…", "Save limits", "The limits were changed."),
    "schedule": ("/schedules", "Run now…", "Run now", "1 job enqueued (#3)."),
    "copy": ("/jobs/2", "Enqueue a copy…", "Enqueue a copy", "1 job enqueued (#4)."),
    "tree": ("/jobs/2", "Cancel tree…", "Cancel 2 jobs", "2 jobs cancelled."),
}


def test_actions_need_permission_and_a_token_but_no_script(browser, serve, client, role):
    client.enqueue("q", parent_id=client.enqueue("q").job_id)
    client.schedule("s", "q", cron="0 0 29 2 *")
    dsn = role()
    client.grant_access(conninfo_to_dict(dsn)["user"], "observer")
    admin, observer = serve(), serve(dsn=dsn)
    with checked_page(browser, java_script_enabled=False) as page:

        def confirm(name, button):
            if name == "limits":
                page.get_by_label("Max running").fill("4")
            with page.expect_navigation() as navigation:
                page.get_by_role("button", name=button).click()
            return navigation.value.status

        for name, (path, offer, button, message) in NEW_ACTIONS.items():
            page.goto(observer + path)
            assert page.get_by_text(offer).count() == 0, name
            page.goto(admin + path)
            if name == "selection":
                page.get_by_label("Select job 2").check()
            with page.expect_navigation():
                page.get_by_text(offer).click()
            question = page.url
            page.context.clear_cookies()
            assert confirm(name, button) == 403, name
            assert "CSRF token" in page.inner_text("main"), name
            assert page.goto(question.replace(admin, observer)).status == 403, name
            page.goto(question)
            assert confirm(name, button) == 200, name
            assert page.inner_text("#outcomes") == message
            print(f"{name}: observer 403, no token 403, admin: {message}")
