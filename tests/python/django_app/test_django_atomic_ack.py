"""atomic_ack commits a task's writes if and only if it acks the job."""

from datetime import timedelta

import pytest

SETTINGS = """
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
DATABASES["default"]["OPTIONS"] = {"isolation_level": 3}  # REPEATABLE READ
TEST_NAME, DATABASES["default"]["NAME"] = DATABASES["default"]["NAME"], "development"
"""

TASKS = """
from asgiref.sync import sync_to_async
from django.db import connection, transaction
from pgq_sql import Client
from pgq_sql.django import _settings, atomic_ack, tasks
from pgq_sql.tasks import current_job

try:
    from django.tasks import signals, task
except ImportError:
    from django_tasks import signals, task

def write(text):
    with connection.cursor() as cursor:
        cursor.execute("insert into writes values (%s)", [text])

@atomic_ack()
def nested(text):
    write(text)

@tasks.task()
@atomic_ack
def decorated(case: str) -> set[str]:
    job = current_job()
    nested(case)
    job.set_progress(1)
    if case == "fails":
        raise ValueError
    if case == "rolls back":
        transaction.set_rollback(True)
    if case == "callback fails":
        transaction.on_commit(lambda: 1 / 0)
    if case == "lost":
        with Client(_settings.conninfo()) as other:
            other.dead_letter(job.job_id, job.token, "lost")
    return {case * 1000 if case == "large" else case}

@tasks.task()
def block() -> None:
    with atomic_ack():
        write("block")
    raise ValueError

@tasks.task()
async def coroutine() -> str:
    return await sync_to_async(atomic_ack(lambda: write("coroutine") or "done"))()

@task
@atomic_ack
def standard():
    write("standard")
    transaction.on_commit(lambda: 1 / 0)
    return 1, 2

@task
def standard_block():
    with atomic_ack():
        pass
    raise ValueError

def finished(task_result, **_):
    value = task_result.return_value if task_result.status == "SUCCESSFUL" else "failed"
    write(f"~ {task_result.task.name} {value}")

signals.task_finished.connect(finished)
"""

RUN = """
import asyncio
from django.conf import settings
from django.db import connection
from pgq_sql import JobFailed, ResultNotKept
from pgq_sql.django import atomic_ack, client, tasks
from pgq_sql.testing import drain
from shop.tasks import block, coroutine, decorated, nested, standard, standard_block

# As the test runner does. A child process must follow.
connection.settings_dict["NAME"] = settings.TEST_NAME

def outcome(job):
    try:
        return job.result(0)
    except (JobFailed, ResultNotKept) as error:
        return type(error)

def written():
    with connection.cursor() as cursor:
        cursor.execute("delete from writes returning text")
        return sorted(text for (text,) in cursor.fetchall())

cases = {
    "commits": {"commits"},
    "callback fails": {"callback fails"},
    "large": ResultNotKept,
    "fails": JobFailed,
    "rolls back": JobFailed,
    "lost": JobFailed,
}
for run in (
    lambda: tasks.worker().run(until_idle=True),
    lambda: tasks.worker(processes=1).run(until_idle=True),
    lambda: asyncio.run(tasks.async_worker().run(until_idle=True)),
    lambda: drain(client, tasks),
):
    jobs = [*map(decorated.enqueue, cases), block.enqueue(), coroutine.enqueue()]
    result = standard.enqueue()
    standard_block.enqueue()
    report = run()
    assert report.acked == 7, report
    result.refresh()
    assert result.return_value == [1, 2]
    assert list(map(outcome, jobs)) == [*cases.values(), None, "done"]
    assert (found := written()) == [
        *("block", "callback fails", "commits", "coroutine", "large", "standard"),
        *("~ standard [1, 2]", "~ standard_block None"),
    ], found

nested("no job")
assert written() == ["no job"]
for wrong in (decorated, asyncio.sleep):
    try:
        atomic_ack(wrong)
    except TypeError:
        continue
    raise AssertionError(wrong)
"""


def test_writes_commit_with_the_ack(project, client, conn):
    conn.execute("create table writes (text text)")
    client.create_queue("default", max_attempts=1, keep_done=timedelta(hours=1), max_payload=1024)
    project.write("shop/tasks.py", TASKS)
    project.write("settings.py", SETTINGS)
    project.script(RUN)


CELERY_TASKS = """
from datetime import date
from decimal import Decimal
from pgq_sql.celery import shared_task

STORED = [{"result": "ok", "n": 3}, {"dropped": 0}, "ok", [Decimal(1), date.max], None]
STORED += [{"result": 1}, {"ignored": True}, {"result": None, "dropped": "2 rows"}]

@shared_task
@atomic_ack
def give(index):
    write("celery")
    return [*STORED, {1}, "x" * 2000][index]
"""

RUN_CELERY = """
from django.conf import settings
from django.db import connection
from pgq_sql import ResultNotKept
from pgq_sql.celery.exceptions import EncodeError
from pgq_sql.django import client, tasks
from pgq_sql.testing import drain
from shop.tasks import STORED, give

connection.settings_dict["NAME"] = settings.TEST_NAME
for run in lambda: tasks.worker(processes=1).run(until_idle=True), lambda: drain(client, tasks):
    *stored, unsupported, large = map(give.delay, range(10))
    assert run().acked == 10
    assert [one.get(0) for one in stored] == STORED
    plain = client.get_job_by_external_id("default", stored[0].id)
    assert client.wait(plain.job_id, 0) == STORED[0]
    assert (unsupported.state, type(unsupported.result)) == ("SUCCESS", EncodeError)
    assert (large.state, type(large.result)) == ("SUCCESS", ResultNotKept)
"""


def test_a_celery_task_commits_with_any_result(project, client, conn):
    conn.execute("create table writes (text text)")
    client.create_queue("default", max_attempts=1, max_payload=1024)
    project.write("shop/tasks.py", TASKS + CELERY_TASKS)
    project.write("settings.py", SETTINGS)
    project.script(RUN_CELERY)
    assert conn.execute("select count(*) from writes").fetchone() == (20,)


CONTINUING_TASKS = """
import asyncio, time
from datetime import timedelta

PAST_THE_LEASE = 2.7

def finish(name):
    write(f"{name} {'lost' if current_job().lost else 'finished'}")

def commit():
    with atomic_ack():
        pass

@tasks.task()
def continues() -> None:
    commit()
    time.sleep(PAST_THE_LEASE)
    finish("function")

@tasks.task()
async def coroutine_continues() -> None:
    await sync_to_async(commit)()
    await asyncio.sleep(PAST_THE_LEASE)
    await sync_to_async(finish)("coroutine")

@tasks.task(timeout=timedelta(seconds=3))
async def hangs() -> None:
    await sync_to_async(commit)()
    await asyncio.sleep(20)
    await sync_to_async(write)("the timeout did not apply")

@tasks.task()
def rolls_back_once() -> None:
    with atomic_ack():
        write(f"attempt {current_job().attempt}")
        transaction.set_rollback(current_job().attempt == 1)
"""

RUN_CONTINUING = """
import asyncio
from django.conf import settings
from django.db import connection
from pgq_sql.django import client, tasks
from pgq_sql.testing import drain
from shop.tasks import continues, coroutine_continues, hangs, rolls_back_once

connection.settings_dict["NAME"] = settings.TEST_NAME
jobs = [task.enqueue() for task in (continues, coroutine_continues, rolls_back_once)]
if {times_out}:
    jobs.append(hangs.enqueue())
report = {run}
assert (report.acked, report.retried, report.lost) == (len(jobs), 1, 0), report
"""

RUNS = {
    "threads": "tasks.worker().run(until_idle=True)",
    "processes": "tasks.worker(processes=2).run(until_idle=True)",
    "loop": "asyncio.run(tasks.async_worker().run(until_idle=True))",
    "drain": "drain(client, tasks)",
}


@pytest.mark.parametrize(
    "mode", ["threads", pytest.param("processes", marks=pytest.mark.lab), "loop", "drain"]
)
def test_a_task_continues_past_its_old_lease(project, client, conn, mode):
    conn.execute("create table writes (text text)")
    client.create_queue(
        "default", max_attempts=2, retry_delay=timedelta(0), visibility_timeout=timedelta(seconds=2)
    )
    project.write("shop/tasks.py", TASKS + CONTINUING_TASKS)
    # At REPEATABLE READ, a renewal of the short lease could make the ack fail.
    project.write("settings.py", SETTINGS + 'DATABASES["default"]["OPTIONS"] = {}\n')
    project.script(RUN_CONTINUING.format(run=RUNS[mode], times_out=mode != "drain"))
    written = sorted(text for (text,) in conn.execute("select text from writes"))
    assert written == ["attempt 2", "coroutine finished", "function finished"]
