"""The finding, link and metric of each stall, and the lists that show it."""

import html
import re
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql.metrics import QueueMetrics
from pgq_sql.tasks import Tasks
from pgq_sql.web import create_app
from support.commands.cli import pgq
from support.pages import set_clock
from support.schema.cost import buffers

DAY = timedelta(days=1)
ODD = "it's \\ \"odd\" .find_jobs('&"


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture
def at(conn, client):
    """Stops the database's clock at a number of seconds after the start of the test."""
    (start,) = conn.execute("select date_trunc('minute', now() + '1 min')::text").fetchone()

    def move(seconds):
        set_clock(conn, f"timestamptz '{start}'", seconds)

    move(0)
    client.alter_queue("q", visibility_timeout=DAY)
    return move


@pytest.fixture
def web(database):
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        yield web


def details(client, finding):
    found = [one for one in client.doctor() if one.finding == finding]
    assert {one.severity for one in found} <= {"warning"}
    return [one.detail for one in found]


def stalls(client):
    (family,) = (one for one in QueueMetrics(client).collect() if one.name == "pgq_stall_seconds")
    assert len(family.samples) == 6
    return {one.labels["kind"]: one.value for one in family.samples if one.value}


def linked_jobs(web, finding):
    link = re.search(rf'(?s): {finding}</b>(?:(?!</summary>).)*href="([^"]+)"', web.get("/").text)
    page = web.get(html.unescape(link[1]))
    assert page.status_code == 200
    return {int(job_id) for job_id in re.findall(r'id="job-(\d+)"', page.text)}


def flood(client, jobs, group=ODD):
    ids = [one.job_id for one in client.enqueue_many("q", [None] * jobs, group_keys=[group] * jobs)]
    while client.queue_stats("q").ready:
        client.claim("q", "w", 8)
    return set(ids)


def report_runs(client, task, runs, mean, longest):
    figures = {"runs": runs, "run_seconds": runs * mean, "max_run_seconds": longest}
    client.report_worker("w", ["q"], options={"task_counts": {"q": {task: figures}}})


class TestGroupBacklog:
    def test_many_jobs_wait_for_five_minutes(self, client, at, web):
        ids = flood(client, 150)
        flood(client, 5, "small")
        at(299)
        assert (details(client, "backlog behind group"), stalls(client)) == ([], {})
        at(301)
        assert details(client, "backlog behind group") == [
            f'153 or more jobs wait for a slot, the first for 00:05:01; most are in group "{ODD}"'
            ", whose group_limit is 1"
        ]
        assert stalls(client) == {"group": 301}
        assert set() < linked_jobs(web, "backlog behind group") <= ids

    @pytest.mark.parametrize("most", [3, 2100])
    def test_max_backlog_applies_at_once(self, client, conn, most):
        alter = "select pgq_sql.alter_queue('q', options => jsonb_build_object('max_backlog', %s))"
        flood(client, most + 2)
        for limit, findings in (most + 1, 0), (most, 1):
            conn.execute(alter, [limit])
            assert len(details(client, "backlog behind group")) == findings

    def test_a_few_jobs_are_no_backlog(self, client, at):
        flood(client, 50)
        at(600)
        assert stalls(client) == {}

    def test_pauses_are_exempt(self, client, at):
        flood(client, 150)
        at(600)
        client.pause_group("q", ODD)
        assert (details(client, "backlog behind group"), stalls(client)) == ([], {})
        client.resume_group("q", ODD)
        assert stalls(client) == {"group": 600}
        client.pause_queue("q")
        assert (details(client, "backlog behind group"), stalls(client)) == ([], {})


def fail(client, job_id, delay=timedelta(hours=1)):
    """Fail one attempt of a job, and let a claim park the jobs behind it."""
    client.promote(job_id)
    (job,) = (one for one in client.claim("q", "w", 8) if one.job_id == job_id)
    client.retry(job_id, job.token, "rejected", delay=delay)
    client.claim("q", "w", 8)


class TestHeldGroup:
    FINDING = "failing job holds group"

    @pytest.fixture
    def head(self, client, at):
        at(0)
        first, _ = (client.enqueue("q", group_key=ODD, max_attempts=9).job_id for _ in range(2))
        return first

    def test_one_job_waits_for_15_minutes(self, client, at, web, head):
        fail(client, head)
        at(899)
        assert (details(client, self.FINDING), stalls(client)) == ([], {})
        at(901)
        assert details(client, self.FINDING) == [f'job {head} has held group "{ODD}" for 00:15:01']
        assert stalls(client) == {"group": 901}
        assert linked_jobs(web, self.FINDING) == {head}
        client.dead_letter_job(head)
        assert details(client, self.FINDING) == []

    def test_the_time_begins_with_the_first_failure(self, client, at, head):
        client.claim("q", "w", 8, visibility_timeout=timedelta(hours=1))
        at(1000)
        assert details(client, self.FINDING) == []
        client.retry(head, 1, "rejected")
        at(1500)
        fail(client, head)
        assert details(client, self.FINDING) == []
        at(2000)
        assert stalls(client) == {"group": 1000}

    @pytest.mark.parametrize(("failures", "findings"), [(2, 0), (3, 1)])
    def test_a_running_job_needs_three_failures(self, client, at, head, failures, findings):
        for _ in range(failures):
            fail(client, head)
        at(3601)
        assert len(client.claim("q", "w", 8)) == 1
        assert len(details(client, self.FINDING)) == findings

    def test_a_job_must_have_waited(self, client, at):
        fail(client, client.enqueue("q", group_key="g").job_id)
        at(1000)
        client.enqueue("q", group_key="g")
        client.claim("q", "w", 8)
        assert details(client, self.FINDING) == []
        at(2000)
        assert stalls(client) == {"group": 1000}

    def test_a_group_that_advances_in_another_slot_is_not_held(self, client, at, head):
        fail(client, head)
        client.alter_queue("q", group_limit=2)
        for _ in range(2):
            client.enqueue("q", group_key=ODD)
        client.claim("q", "w", 8, visibility_timeout=timedelta(hours=1))
        at(1000)
        assert client.queue_stats("q").waiting == 1
        assert details(client, self.FINDING) == []

    def test_pauses_are_exempt(self, client, at, head):
        fail(client, head)
        at(1000)
        client.pause_group("q", ODD)
        assert stalls(client) == {}
        client.resume_group("q", ODD)
        client.claim("q", "w", 8)
        assert stalls(client) == {"group": 1000}
        client.pause_queue("q")
        assert (details(client, self.FINDING), stalls(client)) == ([], {})


@pytest.mark.parametrize("letters", [None, "letters"])
def test_deaths_are_reported_for_ten_minutes(client, at, web, letters):
    client.create_queue("letters")
    client.create_queue("origin", max_attempts=1, dead_letter_queue=letters)
    client.enqueue("origin")
    (job,) = client.claim("origin", "w")
    client.retry(job.job_id, job.token, "rejected")
    client.purge_queue("letters")
    at(599)
    (found,) = (one for one in client.doctor() if one.finding == "jobs are dying")
    assert (found.severity, found.subject) == ("warning", 'queue "origin"')
    assert found.detail == "the latest job died 00:09:59 ago"
    assert re.search(r'(?s)jobs are dying</b>.*?href="/dead\?queue=origin"', web.get("/").text)
    at(601)
    assert details(client, "jobs are dying") == []


class TestLongRunningJob:
    @pytest.mark.parametrize(
        ("runs", "mean", "longest", "limit"),
        [(9, 0.1, 0.2, 60), (9, 20, 30, 200), (900, 1, 400, 400), (2, 1, 1, 3600)],
    )
    def test_the_limit_depends_on_the_task(self, client, at, runs, mean, longest, limit):
        report_runs(client, "a", runs, mean, longest)
        report_runs(client, "other", 9, 500, 500)
        client.enqueue("q", headers={"task": "a"})
        client.claim("q", "w")
        at(limit - 1)
        assert (details(client, "long-running job"), stalls(client)) == ([], {})
        at(limit + 1)
        assert len(details(client, "long-running job")) == 1
        assert stalls(client) == {"running": limit + 1}

    def test_only_the_long_jobs_are_linked(self, client, at, web, database):
        report_runs(client, "secret", 9, 0.1, 0.2)
        client.enqueue_many("q", [0] * 4, headers=[{"task": "secret"}] * 4)
        first, second = client.claim("q", "w", 2)
        at(100)
        client.heartbeat(first.job_id, first.token)
        client.claim("q", "w")
        at(120)
        assert details(client, "long-running job") == [
            (
                f"job {first.job_id} has run for 00:02:00, and 1 more for too long; "
                'task "secret"; a run usually takes 0.100 s'
            )
        ]
        assert linked_jobs(web, "long-running job") == {first.job_id, second.job_id}
        (task,) = client.task_stats("q")
        assert (task.max_run.total_seconds(), task.avg_run.total_seconds()) == (120, 0.1)
        with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as hiding:
            assert "secret" not in hiding.get("/").text
            assert len(linked_jobs(hiding, "long-running job")) == 2

    def test_max_run_time_permits_a_long_run_of_a_rare_task(self, client, at):
        client.enqueue("q", max_run_time=timedelta(hours=3))
        client.claim("q", "w")
        at(7200)
        assert stalls(client) == {}

    def test_lists_show_the_time(self, client, at, web, database):
        at(-7260)
        client.enqueue("q")
        client.claim("q", "w")
        listed = pgq(database, "jobs", "--state", "running").out
        assert re.search(r"(?is)running for.* 2 ?h", listed)
        assert re.search(r"started</span> <time[^>]*>2 h ago", web.get("/jobs").text)


def test_failing_jobs_are_linked_in_every_state(client, at, database):
    client.alter_queue("q", max_attempts=9, retry_delay=timedelta(0))
    ids = {client.enqueue("q", headers={"task": "secret"}).job_id for _ in range(3)}
    for seconds in 300, 600, 900:
        jobs = client.claim("q", "w", 3)
        at(seconds)
        for job in jobs:
            client.heartbeat(job.job_id, job.token)
            client.retry(job.job_id, job.token)
    client.reschedule(max(ids), delay=DAY)
    client.claim("q", "w")
    client.enqueue("q", headers={"task": "secret"})
    assert stalls(client) == {"failing": 600}
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as hiding:
        assert "secret" not in hiding.get("/").text
        assert linked_jobs(hiding, "failing jobs hold slots") == ids


class TestSkippedTicks:
    def test_until_the_next_run(self, client, at, web, database):
        client.alter_queue("q", keep_done=timedelta(0))
        client.schedule("often", "q", every=timedelta(seconds=10), overlap="skip")
        at(10)
        (job,) = client.claim("q", "w")
        assert (
            "skipping" not in (pgq(database, "schedules").out + web.get("/schedules").text).lower()
        )
        for seconds, expected in (70, {}), (80, {"schedule": 70}):
            at(seconds)
            client.sweep()
            assert stalls(client) == expected
        assert details(client, "schedule skips ticks") == [
            f"it has enqueued no job for 00:01:10, because its job {job.job_id} is unfinished"
        ]
        assert linked_jobs(web, "schedule skips ticks") == {job.job_id}
        assert "skipping ticks" in pgq(database, "schedules").out
        page = web.get("/schedules").text
        assert "Skipping ticks" in page
        assert f'/jobs/{job.job_id}"' in page

        client.ack(job.job_id, job.token)
        assert f'/jobs/{job.job_id}"' not in web.get("/schedules").text
        at(90)
        client.sweep()
        assert (details(client, "schedule skips ticks"), stalls(client)) == ([], {})

    def test_a_dedup_key_blocks_the_first_three_ticks(self, client, at, web):
        holder = client.enqueue("q", dedup_key="k", delay=DAY)
        client.schedule("s", "q", cron="* * * * *", dedup_key="k")
        for seconds, expected in (120, {}), (180, {"schedule": 180}):
            at(seconds)
            client.sweep()
            assert stalls(client) == expected
        assert linked_jobs(web, "schedule skips ticks") == {holder.job_id}
        client.pause_schedule("s")
        assert stalls(client) == {}


def test_unknown_task(client, at, web, database):
    def reasons():
        return [one.reason for one in client.explain_job(job_id)]

    tasks = Tasks(client)
    tasks.task(queue="q", name="kept")(lambda: None)
    client.enqueue("q", headers={"task": "kept"}, delay=DAY)
    job_id = client.enqueue("q", {}, headers={"task": "removed"}).job_id
    at(30)
    assert "unknown task" not in reasons()
    tasks.worker().run(until_idle=True)
    assert reasons()[:2] == ["scheduled", "unknown task"]
    assert "does not know its task" in pgq(database, "job", str(job_id)).out
    assert stalls(client) == {"unknown_task": 30}
    assert linked_jobs(web, "unknown task") == {job_id}
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=True)) as hiding:
        assert "removed" not in hiding.get("/").text

    client.promote(job_id)
    assert (reasons()[0], reasons()[-1]) == ("unknown task", "ready")
    (job,) = client.claim("q", "newer")
    client.release(job.job_id, job.token)
    assert "unknown task" not in reasons()
    assert stalls(client) == {}


def test_a_finding_about_a_queue_links_to_the_jobs_in_its_state(client, at, web):
    ready = client.enqueue("q").job_id
    client.enqueue("q", delay=DAY)
    at(301)
    assert linked_jobs(web, "backlog") == linked_jobs(web, "no live worker") == {ready}


@pytest.mark.alone
def test_quick_failures_add_little_to_a_scrape(conn, client, at):
    jobs = 200
    client.enqueue_many("q", [{}] * jobs)
    costs = []
    for minute in range(3):
        at(60 * minute)
        conn.execute(
            """select pgq_sql.retry(job_id, token, error => 'refused', delay => '30 s')
            from pgq_sql.claim('q', 'w', %s)""",
            [jobs],
        )
        costs.append(buffers(conn, "select * from pgq_sql.stall_metrics()", warm_up=True))
    assert costs[2] - costs[1] < 5 * jobs
