"""The page of figures per task."""

from datetime import timedelta

from playwright.sync_api import expect

MARKUP = "<i id=injected>a&b=c"


def test_counts_link_to_their_jobs(page, url, client):
    for name in (MARKUP, MARKUP, MARKUP, "1 healthy"):
        client.enqueue("q", headers={"task": name})
    client.enqueue("q")
    retrying, dead = client.claim("q", "w", n=2)
    client.retry(retrying.job_id, retrying.token, delay=timedelta(hours=1))
    client.dead_letter(dead.job_id, dead.token)
    figures = {"retried": 1, "dead": 1, "runs": 2, "run_seconds": 4, "max_run_seconds": 3}
    client.report_worker("w", ["q"], options={"task_counts": {"q": {MARKUP: figures}}})

    page.goto(url)
    page.click("header >> text=Tasks")
    expect(page.locator("td.text")).to_have_text([MARKUP, "1 healthy", "Other jobs"])
    cells = page.locator("tbody tr").first.locator("td.number")
    expect(cells).to_have_text(["2", "0", "1", "1", "0", "2", "2 s", "3 s"])
    for state, job in (("retrying", retrying), ("dead", dead)):
        page.goto(url + "/tasks?queue=q")
        page.click(f"a.count.{state}")
        expect(page.locator("tbody tr")).to_have_count(1)
        expect(page.locator("tbody tr")).to_contain_text(f"#{job.job_id}")


def test_schedules_name_their_task_unless_headers_are_hidden(page, serve, client):
    client.schedule("nightly", "q", every=timedelta(days=1), headers={"task": "secret"})
    client.enqueue("q", headers={"task": "secret"})
    page.goto(serve() + "/schedules")
    expect(page.get_by_role("link", name="secret")).to_be_visible()
    hidden = serve(hide_payloads=True)
    for path, status in (("/schedules", 200), ("/tasks", 403)):
        response = page.request.get(hidden + path)
        assert response.status == status
        assert "secret" not in response.text()
        assert 'href="/tasks"' not in response.text()


def test_the_task_that_fails_most_is_first(page, url, client):
    counts = {"a": {"completed": 50}, "b": {"dead": 1}, "c": {"retried": 17}}
    client.report_worker("w", ["q"], options={"task_counts": {"q": counts}})
    page.goto(url + "/tasks")
    expect(page.locator("td.text")).to_have_text(["c", "b", "a"])
