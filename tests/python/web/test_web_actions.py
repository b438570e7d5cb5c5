"""The actions change what the user confirmed, say what they skipped, and are logged."""

import logging
import re
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.authentication import SimpleUser
from starlette.routing import Route
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._routes import ACTIONS, ROUTES
from support.integrations.web import submit

LOG = "pgq_sql.web.actions"
TREE = {"queue": "q", "children": [{"children": [{}]}, {}]}


def opened(dsn, **options):
    return TestClient(create_app(dsn, **(options or {"auth": lambda _: True})))


@pytest.fixture
def web(database):
    with opened(database) as web:
        yield web


def remaining(client):
    return [job.job_id for job in client.find_jobs({}) if job.state != "cancelled"]


def offers(web, job_id):
    page = web.get(f"/jobs/{job_id}").raise_for_status().text
    return re.findall(rf'"/jobs/{job_id}/([a-z-]+)"', page)


def test_only_declared_actions_accept_changes_and_read_only_rejects_each(client, database, caplog):
    routes = [route for route in ROUTES if isinstance(route, Route)]
    changing = [route.path for route in routes if route.methods - {"GET", "HEAD"}]
    assert changing == [action.path for action in ACTIONS]
    with opened(database, auth=lambda _: True, read_only=True) as web:
        web.get("/queues")
        for action in ACTIONS:
            path = action.path.format(job_id=1, action="cancel")
            assert "CSRF token" in web.post(path).text
            assert "read-only" in web.post(path, data={"csrf_token": web.cookies["pgq_csrf"]}).text
            assert web.get(path).status_code == (403 if action.ask else 405)
    assert [record.name for record in caplog.records] == [LOG] * len(ACTIONS)


def test_a_selection_changes_only_confirmed_jobs_and_names_the_others(web, client):
    client.enqueue_many("q", range(6))
    client.claim("q", "w")
    client.suspend(2)
    query = {"selected": [1, 2, 3, 4, 5], "list": "?queue=q"}
    question = web.get("/jobs/selected/suspend", params=query)
    assert "currently running (#1)" in question.text
    assert "already suspended (#2)" in question.text
    client.resume(2)
    client.cancel(3)
    result = submit(web, question, "Suspend 3 jobs")
    assert result.url.params["queue"] == "q"
    for text in (
        "2 jobs suspended.",
        "running (#1)",
        "confirmation (#2)",
        "already cancelled (#3)",
    ):
        assert text in result.text
    assert [job.job_id for job in client.find_jobs({"state": "suspended"})] == [4, 5]
    assert "No jobs to cancel" in web.get("/jobs/selected/cancel").text


def test_a_job_that_took_the_place_of_a_confirmed_one_is_not_changed(web, client):
    client.enqueue_many("q", [1, 2])
    client.suspend(1)
    question = web.get("/matching/cancel?state=ready")
    client.resume(1)
    client.suspend(2)
    result = submit(web, question, "Cancel 1 job").text
    assert "no longer matching (#2)" in result
    assert "not part of the confirmation (#1)" in result
    assert remaining(client) == [1, 2]


def test_cancel_a_tree(web, client):
    client.enqueue_tree(TREE)
    jobs = client.find_jobs({})
    parents = {job.parent_id for job in jobs}
    (root,) = [job.job_id for job in jobs if not job.parent_id]
    (middle,) = parents - {None, root}
    (leaf,) = [job.job_id for job in jobs if job.parent_id == middle]
    assert offers(web, root) == ["reschedule", "suspend", "cancel-tree", "copy"]
    assert offers(web, middle) == ["reschedule", "suspend", "cancel-subtree", "cancel-tree", "copy"]
    assert offers(web, leaf) == ["reschedule", "suspend", "cancel", "cancel-tree", "copy"]
    assert "No jobs to cancel" in web.get(f"/jobs/{root}/cancel").text
    refused = web.post(f"/jobs/{root}/cancel", data={"csrf_token": web.cookies["pgq_csrf"]})
    assert "its unfinished children must be cancelled with it" in refused.text

    question = web.get(f"/jobs/{leaf}/cancel-tree")
    assert "cannot be undone" not in question.text
    client.enqueue("q", parent_id=root)
    assert submit(web, question, "Cancel 4 jobs").status_code == 409
    submit(web, web.get(f"/jobs/{middle}/cancel-subtree"), "Cancel 2 jobs and 1 dependent")
    assert len(remaining(client)) == 3
    submit(web, web.get(f"/jobs/{root}/cancel-tree"), "Cancel 3 jobs")
    assert remaining(client) == []


def test_a_job_whose_parent_ended_cannot_be_redriven(web, client):
    parent = client.enqueue("q").job_id
    child = client.enqueue("q", parent_id=parent).job_id
    client.dead_letter_job(child)
    assert "redrive" in offers(web, child)
    client.cancel(parent)
    assert offers(web, child) == ["discard", "copy"]
    assert "the parent has ended" in web.get(f"/jobs/{child}/redrive").text


def test_a_redrive_button_changes_no_job_that_died_later(web, client):
    parent = client.enqueue("q").job_id
    child = client.enqueue("q", parent_id=parent).job_id
    client.dead_letter_job(child)
    page = web.get(f"/jobs/{child}")
    client.dead_letter_job(parent)
    assert submit(web, page, "Redrive").status_code == 409
    assert [job.state for job in client.find_jobs({})] == ["dead", "dead"]


def test_a_copy_keeps_the_data_hidden(client, database, conn, caplog):
    caplog.set_level(logging.INFO, LOG)
    client.alter_queue("q", keep_done=timedelta(days=1))
    conn.execute(
        """select pgq_sql.enqueue('q', '["secret", 0.10000000000000000000010]', 3, dedup_key => 'd',
          headers => '{"task": "secret"}', group_key => 'g', max_attempts => 9)"""
    )
    with opened(database, auth=lambda _: True, hide_payloads=True) as web:
        for state in ("ready", "cancelled"):
            question = web.get("/jobs/1/copy")
            assert ("retry settings" in question.text) == (state == "ready")
            result = submit(web, question, "Enqueue a copy")
            assert "1 job enqueued" in result.text
            assert "secret" not in question.text + result.text + caplog.text
            client.cancel(1)
    columns = "queue, payload::text, headers, priority, group_key, max_attempts"
    rows = conn.execute(f"select count(*) from pgq_sql.all_jobs group by {columns}").fetchall()
    assert rows == [(3,)]


@pytest.mark.parametrize("keep_dead", [timedelta(0), timedelta(hours=3), timedelta.max, None])
def test_a_copy_has_the_jobs_own_keep_dead(client, database, keep_dead):
    client.enqueue("q", keep_dead=keep_dead)
    with opened(database, auth=lambda _: True) as web:
        assert ("<dt>Keep dead" in web.get("/jobs/1").text) == (keep_dead is not None)
        submit(web, web.get("/jobs/1/copy"), "Enqueue a copy")
    assert client.get_keep_dead(2) == keep_dead


def test_a_copy_of_a_django_task_has_its_own_enqueue_time(client, database):
    client.enqueue("q", headers={"task": "f", "django_enqueued_at": "2020-01-01T00:00Z"})
    with opened(database, auth=lambda _: True) as web:
        submit(web, web.get("/jobs/1/copy"), "Enqueue a copy")
    assert client.get_job(2).headers == {"task": "f"}


@pytest.mark.parametrize("limit", [None, timedelta(minutes=5)])
def test_a_copy_keeps_a_long_retry_delay(client, conn, database, limit):
    client.alter_queue("q", retry_max_delay=limit, retry_jitter=(1, 1))
    client.enqueue("q", retry_delay=timedelta(hours=1))
    with opened(database, auth=lambda _: True) as web:
        submit(web, web.get("/jobs/1/copy"), "Enqueue a copy")
    conn.execute("select pgq_sql.retry(job_id, token) from pgq_sql.claim('q', 'w', 2)")
    copy = client.get_job(2)
    assert copy.retry_delay == timedelta(hours=1)
    assert copy.run_at - copy.enqueued_at >= copy.retry_delay


def test_a_copy_needs_the_producer_capability(client, role):
    dsn = role()
    client.enqueue("q")
    client.grant_access(conninfo_to_dict(dsn)["user"], "admin")
    with opened(dsn) as web:
        assert offers(web, 1) == ["reschedule", "suspend", "cancel"]
        assert "may not call enqueue" in web.get("/jobs/1/copy").text
        client.grant_access(conninfo_to_dict(dsn)["user"], "producer")
        assert "1 job enqueued" in submit(web, web.get("/jobs/1/copy"), "Enqueue a copy").text


def test_limits_change_only_where_the_user_edited_them(web, client, conn):
    def save(**fields):
        return web.post("/queue/limits?name=q", data=shown | fields)

    client.alter_queue("q", max_running=5)
    shown = dict(re.findall(r'name="(\w+)" value="(.*?)"', web.get("/queue/limits?name=q").text))
    client.alter_queue("q", group_limit=7)
    assert "Nothing was changed" in save().text
    for wrong in ({"rate_limit": "0"}, {"rate_limit": "9" * 18}, {"rate_interval": "soon"}):
        assert save(**wrong).status_code == 400, wrong
    assert "were changed" in save(max_running="", rate_limit="3", rate_interval="1 min").text
    query = "select max_running, rate_limit, rate_interval, group_limit from pgq_sql.queues"
    assert conn.execute(query).fetchall() == [(None, 3, timedelta(minutes=1), 7)]


def test_run_a_schedule(web, client, conn):
    client.schedule("s", "q", cron="0 0 29 2 *", payload=7, overlap="skip")
    query = "select next_run_at from pgq_sql.schedules"
    before = conn.execute(query).fetchall()
    question, other_tab = (web.get("/schedules/run?name=s") for _ in range(2))
    assert "1 job enqueued (#1)." in submit(web, question, "Run now").text
    assert "is unfinished (#1)." in submit(web, other_tab, "Run now").text
    assert "cannot run now" in web.get("/schedules/run?name=s").text
    assert conn.execute(query).fetchall() == before
    job = client.get_job(1)
    assert (job.state, job.payload, job.headers["schedule"]) == ("ready", 7, "s")

    client.schedule("keyed", "q", cron="0 0 29 2 *", dedup_key="k")
    client.pause_schedule("keyed")
    assert [client.run_schedule("keyed").outcome for _ in range(2)] == ["inserted", "existing"]


def named(user):
    def auth(request):
        request.scope["user"] = user
        return True

    return {"auth": auth}


@pytest.mark.parametrize(
    ("options", "shown"),
    [
        ({"password": "p"}, r'"b\n\u001b\u202e\""'),
        (named("ann"), '"ann"'),
        (named(SimpleUser("ann")), '"ann"'),
    ],
)
def test_the_log_names_the_user(client, database, caplog, options, shown):
    caplog.set_level(logging.INFO, LOG)
    client.enqueue("q")
    with opened(database, **options) as web:
        web.auth = ('b\n\x1b\u202e"', "p")
        submit(web, web.get("/jobs/1"), "Suspend")
    assert [record.getMessage() for record in caplog.records if record.name == LOG] == [
        f'user {shown} at testclient: suspend job {{"job": 1, "queue": "q"}}: 1 suspended #1'
    ]
