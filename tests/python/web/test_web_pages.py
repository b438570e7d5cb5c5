"""The content of the dashboard's pages, and the effect of its forms."""

import html
import re
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._common import _format
from pgq_sql.web._jobs import _changes
from support.integrations.web import submit


@pytest.fixture
def web(database, request):
    options = getattr(request, "param", {})
    with TestClient(create_app(database, auth=lambda _: True, **options)) as web:
        yield web


def fail(client, n=1):
    for job in client.claim("q", "w", n=n):
        client.dead_letter(job.job_id, job.token, "broken")


def remaining(client):
    return [job.job_id for job in client.find_jobs({}) if job.state != "cancelled"]


def test_empty_states_and_invalid_parameters(web):
    for path, status, text in [
        ("/", 200, "No queues"),
        ("/?period=24h", 200, "No measurements"),
        ("/jobs", 200, "No jobs"),
        ("/dead", 200, "No dead jobs"),
        ("/schedules", 200, "No schedules"),
        ("/schedules", 200, "pgq schedules add"),
        ("/workers", 200, "No workers"),
        ("/?period=1y", 400, "period must be one of"),
        ("/queue?name=nope", 404, "nope"),
        ("/jobs?id=1", 404, "keep_done"),
        ("/jobs/" + "9" * 19, 400, "whole number"),
        ("/jobs?after=-1", 400, "whole number"),
        ("/jobs?older_than=soon", 400, "is not a duration"),
        ('/jobs?payload_has=1,"queue":"q"', 400, "valid JSON"),
        ("/jobs?payload_has=1e9999999", 400, "valid JSON"),
        ("/matching/cancel", 400, "must not be empty"),
        ("/matching/cancel?state=ready&qeue=q", 400, "Cannot filter by qeue"),
        ("/matching/cancel?queue=a&queue=b", 400, "more than once"),
        ("/jobs/1/close", 404, "action must be one of"),
    ]:
        page = web.get(path)
        assert (page.status_code, text in page.text) == (status, True), path


def test_a_mistyped_queue_gets_a_suggestion(web, client):
    client.create_queue("emails")
    for path, status in ("/jobs", 400), ("/dead", 404):
        page = web.get(path, params={"queue": "emials"})
        assert page.status_code == status
        assert re.search(r"Did you mean \S+emails\S+\?", page.text)
        assert "Did you mean" not in web.get(path, params={"queue": "xyz"}).text


def test_search_by_external_id(web, client):
    client.enqueue_many("q", [1, 2], items=[None, {"external_id": "<b>"}])
    found = web.get("/jobs?external_id=<b>").text
    assert ('id="job-1"' in found, 'id="job-2"' in found) == (False, True)
    assert "<dd>&lt;b&gt;</dd>" in web.get("/jobs/2").text


def test_single_actions(web, client):
    client.enqueue("q", 1, delay=timedelta(hours=1))
    for label, state in [("Suspend", "suspended"), ("Resume", "scheduled"), ("Promote", "ready")]:
        submit(web, web.get("/jobs/1"), label)
        assert client.get_job(1).state == state
    fail(client)
    client.enqueue("q", 2)
    assert "1 job discarded." in submit(web, web.get("/jobs/1/discard"), "Discard 1 job").text
    assert "1 job cancelled." in submit(web, web.get("/jobs/2/cancel"), "Cancel 1 job").text
    assert remaining(client) == []

    client.schedule("a/b&c", "q", every=timedelta(days=1))
    for path in ("/queue?name=q", "/schedules"):
        paused = submit(web, web.get(path), "Pause")
        assert "badge paused" in paused.text
        assert ">Pause<" in submit(web, paused, "Resume").text


def test_an_action_changes_no_more_jobs_than_were_confirmed(web, client, monkeypatch):
    client.enqueue_many("q", [1, 2, 3])
    client.suspend(1)
    question = web.get("/matching/cancel?state=ready")
    client.resume(1)
    client.cancel(2)
    client.enqueue("q", 4)
    result = submit(web, question, "Cancel 2 jobs").text
    assert "1 job cancelled. 1 job unchanged: no longer matching (#2)." in result
    assert "2 jobs unchanged: not part of the confirmation (#1, #4)." in result
    assert remaining(client) == [1, 4]

    monkeypatch.setattr(_changes, "BATCH", 1)
    question = web.get("/matching/cancel?queue=q")
    assert "More jobs may remain" in question.text
    submit(web, question, "Cancel 1 job")
    assert remaining(client) == [4]


def test_a_redrive_counts_the_dead_members_of_a_tree(web, client):
    client.enqueue_tree({"queue": "q", "on_dead": "run", "children": [{}]})
    fail(client)
    fail(client)
    assert "2 jobs redriven." in submit(web, web.get("/jobs/2/redrive"), "Redrive 2 jobs").text


def test_dead_letters_can_be_redriven(web, client):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue_many("q", [1, 2])
    fail(client)
    assert "is now job 3" in web.get("/jobs/1").text
    question = web.get(re.search(r'"(/letters/.*?)"', web.get("/dead").text)[1])
    fail(client)
    for _ in range(2):
        assert "1 job redriven." in submit(web, question, "Redrive 1 job").text
    assert [client.queue_stats(name).ready for name in ("q", "letters")] == [1, 1]


def test_the_dead_letters_with_one_error_can_be_replayed(web, client):
    def follow(page, path):
        return web.get(html.unescape(re.search(f'href="({path}[^"]*)"', page.text)[1]))

    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")
    for error in ("timeout", "timeout", "refused"):
        client.dead_letter_job(client.enqueue("q", error).job_id, error)
    similar = follow(web.get("/dead"), r"/jobs\?queue=letters&amp;")
    assert submit(web, follow(similar, "/matching/replay"), "Replay 2 jobs").status_code == 200
    assert [job.payload for job in client.list_jobs(queue="q")] == ["timeout"] * 2
    assert "replay" not in web.get("/jobs?queue=q").text
    (letter,) = client.list_jobs(queue="letters")
    assert f"/jobs/{letter.job_id}/replay" in web.get(f"/jobs/{letter.job_id}").text


def test_a_cancelled_dependent_shows_the_cause(web, client):
    client.enqueue("q", depends_on=[client.enqueue("q").job_id])
    fail(client)
    client.claim("q", "w")
    page = web.get("/jobs/2").text
    assert "Why was this job cancelled?" in page
    assert "job 1 died: broken" in page


@pytest.mark.parametrize("web", [{"hide_payloads": True}], indirect=True)
def test_hidden_payloads_do_not_leak(web, client, conn):
    value = {"task": "secret"}
    client.alter_queue("q", keep_done=timedelta(days=1), retry_delay=timedelta(0))
    client.schedule("s", "q", cron="@yearly", payload=value, headers=value)
    client.enqueue("q", value, headers=value)
    client.claim("q", "w")
    conn.execute(
        """select pgq_sql.settle_and_claim('{}', 'w', job_ids => '{1}', tokens => '{1}',
          actions => '{retry}', errors => '{broken}', error_details => array['"secret"'::jsonb])"""
    )
    (job,) = client.claim("q", "w")
    client.heartbeat(1, job.token, progress=value)
    client.ack(1, job.token, result=value)
    for path in ("/jobs", "/jobs/1", "/schedules"):
        assert "secret" not in web.get(path).raise_for_status().text
    for path in ("/jobs", "/matching/cancel"):
        for key in (
            "payload_has",
            "headers_has",
            "task",
            "needs_task",
            "arguments",
            "any_argument",
        ):
            assert web.get(path, params={key: '{"key": "secret"}'}).status_code == 400


@pytest.mark.parametrize(
    ("web", "shown"), [({}, True), ({"hide_payloads": True}, False)], indirect=["web"]
)
def test_a_schedule_error_that_quotes_the_payload(web, shown, client, conn):
    client.schedule("s", "q", every=timedelta(days=1), payload="secret")
    conn.execute("alter table pgq_sql.job add check (payload = '1')")
    conn.execute("update pgq_sql.schedule set tick_at = tick_at - every, due_at = due_at - every")
    client.claim("q", "w")
    for path in ("/", "/schedules"):
        page = web.get(path).text
        assert "violates check constraint" in page
        assert ("secret" in page) == shown


def test_task_names(web, client):
    client.alter_queue("q", keep_done=timedelta(0))
    for task in ("<i>&", 7, "x" * 300):
        client.enqueue("q", headers={"task": task})
    for path in ("/jobs", "/jobs/1"):
        ((link, name),) = re.findall(r'"(/jobs\?task=.*?)">(.*?)</a>', web.get(path).text)
        assert name == "&lt;i&gt;&amp;"
    assert "x" * 199 + "…" in web.get("/jobs").text
    assert re.findall(r'id="job-(\d+)', web.get(link).text) == ["1"]
    submit(web, web.get("/matching/cancel", params={"task": "<i>&"}), "Cancel 1 job")
    assert [job.job_id for job in client.find_jobs({})] == [2, 3]


def test_a_dead_letter_has_the_task_name_of_its_job(web, client):
    client.create_queue("dlq")
    client.alter_queue("q", dead_letter_queue="dlq")
    client.enqueue("q", headers={"task": "resize"})
    (job,) = client.claim("q", "w")
    client.dead_letter(job.job_id, job.token, "no")
    client.enqueue("q", {"headers": {"task": "resize"}})
    assert re.findall(r'id="job-(\d+)', web.get("/jobs?task=resize").text) == ["2"]
    assert web.get("/jobs").text.count(">resize</a>") == 1


def test_lists_counts_and_pictures_are_bounded(web, client, conn):
    conn.execute("select pgq_sql.create_queue('r' || i) from generate_series(10, 60) i")
    client.enqueue_tree({"queue": "q", "children": [{}] * 40})
    client.enqueue_many("q", [0] * 1000)
    queues, jobs = web.get("/queues").text, web.get("/jobs?queue=q").text
    assert ">1,040<" in queues
    assert 'href="?after=r58"' in queues
    assert re.findall(r"name=(r\d+)", web.get("/queues?after=r58").text) == ["r59", "r60"]
    assert "1,041 jobs" in jobs
    assert 'href="?queue=q&amp;before=992"' in jobs
    assert web.get("/jobs/1").text.count('class="edge child"') == 30


def test_the_picture_shows_dependencies(web, client):
    client.enqueue_many("q", [1, 2])
    client.enqueue("q", depends_on=[1, 2])
    page = web.get("/jobs/3").text
    assert page.count('class="edge dependency"') == 2
    assert sorted(re.findall(r"<title>Job (\d) q</title>", page)) == ["1", "2", "3"]


def test_filters_and_charts_have_exact_numbers(web, client, conn):
    conn.execute("select pgq_sql.enqueue_many('q', '{0.1, 0.10000000000000000001}')")
    found = web.get("/jobs?payload_has=0.10000000000000000001").text
    assert re.findall(r'id="job-(\d+)', found) == ["2"]
    client.report_worker("w", ["q"], counts={"q": {"completed": 1_234_567}})
    assert "<strong>1,234,567</strong>" in web.get("/queue?name=q").text
    conn.execute("update pgq_sql.queue_minute set minute = minute - interval '5 min'")
    assert "<title>1,234,567 at " in web.get("/queue?name=q").text


def test_json_is_indented_only_outside_strings():
    assert _format.json(r'{"a, \"[": [], "b": 1.0}') == '{\n  "a, \\"[": [],\n  "b": 1.0\n}'


def test_an_observer_sees_every_page_but_no_action(client, role):
    dsn = role()
    client.grant_access(conninfo_to_dict(dsn)["user"], "observer")
    client.enqueue_tree({"queue": "q", "children": [{}]})
    client.schedule("s", "q", cron="@yearly")
    with TestClient(create_app(dsn, auth=lambda _: True)) as web:
        for path in ("", "queue?name=q", "jobs?queue=q", "jobs/1", "dead", "schedules", "workers"):
            page = web.get(f"/{path}").raise_for_status()
            assert not re.search('method="post"|/cancel', page.text), path
        assert web.get("/jobs/1/cancel").status_code == 403


def test_bulk_actions_cover_the_jobs_on_later_pages(client, database):
    client.enqueue_many("q", range(51))
    client.suspend(1)
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        assert "/matching/resume" in web.get("/jobs?queue=q").text
        assert "/matching/resume" not in web.get("/jobs?queue=q&state=ready").text
