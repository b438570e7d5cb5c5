"""Clients, workers, the command line and the dashboard in front of a router."""

import asyncio
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from starlette.testclient import TestClient

from pgq_sql import AsyncClient, Client, InvalidArgument, InvalidState, Schedule, Worker, router
from pgq_sql._db._conninfo import with_address
from pgq_sql._local_server._launcher import run_as
from pgq_sql.cli._commands import enqueue
from pgq_sql.cli._commands.demo import _work
from pgq_sql.metrics import QueueMetrics
from pgq_sql.router._local import start_cluster
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.web import create_app
from pgq_sql.web._forms._confirmation import check_confirmed
from support.client.drivers import DRIVERS, KINDS
from support.commands.cli import UNREACHABLE, assert_usage_error, pgq, pgq_json
from support.install import install_methods
from support.integrations.web import all_pages, submit
from support.postgres.cluster import routed_cluster
from support.postgres.round_trips import RoundTrips
from support.postgres.servers import wait_until

HOUR = timedelta(hours=1)
QUEUES = ["q0", "q1", "q2"]


@pytest.fixture(scope="module")
def cluster(router_server, server, template):
    with routed_cluster(router_server, server, template) as started:
        for shard, queue in enumerate(QUEUES):
            started.place(queue, shard, keep_done=HOUR, max_payload=1000)
        yield started


@pytest.fixture
def client(cluster):
    with Client(cluster.dsn) as client:
        yield client
    with Client(cluster.dsn) as client:
        for queue in QUEUES:
            client.purge_queue(queue)


@pytest.fixture
def web(cluster):
    with TestClient(create_app(cluster.dsn, auth=lambda _: True)) as web:
        yield web


def test_dashboard_shows_a_wait_and_sends_its_signal(web, client, cluster):
    job_id = client.enqueue("q1").job_id
    with Client(cluster.shards[1]) as shard:
        (job,) = shard.claim("q1", "w")
        shard.wait_for(job_id, job.token, "paid")
    assert "has no deadline" in web.get(f"/jobs/{job_id}").text
    form = {"csrf_token": web.cookies["pgq_csrf"], "value": "7"}
    assert "was delivered" in web.post(f"/jobs/{job_id}/signal?name=paid", data=form).text
    assert [step.value for step in client.get_steps(job_id)] == [None, 7]


def test_a_failed_step_is_shown_and_reopened(web, client, cluster):
    job_id = client.enqueue("q1").job_id
    with Client(cluster.shards[1]) as shard:
        (job,) = shard.claim("q1", "w")
        shard.fail_step(job_id, job.token, "ship", 1)
        shard.release(job_id, job.token)
    assert "1 of 1 attempts failed" in web.get(f"/jobs/{job_id}").text
    assert "1 of 1 attempts failed" in pgq(cluster.dsn, "job", str(job_id)).out
    form = {"csrf_token": web.cookies["pgq_csrf"]}
    assert "was reopened" in web.post(f"/jobs/{job_id}/reopen?name=ship", data=form).text
    assert client.get_step_failures(job_id) == []


def test_dashboard_lists_the_newest_jobs_of_all_shards_first(web, client):
    ids = []
    for queue in ("q2", "q0", "q1", "q0"):
        ids += [job.job_id for job in client.enqueue_many(queue, range(30))]
    assert all_pages(web, "/jobs?state=ready") == ids[::-1]
    assert all_pages(web, "/jobs?state=ready&after=0") == sorted(ids)


@pytest.mark.lab
def test_commands_and_dashboard_manage_a_group(cluster, web, client):
    pgq(cluster.dsn, "groups", "set-limits", "q1", "k", "--rate-limit", "5")
    pgq(cluster.dsn, "groups", "set-limits", "q1", "k", "--group-limit", "unlimited")
    submit(web, web.get("/group/remove-limits?queue=q2&group_key=k"), "Remove limits")
    pgq(cluster.dsn, "groups", "pause", "q1", "k")
    (row,) = pgq(cluster.dsn, "groups").out.splitlines()[1:]
    assert row.split() == ["q1", "k", "unlimited", "5", "no", "end"]
    assert "until resumed" in web.get(f"/jobs/{client.enqueue('q1', group_key='k').job_id}").text
    submit(web, web.get("/queue?name=q1"), "Resume group")
    submit(web, web.get("/group/remove-limits?queue=q1&group_key=k"), "Remove limits")
    assert client.group_settings() == []


def test_dashboard_changes_only_confirmed_jobs(web, client):
    _, second, _ = (job.job_id for job in client.enqueue_many("q2", [1, 2, 3]))
    client.suspend(second)
    page = web.get("/matching/cancel?queue=q2&state=ready")
    client.resume(second)
    for _ in range(2):
        result = submit(web, page, "Cancel 2 jobs").text
        assert "2 jobs cancelled. 1 job unchanged: not part of the confirmation" in result
    assert client.get_job(second).state == "ready"
    page = web.get("/matching/cancel?state=ready")
    later = [client.enqueue(queue).job_id for queue in ("q0", "q2")]
    submit(web, page, "Cancel 1 job")
    assert [job.job_id for job in client.find_jobs({"state": "ready"})] == later


def test_dashboard_leaves_a_job_that_begins_to_match_after_the_check(web, client, monkeypatch):
    second = client.enqueue_many("q2", range(1002))[1].job_id
    client.suspend(second)
    page = web.get("/matching/cancel?queue=q2&state=ready")

    def check_and_resume(*args, **options):
        check_confirmed(*args, **options)
        client.resume(second)

    monkeypatch.setattr("pgq_sql.web._jobs._changes.check_confirmed", check_and_resume)
    assert "1,001 jobs cancelled." in submit(web, page, "Cancel 1,001 jobs").text
    assert client.get_job(second).state == "ready"


def test_dashboard_actions_reach_every_shard(web, client):
    ids = [client.enqueue(queue).job_id for queue in ("q0", "q2", "q2")]
    page = web.get("/jobs/selected/suspend", params={"selected": ids[:2]})
    assert "2 jobs suspended." in submit(web, page, "Suspend 2 jobs").text
    assert "1 job enqueued" in submit(web, web.get(f"/jobs/{ids[2]}/copy"), "Enqueue a copy").text
    client.enqueue("q2", parent_id=ids[2])
    page = web.get(f"/jobs/{ids[2]}/cancel-tree")
    assert "2 jobs cancelled." in submit(web, page, "Cancel 2 jobs").text
    client.schedule("by hand", "q2", cron="0 0 29 2 *")
    result = submit(web, web.get("/schedules/run?name=by hand"), "Run now")
    client.unschedule("by hand")
    assert "1 job enqueued" in result.text
    form = {"csrf_token": web.cookies["pgq_csrf"], "old_max_running": "1"}
    assert "Nothing was changed" in web.post("/queue/limits?name=q2", data=form).text


@pytest.mark.parametrize("driver", DRIVERS)
def test_conn_is_rejected_before_the_call(cluster, client, driver):
    with KINDS[driver](cluster.dsn) as app:
        with pytest.raises(InvalidState, match="must not be connected to a router"):
            app.call("enqueue", "q1")
        app.rollback()
    assert client.queue_stats("q1").ready == 0


def test_conn_to_a_shard_is_transactional(cluster, client):
    with psycopg.connect(cluster.shards[1]) as conn:
        client.enqueue("q1", "undone", conn=conn)
        conn.rollback()
        client.enqueue("q1", "kept", conn=conn)
    with client.shard_client("q1") as shard:
        assert [job.payload for job in shard.pop("q1", 5)] == ["kept"]
        assert (shard.is_router(), shard.list_shards(), shard.queue_shard("q")) == (False, [], None)


def test_shard_address_keeps_the_login_and_the_stricter_sslmode():
    for ours, theirs in [("disable", "require"), ("require", "prefer")]:
        dsn = with_address(
            f"hostaddr=127.0.0.1 port=1 user=u password=p sslmode={ours}",
            f"host=s dbname=d sslmode={theirs}",
        )
        assert conninfo_to_dict(dsn) == conninfo_to_dict(
            "host=s hostaddr='' port='' dbname=d user=u password=p sslmode=require"
        )


def test_worker_errors(client):
    with pytest.raises(InvalidState, match="not to a router"):
        Worker(client, {"q1": print}).run()
    for queues, message in [(QUEUES, "on one shard"), (["q*"], "pattern")]:
        with pytest.raises(InvalidArgument, match=message):
            Worker(client, dict.fromkeys(queues, print), find_shard=True).run()


def test_worker_waits_for_the_router_until_stopped(caplog):
    worker = Worker(Client(UNREACHABLE), {"q": print}, find_shard=True)
    with ThreadPoolExecutor() as executor:
        running = executor.submit(worker.run)
        try:
            wait_until(lambda: "database unavailable" in caplog.text)
        finally:
            worker.stop()
    assert running.result().claimed == 0


@pytest.mark.parametrize("is_async", [False, True])
def test_tasks_enqueue_on_the_router_and_run_on_the_shard(client, is_async):
    tasks, shards = Tasks(client), []

    @tasks.task(queue="q1")
    def plain() -> None:
        with current_job().transaction() as conn:
            shards.append(client.shard_number(conn=conn))

    @tasks.task(queue="q1")
    async def coroutine() -> None:
        async with async_current_job().transaction() as conn:
            shards.append(await AsyncClient().shard_number(conn=conn))

    for queue in ("q1", "q2"):
        tasks.schedule(plain.using(queue=queue).prepare(), cron="0 0 29 2 *", name=queue)
    plain.enqueue()
    coroutine.enqueue()
    if is_async:
        report = asyncio.run(tasks.async_worker(["q1"], find_shard=True).run(until_idle=True))
    else:
        report = tasks.worker(["q1"], find_shard=True).run(until_idle=True)
    assert (report.acked, shards) == (2, [1, 1])
    assert (client.unschedule("q1"), client.unschedule("q2")) == (True, False)


def test_a_transactional_task_runs_on_the_shard_and_enqueues_on_the_router(client):
    tasks = Tasks(client)
    other = tasks.task("other", queue="q2")(lambda: None)

    @tasks.task(queue="q1", transactional=True)
    def first(conn) -> list[int]:
        return [client.shard_number(conn=conn), other.enqueue().job_id]

    job = first.enqueue()
    tasks.worker(["q1"], find_shard=True).run(until_idle=True)
    shard, job_id = job.result(0)
    assert (shard, client.get_job(job_id).queue) == (1, "q2")


def test_worker_sweeps_its_shard(client, sweeps):
    Worker(client, {"q1": print}, find_shard=True, sweep_interval=HOUR).run(until_idle=True)
    for queue, swept in (("q1", True), ("q2", False)):
        with client.shard_client(queue) as shard:
            assert bool(shard.reserve_sweep(HOUR)) == swept


def test_worker_creates_queues_through_the_router(client):
    schedules = [Schedule(name, name, cron="0 0 29 2 *") for name in ("n1", "n2", "n3")]
    options = {"schedules": schedules, "find_shard": True, "create_queues": True}
    Worker(client, {"n0": print}, **options).run(until_idle=True)
    for name in ("n0", "n1", "n2", "n3"):
        client.unschedule(name)
        assert client.queue_stats(name).ready == 0
        client.drop_queue(name)


def test_worker_of_tasks_creates_only_the_queues_of_its_shard(cluster, client, tmp_path):
    (tmp_path / "app.py").write_text(
        "from pgq_sql import Client\nfrom pgq_sql.tasks import Tasks\ntasks = Tasks(Client())\n"
        "for name in ('here', 'there'): tasks.task(name, queue=name)(lambda: None)"
    )

    def run(command):
        arguments = f"-m pgq_sql {command}".split()
        install_methods.run(sys.executable, *arguments, dsn=cluster.dsn, cwd=tmp_path)
        return {one["queue"] for one in pgq_json(cluster.dsn, "queues")} - set(QUEUES)

    for shard, queue in enumerate(("here", "there")):
        pgq(cluster.dsn, "router", "place", queue, str(shard))
    assert run("worker app:tasks --queue here --find-shard --until-idle") == {"here"}
    assert "misplaced queue" not in {one.finding for one in client.doctor()}
    assert run("migrate app:tasks") == {"here", "there"}
    for queue in ("here", "there"):
        client.drop_queue(queue)


def test_worker_of_tasks_creates_no_second_limit(cluster, client):
    tasks = Tasks(client)
    for queue, shard in (("near", 0), ("split", 1)):
        tasks.task(queue, queue=queue)(lambda: None)
        tasks.queue(queue, limits=[tasks.limit("provider", 5, HOUR)])
        pgq(cluster.dsn, "router", "place", queue, str(shard))
    pgq(cluster.dsn, "router", "place", "--limit", "provider", "0")
    for queues in (["q1", "split"], ["near"]):
        tasks.worker(queues, find_shard=True).run(until_idle=True)
    assert [(one.name, one.queues) for one in client.limits()] == [("provider", ["near"])]
    with client.shard_client("q1") as shard:
        assert shard.limits() == []
    client.drop_queue("near")
    client.drop_limit("provider")


def test_child_processes_use_the_shard(cluster, client, tmp_path):
    (tmp_path / "app.py").write_text(
        "def run(job):\n    with job.transaction(): pass\nhandlers = {'q2': run}"
    )
    job_id = client.enqueue("q2").job_id
    command = "-m pgq_sql worker app:handlers --find-shard --processes 1 --until-idle"
    install_methods.run(sys.executable, *command.split(), dsn=cluster.dsn, cwd=tmp_path)
    assert client.get_job(job_id).state == "done"


def test_commands(cluster, client):
    job = client.enqueue("q1", delay=HOUR, group_key="g", dedup_key="k").job_id
    script = f"""queues; stats q1; top; jobs; jobs --count; job {job}; workers; throughput; doctor
        version; alter q1 --max-attempts 9; pause q1 q2; resume q1 q2; suspend {job}
        resume-jobs {job}; promote {job}; release-key q1 k; dead-letter {job}; dead; blocked
        dead --by-error; redrive -q q1; export q1; subscribe a.* q2; subscriptions; publish a.b 1
        unsubscribe a.* q2; schedules add s q2 --every 1h; schedules; schedules next s
        schedules run s
        schedules pause s; schedules resume s; schedules remove s; sweep; enqueue q0 1; create x
        drop x --yes; discard -q q1 --yes; cancel --state ready --yes"""
    for command in script.replace("\n", ";").split(";"):
        pgq(cluster.dsn, *command.split())
    assert client.count_matching({"state": "ready"}) == 0
    assert "shard" in pgq(cluster.dsn, "import", "-", text="{}", fails=True).err
    for command in ("migrate", "demo"):
        assert "is a router" in pgq(cluster.dsn, command, fails=True).err


def test_commands_do_not_rely_on_rollback(cluster, client, monkeypatch):
    monkeypatch.setattr(enqueue, "BATCH", 1)
    lines = f"1\n{json.dumps('x' * 1001)}\n"
    assert "line 2" in pgq(cluster.dsn, "enqueue", "q1", "--many", "-", text=lines, fails=True).err
    assert client.queue_stats("q1").ready == 0
    assert "committed the change for q1" in pgq(cluster.dsn, "pause", "q1", "z", fails=True).err
    assert client.resume_queue("q1")


def test_operators_see_and_pause_a_named_limit(cluster, client, web):
    pgq(cluster.dsn, "limits", "set", "api", "7", "--per", "1h")
    pgq(cluster.dsn, "create", "calls", "--limits", "api")
    try:
        assert "0 of 7 per 1 h" in web.get("/queue?name=calls").text
        form = {"csrf_token": web.cookies["pgq_csrf"]}
        page = web.post("/limits/pause?name=api", data=form)
        (found,) = pgq_json(cluster.dsn, "limits")
        assert (found["paused"], found["queues"]) == (True, ["calls"])
        metrics = {one.name: one.samples for one in QueueMetrics(client).collect()}
        assert [sample.value for sample in metrics["pgq_limit_paused"]] == [1]
        assert "The limit was resumed." in submit(web, page, "Resume limit").text
    finally:
        client.drop_queue("calls")
        pgq(cluster.dsn, "limits", "drop", "api")


def test_a_shard_is_down(cluster, client, web):
    job = client.enqueue("q2").job_id
    client.schedule("yearly", "q2", cron="0 0 1 1 *")
    pages = f"/ /queues /queue?name=q2 /jobs /jobs/{job} /dead /tasks /schedules /workers /limits"
    assert "unreachable" not in web.get("/").text
    with cluster.down(0):
        with pytest.raises(psycopg.errors.ConnectionFailure):
            client.enqueue("q0")
        assert pgq(cluster.dsn, "enqueue", "q0", "1", fails=True).code == 3
        pgq(cluster.dsn, "enqueue", "q1", "1")
        stats = pgq(cluster.dsn, "stats", "--json")
        assert [row["queue"] for row in json.loads(stats.out)] == ["q1", "q2"]
        for command in ("stats", "queues", "jobs", "dead", "workers", "schedules", "subscriptions"):
            assert "shard 0 is unreachable" in pgq(cluster.dsn, command).err, command
        assert "shard 0 is unreachable" in pgq(cluster.dsn, "sweep").err
        assert "shard 0" in pgq(cluster.dsn, "doctor", fails=True).out
        metrics = {one.name: one.samples for one in QueueMetrics(client).collect()}
        assert [sample.value for sample in metrics["pgq_shard_up"]] == [0, 1, 1]
        for path, status in {**dict.fromkeys(pages.split(), 200), "/queue?name=q0": 503}.items():
            page = web.get(path)
            assert (page.status_code, "Shard 0 is unreachable" in page.text) == (status, True), path
        # An action on given jobs needs only their own shard.
        assert "1 job suspended." in submit(web, web.get(f"/jobs/{job}"), "Suspend").text
        page = web.get("/jobs/selected/resume", params={"selected": job})
        assert "1 job resumed." in submit(web, page, "Resume 1 job").text
        client.dead_letter_job(job)
        pgq(cluster.dsn, "redrive", str(job))
    assert "unreachable" not in web.get("/").text


def test_dashboard_offers_changes_only_to_admins(cluster, router_server, server):
    if router_server is not server:
        pytest.skip("the role must exist on both servers")
    role, password = server.create_role()
    dsn = make_conninfo(cluster.dsn, user=role, password=password)
    for capability in ("observer", "admin"):
        router.grant(cluster.dsn, role, [capability], password=password)
        with TestClient(create_app(dsn, auth=lambda _: True)) as web:
            page = web.get("/queue?name=q1")
        assert (page.status_code, ">Pause<" in page.text) == (200, capability == "admin")


def test_a_local_router_checks_its_clients_and_can_restart(router_server):
    with ExitStack() as cleanup:
        local = start_cluster(cleanup, 0, fsync=False)
        (server,) = local.servers
        restart = (server.bindir / "pg_ctl", "-D", server.data, "restart")
        run_as(server.account, server.directory, *restart)
        with psycopg.connect(local.dsn) as conn:
            assert conn.execute("show client_connection_check_interval").fetchone() == ("2s",)
        with pytest.raises(psycopg.OperationalError, match="password"):
            psycopg.connect(local.dsn, password="wrong")


@pytest.mark.lab
def test_demo_on_four_servers(router_server, monkeypatch):
    for name, value in {"PINGS": 1, "BATCH": 2, "BACKOFF": timedelta(0)}.items():
        monkeypatch.setattr(_work, name, value)
    figures = pgq_json("", "demo", "--cluster", "--limit", "6")
    assert figures["mistakes"] == []
    assert figures["acked_by_shard"] == {"0": 2, "1": 3, "2": 3}
    assert_usage_error("demo --cluster --data here")


def test_the_async_client_finds_the_same_shards(cluster, client):
    async def main():
        async with AsyncClient(cluster.dsn) as routed, await routed.shard_client("q1") as shard:
            assert (await routed.is_router(), await shard.is_router()) == (True, False)
            assert await shard.shard_number() == 1
            return await routed.list_shards(), await routed.queue_shard("q1")

    assert asyncio.run(main()) == (client.list_shards(), client.queue_shard("q1"))


def test_a_worker_finds_the_shards_of_all_queues_in_one_round_trip(cluster, client):
    with (
        RoundTrips(cluster.dsn) as trips,
        Client(trips.dsn) as counted,
        pytest.raises(InvalidArgument, match="on one shard"),
    ):
        Worker(counted, dict.fromkeys(QUEUES, print), find_shard=True).run()
    assert sum("queue_shard(" in trip.sql for trip in trips.seen) == 1, str(trips)
