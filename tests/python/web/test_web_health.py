"""What the dashboard shows while workers or jobs die."""

import html
import re
from datetime import timedelta

import psycopg
import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.integrations.web import all_pages
from support.pages import set_clock

HOUR = timedelta(hours=1)


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


def link(web, path, label):
    return html.unescape(re.search(rf'href="([^"]+)">{label}</a>', web.get(path).text)[1])


def advance(conn, seconds):
    set_clock(conn, "clock_timestamp()", seconds)


def hold(client, jobs, lease=30):
    """Let the worker "victim" claim jobs and send its last report."""
    held = client.claim("q", "victim", n=jobs, visibility_timeout=timedelta(seconds=lease))
    client.report_worker("victim", ["q*"], concurrency=8, running=jobs)
    return [job.job_id for job in held]


def lacks_worker(client):
    return "no live worker" in [one.finding for one in client.doctor()]


@pytest.mark.parametrize("letters", [False, True])
def test_health_names_the_queue_whose_jobs_die(web, client, letters):
    client.create_queue("other")
    if letters:
        client.alter_queue("q", dead_letter_queue="other")
    client.enqueue("q", max_attempts=1)
    (job,) = client.claim("q", "w")
    client.retry(job.job_id, job.token, "KeyError")
    for path in ("/", "/queue?name=q"):
        text = re.sub("</?a[^>]*>", "", web.get(path).text)
        assert 'queue "q": jobs are dying' in html.unescape(text)
    assert "jobs are dying" not in web.get("/queue?name=other").text


def test_an_outage_shows_its_causes_first_and_every_finding(page, url, client, conn):
    for number in range(12):
        client.create_queue(f"q{number}")
        client.enqueue(f"q{number}")
    client.report_worker("victim", ["q*"])
    client.report_worker("unrelated", ["mail"])
    advance(conn, 360)

    page.goto(url)
    # Other tests on the same server can cause findings about vacuum.
    lines = page.locator("#health > details > summary b", has_text=re.compile("worker|backlog"))
    expect(lines).to_have_text(["no live worker (12)", "silent worker (2)", "backlog (12)"])
    lines.last.click()
    expect(page.get_by_role("link", name="Show jobs")).to_have_count(12)

    page.goto(f"{url}/queue?name=q7")
    expect(lines).to_have_text(
        ['queue "q7": no live worker', 'worker "victim": silent worker', 'queue "q7": backlog']
    )


@pytest.mark.parametrize(("jobs", "lease"), [(3, 30), (20, 30), (20, 3600)])
@pytest.mark.parametrize("first_sweep", [35, 100, 1000])
def test_no_live_worker_lasts_until_a_worker_starts(client, conn, jobs, lease, first_sweep):
    client.enqueue_many("q", range(jobs))
    hold(client, 3, lease)
    for seconds in (35, 65, 100, 101, 130, 170, 230, 1000, 1001, 1070):
        advance(conn, seconds)
        if seconds >= first_sweep:
            client.sweep()
        assert seconds < 60 or lacks_worker(client), seconds
    client.report_worker("next", ["q"])
    assert not lacks_worker(client)


@pytest.mark.parametrize("call", ["pop('q')", "claim('q', 'unreported')"])
def test_a_consumer_that_does_not_report_can_replace_a_silent_worker(client, conn, call):
    client.enqueue_many("q", range(20))
    hold(client, 3)
    advance(conn, 100)
    assert lacks_worker(client)
    conn.execute(f"select pgq_sql.{call}")
    assert not lacks_worker(client)


def test_a_silent_worker_links_to_the_jobs_that_it_held(web, client, conn):
    def listed():
        page = web.get(link(web, "/workers", "victim")).text
        return [int(found) for found in re.findall(r'id="job-(\d+)"', page)]

    client.alter_queue("q", keep_done=HOUR)
    client.enqueue("q")
    (failed,) = client.claim("q", "victim")
    client.retry(failed.job_id, failed.token, "KeyError", delay=HOUR)
    client.enqueue("q", max_attempts=1)
    client.enqueue_many("q", range(3))
    held = hold(client, 3)
    advance(conn, 40)
    assert "3 at the last report" in web.get("/workers").text
    assert listed() == held
    client.sweep()
    assert listed() == held
    advance(conn, 50)
    *finished, _running = client.claim("q", "next", n=3)
    for job in finished:
        client.ack(job.job_id, job.token)
    assert listed() == held
    assert sorted(all_pages(web, link(web, "/worker?name=victim", "Show in Jobs"))) == held
    assert "No jobs found" in web.get("/worker?name=unknown").text


def test_a_restarted_worker_does_not_add_its_jobs_to_those_of_the_killed_one(web, client, conn):
    def listed():
        page = web.get("/worker?name=victim").text
        return [int(found) for found in re.findall(r'id="job-(\d+)"', page)]

    client.alter_queue("q", visibility_timeout=HOUR)
    client.enqueue_many("q", range(3))
    client.report_worker("victim", ["q"], instance="killed")
    held = [job.job_id for job in client.claim("q", "victim")]
    advance(conn, 60)
    client.claim("q", "victim")  # a worker claims before its first report
    client.report_worker("victim", ["q"], instance="restarted")
    client.claim("q", "victim")
    assert listed() == held


def test_the_held_jobs_of_each_shard_are_listed_through_a_router(cluster):
    held = []
    for shard, queue in enumerate(("near", "far")):
        cluster.place(queue, shard)
        with psycopg.connect(cluster.shards[shard], autocommit=True) as conn:
            for lease in ("1 s", "1 h"):
                conn.execute("select pgq_sql.enqueue(%s)", [queue])
                claim = "select job_id from pgq_sql.claim(%s, 'victim', visibility_timeout => %s)"
                held += conn.execute(claim, [queue, lease]).fetchone()
            advance(conn, 40)
            conn.execute("select pgq_sql.sweep()")
    with TestClient(create_app(cluster.dsn, auth=lambda _: True)) as web:
        page = web.get("/worker?name=victim").text
        assert re.findall(r'"Recovered">(.*?)<', page) == ["Yes", "Not yet"] * 2
        assert sorted(all_pages(web, link(web, "/worker?name=victim", "Show in Jobs"))) == held


def test_no_page_links_to_a_dropped_queue(web, client, conn):
    client.alter_queue("q", keep_done=HOUR)
    client.enqueue("q", max_attempts=1, group_key="g", headers={"task": "mail"})
    (dead,) = hold(client, 1)
    client.report_worker("victim", ["q"], options={"task_counts": {"q": {"mail": {"dead": 1}}}})
    client.create_queue("parents", keep_done=HOUR)
    parent = client.enqueue("parents").job_id
    client.enqueue("q", parent_id=parent)
    for queue in ("q", "parents"):
        (job,) = client.claim(queue, "w")
        client.ack(job.job_id, job.token)
    advance(conn, 40)
    client.sweep()
    client.drop_queue("q", force=True)
    for path in (f"/jobs/{dead}", f"/jobs/{parent}", "/worker?name=victim"):
        page = web.get(path).raise_for_status().text
        assert 'href="/queue?name=q"' not in page, path
        assert "(dropped)" in page, path
    assert "No tasks" in web.get("/tasks").text


def test_the_errors_of_a_queue_without_dead_jobs_are_those_of_its_retries(web, client):
    client.enqueue_many("q", [1, 2])
    first, second = client.claim("q", "w", n=2)
    client.retry(first.job_id, first.token, "Busy", delay=HOUR)
    assert "Busy" in web.get(link(web, "/queue?name=q", "Errors")).text
    client.dead_letter(second.job_id, second.token, "Refused")
    assert "Refused" in web.get(link(web, "/queue?name=q", "Errors")).text


@pytest.mark.usefixtures("client")
def test_an_overview_that_is_opened_during_a_lock_recovers(page, serve, conn):
    url = serve(statement_timeout=2)
    with conn.transaction():
        conn.execute("lock pgq_sql.job")
        assert page.goto(url).status == 504
        expect(page.locator("#banner")).to_have_text("The query exceeded the statement timeout.")
    expect(page.locator("#health")).to_be_visible(timeout=60_000)


@pytest.mark.usefixtures("client")
def test_a_queue_says_that_the_dashboard_is_read_only(web, database):
    assert "read-only" not in web.get("/queue?name=q").text
    with TestClient(create_app(database, auth=lambda _: True, read_only=True)) as reader:
        assert "This dashboard is read-only." in reader.get("/queue?name=q").text


@pytest.mark.usefixtures("client")
def test_the_mean_wait_says_what_time_it_covers(web):
    assert "latest mean wait over 1 min" in web.get("/?period=1h").text
    assert "latest mean wait over 30 min" in web.get("/?period=24h").text


def test_the_search_for_queues_ignores_case(web, client):
    client.create_queue("mails")
    assert link(web, "/queues?search=MAIL", "mails") == "/queue?name=mails"
