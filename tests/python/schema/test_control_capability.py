"""The capability control changes single jobs and pauses, and nothing that can empty a queue."""

from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

from pgq_sql import Client, NotAllowed
from pgq_sql.tasks import Tasks
from pgq_sql.web import create_app
from support.commands.cli import pgq
from support.integrations.web import submit
from support.postgres.sql import scalar

HOUR = timedelta(hours=1)


@pytest.fixture
def dsn_with(role, client):
    def make(*capabilities):
        dsn = role()
        for capability in capabilities:
            client.grant_access(user(dsn), capability)
        return dsn

    return make


def user(dsn):
    return conninfo_to_dict(dsn)["user"]


def test_it_changes_named_jobs_and_pauses(client, dsn_with):
    for key in "abcd":
        client.enqueue("q", dedup_key=key, external_id=key, delay=HOUR)
    with Client(dsn_with("control")) as app:
        assert app.promote(1) == "promoted"
        assert app.dead_letter_job(1) == "dead"
        assert [one.outcome for one in app.redrive([1])] == ["redriven"]
        assert app.cancel(1) == "cancelled"
        for named in ({"ids": [2]}, {"queue": "q", "dedup_key": "c"}, {"external_id": "d"}):
            assert [one.outcome for one in app.change_jobs("cancel", named)] == ["cancelled"]
        assert app.pause_group("q", "g")
        assert app.resume_group("q", "g")
        assert app.pause_queue("q", duration=HOUR)
        assert app.resume_queue("q")


def test_its_dry_run_confirms_a_guess_about_a_payload(client, dsn_with):
    client.enqueue_many("q", [{"to": "bob"}, {"to": "ada"}])
    with Client(dsn_with("control")) as app:
        for key in ("arguments", "payload_has"):
            guess = {"ids": [1, 2], key: {"to": "ada"}}
            assert [one.job_id for one in app.change_jobs("cancel", guess, dry_run=True)] == [2]


def test_it_cannot_alter_or_empty_a_queue(client, dsn_with):
    client.enqueue("q")
    with Client(dsn_with("control")) as app:
        for call in (
            lambda: app.alter_queue("q", max_attempts=1),
            lambda: app.purge_queue("q"),
            lambda: app.drop_queue("q", force=True),
            lambda: app.change_jobs("cancel", {"queue": "q"}),
            lambda: app.change_jobs("cancel", {"queue": "q"}, cursor="0:100"),
            lambda: app.discard_dead(queue="q"),
            lambda: app.redrive(queue="q"),
            lambda: app.get_job(1),
        ):
            with pytest.raises(NotAllowed):
                call()
    assert len(client.change_jobs("suspend", {"queue": "q"})) == 1
    with Client(dsn_with("control", "admin")) as operator:
        assert len(operator.change_jobs("cancel", {"queue": "q"})) == 1


def test_a_renamed_role_keeps_only_its_own_capability(client, conn, dsn_with):
    names = {user(dsn_with(one)): one for one in ("admin", "control")}
    conn.execute("delete from pgq_sql.access_grant")
    client.repair()
    assert dict(conn.execute("select role, capability from pgq_sql.access_grant")) == names


def test_a_task_job_needs_it_to_cancel(client, dsn_with):
    dsn = dsn_with("producer")
    with Client(dsn) as app:
        tasks = Tasks(app)

        @tasks.task(queue="q", name="work")
        def work() -> None: ...

        job = work.enqueue()
        with pytest.raises(NotAllowed) as raised:
            job.cancel()
        assert "the control capability" in raised.value.hint
        client.grant_access(user(dsn), "control")
        assert job.cancel() == "cancelled"


def test_commands_accept_it_for_named_jobs_and_pauses(client, conn, dsn_with):
    client.alter_queue("q", keep_done=timedelta(0))
    for key in "abc":
        client.enqueue("q", dedup_key=key, delay=HOUR)
    commands = """promote 1; dead-letter 1; redrive 1; dead-letter 1; discard 1; cancel 2
        cancel -q q --dedup-key c --yes; pause q; resume q; groups pause q g; groups resume q g"""
    app = dsn_with("control")
    for command in commands.replace("\n", ";").split(";"):
        pgq(app, *command.split())
    assert scalar(conn, "select count(*) from pgq_sql.all_jobs") == 0
    for command in ("cancel -q q --yes", "redrive -q q", "discard -q q --yes", "purge q --yes"):
        assert "'admin')" in pgq(app, *command.split(), fails=True).err, command


def test_the_dashboard_changes_single_jobs(client, dsn_with):
    client.enqueue("q")
    client.enqueue("q", priority=1)
    (job,) = client.claim("q", "w")
    client.retry(job.job_id, job.token, "down", delay=HOUR)
    with TestClient(create_app(dsn_with("observer", "control"), auth=lambda _: True)) as web:
        submit(web, web.get("/jobs/1"), "Suspend").raise_for_status()
        assert client.get_job(1).state == "suspended"
        assert web.get("/matching/cancel?queue=q").status_code == 403
        listed = web.get("/jobs?queue=q").text
        assert "/jobs/selected/cancel" in listed
        assert "/matching/" not in listed + web.get("/retrying").text
        assert "Change limits" not in web.get("/queue?name=q").text
