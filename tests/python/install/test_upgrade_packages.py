"""The previous package, taken from the Git history, runs on the newest schema."""

import json
import os
import sys
from datetime import timedelta

import pytest

from pgq_sql import Client
from pgq_sql._schema import _install
from pgq_sql._schema._releases import definitions
from pgq_sql._sql_interface._catalog import FUNCTIONS
from pgq_sql.router import upgrade as upgrade_router
from pgq_sql.tasks import Tasks
from support.install.install_methods import NEWEST, run
from support.install.releases import tree
from support.install.upgrade import PREVIOUS
from support.integrations import task_values
from support.postgres.cluster import new_shard
from support.schema import catalog

# The first job upgrades the schema with the current package, while the old worker is running.
PROGRAM = """
import os, subprocess, sys
import pgq_sql
assert pgq_sql.__file__.startswith(os.getcwd())

def handle(job):
    if job.payload == "first":
        subprocess.run([sys.executable, "-m", "pgq_sql", "migrate"], cwd="/", check=True)
        client.enqueue("q", "second", group_key="g", dedup_key="k")
        client.enqueue("q", "fails", max_attempts=1)
    elif job.payload == "fails":
        raise ValueError

with pgq_sql.Client(os.environ["PGQ_DSN"]) as client:
    client.create_queue("q")
    client.enqueue("q", "first")
    counts = pgq_sql.Worker(client, {"q": handle}).run(until_idle=True)
    assert counts.acked == 2, counts
"""


# Runs the jobs of the current package, and prints their arguments.
TASK_WORKER = """
import json, os, sys
import pgq_sql, pgq_sql.tasks
assert pgq_sql.__file__.startswith(os.getcwd())
sys.path.append(sys.argv[1])
from task_values import EXACT, describe, echo

with pgq_sql.Client() as client:
    tasks, received = pgq_sql.tasks.Tasks(client), []
    for index, (annotation, _) in enumerate(EXACT):
        echo(tasks, annotation, f"echo{index}", received)
    tasks.worker(concurrency=1).run(until_idle=True)
print(json.dumps(describe(received, set_fields=False)))
"""


@pytest.fixture(scope="module")
def package():
    """The folder in which Python imports the previous package."""
    return tree(f"0.{int(PREVIOUS)}") / "python"


def old_pgq(package, dsn, *arguments, fails=False):
    done = run(sys.executable, "-m", "pgq_sql", *arguments, dsn=dsn, cwd=package, fails=fails)
    return done.err if fails else done.out


def test_client_and_worker_continue_after_an_upgrade(package, empty_database):
    assert f"to {PREVIOUS}" in old_pgq(package, empty_database, "migrate")
    run(sys.executable, "-c", PROGRAM, dsn=empty_database, cwd=package)
    with Client(empty_database) as client:
        assert client.check() == NEWEST
        assert [job.payload for job in client.list_jobs(state="dead")] == ["fails"]


@pytest.mark.lab
@pytest.mark.fresh
def test_worker_and_commands_start_on_the_newest_schema(package, database, conn):
    before = catalog.read(conn)
    assert f"is at {NEWEST}: nothing to do" in old_pgq(package, database, "migrate")
    assert catalog.read(conn) == before
    run(sys.executable, "-c", PROGRAM, dsn=database, cwd=package)
    old_pgq(package, database, "enqueue", "q", '"by command"')
    listed = old_pgq(package, database, "jobs", "--state", "ready", "--json")
    assert [job["payload"] for job in json.loads(listed)] == ["by command"]
    assert "q" in old_pgq(package, database, "stats").split()
    findings = json.loads(old_pgq(package, database, "doctor", "--json"))
    assert [one["finding"] for one in findings] == ["jobs are dying"]


@pytest.mark.lab
def test_router_forwards_to_upgraded_shards(
    package, router_server, server, template, empty_database
):
    _install.migrate(empty_database, to=PREVIOUS, shard=0)
    with router_server.database() as name, new_shard(server, template, 1) as second:
        router = router_server.dsn(name)
        old_pgq(package, router, "router", "install", empty_database)
        _install.migrate(empty_database)
        with Client(router) as client:
            client.create_queue("before")
            assert client.enqueue("before", {}).job_id >> 46 == 0
            for command in (["add-shard", second], ["place", "after", "1"]):
                old_pgq(package, router, "router", *command)
            client.create_queue("after")
            assert client.enqueue("after", {}).job_id >> 46 == 1
            assert [job.queue for job in client.list_jobs()] == ["before", "after"]
            client.create_queue("moved", keep_done=timedelta(days=1))
            client.enqueue("moved", "live")
            client.cancel(client.enqueue("moved", "cancelled").job_id)
            source = client.list_jobs(queue="moved")[0].job_id >> 46
            old_pgq(package, router, "router", "move", "moved", 1 - source, "--yes")
            moved = [(job.job_id >> 46, job.payload) for job in client.list_jobs(queue="moved")]
            assert moved == [(1 - source, "live"), (1 - source, "cancelled")]
            # Only the package of the shards' release knows the routes of its new functions.
            added = any(("function", name) not in definitions(PREVIOUS) for name in FUNCTIONS)
            output = old_pgq(package, router, "router", "upgrade", fails=added)
            assert ("Upgrade the package" if added else f"at release {NEWEST}") in output
            assert upgrade_router(router) == client.schema_version() == NEWEST
            assert {job.queue for job in client.list_jobs()} == {"before", "after", "moved"}
            client.set_limit("calls", 1, timedelta(days=1))
            client.alter_queue("before", limits=["calls"])
            assert [list(limit.queues) for limit in client.limits()] == [["before"]]


def test_worker_runs_the_tasks_of_the_current_package(package, database, client):
    tasks = Tasks(client)
    for index, (annotation, value) in enumerate(task_values.EXACT):
        task_values.echo(tasks, annotation, f"echo{index}").enqueue(value)
    folder = os.path.dirname(task_values.__file__)
    out = run(sys.executable, "-c", TASK_WORKER, folder, dsn=database, cwd=package).out
    values = [value for _, value in task_values.EXACT]
    assert json.loads(out) == task_values.describe(values, set_fields=False)
