"""The package on earlier schemas, as between its rollout and the migration.

A new feature adds a row to `FEATURES`. On a schema that has the feature, the row must give the same
answer as on the newest one. On any other, it must name the required release and change nothing.
"""

import asyncio
import inspect
import json
import re
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from functools import cache, partial
from typing import get_args

import psycopg
import pytest
from starlette.testclient import TestClient

from interface.text import snapshots
from pgq_sql import (
    AsyncClient,
    Client,
    InvalidArgument,
    JobFilter,
    RunningJob,
    Schedule,
    StepFailed,
    UnknownOption,
    VersionMismatch,
    Worker,
    testing,
    words,
)
from pgq_sql._schema import _releases
from pgq_sql._sql_interface._catalog import FUNCTIONS, OPTIONS
from pgq_sql.tasks import Failure, Tasks
from pgq_sql.web import create_app
from support.commands.cli import COMMAND, pgq
from support.install.upgrade import column, installed
from support.worker.modes import Mode

OLDEST, OLDEST_PACKAGE = "0004", "0.4.0"
*EARLIER, NEWEST = (release for release in _releases.path()[1:] if release >= OLDEST)

HOUR = timedelta(hours=1)
MAILS = {"queue": "mails"}
DEAD, RUNNING, READY = 1, 2, 3
SETUP = """
select create_queue('q', retry_delay => '0', max_attempts => 3, keep_done => '1 day');
select create_queue('mails', visibility_timeout => '1 day');
select subscribe('news', 'mails');
select enqueue('mails', dedup_key => 'key' || n) from generate_series(1, 3) n;
select dead_letter(job_id, token, 'bounced') from claim('mails', worker => 'w');
select claim('mails', worker => 'w');
"""


class Refused(Exception):
    """A command, a page or a job has reported an error."""


class JobRefused(Refused):
    """A job has died, so the tables have changed."""


def dsn_of(client):
    return client._database.conninfo


def lease(client):
    return RUNNING, client.get_job(RUNNING).token


def command(line, answer=str):
    """Return a row that runs a command. `answer` selects the stable part of its JSON output."""

    def run(client):
        done = pgq(dsn_of(client), *line.split(), "--json", fails=None)
        if done.code:
            assert done.code == 1, done.err
            raise Refused(done.err)
        return answer(json.loads(done.out))

    return run


def fields(*names):
    return lambda rows: [[row[name] for name in names] for row in rows]


def pages(*urls, form=None):
    """Return a row that requests pages or posts a form. Its answer is the linked jobs."""

    def request(web, url):
        if form is None:
            response = web.get(url)
        else:
            web.get("/")
            response = web.post(url, data=form | {"csrf_token": web.cookies["pgq_csrf"]})
        if response.is_error:
            assert response.is_client_error, response.text
            raise Refused(response.text)
        return set(re.findall(r"/jobs/(\d+)", response.text))

    def run(client):
        with TestClient(create_app(dsn_of(client), auth=lambda _: True)) as web:
            return {url: request(web, url) for url in urls}

    return run


calls = []


def pay(*_):
    calls.append("pay")
    return "paid"


def time_out(*_):
    calls.append("time out")
    raise TimeoutError("the bank did not answer")


def decline():
    calls.append("decline")
    raise StepFailed("declined")


def run_job(client, handler, runner="threads"):
    """Run a new job until it has ended, and return its state."""
    calls.clear()
    job_id = client.enqueue("q").job_id
    Mode(runner, typed=False).run(client, handler)
    return client.get_job(job_id)


def handlers(name, handler):
    """Return the rows that run a handler in each kind of worker, and in a drain."""

    def run(runner, client):
        job = run_job(client, handler, runner)
        if "VersionMismatch" in (job.last_error or ""):
            raise JobRefused(job.last_error)
        return job.state, job.attempt, job.result, calls.copy()

    return {f"{name} in {runner}": partial(run, runner) for runner in ("threads", "loop", "drain")}


tasks = Tasks(Client())


@tasks.task(queue="q")
def double(n: int) -> int:
    return 2 * n


@tasks.task(queue="q")
def alert(failure: Failure) -> None:
    pass


def eager_task(_):
    with testing.eager():
        return double.enqueue(2).result()


def task_in_worker(_):
    job = double.enqueue(2)
    tasks.worker().run(until_idle=True)
    return job.status(), job.result()


def declared_schedule(client):
    schedule = Schedule("hourly", "q", every=HOUR, retry_for=HOUR)
    Worker(client, {"q": pay}, schedules=[schedule]).run(until_idle=True)
    return client.unschedule("hourly")


def declared_queue(client):
    own = Tasks(client)
    own.queue("new", retry_for=HOUR)
    own.task(queue="new")(pay)
    own.worker(create_queues=True).run(until_idle=True)
    return client.retry_window("new")


def reopen_command(client):
    if client.schema_version() >= "0005":
        client.fail_step(*lease(client), "pay", 1)
        client.release(*lease(client))
    return command(f"reopen {RUNNING} pay")(client)


def async_reconfigure(client):
    async def run():
        async with AsyncClient(dsn_of(client)) as own:
            return await own.change_jobs("reconfigure", MAILS)

    return asyncio.run(run())


# For each release, the rows that need it. A row receives a client of a database with SETUP. Its
# name contains the names that it covers. What needs no later schema is listed under OLDEST.
FEATURES = {
    OLDEST: {
        "enqueue": lambda c: c.enqueue("mails", dedup_key="key3"),
        "pause_queue": lambda c: c.pause_queue("mails"),
        "redrive": lambda c: c.change_jobs("redrive", MAILS),
        "cancel with cascade": lambda c: c.change_jobs("cancel", MAILS, cascade=True),
        **handlers("step", lambda job: job.step("pay", pay, restart_attempts=True)),
        **handlers("failing step", lambda job: job.step("pay", time_out)),
        **handlers("children", lambda job: len(job.children)),
        "task in a worker": task_in_worker,
        "eager task": eager_task,
        "cancel of a task": lambda _: double.enqueue(2).cancel(),
        "pgq alter": command("alter mails --max-attempts 9"),
        "pgq queues": command("queues", fields("queue", "paused", "max_attempts")),
        "pgq stats": command("stats", fields("queue", "ready", "running", "dead")),
        "pgq tasks": command("tasks", fields("queue", "task", "running")),
        "pgq jobs": command("jobs --state running", fields("job_id", "state")),
        "pgq job": command(f"job {DEAD}", sorted),
        "pgq redrive": command("redrive --queue mails"),
        "pages": pages(
            "/",
            "/queue?name=mails",
            "/jobs",
            "/dead",
            "/tasks",
            "/workers",
            f"/jobs/{DEAD}",
            "/matching/redrive?queue=mails",
        ),
        "form to redrive": pages(f"/jobs/{DEAD}/redrive", form={}),
    },
    "0005": {
        "begin_step": lambda c: c.begin_step(*lease(c)),
        "fail_step": lambda c: c.fail_step(*lease(c), "pay", 1).outcome,
        "get_step_failures": lambda c: c.get_step_failures(DEAD),
        "reopen_step": lambda c: c.reopen_step(DEAD, "pay"),
        "rerun_for_children": lambda c: c.rerun_for_children(*lease(c)),
        "estimate_jobs": lambda c: c.estimate_jobs(),
        # Release 0009 has added the kind "failing".
        "stall_metrics": lambda c: {
            (one.queue, one.kind) for one in c.stall_metrics() if one.kind != "failing"
        },
        "pause_queue_until": lambda c: c.pause_queue("mails", duration=HOUR),
        "retry_for of a new queue": lambda c: c.create_queue("new", retry_for=HOUR),
        "retry_for of a queue": lambda c: c.alter_queue("mails", retry_for=HOUR),
        "retry_for in reset": lambda c: c.alter_queue("mails", reset=["retry_for"]),
        "retry_for of a job": lambda c: c.enqueue("q", retry_for=HOUR),
        "retry_for of an item": lambda c: c.enqueue_many(
            "q", [1, 2], items=[{}, {"retry_for": HOUR}]
        ),
        "retry_for in a tree": lambda c: c.enqueue_tree(
            {"queue": "q", "children": [{"queue": "q", "retry_for": HOUR}]}
        ),
        "retry_for in publish": lambda c: c.publish("news", retry_for=HOUR),
        "retry_for in an outbox": lambda c: c.enqueue_outbox("q", "mails", retry_for=HOUR),
        "retry_for of a declared schedule": declared_schedule,
        "retry_for of a declared queue": declared_queue,
        "retry_for of a task": lambda _: double.using(retry_for=HOUR).enqueue(2).job_id,
        "on_failure of a task": lambda _: double.using(on_failure=alert).enqueue(2).job_id,
        "on_failure of a schedule": lambda c: bool(
            c.schedule("hourly", double.using(on_failure=alert).prepare(2), every=HOUR)
        ),
        "reconfigure": lambda c: c.change_jobs("reconfigure", MAILS),
        "reconfigure with asyncio": async_reconfigure,
        "redrive with cascade": lambda c: c.change_jobs("redrive", MAILS, cascade=True),
        "replay with cascade": lambda c: c.change_jobs("replay", MAILS, cascade=True),
        "grant control": lambda c: c.grant_access("pg_monitor", "control"),
        "revoke control": lambda c: c.revoke_access("pg_monitor", "control"),
        "filter by dedup_key": lambda c: c.change_jobs("cancel", MAILS | {"dedup_key": "key3"}),
        **handlers("max_attempts of a step", lambda job: job.step("pay", time_out, max_attempts=1)),
        **handlers(
            "max_attempts of a transactional_step",
            lambda job: job.transactional_step("pay", time_out, max_attempts=2),
        ),
        **handlers("wait_for_children", lambda job: job.wait_for_children()),
        "pgq reconfigure": command("reconfigure --queue mails"),
        "pgq reopen": reopen_command,
        "pgq redrive --cascade": command(f"redrive {DEAD} --cascade"),
        "pgq grant control": command("grant pg_monitor observer control"),
        "pgq pause --duration": command("pause mails --duration 1h"),
        "pgq cancel --dedup-key": command("cancel --queue mails --dedup-key key3 --yes"),
        "pgq alter --retry-for": command("alter mails --retry-for 1h --max-running 2"),
        "page by dedup_key": pages("/jobs?queue=mails&dedup_key=key3"),
        "form to reconfigure": pages(f"/jobs/{READY}/reconfigure", form={}),
        "form to redrive with cascade": pages(f"/jobs/{DEAD}/redrive", form={"cascade": "1"}),
        "form to pause": pages("/queue/pause-until?name=mails", form={"duration": "1 hour"}),
    },
    "0006": {
        "get_job_options": lambda c: c.get_job_options(DEAD),
        "filter by ended_within": lambda c: c.change_jobs("redrive", {"ended_within": HOUR}),
        "pgq redrive --ended-within": command("redrive --queue mails --ended-within 1h"),
        "filter by arguments": lambda c: c.change_jobs("cancel", MAILS | {"arguments": {"a": 1}}),
        "filter by any_argument": command("cancel --queue mails --any-argument 1 --yes"),
        "page by arguments": pages("/jobs?q=order_id:1"),
        "page by ended_within": pages("/jobs?q=ended_within:1h"),
        "crashing_jobs": lambda c: c.crashing_jobs(),
        "max_crashes": lambda c: c.alter_queue("mails", max_crashes=5),
        "pgq alter --max-crashes": command("alter mails --max-crashes 5"),
    },
    "0007": {
        "announce_stop": lambda c: c.announce_stop(*([one] for one in lease(c))),
        "save_retry_state": lambda c: c.save_retry_state(*lease(c), 1),
        "get_retry_state": lambda c: c.get_retry_state(DEAD),
        "poll_queues_expecting_commits": lambda c: c.poll_queues_expecting_commits(["mails"]),
    },
    "0010": {"wait_advice": lambda c: c.wait_advice(conn=None)[0]},
}


def reset_queue_option(name):
    return lambda c: c.alter_queue("mails", options={name: None})


for name, option in OPTIONS.items():
    if "queues" in option.applies_to and option.release > OLDEST:
        FEATURES.setdefault(option.release, {})[f"queue option {name}"] = reset_queue_option(name)


@pytest.fixture(scope="module")
def client_on(server):
    """Opens a client of a new database at the given release, and binds the tasks to it."""

    @contextmanager
    def opened(release):
        with (
            server.database(templates[release]) as name,
            Client(server.dsn(name, server.owner)) as client,
            tasks.bind(client),
        ):
            yield client

    with ExitStack() as stack:
        templates = {
            release: stack.enter_context(installed(server, release, SETUP))
            for release in (*EARLIER, NEWEST)
        }
        yield opened


@pytest.fixture(scope="module")
def shared(server):
    """A database at each earlier release. Refused rows share it, which saves a clone for each."""
    with ExitStack() as stack:
        yield cache(lambda release: stack.enter_context(installed(server, release, SETUP)))


def contents(client):
    """Return the rows of all tables, and the privileges on the schema."""
    with psycopg.connect(dsn_of(client)) as conn:
        tables = column(conn, "select tablename from pg_tables where schemaname = 'pgq_sql'")
        rows = {
            one: column(conn, f"select t::text from pgq_sql.{one} t order by 1") for one in tables
        }
        return rows, column(conn, "select nspacl::text from pg_namespace where nspname = 'pgq_sql'")


def assert_refused(row, client, needed):
    before = contents(client)
    with pytest.raises((VersionMismatch, UnknownOption, Refused)) as caught:
        row(client)
    caught.match(f"(?s)requires schema release {needed}.*pgq migrate")
    if caught.type is not JobRefused:
        assert contents(client) == before


@pytest.mark.parametrize(
    ("needed", "name"), [(release, name) for release, rows in FEATURES.items() for name in rows]
)
@pytest.mark.parametrize("releases", ["nearest", pytest.param("all", marks=pytest.mark.slow)])
def test_a_feature_gives_the_same_answer_or_is_refused(
    server, client_on, shared, needed, name, releases
):
    """CI tries the last release without the feature, and the first one with it."""
    nearest = [one for one in EARLIER if one in (_releases.before(needed), needed)]
    row = FEATURES[needed][name]
    with client_on(NEWEST) as client:
        expected = row(client)
    for release in nearest if releases == "nearest" else EARLIER:
        if release >= needed:
            with client_on(release) as client:
                assert row(client) == expected, release
        else:
            with Client(server.dsn(shared(release), server.owner)) as client, tasks.bind(client):
                assert_refused(row, client, needed)


def test_every_new_function_and_option_has_a_row():
    missing = [
        (added.release, name)
        for name, added in (*FUNCTIONS.items(), *OPTIONS.items())
        if added.release > OLDEST and name not in " ".join(FEATURES.get(added.release, ())).split()
    ]
    assert not missing, "add a row for each of these to FEATURES in this file"


def test_every_new_value_step_option_and_command_has_a_row():
    old = snapshots()[OLDEST_PACKAGE]
    added = {name for name in COMMAND.list_commands(None) if f"command pgq {name}" not in old}
    for entry, names in {
        "words.JobAction": get_args(words.JobAction),
        "words.Capability": get_args(words.Capability),
        "JobFilter": JobFilter.__annotations__,
        "RunningJob.step": inspect.signature(RunningJob.step).parameters.keys() - {"self"},
    }.items():
        added |= set(names) - set(" ".join(old[f"python pgq_sql.{entry}"]).split())
    assert not added - {
        word for rows in FEATURES.values() for name in rows for word in name.split()
    }, "add a row for each of these to FEATURES in this file"


@pytest.mark.parametrize("name", ["fail_step", "on_failure of a task", "pause_queue_until"])
@pytest.mark.parametrize("release", ["0004"])
def test_an_import_names_the_release_that_its_data_needs(client_on, old_database, name):
    with client_on("0005") as source:
        FEATURES["0005"][name](source)
        lines = list(source.export_jobs())
    with Client(old_database) as target:
        assert_refused(lambda c: c.import_jobs(lines), target, "0005")


@pytest.mark.parametrize("release", ["0006"])
def test_an_import_of_a_retry_state_names_its_release(client_on, old_database):
    with client_on("0007") as source:
        FEATURES["0007"]["save_retry_state"](source)
        lines = list(source.export_jobs())
    with Client(old_database) as target:
        assert_refused(lambda c: c.import_jobs(lines), target, "0007")


def test_a_later_value_is_still_an_invalid_argument(client_on):
    with client_on("0004") as client:
        for action, is_later in (("reconfigure", True), ("misspelled", False)):
            with pytest.raises(InvalidArgument) as caught:
                client.change_jobs(action, MAILS)
            assert caught.value.sqlstate == "22023"
            assert isinstance(caught.value, VersionMismatch) == is_later


@pytest.mark.parametrize("runner", ["threads", "loop", "drain"])
def test_a_final_failure_that_cannot_be_stored_is_not_retried(client_on, runner):
    with client_on("0004") as client:
        job = run_job(client, lambda job: job.step("pay", decline), runner)
    assert (job.state, calls) == ("dead", ["decline"])
    assert "requires schema release 0005" in job.last_error


def test_a_saved_step_is_replayed_with_any_option(client_on):
    def handler(job):
        if job.attempt == 1:
            job.step("pay", pay)
            raise TimeoutError
        return job.step("pay", pay, max_attempts=1)

    with client_on("0004") as client:
        assert (run_job(client, handler).result, calls) == ("paid", ["pay"])


@pytest.mark.parametrize("runner", ["threads", "loop", "drain"])
@pytest.mark.parametrize("limit", [1, 2])
def test_a_step_keeps_to_attempts_that_the_schema_cannot_count(client_on, runner, limit):
    with client_on("0004") as client:
        client.alter_queue("q", max_attempts=5)
        job = run_job(client, lambda job: job.step("pay", time_out, max_attempts=limit), runner)
    assert (job.state, calls) == ("dead", ["time out"] * limit)
