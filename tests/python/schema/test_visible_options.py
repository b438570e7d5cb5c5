"""Every stored option can be read, and a follow-up job is visible whether or not it started."""

from dataclasses import asdict
from datetime import timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql._schema import _install
from pgq_sql._sql_interface._catalog import FUNCTIONS
from pgq_sql.web import create_app
from support.commands.cli import pgq, pgq_json

HOOK = {"on_failure": {"queue": "refunds", "headers": {"task": "pay_back"}}}
OPTIONS = HOOK | {"keep_done": "7 days", "keep_dead": "2 days", "max_run_time": "00:05:00"}
STORED_AS = {
    "child_results": "child_results",
    "delay": "run_at",
    "depends_on": "job_links",
    "external_id": "get_external_ids",
    "retry_for": "max_attempts",
    "suspended": "state",
}
"""The column or function that shows each option that get_job and get_job_options lack."""
OF_THE_CALL = {"dedup_mode", "dedup_for", "dedup_max_wait", "dedup_aligned", "dedup_offset"}
"""These decide what the call does with its dedup key. The job does not store them."""
# Makes get_job_options fail after 1,000 calls in one transaction. Each call appends one dot.
LIMIT_CALLS = """
alter function pgq_sql.get_job_options rename to real_options;
create function pgq_sql.get_job_options(job_id bigint) returns jsonb language plpgsql as $$
declare
  calls constant text := concat(current_setting('test.calls', true), '.');
begin
  assert length(set_config('test.calls', calls, true)) <= 1000, 'too many calls in a transaction';
  return pgq_sql.real_options(job_id);
end
$$"""


@pytest.fixture(autouse=True)
def queues(client):
    client.create_queue("refunds")
    client.create_queue("letters")


@pytest.fixture(params=["dead job", "dead letter"])
def die(request, client):
    """Ends a job, and returns the id under which it is dead."""
    if request.param == "dead letter":
        client.alter_queue("q", dead_letter_queue="letters")

    def end(job_id):
        client.dead_letter_job(job_id, "broken")
        letters = client.find_jobs({"queue": "letters"})
        return letters[-1].job_id if letters else job_id

    return end


def enqueue(client):
    return client.enqueue("q", expires_in=timedelta(3), on_dead="hold", options=OPTIONS).job_id


def revive(client, dead_id):
    action = "redrive" if client.get_job(dead_id).state == "dead" else "replay"
    assert client.change_jobs(action, {"ids": [dead_id]})[0].changed


def findings(client):
    return {one.finding: one.detail for one in client.doctor() if "follow-up" in one.finding}


def age_and_sweep(client, conn):
    conn.execute("""
        update pgq_sql.follow_up set died_at = died_at - interval '48 hours', sweep_at = now();
        update pgq_sql.dead_job set dead_at = dead_at - interval '48 hours'""")
    client.sweep()


def test_every_option_that_can_be_set_can_be_read(client, conn):
    keys = conn.execute("select name from pgq_sql._known_options() where 'jobs' = any (applies_to)")
    settable = {name for (name,) in keys} | set(FUNCTIONS["enqueue"].arguments)
    readable = {*FUNCTIONS["get_job"].columns, *client.get_job_options(enqueue(client))}
    assert settable - readable == {"options", *STORED_AS, *OF_THE_CALL}, (
        "return the option from get_job_options, or list it in STORED_AS or OF_THE_CALL"
    )
    assert not set(STORED_AS.values()) - readable - set(FUNCTIONS)

    options = OPTIONS | {"suspended": True, "attempt": 1, "last_error": "earlier"}
    client.schedule("s", "q", cron="@yearly", options=options)
    (schedule,) = client.list_schedules()
    assert not set(FUNCTIONS["schedule"].arguments) - set(asdict(schedule))
    assert schedule.options == options


def test_options_of_live_cancelled_and_acked_jobs(client):
    job_id, expected = enqueue(client), OPTIONS | {"expires_in": "3 days", "on_dead": "hold"}
    assert client.get_job_options(job_id) == expected
    client.cancel(job_id)
    assert client.get_job_options(job_id) == expected
    job_id = enqueue(client)
    client.ack(job_id, client.claim("q", "w")[0].token)
    assert client.get_job_options(job_id) == {"keep_done": "7 days"}
    assert client.get_job_options(client.enqueue("q").job_id) == {}
    assert client.get_job_options(99) is None


def test_the_latest_follow_up_job_is_shown_before_and_after_a_redrive(client, conn, die):
    client.alter_queue("q", keep_done=timedelta(0))
    job_id = client.enqueue("q", options=HOOK).job_id
    for _ in range(2):
        dead_id = die(job_id)
        age_and_sweep(client, conn)
        started = client.find_jobs({"queue": "refunds"})[-1].job_id
        follow_up = {"outcome": "enqueued", "queue": "refunds", "job_id": started}
        assert client.get_job_options(dead_id) == HOOK | {"follow_up": follow_up}
        revive(client, dead_id)
        assert client.get_job_options(job_id) == HOOK | {"follow_up": follow_up}
    assert findings(client) == {}
    client.cancel(job_id)
    age_and_sweep(client, conn)
    assert client.get_job_options(job_id) is None


def test_a_death_keeps_every_option(client, die):
    job_id = enqueue(client)
    before = client.get_job_options(job_id)
    assert set(client.get_job_options(die(job_id))) == {*before, "follow_up"}


def test_a_missing_queue_and_a_lost_follow_up_job_are_reported(client, conn, database, die):
    job_id = client.enqueue("q", options=HOOK).job_id
    assert (
        'job 1 names queue "refunds"' in pgq(database, "drop", "refunds", "--yes", fails=True).err
    )
    pgq(database, "drop", "refunds", "--yes", "--force")
    assert list(findings(client)) == ["missing follow-up queue"]
    dead_id = die(job_id)
    assert client.get_job_options(dead_id)["follow_up"]["outcome"] == "lost"
    client.create_queue("refunds")
    age_and_sweep(client, conn)
    assert findings(client)["lost follow-up jobs"].endswith(f"1, such as job {dead_id}")
    revive(client, dead_id)
    assert findings(client) == {}


def test_a_loss_is_reported_if_the_dead_job_is_not_kept(client):
    job_id = enqueue(client)
    client.drop_queue("refunds", force=True)
    client.dead_letter_job(job_id)
    client.discard_dead([job_id])
    client.sweep()
    assert list(findings(client)) == ["lost follow-up jobs"]


@pytest.fixture
def target(server, template):
    """A client of a second database."""
    with server.database(template) as name, Client(server.dsn(name, server.owner)) as target:
        yield target


def test_an_import_creates_the_follow_up_queue(client, target, die):
    die(enqueue(client))
    target.import_jobs(list(client.export_jobs(["q"])))
    assert target.queue_stats("refunds").ready == 0


def test_an_import_warns_of_a_missing_queue(client, target, caplog):
    client.dead_letter_job(enqueue(client))
    client.drop_queue("refunds", force=True)
    target.import_jobs(list(client.export_jobs(["q"])))
    assert target.get_job_options(1)["follow_up"]["outcome"] == "unknown"
    assert 'an imported job needs queue "refunds"' in caplog.text


@pytest.mark.lab
def test_a_death_before_release_0006_may_have_had_a_follow_up_job(client, database):
    client.dead_letter_job(enqueue(client))
    _install.migrate(database, to="0005", downgrade=True)
    _install.migrate(database)
    assert "may have been enqueued" in pgq(database, "redrive", "1").err


def test_commands_show_options_and_follow_up_jobs(client, database, die):
    client.schedule("s", "q", cron="@yearly", options=HOOK)
    assert "pay_back" in pgq(database, "schedules", "show", "s").out
    assert pgq_json(database, "schedules", "list")[0]["options"] == HOOK
    job_id = enqueue(client)
    dead_id = die(job_id)
    shown = pgq(database, "job", str(dead_id)).out
    assert all(word in shown for word in (*OPTIONS, "pay_back", "was enqueued"))
    which = ["--queue", "q"] if dead_id == job_id else ["--letters", "letters"]
    for flags in ([], ["--older-than", "0"]):
        for dry_run in (["--dry-run"], []):
            note = pgq(database, "redrive", *which, *flags, *dry_run).err
            assert 'was enqueued in queue "refunds"' in note
            assert "If the job dies again, it enqueues another." in note
        die(job_id)


@pytest.mark.parametrize("hidden", [False, True])
def test_pages_show_options_and_confirm_a_redrive(client, database, die, hidden):
    client.schedule("s", "q", cron="@yearly", options=HOOK)
    job_id = enqueue(client)
    dead_id = die(job_id)
    action = "redrive" if dead_id == job_id else "replay"
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=hidden)) as web:
        for path in ("/schedules", f"/jobs/{dead_id}"):
            page = web.get(path).text
            assert "<dt>On failure" in page
            assert ("pay_back" in page) != hidden
        assert "its follow-up job was enqueued" in page
        assert f'href="/jobs/{dead_id}/{action}"' in page
        assert "does not undo it" in web.get(f"/jobs/{dead_id}/{action}").text
        others = [die(enqueue(client)), die(client.enqueue("q").job_id)]
        page = web.get(f"/jobs/selected/{action}", params={"selected": [dead_id, *others]}).text
        assert "This concerns 2 of the 3 jobs" in page


def test_no_statement_checks_all_follow_up_jobs_of_a_large_redrive(client, conn, database):
    """One statement for 10,000 jobs exceeds the dashboard's timeout on a slow server."""
    first = enqueue(client)
    client.enqueue_many("q", [{}] * 1000)
    enqueue(client)
    conn.execute("select pgq_sql.dead_letter_job(job_id) from pgq_sql.jobs where queue = 'q'")
    conn.execute(LIMIT_CALLS)
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        page = web.get("/matching/redrive", params={"queue": "q"}).text
    assert f"The follow-up job of job {first} was enqueued" in page
    assert "This concerns 2 of the 1,002 jobs" in page


@pytest.mark.parametrize("hidden", [False, True])
def test_a_schedule_shows_its_payload_and_headers(client, database, hidden):
    payload = ["<weekly>", "x" * 3000, "the end"]
    client.schedule("s", "q", cron="@yearly", payload=payload, headers={"tenant": "acme"})
    with TestClient(create_app(database, auth=lambda _: True, hide_payloads=hidden)) as web:
        page = web.get("/schedules").raise_for_status().text
    for text in ("&lt;weekly&gt;", "acme", "Truncated. pgq schedules list --json"):
        assert (text in page) != hidden
    assert "the end" not in page
    assert pgq_json(database, "schedules", "list")[0]["payload"] == payload


def test_an_unlimited_retention_is_shown_as_forever(client, conn, database):
    longest = "9007199254740 ms"
    keep_done = "infinity" if conn.info.server_version >= 170000 else longest
    options = {"keep_done": keep_done, "keep_dead": longest}
    client.schedule("s", "q", cron="@yearly", options=options)
    client.enqueue("q", options=options)
    client.cancel(client.enqueue("q", options=options).job_id)
    conn.execute("select pgq_sql.create_queue('kept', keep_done => %s::interval)", [keep_done])
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        for path in ("/jobs/1", "/jobs/2", "/schedules", "/queue?name=kept"):
            assert "<dt>Keep done</dt><dd>forever" in web.get(path).text, path
        assert "<dt>Keep done</dt><dd>2 d" in web.get("/queue?name=q").text
    for command in ("job 1", "job 2", "schedules show s"):
        assert pgq(database, *command.split()).out.count("forever") == 2, command
