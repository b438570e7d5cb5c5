"""The pages and the commands show the same numbers of jobs."""

import re
from datetime import timedelta

import psycopg
import pytest
from playwright.sync_api import expect

from pgq_sql.web._common import _counts
from support.commands.cli import pgq, pgq_json

HOUR = timedelta(hours=1)


def add(conn, queue, count, task, group=None):
    conn.execute(
        "select count(*) from pgq_sql.enqueue_many(%(queue)s, array_fill(jsonb '0', %(n)s::int[]),"
        " headers => array_fill(jsonb_build_object('task', %(task)s::text), %(n)s::int[]),"
        " group_keys => case when %(group)s::text is not null"
        " then array_fill(%(group)s::text, %(n)s::int[]) end)",
        {"queue": queue, "n": [count], "task": task, "group": group},
    )


def fail(conn, queue, count, function):
    for start in range(0, count, 1000):
        conn.execute(
            f"select pgq_sql.{function}(array_agg(job_id), array_agg(token),"
            " array_agg('refused: ' || translate(job_id::text, '0123456789', 'klmnopqrst')"
            " || '@example.com')) from pgq_sql.claim(%s, 'w', %s)",
            [queue, min(1000, count - start)],
        )


def shown(database, *command):
    return [line.split() for line in pgq(database, *command).out.splitlines()[1:]]


@pytest.fixture
def outage(client, conn):
    """The queue "q" has 1,500 retrying and 1,200 dead jobs."""
    client.alter_queue("q", retry_delay=HOUR, visibility_timeout=HOUR)
    add(conn, "q", 2700, "send")
    fail(conn, "q", 1500, "retry_many")
    fail(conn, "q", 1200, "dead_letter_many")


def assert_exact(page, url, database):
    for path in ("/", "/queues", "/queue?name=q", "/jobs?queue=q", "/tasks"):
        page.goto(url + path)
        expect(page.locator(".count.retrying")).to_have_text(["1,500"])
    for path, count in (("/retrying", "1,500"), ("/dead", "1,200")):
        page.goto(url + path)
        expect(page.locator("td[data-label=Jobs]")).to_have_text([count])
        page.click("text=Find similar")
        expect(page.locator(".results h2")).to_have_text(f"{count} jobs")
    (stats,) = pgq_json(database, "stats", "q")
    (task,) = (row for row in pgq_json(database, "tasks") if row["task"] == "send")
    for row in (stats, task):
        assert (row["retrying"], row["dead"], row["exact"]) == (1500, 1200, True)


@pytest.mark.usefixtures("outage")
def test_exact_figures(page, url, conn, database):
    add(conn, "q", 11_000, "import", group="acme")
    conn.execute("select pgq_sql.claim('q', 'w', 2) from generate_series(1, 3)")
    assert conn.execute("select waiting from pgq_sql.queue_stats('q')").fetchone()[0]
    add(conn, "q", 300, "report")
    assert_exact(page, url, database)
    page.goto(url)
    ready, waiting = conn.execute(
        "select ready, waiting from pgq_sql.queue_stats('q', 20000)"
    ).fetchone()
    assert ready + waiting == 11_299
    expect(page.locator(".chart.backlog strong")).to_have_text([f"{ready:,}", f"{waiting:,}"])
    page.goto(url + "/queue?name=q")
    expect(page.locator("td[data-label=Jobs]")).to_have_text(["11,000"])
    page.goto(url + "/tasks")
    expect(page.locator("td[data-label=Queued]")).to_have_text(["1,500", "10,999", "300"])

    page.goto(url + "/retrying")
    page.click("text=Find similar")
    tabs = page.locator("nav.states a")
    expect(tabs).to_have_text(["Retrying 1,500", "Dead jobs and letters 1,200"])


@pytest.mark.usefixtures("outage")
@pytest.mark.lab
def test_a_large_queue_has_one_estimate(page, url, client, conn, database):
    client.create_queue("large")
    add(conn, "large", 180_000, "first")
    add(conn, "large", 20_000, "last")
    assert_exact(page, url, database)

    (stats,) = shown(database, "stats", "large")
    ready = int(stats[1])
    assert (ready, stats[-1]) == (pytest.approx(200_000, rel=0.05), "estimate")
    for path in ("/", "/queues", "/queue?name=large", "/jobs", "/jobs?queue=large&state=ready"):
        page.goto(url + path)
        expect(page.locator("a[href$='state=ready']", has_text="~")).to_contain_text(
            [f"~{ready:,}"]
        )
        assert not re.search(r"\d\+", page.inner_text("main")), path

    queued = {row[1]: int(row[2]) for row in shown(database, "tasks", "large")}
    assert queued == pytest.approx({"first": 180_000, "last": 20_000}, abs=6000)
    page.goto(url + "/tasks?queue=large")
    page.click(f"text=~{queued['last']:,}")
    expect(page.locator(".results h2")).to_have_text(f"~{queued['last']:,} jobs")

    # JSON has lower bounds, which are those of the SQL functions.
    for command in (["stats", "large"], ["top"]):
        row = pgq_json(database, *command)[0]
        assert (row["queue"], row["ready"], row["exact"]) == ("large", 10_000, False)
    counts = [(row["task"], row["queued"]) for row in pgq_json(database, "tasks", "large")]
    assert counts == [(row.task, row.queued) for row in client.task_stats("large")]


def test_only_a_small_history_is_counted(page, url, client, conn, monkeypatch):
    for queue, jobs in {"q": 160_000, "medium": 20_000, "small": 30}.items():
        client.create_queue(queue)
        conn.execute(
            """insert into pgq_sql.done_job (id, queue_id, settings, priority, outcome, token,
              attempt, payload, run_at, enqueued_at, done_at, keep_until)
            select nextval('pgq_sql.job_id_seq'), q.id, q.version, 0, 'acked', 1, 1, '0', now(),
              now(), now(), 'infinity'
            from pgq_sql._find_queue(%s) q, generate_series(1, %s)""",
            [queue, jobs],
        )
    for queue, count in {"q": "~1", "medium": r"~[12]\d,000", "small": r"[^~]30\b"}.items():
        page.goto(f"{url}/jobs?queue={queue}&state=dead")
        expect(page.locator("a[href*='state=done']")).to_contain_text(re.compile(count))

    def time_out_in_history(request, *arguments, state):
        if "done" in state:  # one state, or a tuple of states
            raise psycopg.errors.QueryCanceled
        return matching(request, *arguments, state=state)

    matching = _counts.matching
    monkeypatch.setattr(_counts, "matching", time_out_in_history)
    client.enqueue("small", 0)
    for queue, count in {"medium": r"~[12]\d,000", "small": r"^Done( ~[1-9].*)?$"}.items():
        page.goto(f"{url}/jobs?queue={queue}&state=dead")
        expect(page.locator("a[href*='state=done']")).to_contain_text(re.compile(count))


@pytest.mark.parametrize("other_queues", [0, 10])
def test_the_backlog_chart_draws_its_figure(page, url, client, conn, other_queues):
    for number in range(other_queues):
        client.create_queue(f"a{number}")
    add(conn, "q", 401, "import", group="acme")
    while client.queue_stats("q").ready:
        client.claim("q", "w", 8)
    add(conn, "q", 50, "report")
    client.report_worker("w", ["q"])
    for path in ("/", "/queue?name=q"):
        page.goto(url + path)
        expect(page.locator(".chart.backlog p").first).to_have_text("50 ready 400 waiting")
        expect(page.locator(".chart.backlog .dots title")).to_have_text(re.compile(r"^50 at"))


@pytest.mark.parametrize("search", ["queue=q", "task=send"])
def test_the_total_counts_a_moving_job_once(page, url, client, conn, monkeypatch, search):
    client.alter_queue("q", keep_done=HOUR)
    add(conn, "q", 100, "send")
    count = _counts.matching

    def finish_a_job_and_count(*args, **kwargs):
        conn.execute("select pgq_sql.ack(job_id, token) from pgq_sql.claim('q', 'w')")
        return count(*args, **kwargs)

    monkeypatch.setattr(_counts, "matching", finish_a_job_and_count)
    page.goto(f"{url}/jobs?{search}")
    expect(page.locator("nav.states a").first).to_have_text("All 100")


def test_stalled_workers_share_a_line(page, url, client, conn):
    for number in range(29):
        client.report_worker(f"ill-{number}", ["q"], problem="ill", every=timedelta(hours=1))
    client.report_worker("stuck", ["q"], problem="a handler <b>hangs</b>")
    client.alter_queue("q", max_backlog=0)
    client.enqueue("q")
    assert [one.finding for one in client.doctor()].count("stalled worker") == 30

    page.goto(url)
    expect(page.locator("#health")).to_contain_text("backlog above threshold")
    line = page.locator("#health > details", has_text="stalled worker")
    line.get_by_text("stalled worker (30)").click()
    expect(line.locator("details:visible")).to_have_count(30)
    line.get_by_text("a handler <b>hangs</b>").click()
    expect(line.locator("p:visible")).to_contain_text("Check its handlers")
    line.get_by_text("Show workers").first.click()
    expect(page.locator("tbody tr")).to_have_count(30)


def test_addresses_form_one_group_and_earlier_patterns_select_no_more(client):
    addresses = ["ann@example.com", "o'neil+7@mail.example.org", "zoë@bücher.example", "#", "a@1.2"]
    client.enqueue_many("q", addresses)
    for job in client.claim("q", "w", n=5):
        client.dead_letter(job.job_id, job.token, f"refused: {{'{job.payload}': 451}}")
    groups = {group.pattern: group.count for group in client.count_dead_by_error("q")}
    expected = {"<1 address>": 3, "#": 1, "a@#": 1}
    assert groups == {f"refused: {{'{text}': #}}": count for text, count in expected.items()}
    for text, count in (expected | {"ann@example.com": 1}).items():
        assert client.count_matching({"error_pattern": f"refused: {{'{text}': #}}"}) == count
