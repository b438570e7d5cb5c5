"""The order, counts and filter of the job search, and the jobs that a job's page names."""

import html
import re
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import InvalidArgument, UnknownOption
from pgq_sql.web import create_app
from pgq_sql.web._common import _counts
from support.integrations.web import all_pages, submit

HOUR = timedelta(hours=1)


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


def kill(client, error, **options):
    client.enqueue("q", **options)
    (job,) = client.claim("q", "w")
    client.dead_letter(job.job_id, job.token, error)
    return job.job_id


def text_of(page, start, end):
    markup = page[page.index(start) :].partition(">")[2].partition(end)[0]
    return " ".join(re.sub("<.*?>", "", markup, flags=re.DOTALL).split())


def test_find_similar_selects_exactly_the_jobs_of_its_row(web, client):
    rows = [[kill(client, f"E: {n} declined") for n in (1, 2)]]
    rows += [[kill(client, error)] for error in ("E: 3 declined twice", "", "a\u202eb")]
    client.enqueue("q", max_attempts=1)
    (job,) = client.claim("q", "w")
    client.retry(job.job_id, job.token, error="E: 4 declined")
    rows.append([job.job_id])
    links = re.findall(r'href="([^"]*)">Find similar', web.get("/dead").text)
    links = [html.unescape(link) for link in links]
    assert sorted(sorted(all_pages(web, link)) for link in links) == rows
    assert all_pages(web, "/jobs?ids=%231, 3") == [3, 1]
    assert web.get("/jobs?ids=1,x").status_code == 400

    discard = re.search(r'href="(/matching/discard.*?)"', web.get(links[0]).text)[1]
    submit(web, web.get(html.unescape(discard)), "Discard 2 jobs")
    assert all_pages(web, "/jobs") == [6, 5, 4, 3]


def test_descending_pages_are_the_reverse_of_ascending_ones(client, conn):
    client.create_queue("r")
    client.enqueue_tree({"queue": "q", "children": [{}] * 260})
    for _ in range(3):
        client.enqueue_many("r", [1, 2], delays=[HOUR, HOUR])
        client.enqueue_many("q", range(300))
    kill(client, "broken", priority=1)

    def page(job_filter, after, n):
        query = "select job_id from pgq_sql.find_jobs(%s::jsonb, %s, %s)"
        return [job_id for (job_id,) in conn.execute(query, [f"{{{job_filter}}}", after, n])]

    for condition in (
        '"queue": "q"',
        '"queue": "r"',
        '"state": "scheduled"',
        '"payload_has": 7',
        '"parent_id": 1',
        '"ids": [5, 900]',
    ):
        expected = page(condition, 0, 2000)[::-1]
        n, found = len(expected) // 3 + 1, [0]
        while ids := page(f'{condition}, "order": "descending"', found[-1], n):
            found += ids
        assert found[1:] == expected != [], condition
    with pytest.raises(InvalidArgument, match="ascending or descending"):
        client.find_jobs({"order": "newest"})
    with pytest.raises(UnknownOption):
        client.count_matching({"order": "descending"})


def test_tabs_times_and_suggestions(web, client, database):
    kill(client, "broken", headers={"task": "resize"})
    client.alter_queue("q", visibility_timeout=HOUR)
    client.enqueue_many("q", range(60))
    client.enqueue("q", delay=HOUR)
    client.claim("q", "w")
    assert all_pages(web, "/jobs") == all_pages(web, "/jobs?after=0")[::-1] == [*range(62, 0, -1)]
    for state, time in [("dead", "died"), ("running", "started"), ("scheduled", "due in")]:
        assert time in text_of(web.get(f"/jobs?state={state}").text, 'label="Time"', "</td>")

    def tabs(query):
        return text_of(web.get(f"/jobs?{query}").text, 'aria-label="State"', "</nav>")

    assert {"All 62", "Ready 59", "Running 1", "Done 0"} < {*re.findall(r"\w+ \d+", tabs(""))}
    assert re.findall(r"(\w+) 1", tabs("task=resize&state=ready")) == ["All", "Dead"]

    options = re.compile('<option value="(?:queue|task):([^"]+)"')
    assert options.findall(web.get("/jobs?state=ready").text) == ["q", "resize"]
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as hidden:
        assert options.findall(hidden.get("/jobs").text) == ["q"]


def test_a_job_names_what_it_blocks_and_its_kept_children(web, client, monkeypatch):
    client.alter_queue("q", keep_done=HOUR, group_limit=1, dead_group="block")
    client.enqueue_tree({"queue": "q", "children": [{}]})
    assert "#1" in text_of(web.get("/jobs/2").text, 'id="blocks"', "</section>")
    for _ in range(2):
        (job,) = client.claim("q", "w")
        client.ack(job.job_id, job.token)
    assert "#2 done" in text_of(web.get("/jobs/1").text, 'id="children"', "</section>")
    assert all_pages(web, "/jobs?parent_id=1") == [2]

    dead = kill(client, "broken", group_key="g")
    for _ in range(2):
        client.enqueue("q", group_key="g")
    assert "in the group: 2." in text_of(web.get(f"/jobs/{dead}").text, 'id="blocks"', "</section>")

    monkeypatch.setattr(_counts, "SEARCHED", 1)
    page = web.get("/jobs/1").text
    assert ('href="/jobs/2"' in page, "?parent_id=1" in page) == (True, True)


def test_controls_are_visible_in_text_and_unchanged_in_forms(web, client):
    name = "a\u202eb"
    kill(client, f"{name}\n\x1b", payload=name, group_key=name, headers={"task": name})
    for path in ("/jobs", "/jobs/1", "/dead", f"/matching/discard?group_key={name}"):
        text = re.sub("<[^>]*>", "", web.get(path).text)
        assert (r"a\u202eb" in text, "\u202e" in text) == (True, False), path
    assert "b\n\\x1b</pre>" in web.get("/jobs/1").text
    assert f'<option value="task:{name}"' in web.get("/jobs").text


def test_a_chart_of_totals_omits_the_incomplete_step(web, client):
    page = web.get("/?period=15m").text
    throughput = page[page.index('aria-label="Throughput"') :].partition("</svg>")[0]
    assert throughput.count("<circle") == 14
