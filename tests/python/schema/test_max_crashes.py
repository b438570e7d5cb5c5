"""How a job that keeps killing its workers is reported, and max_crashes outside SQL."""

import html
import re
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import UNLIMITED, AbandonLease, Client, CrashingJob, JobFailed, Worker
from pgq_sql._db._server_warnings import _log_once
from pgq_sql._schema import _install
from pgq_sql.metrics import QueueMetrics
from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json
from support.install.upgrade import column, migrate
from support.postgres.servers import wait_until
from support.worker.workers import crash, running

CRASHED, EXHAUSTED = "max crashes reached", "max attempts exceeded"


@pytest.fixture
def job_id(client):
    return client.enqueue("q", headers={"task": "resize"}, max_attempts=42).job_id


def findings(client):
    found = [one for one in client.doctor() if one.finding == "job keeps crashing"]
    return [(one.severity, one.detail) for one in found]


def samples(client):
    (family,) = (one for one in QueueMetrics(client).collect() if one.name == "pgq_crashing_jobs")
    return [(one.labels, one.value) for one in family.samples]


def test_the_third_crash_is_reported_until_the_job_ends(client, job_id, database):
    crash(client, job_id, times=2)
    assert findings(client) == samples(client) == []
    crash(client, job_id, times=1)
    (job,) = client.claim("q", "w")
    assert client.crashing_jobs() == [CrashingJob("q", "resize", job_id, 3)]
    assert findings(client) == [
        ("warning", f'job {job_id} has crashed 3 times in a row; task "resize"')
    ]
    assert samples(client) == [({"queue": "q", "task": "resize"}, 1)]
    assert f"job {job_id} crashed 3 times" in pgq(database, "tasks").out
    client.ack(job_id, job.token)
    assert findings(client) == samples(client) == []


@pytest.mark.parametrize("times", [2, 3])
def test_a_death_is_reported_from_the_third_crash(client, times):
    job_id = client.enqueue("q", max_attempts=times).job_id
    crash(client, job_id, times)
    detail = f"1 or more jobs have died of a crash in 24 hours, such as job {job_id}"
    assert findings(client) == ([("info", detail)] if times == 3 else [])


@pytest.mark.parametrize("hidden", [False, True])
def test_the_dashboard_links_to_the_job(client, job_id, database, hidden):
    crash(client, job_id, times=3)
    client.enqueue("q")
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=hidden)) as web:
        overview = web.get("/").text
        assert ("resize" in overview) != hidden
        link = re.search(r'(?s)job keeps crashing</b>.*?href="([^"]+ids[^"]+)"', overview)
        assert re.findall(r'id="job-(\d+)"', web.get(html.unescape(link[1])).text) == [str(job_id)]
        assert (f'{job_id}">Job {job_id} crashed 3 times' in web.get("/tasks").text) != hidden


def test_abandoned_leases_count(client, job_id, caplog):
    _log_once.cache_clear()  # other tests cause the same warning
    crash(client, job_id, times=2)
    client.alter_queue("q", max_crashes=4, visibility_timeout=timedelta(seconds=1))
    client.change_jobs("reconfigure", {"queue": "q"})

    def abandon(_):
        raise AbandonLease

    with running(Worker(client, {"q": abandon})):
        wait_until(lambda: client.get_job(job_id).state == "dead")
    assert (
        f"dead-lettering job {job_id}: max_crashes reached: the job crashed 4 times in a row"
        in caplog.messages
    )


def test_a_wait_for_the_job_names_the_crashes(client, job_id):
    client.alter_queue("q", max_crashes=4)
    crash(client, job_id, times=4)
    with pytest.raises(JobFailed, match="is dead: max_crashes reached: the job crashed 4 times"):
        client.wait(job_id)


def test_the_cli_shows_and_selects_the_reason(client, job_id, database):
    client.alter_queue("q", max_crashes=4)
    crash(client, job_id, times=4)
    text = pgq(database, "job", str(job_id)).out
    assert re.search(r"reason +max crashes reached", text)
    assert "crashed 4 times" in text
    assert len(pgq_json(database, "dead", "--reason", CRASHED)) == 1
    assert pgq_json(database, "dead", "--reason", EXHAUSTED) == []


def test_one_sweep_gives_each_job_its_own_reason(client, conn, job_id):
    client.alter_queue("q", max_crashes=4)
    crash(client, job_id, times=3)
    other = client.enqueue("q", max_attempts=1).job_id
    with conn.transaction():
        conn.execute("select pgq_sql.promote(%s)", [job_id])
        for worker in "ab":
            conn.execute("select pgq_sql.claim('q', %s, visibility_timeout => '1 s')", [worker])
    conn.execute("select pg_sleep(1)")
    assert column(conn, "select count from pgq_sql.sweep() where task = 'exhausted'") == [2]
    assert [client.get_job(one).reason for one in (job_id, other)] == [CRASHED, EXHAUSTED]


def test_a_dead_letter_has_the_reason_and_the_death_is_counted(client, conn, job_id):
    client.create_queue("letters")
    client.alter_queue("q", max_crashes=4, dead_letter_queue="letters")
    crash(client, job_id, times=4)
    (letter,) = client.find_jobs({"reason": CRASHED})
    assert (letter.queue, letter.payload["reason"]) == ("letters", CRASHED)
    assert column(conn, "select dead_letters from pgq_sql.queue_metrics() where queue = 'q'") == [1]
    migrate(conn, "0013")
    assert column(conn, "select job_id from pgq_sql.redrive_queue('letters')") == [job_id]


def test_an_import_keeps_the_reason_and_a_downgrade_converts_it(
    client, conn, job_id, server, template
):
    client.alter_queue("q", max_crashes=4)
    crash(client, job_id, times=4)
    lines = column(conn, "select * from pgq_sql.export_jobs()")
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as target:
        target.import_jobs(lines)
        assert [job.reason for job in target.list_jobs()] == [CRASHED]
    migrate(conn, "0013")
    assert column(conn, "select reason from pgq_sql.dead_jobs") == [EXHAUSTED]


def test_the_upgrade_does_not_scan_dead_jobs(client, conn, job_id):
    client.dead_letter_job(job_id)
    migrate(conn, "0013")
    scans = "select pg_stat_get_xact_numscans('pgq_sql.dead_job'::regclass)"
    with conn.transaction():
        before = column(conn, scans)
        _install.apply(_install.runner(conn), "pgq_sql", lambda _: "0014")
        assert column(conn, scans) == before


def test_attempts_that_are_added_after_a_death_are_no_crash_limit(client):
    client.alter_queue("q", max_attempts=2, max_crashes=4)
    job_id = client.enqueue("q").job_id
    crash(client, job_id, times=2)
    client.alter_queue("q", max_attempts=42)
    client.change_jobs("reconfigure", {"queue": "q", "state": "dead"})
    assert client.get_job(job_id).max_attempts == 42
    assert client.get_job(job_id).reason == EXHAUSTED


def test_the_cli_sets_shows_and_resets_the_option(database):
    pgq(database, "create", "q", "--max-crashes", "unlimited")
    assert pgq_json(database, "queues")[0].get("max_crashes") is None
    assert re.search(r"(?is)max crashes.*unlimited", pgq(database, "queues").out)
    assert pgq_json(database, "alter", "q", "--reset", "max-crashes")["changed"]
    assert pgq_json(database, "queues")[0]["max_crashes"] == 6
    assert "crashes" not in pgq(database, "queues").out.lower()


def test_an_imported_queue_stays_without_a_limit(client, job_id, server, template):
    client.alter_queue("q", max_crashes=UNLIMITED)
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as target:
        target.import_jobs(client.export_jobs())
        crash(target, job_id, times=7)
        assert target.get_job(job_id).state == "ready"


def test_an_import_keeps_the_option_and_counts_again(client, job_id, server, template):
    client.alter_queue("q", max_crashes=4)
    crash(client, job_id, times=3)
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as target:
        target.import_jobs(client.export_jobs())
        crash(target, job_id, times=3)
        assert target.get_job(job_id).state == "ready"
        crash(target, job_id, times=1)
        assert target.get_job(job_id).state == "dead"


def test_a_downgrade_removes_the_option_and_an_upgrade_counts_again(client, job_id, conn):
    client.alter_queue("q", max_crashes=4, max_backlog=9)
    crash(client, job_id, times=3)
    notices = []
    conn.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    migrate(conn, "0005")
    assert "the downgrade removes the option max_crashes from all queues" in notices
    assert column(conn, "select name from pgq_sql.queue_options") == ["max_backlog"]
    for _ in range(2):
        conn.execute("select pgq_sql.claim('q', 'killed', visibility_timeout => '1 ms')")
        conn.execute("select pg_sleep(0.002), pgq_sql.sweep_queue('q')")
    migrate(conn)
    assert client.crashing_jobs() == []
    crash(client, job_id, times=3)
    assert client.crashing_jobs() == [CrashingJob("q", "resize", job_id, 3)]


def test_the_dashboard_shows_the_crash_limit_first(client, job_id, database):
    client.alter_queue("q", max_crashes=4)
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        crash(client, job_id, times=3)
        assert "Why did this job die?" not in web.get(f"/jobs/{job_id}").text
        crash(client, job_id, times=1)
        page = web.get(f"/jobs/{job_id}").text
    assert re.search(r"(?s)Why did this job die\?.*max_crashes reached.*max crashes reached", page)
