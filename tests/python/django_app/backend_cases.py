"""Tests that `test_django_backend.py` runs inside its project."""

import sys
from datetime import UTC, datetime, timedelta
from importlib import import_module, reload
from pathlib import Path
from unittest import TestCase
from unittest.mock import patch

import django
import pytest
from asgiref.sync import async_to_sync
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import connection, transaction
from django.test import override_settings
from django.test.utils import CaptureQueriesContext

from pgq_sql import Consumer, InvalidJson, JobFailed, NotAllowed, ResultNotKept
from pgq_sql.django import client, tasks
from pgq_sql.django._backend._api import InvalidTask, TaskResultDoesNotExist, signals, task_backends
from pgq_sql.django.backend import PgqBackend, prepare
from pgq_sql.testing import assert_enqueued, drain

django.setup()
shop = import_module("shop.tasks")

LATER = datetime(2200, 1, 1, tzinfo=UTC)


@pytest.fixture(autouse=True)
def _queues():
    client.create_queue("letters")
    client.create_queue("default", max_attempts=3, retry_delay=timedelta(0))
    client.create_queue("mail", dead_letter_queue="letters")
    yield
    for queue in ("default", "mail", "letters"):
        client.drop_queue(queue, force=True)


@pytest.fixture
def sent():
    """The name of each signal, with the status at that time."""
    found = []
    names = {getattr(signals, f"task_{one}"): one for one in ("enqueued", "started", "finished")}

    def record(signal, sender, task_result, **_):
        assert sender is PgqBackend
        found.append(f"{names[signal]} {task_result.status}")

    for signal in names:
        signal.connect(record)
    yield found
    for signal in names:
        signal.disconnect(record)


def finished(result):
    drain(client, tasks, with_scheduled=True)
    result.refresh()
    return result


def test_a_result_goes_from_ready_to_successful(sent):
    result = shop.add.using(priority=5, queue_name="mail").enqueue(1, 2, 3, task=4)
    stored = shop.add.get_result(result.id)
    for one in result, stored:
        assert (one.status, one.args, one.kwargs) == ("READY", [1, 2, 3], {"task": 4})
        assert (one.attempts, one.errors, one.started_at, one.finished_at) == (0, [], None, None)
    assert stored.task == result.task
    assert_enqueued(client, "mail", task=shop.add)
    assert_enqueued(client, "mail", task=prepare(shop.add, 1, 2, 3, task=4))

    assert finished(result).return_value == 10
    assert result.worker_ids == [client.get_job(int(result.id)).worker]
    assert result.enqueued_at <= result.started_at == result.last_attempted_at <= result.finished_at
    assert sent == ["enqueued READY", "started RUNNING", "finished SUCCESSFUL"]


@pytest.mark.parametrize("use_tz", [True, False])
@pytest.mark.parametrize("options", [{}, {"run_after": LATER, "priority": 3, "queue_name": "mail"}])
def test_a_producer_gets_the_stored_result_from_one_statement(use_tz, options):
    with override_settings(USE_TZ=use_tz, TIME_ZONE="Asia/Tokyo"):
        connection.close()
        with patch.dict(connection.settings_dict, settings.PRODUCER):
            with CaptureQueriesContext(connection) as queries:
                result = shop.add.using(**options).enqueue((1, 2.0), b={1: None})
            connection.close()
        assert len(queries) == 1
        assert result == shop.add.get_result(result.id)


@pytest.mark.parametrize("queue", ["default", "mail"])
@pytest.mark.parametrize("skew", [timedelta(hours=-1), timedelta(hours=1)])
def test_enqueued_at_does_not_change_and_precedes_the_other_times(queue, skew):
    seen = []

    def record(task_result, **_):
        seen.append(task_result)

    with patch("pgq_sql.django.backend.datetime") as clock:
        clock.now.return_value = enqueued_at = datetime.now(UTC) + skew
        result = shop.fail.using(queue_name=queue, priority=3).enqueue()
    signals.task_finished.connect(record)
    drain(client, tasks)
    (sent,) = seen
    for one in sent, shop.fail.get_result(result.id):
        assert (one.task, one.enqueued_at) == (result.task, enqueued_at)
        assert one.enqueued_at <= one.started_at <= one.last_attempted_at <= one.finished_at


@pytest.mark.parametrize("header", [None, 1, "soon", "2020-01-01T00:00"])
def test_a_job_without_a_valid_time_in_its_headers_reports_the_time_of_the_server(header):
    headers = {"task": "shop.tasks.fail"} | ({"django_enqueued_at": header} if header else {})
    job_id = client.enqueue("mail", {"args": [], "kwargs": {}}, headers=headers).job_id
    stored = client.get_job(job_id).enqueued_at
    result = shop.fail.get_result(str(job_id))
    assert result.enqueued_at == stored
    assert finished(result).enqueued_at == stored


def test_another_backend_that_cannot_be_imported_does_not_hide_results():
    with override_settings(TASKS=settings.TASKS | {"broken": {"BACKEND": "no.such.Backend"}}):
        result = shop.add.enqueue(1)
        assert shop.add.get_result(result.id) == result


def test_enqueue_joins_the_transaction():
    with transaction.atomic():
        results = [shop.add.enqueue(1), async_to_sync(shop.add.aenqueue)(1)]
        for result in results:
            result.refresh()
        transaction.set_rollback(True)
    for result in results:
        with pytest.raises(TaskResultDoesNotExist):
            result.refresh()


def test_a_drain_runs_a_coroutine_in_the_transaction_of_a_test():
    with transaction.atomic():
        assert finished(shop.echo.enqueue(1)).return_value == 1
        assert finished(shop.fail.enqueue(until=1)).return_value[0] == 0
        transaction.set_rollback(True)


def test_a_role_that_cannot_observe_runs_tasks_but_reads_no_result():
    result = shop.fail.using(backend="retrying").enqueue(until=2)
    connection.close()
    with patch.dict(connection.settings_dict, settings.WORKER):
        with pytest.raises(NotAllowed, match="observer"):
            result.refresh()
        tasks.worker().run(until_idle=True)
        connection.close()
    result.refresh()
    errors, workers = result.return_value
    assert (errors, len(workers)) == (0, 2)


def test_priority_and_deferral():
    low, high = (shop.add.using(priority=one).enqueue(1) for one in (-100, 100))
    deferred = shop.add.using(run_after=LATER).enqueue(1)
    assert [str(run.job.job_id) for run in drain(client, tasks).runs] == [high.id, low.id]
    stored = shop.add.get_result(deferred.id)
    assert (stored.status, stored.task.run_after) == ("READY", LATER)


def test_a_project_without_time_zones_gets_naive_times():
    naive = LATER.replace(tzinfo=None)
    with override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo"):
        stored = shop.add.get_result(shop.add.using(run_after=naive).enqueue(1).id)
    assert (stored.task.run_after, stored.enqueued_at.tzinfo) == (naive, None)
    assert client.get_job(int(stored.id)).run_at == LATER - timedelta(hours=9)


@pytest.mark.parametrize(("value", "arrives"), [(None, None), ({1: (b"a",)}, {"1": ["a"]})])
def test_a_coroutine_gets_and_returns_json_values(value, arrives):
    result = finished(shop.echo.enqueue(value))
    assert async_to_sync(shop.echo.aget_result)(result.id).return_value == arrives
    assert result.args == [arrives]


@pytest.mark.parametrize(("value", "error"), [(LATER, TypeError), ("\0", InvalidJson)])
def test_an_argument_must_be_json(value, error):
    with pytest.raises(error):
        shop.echo.enqueue(value)


@pytest.mark.parametrize("queue", ["default", "mail"])
def test_an_exception_is_not_retried_by_default(queue, sent):
    result = finished(shop.fail.using(queue_name=queue).enqueue())
    (error,) = result.errors
    assert (result.status, result.attempts, error.exception_class) == ("FAILED", 1, KeyError)
    assert error.traceback.startswith("Traceback (most recent call last):\n")
    assert error.traceback.endswith("KeyError: 'attempt 1'\n")
    assert result.started_at <= result.finished_at
    assert sent[1:] == ["started RUNNING", "finished FAILED"]


def test_an_alias_with_retry_retries_up_to_the_limit_of_the_queue(sent):
    retrying = shop.fail.using(backend="retrying")
    result = finished(retrying.enqueue(until=3))
    assert result.return_value == [2, result.worker_ids]
    assert (result.attempts, all(result.worker_ids)) == (3, True)
    assert shop.fail.get_result(result.id).backend == "retrying"
    assert sent[1:] == [*["started RUNNING"] * 3, "finished SUCCESSFUL"]

    assert result.started_at < result.last_attempted_at

    result = retrying.enqueue()
    drain(client, tasks, limit=1)
    result.refresh()
    assert (result.status, result.attempts, result.finished_at) == ("READY", 1, None)
    assert result.last_attempted_at
    finished(result)
    assert [one.traceback[-3] for one in result.errors] == ["1", "2", "3"]
    assert sent[-2:] == ["started RUNNING", "finished FAILED"]


@pytest.mark.parametrize("alias", ["default", "retrying"])
@pytest.mark.parametrize("name", ["return_a_set", "ack_a_set"])
def test_a_return_value_that_is_not_json_leaves_the_job_done(alias, name, caplog):
    result = finished(getattr(shop, name).using(backend=alias).enqueue())
    assert (result.status, result.attempts, result.errors) == ("SUCCESSFUL", 1, [])
    with pytest.raises(ResultNotKept, match=r"is not JSON.*set"):
        _ = result.return_value
    assert "result dropped: the return value is not JSON" in caplog.text


@pytest.mark.parametrize("name", ["repeat", "ack_repeated"])
def test_a_return_value_that_is_too_large_is_not_read_as_none(name):
    client.alter_queue("default", max_payload=1024)
    large = finished(getattr(shop, name).enqueue(2000))
    assert (large.status, large.attempts) == ("SUCCESSFUL", 1)
    with pytest.raises(ResultNotKept, match="max_payload"):
        _ = large.return_value
    assert finished(getattr(shop, name).enqueue(0)).return_value is None


def test_a_task_that_acks_in_a_block_returns_none():
    assert finished(shop.ack_in_a_block.enqueue()).return_value is None


def test_a_generator_has_not_done_its_work():
    result = finished(shop.generate.using(backend="retrying").enqueue())
    assert (result.status, result.attempts) == ("FAILED", 1)


@pytest.mark.parametrize("name", ["return_a_set", "ack_a_set"])
def test_an_unknown_argument_leaves_the_job_to_a_newer_worker(name):
    result = getattr(shop, name).enqueue(dry_run=True)
    tasks.worker().run(until_idle=True)
    job = client.get_job(int(result.id))
    client.cancel(job.job_id)
    assert job.state in ("scheduled", "ready")
    assert "unexpected keyword argument 'dry_run'" in job.last_error


def failing_afterwards(handler):
    def handle(job):
        handler(job)
        raise OSError

    return handle


def test_without_retry_a_failure_of_middleware_does_not_repeat_the_task():
    with override_settings(PGQ=settings.PGQ | {"MIDDLEWARE": [failing_afterwards]}):
        result = finished(shop.add.enqueue(1))
    assert (result.status, result.attempts) == ("FAILED", 1)


def test_a_failing_receiver_does_not_fail_the_task():
    def broken(**_):
        raise RuntimeError

    signals.task_finished.connect(broken)
    try:
        assert finished(shop.add.enqueue(1)).return_value == 1
    finally:
        signals.task_finished.disconnect(broken)


def test_a_cancelled_job_has_failed():
    result = shop.add.enqueue(1)
    client.cancel(int(result.id))
    result.refresh()
    assert (result.status, result.errors[0].exception_class) == ("FAILED", JobFailed)


@pytest.mark.parametrize("result_id", ["", "abc", "-1", "999999", "9" * 19, "9" * 5000, None])
def test_an_unknown_id_has_no_result(result_id):
    with pytest.raises(TaskResultDoesNotExist):
        shop.add.get_result(result_id)


def test_other_jobs_have_no_result():
    malformed = client.enqueue("default", [], headers={"task": "shop.tasks.add"})
    for job in shop.typed.enqueue(1), malformed:
        with pytest.raises(TaskResultDoesNotExist):
            shop.add.get_result(str(job.job_id))
    assert [run.outcome for run in drain(client, tasks).runs] == ["dead", "acked"]


def test_an_unknown_task_is_not_imported_and_waits_for_a_worker_that_knows_it():
    Path("shop/newer.py").write_text("from .tasks import task\n@task\ndef f(): return 1\n", "utf-8")
    payload, headers = {"args": [], "kwargs": {}}, {"task": "shop.newer.f"}
    job = client.enqueue("default", payload, headers=headers, keep_done=timedelta(days=1))
    assert [run.outcome for run in drain(client, tasks, limit=1).runs] == ["released"]
    with pytest.raises(TaskResultDoesNotExist, match="not an imported Django task"):
        task_backends["default"].get_result(str(job.job_id))
    assert "shop.newer" not in sys.modules

    newer = reload(import_module("shop.newer"))
    assert finished(newer.f.get_result(str(job.job_id))).return_value == 1


def test_a_lambda_is_rejected():
    with pytest.raises(InvalidTask, match="lambda"):
        shop.task(eval("lambda: 1"))


def test_a_task_runs_periodically():
    tasks.schedule(prepare(shop.add, 20, 22), cron="@yearly")
    tasks.worker().run(until_idle=True)
    with connection.cursor() as cursor:
        cursor.execute(
            "update pgq_sql.schedule set tick_at = '2020-01-01Z', due_at = '2020-01-01Z'"
        )
    client.sweep()
    job, *_ = client.list_jobs(queue="default", state="ready")
    assert finished(shop.add.get_result(str(job.job_id))).return_value == 42


def test_results_are_kept_for_the_configured_time():
    def kept(**options):
        entry = {"BACKEND": settings.PGQ_BACKEND, "OPTIONS": options}
        with override_settings(TASKS={"default": entry}), connection.cursor() as cursor:
            result = shop.add.enqueue(1)
            cursor.execute("select keep_done from pgq_sql.job where id = %s", [result.id])
            return cursor.fetchone()[0]

    assert kept() == timedelta(days=7)
    assert kept(KEEP_RESULTS=timedelta(hours=1)) == timedelta(hours=1)
    assert kept(KEEP_RESULTS=None) == timedelta(days=2)


@pytest.mark.parametrize("options", [{"RETRIES": 3}, {"RETRY": 3}, {"KEEP_RESULTS": 60}])
def test_a_wrong_option_is_named(options):
    with pytest.raises(ImproperlyConfigured, match=min(options)):
        PgqBackend("default", {"OPTIONS": options})


def test_a_consumer_may_name_a_django_task():
    result = shop.add.enqueue(20, 22)
    with TestCase().assertNoLogs("pgq_sql.worker", "WARNING"):
        worker = tasks.worker({"default": Consumer(shop.add, limit=1)})
    worker.run(until_idle=True)
    result.refresh()
    assert result.return_value == 42
