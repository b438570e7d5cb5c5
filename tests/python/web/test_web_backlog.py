"""Beside a large backlog, the figures are true or marked, and a page reads a bounded part of it."""

import html
import itertools
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from urllib.parse import urljoin

import psycopg
import psycopg_pool
import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._jobs import _order
from support.commands.cli import pgq, pgq_json
from support.postgres.servers import wait_until

ERROR = "%(error)s || ' ' || n || E'\\n' || repeat('frame ', 50)"
MAILBOX = "/jobs?state=dead&error_pattern=MailboxFull+%23"


def add_dead(conn, count, error, queue="q"):
    conn.execute(
        f"""insert into pgq_sql.dead_job (id, queue_id, settings, priority, token, attempt, payload,
          run_at, enqueued_at, dead_at, reason, error)
        select nextval('pgq_sql.job_id_seq'), q.id, q.version, 0, 1, 1, '0', now(), now(), now(),
          'failed', {ERROR}
        from pgq_sql._find_queue(%(queue)s) q, generate_series(1, %(count)s) n""",
        {"count": count, "error": error, "queue": queue},
    )


def add_done(conn, count):
    conn.execute(
        """insert into pgq_sql.done_job (id, queue_id, settings, priority, outcome, token, attempt,
          payload, run_at, enqueued_at, done_at, keep_until)
        select nextval('pgq_sql.job_id_seq'), q.id, q.version, 0, 'acked', 1, 1,
          to_jsonb(repeat('x', 500)), now(), now(), now() - interval '1 hour', 'infinity'
        from pgq_sql._find_queue('q') q, generate_series(1, %s)""",
        [count],
    )


def add_scheduled(client, conn, count, error=None):
    """Add jobs that are due in an hour. With an error, they are retrying."""
    first = client.enqueue("q", 0, delay=timedelta(hours=1)).job_id
    conn.execute(
        f"""with model as (delete from pgq_sql.job where id = %(first)s returning *)
        insert into pgq_sql.job
          (lane_id, run_at, enqueued_at, settings, payload, attempt, last_error)
        select lane_id, run_at, enqueued_at, settings, to_jsonb(repeat('x', 300)),
          (%(error)s::text is not null)::integer, {ERROR}
        from model, generate_series(1, %(count)s) n""",
        {"first": first, "count": count, "error": error},
    )


def figures(page):
    return page.locator("td[data-label=Jobs]").all_inner_texts()


def list_pages(web, path):
    """Follow a list to its end. Return the jobs' ids and the number of pages that paused."""
    ids, pauses = [], 0
    while path:
        text = web.get(path).raise_for_status().text
        ids += map(int, re.findall(r'<tr id="job-(\d+)"', text))
        pauses += "Continue the search" in text
        link = re.search(r'rel="next" href="([^"]+)"', text)
        assert "No jobs found" not in text or not link
        path = link and urljoin(path, html.unescape(link[1]))
    return ids, pauses


def estimate(text):
    assert text.startswith("~")
    return int(re.sub(r"\D", "", text))


@pytest.fixture
def rows_read(database):
    """Returns the number of rows of a table that the dashboard reads for a path."""
    options = {"min_size": 1, "max_size": 1, "kwargs": {"autocommit": True}}
    with (
        psycopg_pool.ConnectionPool(database, **options) as pool,
        TestClient(create_app(pool, auth=lambda _: True, statement_timeout=120)) as web,
    ):

        def total(table):
            with pool.connection() as conn:
                conn.execute("select pg_stat_force_next_flush()")
                return conn.execute(
                    """select sum(seq_tup_read + idx_tup_fetch)::bigint from pg_stat_user_tables
                    where relname ~ %s""",
                    [f"^{table}$"],
                ).fetchone()[0]

        def measure(path, table):
            before = total(table)
            web.get(path).raise_for_status()
            return total(table) - before

        yield measure


@pytest.mark.parametrize("state", ["dead", "retrying"])
def test_the_main_cause_comes_first(page, url, client, conn, state):
    # The pages count the latest dead jobs, but the first retrying jobs.
    causes = [(3000, "Timeout"), (27_000, "KeyError"), (50, "MailboxFull")]
    if state == "dead":
        for count, error in causes:
            add_dead(conn, count, error)
    else:
        for count, error in reversed(causes):
            add_scheduled(client, conn, count, error)
    for path in (f"/{state}", f"/{state}?queue=q"):
        page.goto(url + path)
        expect(page.locator("a.failure")).to_contain_text(["KeyError", "Timeout", "MailboxFull"])
        main, second, rare = figures(page)
        assert estimate(main) == pytest.approx(27_000, abs=1500)
        assert estimate(second) == pytest.approx(3000, abs=700)
        assert rare == "50+"


def test_the_main_cause_of_dead_letters_comes_first(client, conn):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    for count, error in ((9000, "KeyError"), (1000, "Timeout")):
        letter = {"schema": "pgq_sql.dead-letter.v1", "queue": "q", "reason": "failed"}
        client.enqueue_many("letters", [letter | {"error": error}] * count)
    client.enqueue_many("letters", [[1], "no letter", {"queue": "q"}])
    rows = conn.execute(
        """select origin, dead_letter_queue, pattern, count, exact
        from pgq_sql.count_matching_by_error('{"_sample": true, "queue": "q"}') order by 4 desc"""
    ).fetchall()
    assert rows == [
        ("q", "letters", "KeyError", pytest.approx(9000, abs=400), False),
        ("q", "letters", "Timeout", pytest.approx(1000, abs=400), False),
    ]


@pytest.mark.alone
def test_pages_read_no_more_beside_a_larger_backlog(client, conn, rows_read):
    client.alter_queue("q", keep_done=timedelta(days=1))
    tables = {
        "/jobs?queue=q&state=retrying&error_pattern=HTTP+%23": "job",
        "/jobs?queue=q&state=dead": "done_job.*",
        "/dead": "dead_job",
    }
    reads = []
    for jobs in (12_000, 24_000):
        add_done(conn, jobs)
        add_dead(conn, jobs, "KeyError")
        add_scheduled(client, conn, jobs)
        add_scheduled(client, conn, 300, "HTTP")
        conn.execute("vacuum analyze pgq_sql.done_job")
        reads.append({path: rows_read(path, table) for path, table in tables.items()})
    for path in tables:
        assert reads[1][path] <= 1.2 * reads[0][path] + 100, (path, reads)


@pytest.mark.parametrize("order", ["", "&after=0"])
@pytest.mark.usefixtures("client")
def test_a_search_that_runs_out_of_time_can_be_continued(database, conn, monkeypatch, order):
    add_dead(conn, 700, "KeyError")  # in either order, the first statement finds nothing
    for _ in range(3):
        add_dead(conn, 60, "MailboxFull")
        add_dead(conn, 700, "KeyError")
    query = "select id from pgq_sql.dead_job where error like 'Mailbox%' order by id"
    expected = [job_id for (job_id,) in conn.execute(query)]
    monkeypatch.setattr(_order, "_FIRST_READS", 250)

    def list_all(timeout):
        monkeypatch.setattr(_order, "timeout_of", lambda _: timeout)
        ids, pauses = list_pages(web, MAILBOX + order)
        assert ids == (expected if order else expected[::-1])
        return pauses

    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert list_all(timeout=0) >= 6
        assert list_all(timeout=1000) == 0
        monkeypatch.setattr(_order, "_FIRST_PAGE_SECONDS", 0)
        assert list_all(timeout=1000) == 1


@pytest.mark.lab
@pytest.mark.usefixtures("client")
def test_a_search_pauses_at_the_default_timeout(database, conn):
    add_dead(conn, 3, "MailboxFull")
    add_dead(conn, 25_000, "KeyError")
    # A search starts no statement after half of the timeout of 5 seconds.
    delayed = """select from pg_stat_activity
      where datname = current_database() and wait_event_type = 'Lock'
        and clock_timestamp() - query_start > '2.5 s'"""
    with (
        TestClient(create_app(database, auth=lambda _: True)) as web,
        ThreadPoolExecutor(1) as thread,
    ):
        with psycopg.connect(database) as locker:
            locker.execute("lock table pgq_sql.dead_job")
            search = thread.submit(list_pages, web, MAILBOX)
            wait_until(lambda: conn.execute(delayed).fetchall(), 30)
        ids, pauses = search.result()
    assert ids == [3, 2, 1]
    assert pauses >= 1


def test_samples_and_paused_searches_through_a_router(cluster, monkeypatch):
    expected = []
    for shard in (0, 1):
        cluster.place(f"q{shard}", shard)
        with psycopg.connect(cluster.shards[shard], autocommit=True) as conn:
            add_dead(conn, 70, "MailboxFull", f"q{shard}")
            add_dead(conn, 27_000, "KeyError", f"q{shard}")
            add_dead(conn, 2, "MailboxFull", f"q{shard}")
            query = "select id from pgq_sql.dead_job where error like 'Mailbox%' order by id"
            expected += [job_id for (job_id,) in conn.execute(query)]
    # Each page has time for about ten statements, and the search of each shard takes 16.
    monkeypatch.setattr(_order, "_FIRST_READS", 1750)
    monkeypatch.setattr(_order, "_MAX_READS", 1750)
    monkeypatch.setattr(_order, "monotonic", itertools.count().__next__)
    monkeypatch.setattr(_order, "timeout_of", lambda _: 40)
    with TestClient(create_app(cluster.dsn, auth=lambda _: True)) as web:
        for order in ("&after=0", ""):
            ids, pauses = list_pages(web, MAILBOX + order)
            assert sorted(ids) == expected
            assert 1 <= pauses <= 6
        estimates = re.findall(r"~[\d,]+", web.get("/dead").raise_for_status().text)
    assert [estimate(text) for text in estimates[:2]] == pytest.approx([27_000] * 2, abs=1500)


def test_a_capped_backlog_is_marked(page, url, client, conn, database):
    conn.execute(
        """select pgq_sql._add_to_series(q.id, now() - n * interval '1 minute', jsonb_build_object(
          'backlog', least(140000 - n * 30000, 100000), 'oldest_ready', (4 - n) || ' min'))
        from pgq_sql._find_queue('q') q, generate_series(1, 2) n"""
    )
    page.goto(url + "/queue?name=q")
    dots = page.locator(".chart.backlog .dots title")
    expect(dots).to_have_text([re.compile(r"^80,000 at"), re.compile(r"^100,000\+ at")])
    expect(page.locator(".chart.oldest-job .dots")).to_have_count(2)
    command = ("throughput", "q", "--period", "5m", "--step", "1m")
    text = pgq(database, *command).out
    assert re.findall(r"\d{5,}\+?", text) == ["80000", "100000+"]
    assert "lower bound" in text
    assert {row["backlog"] for row in pgq_json(database, *command)} == {None, 80_000, 100_000}


@pytest.mark.usefixtures("client")
def test_a_capped_rate_is_marked(conn, database, monkeypatch):
    monkeypatch.setattr("pgq_sql.client._figures.EXACT", 100)
    monkeypatch.setattr("pgq_sql.cli._commands.stats.JSON_BOUND", 100)
    add_dead(conn, 99, "KeyError")
    assert "+" not in pgq(database, "stats").out
    add_dead(conn, 20, "KeyError")
    for command in (["stats"], ["top", "--once"]):
        assert " 100+ " in pgq(database, *command).out
