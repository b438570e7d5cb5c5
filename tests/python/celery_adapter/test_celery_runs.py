"""The adapter's retries, results, reports and hooks lose and repeat nothing."""

import copy
import json
import logging
import threading
from asyncio import CancelledError
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import timedelta
from decimal import Decimal
from functools import wraps
from itertools import pairwise
from statistics import median
from types import SimpleNamespace
from unittest import mock

import pytest

from pgq_sql import Client, InvalidState, JobFailed, ResultNotKept, celery
from pgq_sql.celery import App, Task, shared_task
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain, eager
from support.postgres.round_trips import RoundTrips
from support.postgres.servers import wait_until


@pytest.fixture(autouse=True)
def no_app(monkeypatch):
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})
    monkeypatch.setattr("pgq_sql.celery._django.installed_tasks", lambda: None)


@pytest.fixture
def tasks(client):
    client.create_queue("default", retry_for=timedelta(hours=1))
    return Tasks(client)


@pytest.fixture
def app(tasks):
    return App(tasks)


@contextmanager
def running(worker):
    with ThreadPoolExecutor(1) as pool:
        finished = pool.submit(worker.run)
        try:
            yield
        finally:
            worker.stop()
        finished.result()


def job_of(client, handle):
    return client.get_job_by_external_id("default", handle.id)


def retrying(client):
    return [job.job_id for job in client.find_jobs({"state": "retrying"})]


def warnings_in(caplog):
    return [one.getMessage() for one in caplog.records if one.levelno == logging.WARNING]


class TestRetries:
    def test_a_shared_task_records_its_errors(self, tasks, client):
        App(tasks)

        @shared_task(bind=True)
        def sync(self):
            return self.retry(exc=OSError("down"), throw=False)

        job_id = job_of(client, sync.delay()).job_id
        assert tasks.worker().run(until_idle=True).retried == 1
        assert retrying(client) == [job_id]

    def test_a_returned_retry_is_not_a_result(self, app, tasks, client, caplog):
        handle = app.task(lambda self: self.retry(throw=False), name="poll", bind=True).delay()
        drain(client, tasks)
        assert handle.state == "RETRY"
        assert [one.levelname for one in caplog.records if one.levelno > logging.INFO] == [
            "WARNING"
        ]

    @pytest.mark.parametrize(
        ("error", "runs"), [(OSError, 4), (KeyError, 1), (SystemExit, 1), (CancelledError, 1)]
    )
    def test_the_queues_defaults_add_no_runs(self, app, tasks, client, error, runs):
        client.create_queue("plain", retry_delay=timedelta(0))
        seen = []

        @app.task(queue="plain", autoretry_for=(OSError,), default_retry_delay=0)
        def sync():
            seen.append(1)
            raise error

        handle = sync.delay()
        tasks.worker().run(until_idle=True)
        assert (len(seen), handle.state) == (runs, "FAILURE")

    def test_an_outage_is_visible(self, app, tasks, client, conn):
        @app.task(bind=True, autoretry_for=(OSError,), max_retries=50, default_retry_delay=0)
        def sync(self):
            error = ConnectionError("503 Service Unavailable")
            raise error if self.request.retries < 3 else self.retry(exc=error, countdown=600)

        job_id = job_of(client, sync.delay()).job_id
        tasks.worker().run(until_idle=True)

        assert (retrying(client), client.get_job(job_id).attempt) == ([job_id], 0)
        errors = [one.error.partition("\n")[0] for one in client.get_job_errors(job_id)]
        assert errors == ["ConnectionError: 503 Service Unavailable"] * 4
        assert "jobs keep failing" in [one.finding for one in client.doctor()]
        metrics = next(one for one in client.queue_metrics() if one.queue == "default")
        assert (metrics.retrying, metrics.retrying_attempts) == (1, 4)
        assert conn.execute("select sum(retried) from pgq_sql.queue_minute").fetchone() == (4,)
        client.change_jobs("promote", {"state": "retrying"})
        assert client.get_job(job_id).state == "ready"

    @pytest.mark.parametrize(
        ("how", "is_failing"),
        [("exc", True), ("while handling", True), ("poll", False), ("poll after error", False)],
    )
    def test_only_an_exception_makes_a_retry_a_failure(self, app, tasks, client, how, is_failing):
        @app.task(bind=True)
        def fetch(self):
            if how == "exc":
                self.retry(exc=OSError("down"))
            if how == "poll after error" and not self.request.retries:
                self.retry(exc=OSError("down"), countdown=0)
            if how == "while handling":
                try:
                    raise OSError("down")
                except OSError:
                    self.retry()
            self.retry()

        handle = fetch.delay()
        assert drain(client, tasks).retried == 0
        assert (handle.state, bool(retrying(client))) == ("RETRY", is_failing)

    def test_the_exception_of_an_eager_caller_is_not_the_tasks(self, app, client):
        poll = app.task(lambda self: self.retry(), name="poll", bind=True)
        try:
            raise KeyError("caller")
        except KeyError:
            with eager():
                assert poll.delay().state == "RETRY"
        assert retrying(client) == []

    @pytest.mark.parametrize("fails_at", [0, 8])
    def test_progress_stays(self, app, tasks, client, fails_at):
        sent = []

        @app.task(bind=True, autoretry_for=(OSError,), default_retry_delay=0)
        def newsletter(self):
            job = current_job()
            for reader in range(job.get_progress() or 0, 10):
                if reader == fails_at and self.request.retries < 2:
                    raise OSError("busy")
                sent.append(reader)
                job.set_progress(reader + 1)
            raise KeyError("last")

        handle = newsletter.delay()
        tasks.worker().run(until_idle=True)
        assert (sent, job_of(client, handle).progress) == (list(range(10)), 10)
        assert repr(handle.result) == "KeyError('last')"

    def test_arguments_may_be_as_large_as_those_of_a_call(self, app, tasks, client):
        @app.task(bind=True)
        def grow(self, text):
            return len(text) or self.retry(args=["x" * 1_000_000], exc=OSError("x" * 9000))

        handle = grow.delay("")
        drain(client, tasks)
        assert (handle.state, type(handle.result)) == ("RETRY", OSError)
        drain(client, tasks, with_scheduled=True)
        assert handle.get(60) == 1_000_000

    def test_a_later_retry_in_the_stored_progress_is_continued(self, app, tasks, client):
        runs = []

        @app.task(bind=True, max_retries=9)
        def page(self, number):
            runs.append((self.request.retries, number))
            self.retry(args=[number + 1])

        job_id = job_of(client, page.delay(0)).job_id
        drain(client, tasks)
        client.promote(job_id)
        (job,) = client.claim("default", "earlier")
        later = {"celery": {"retries": 2, "call": {"*": [7]}}}
        client.heartbeat(job_id, job.token, progress=later)
        client.release(job_id, job.token)
        drain(client, tasks)
        assert runs == [(0, 0), (2, 7)]
        assert client.get_retry_state(job_id).retries == 3

    def test_a_job_that_is_revoked_during_a_run_is_not_retried(self, app, tasks):
        runs = []

        @app.task(bind=True)
        def poll(self):
            runs.append(self.request.retries)
            self.AsyncResult(self.request.id).revoke()
            self.retry(countdown=0)

        handle = poll.delay()
        tasks.worker().run(until_idle=True)
        assert (runs, handle.state) == ([0], "REVOKED")
        with pytest.raises(celery.TaskRevokedError):
            handle.get(60)

    def test_a_restored_job_starts_afresh(self, app, tasks, client):
        runs = []

        @app.task(bind=True)
        def poll(self):
            runs.append(self.request.retries)
            self.retry(exc=OSError("down"))

        handle = poll.delay()
        job_id = job_of(client, handle).job_id
        drain(client, tasks)
        handle.revoke()
        client.restore_job(job_id)
        assert retrying(client) == []
        client.promote(job_id)
        drain(client, tasks)
        assert runs == [0, 0]

    def test_the_log_escapes_the_error(self, app, tasks, client, caplog):
        @app.task(autoretry_for=(OSError,))
        def greet():
            raise OSError("cannot reach Ada\x1b[2J\n2030-01-01 ERROR forged")

        greet.delay()
        drain(client, tasks)
        assert "retry in 180 s: OSError: cannot reach Ada" in caplog.text
        assert "\x1b[2J" not in caplog.text
        assert "\n2030-01-01 ERROR forged" not in caplog.text


class TestResults:
    @pytest.mark.parametrize("ignore_result", [False, True])
    def test_a_task_whose_code_has_not_run_fails(self, app, tasks, client, ignore_result):
        def send():
            yield

        handle = app.task(lambda: send(), name="send", ignore_result=ignore_result).delay()
        drain(client, tasks)
        assert (handle.state, type(handle.result)) == ("FAILURE", TypeError)

    @pytest.mark.parametrize(
        "value",
        [object(), OSError("returned"), "x" * 1_500_000, {"\0": 1}, 10**5000],
        ids=["type", "exception", "size", "key", "number"],
    )
    def test_a_result_that_cannot_be_stored(self, app, tasks, caplog, value):
        hooks = []
        task = app.task(
            lambda: value,
            name="report",
            on_success=lambda *_: hooks.append("success"),
            on_failure=lambda *_: hooks.append("failure"),
        )
        handle, ignored = task.delay(), task.apply_async(ignore_result=True)
        tasks.worker().run(until_idle=True)

        assert (hooks, ignored.get()) == (["success"] * 2, None)
        assert sum("result dropped" in text for text in warnings_in(caplog)) == 1
        expected = ResultNotKept if isinstance(value, str) else celery.EncodeError
        for one in (handle, app.AsyncResult(handle.id)):
            assert (one.state, type(one.result)) == ("SUCCESS", expected)
            assert isinstance(one.get(60, propagate=False), expected)
            with pytest.raises(expected, match="has succeeded"):
                one.get(60)

    @pytest.mark.parametrize("value", [None, "x" * 100_000], ids=["none", "large"])
    def test_a_result_that_fits(self, app, client, value):
        with eager():
            handle = app.task(lambda: value, name="report").delay()
        assert (handle.get(), job_of(client, handle).progress) == (value, None)

    def test_a_task_that_acks_its_job_has_no_result(self, app, tasks):
        @app.task
        def charge():
            with current_job().transaction():
                pass

        handle = app.AsyncResult(charge.delay().id)
        tasks.worker().run(until_idle=True)
        assert (handle.state, handle.result, handle.get(60)) == ("SUCCESS", None, None)

    @pytest.mark.parametrize("progress", [None, 8])
    def test_a_large_result_after_a_retry(self, app, tasks, progress):
        @app.task(bind=True)
        def report(self, size):
            if progress:
                current_job().set_progress(progress)
            return "x" * size or self.retry(args=[1_500_000], countdown=0)

        handle = report.delay(0)
        tasks.worker().run(until_idle=True)
        assert isinstance(handle.result, ResultNotKept)


def decorated(function):
    @wraps(function)
    def call(*args, **kwargs):
        kwargs.pop("for_the_decorator", None)
        return function(*args, **kwargs)

    return call


@pytest.mark.parametrize("decorate", [lambda function: function, decorated], ids=["plain", "wraps"])
class TestRollout:
    @pytest.fixture
    def hooks(self):
        return []

    @pytest.fixture
    def old(self, client, hooks, decorate):
        old = Tasks(client)
        App(old).task(
            decorate(lambda order: order),
            name="refund",
            autoretry_for=(Exception,),
            **dict.fromkeys(["before_start", "on_failure"], lambda *_: hooks.append(1)),
        )
        return old

    @pytest.fixture
    def handle(self, app, decorate):
        refund = app.task(decorate(lambda order, dry_run=False: [order, dry_run]), name="refund")
        return refund.delay(7, dry_run=True)

    def test_an_old_worker_leaves_a_new_argument(self, old, tasks, client, handle, hooks):
        worker = old.worker()
        with running(worker):
            wait_until(lambda: job_of(client, handle).last_error, 60)
        job = job_of(client, handle)
        assert "unexpected keyword argument 'dry_run'" in job.last_error
        assert (job.attempt, handle.state, hooks) == (0, "PENDING", [])
        drain(client, tasks, with_scheduled=True)
        assert handle.get(60) == [7, True]

    def test_a_test_fails_at_once(self, old, client, handle):
        drain(client, old)
        with pytest.raises(JobFailed, match="dry_run"):
            handle.get(60)


def test_a_decorator_may_consume_an_argument(app):
    with eager():
        assert app.task(decorated(lambda: 1), name="a").delay(for_the_decorator=1).get() == 1


class TestHandlesOfOtherQueues:
    @pytest.fixture
    def view(self, client):
        """The App of a process that has imported no task."""
        return App(Tasks(client))

    def test_finds_and_revokes(self, app, view, tasks, client):
        export = app.task(lambda name: name, name="export")
        finished = export.delay("wanted")
        drain(client, tasks)
        waiting = export.delay("revoked")
        view.AsyncResult(waiting.id).revoke()
        assert (view.AsyncResult(finished.id).get(60), waiting.state) == ("wanted", "REVOKED")

    def test_finds_a_dead_letter(self, app, view, tasks, client):
        client.create_queue("letters")
        client.create_queue("work", dead_letter_queue="letters")
        handle = app.task(lambda: 1 / 0, name="fail", queue="work").delay()
        drain(client, tasks)
        assert view.AsyncResult(handle.id).state == "FAILURE"

    def test_ignores_other_producers_and_ambiguous_ids(self, app, view, client, caplog):
        client.create_queue("other")
        client.enqueue("other", {}, external_id="foreign")
        app.task(lambda: 1, name="first").apply_async(task_id="twice")
        app.task(lambda: 2, name="second", queue="other").apply_async(task_id="twice")
        for task_id in ("foreign", "twice", "", "x" * 2000):
            view.AsyncResult(task_id).revoke()
            with pytest.raises(ResultNotKept):
                view.AsyncResult(task_id).get(1)
        assert client.count_matching({"state": "ready"}) == 3
        assert "jobs of several queues have the id 'twice'" in caplog.text


class TestHooks:
    @pytest.mark.parametrize("hook", ["on_failure", "on_success", "after_return"])
    def test_a_retry_that_a_hook_raises_makes_the_job_dead(self, app, tasks, client, hook, caplog):
        """The manual of 0.6 says that of every exception in a hook."""

        @app.task(bind=True, **{hook: lambda self, *_: self.retry(countdown=0)})
        def deliver(self):
            if hook == "on_failure":
                raise OSError("down")

        deliver.delay()
        drain(client, tasks)
        assert client.count_matching({"state": "dead"}) == 1
        assert "needs retry(throw=False)" in caplog.text

    @pytest.mark.parametrize("hook", ["on_failure", "on_success", "after_return"])
    def test_retry_in_a_hook_runs(self, app, tasks, client, hook):
        runs = []

        def retry_twice(self, *_):
            if self.request.retries < 2:
                self.retry(countdown=0, throw=False)

        @app.task(bind=True, base=type("Persistent", (Task,), {hook: retry_twice}))
        def deliver(self):
            runs.append(self.request.retries)
            if hook == "on_failure" and self.request.retries < 2:
                raise OSError("down")
            return "sent"

        handle = deliver.delay()
        drain(client, tasks)
        assert (handle.get(60), runs) == ("sent", [0, 1, 2])
        errors = client.get_job_errors(job_of(client, handle).job_id)
        assert len(errors) == (2 if hook == "on_failure" else 0)
        assert deliver.apply().get() == "sent"

    def test_on_retry_amends_the_retry(self, app, tasks, client):
        def postpone(self, *_):
            self.retry(countdown=500, throw=False)

        @app.task(bind=True, on_retry=postpone)
        def page(self, number):
            return number or self.retry(args=[2], exc=OSError("down"), countdown=0)

        handle = page.delay(0)
        drain(client, tasks)
        assert len(retrying(client)) == 1
        drain(client, tasks, with_scheduled=True)
        assert handle.get(60) == 2

    def test_a_task_may_copy_and_dump_its_request(self, app):
        @app.task(bind=True)
        def describe(self):
            return json.loads(json.dumps(vars(copy.deepcopy(self.request))))["retries"]

        with eager(reraise=True):
            assert describe.delay().get() == 0

    def test_a_test_may_replace_the_request(self, app):
        task = app.task(lambda self: self.update_state() or self.retry(), name="a", bind=True)
        with (
            mock.patch.object(Task, "request", SimpleNamespace(retries=2)),
            mock.patch.object(task, "retry", return_value="mocked"),
        ):
            assert task() == "mocked"

    @pytest.mark.parametrize("fails", [False, True])
    def test_no_hook_follows_a_timeout(self, tasks, fails):
        hooks, has_ended = [], threading.Event()

        def note_end(handler):
            def run(job):
                try:
                    return handler(job)
                finally:
                    has_ended.set()

            return run

        tasks = Tasks(tasks.get_client(), middleware=[note_end])
        names = "on_success", "on_failure", "after_return"

        @App(tasks).task(time_limit=0.1, **dict.fromkeys(names, lambda *_: hooks.append(1)))
        def convert():
            current_job().lost.wait(60)
            assert not fails

        handle = convert.delay()
        with running(tasks.worker()):
            assert has_ended.wait(60)
            assert isinstance(handle.get(60, propagate=False), JobFailed)
        assert hooks == []


class TestUpdateState:
    @pytest.mark.parametrize("checkpoint", [None, 8])
    def test_handle_shows_it(self, app, tasks, checkpoint):
        may_end, meta = threading.Event(), {"done": Decimal(3), "of": 10}

        @app.task(bind=True)
        def export(self):
            if checkpoint:
                current_job().set_progress(checkpoint)
            with ThreadPoolExecutor(1) as pool:
                pool.submit(self.update_state, self.request.id, "PROGRESS", meta).result()
            may_end.wait(60)
            return current_job().get_progress()

        handle = app.AsyncResult(export.delay().id)
        with running(tasks.worker()):
            try:
                wait_until(lambda: handle.state == "PROGRESS", 60)
                assert (handle.info, handle.ready()) == (meta, False)
                handle.revoke()  # a running job needs terminate=True
            finally:
                may_end.set()
            assert (handle.get(60), handle.state) == (checkpoint, "SUCCESS")

    @pytest.mark.parametrize("ignore_result", [False, True])
    def test_ignore_keeps_it(self, app, ignore_result):
        @app.task(bind=True, ignore_result=ignore_result)
        def decline(self, state, meta):
            self.update_state(state=state, meta=meta or KeyError("card"))
            raise celery.Ignore

        with eager():
            skipped = decline.delay("SKIPPED", "why")
            failed, described = decline.delay("FAILURE", None), decline.delay("FAILURE", "why")
            in_celerys_form = decline.delay("FAILURE", {"exc_type": "OSError", "exc_message": "x"})
        assert repr(in_celerys_form.result) == "OSError('x')"
        assert (skipped.state, skipped.ready(), skipped.get()) == ("SKIPPED", True, "why")
        with pytest.raises(KeyError, match="card"):
            failed.get()
        with pytest.raises(JobFailed, match="why"):
            described.get()

    def test_it_belongs_to_one_run_and_does_not_end_a_failure(self, app, tasks, client):
        states = []

        @app.task(bind=True, default_retry_delay=0)
        def export(self):
            states.append(self.AsyncResult(self.request.id).state)
            self.update_state(state="PROGRESS")
            self.retry(exc=OSError("down"), countdown=600 * self.request.retries)

        handle = export.delay()
        tasks.worker().run(until_idle=True)
        assert (states, handle.state) == (["STARTED"] * 2, "RETRY")
        assert client.get_retry_state(job_of(client, handle).job_id).failures == 2

    def test_outside_a_job(self, app):
        task = app.task(lambda self: self.update_state(state="PROGRESS") or 1, name="a", bind=True)
        assert (task(), task.apply().get()) == (1, 1)
        with pytest.raises(TypeError, match="runs in this process"):
            task.update_state("other", "PROGRESS")


class InContext(Task):
    def __init__(self):
        self.context = "app"

    def __call__(self, *args, **kwargs):
        return self.context, self.run(*args, **kwargs)


class TestDefaultBase:
    @pytest.mark.parametrize("base", [InContext, f"{__name__}:InContext", f"{__name__}.InContext"])
    @pytest.mark.parametrize("assigned", [False, True])
    def test_applies_to_earlier_and_later_tasks(self, tasks, base, assigned):
        found = [shared_task(lambda: 1, name="before the app")]
        app = App(tasks, task_cls=None if assigned else base)
        found.append(app.task(lambda: 1, name="before the assignment"))
        if assigned:
            app.Task = base
        found += [app.task(lambda: 1, name="after"), shared_task(lambda: 1, name="shared")]
        with eager():
            assert [task.delay().get() for task in found] == [["app", 1]] * 4
        assert app.Task is InContext
        assert app.task(lambda: 1, name="own", base=Task)() == 1
        App(Tasks(tasks.get_client()))
        assert found[0]() == ("app", 1)

    def test_options_of_the_class(self, tasks):
        class Slow(Task):
            queue = "slow"

        early = shared_task(lambda: 1, name="early")
        app = App(tasks, task_cls=Slow)
        assert (early.queue, list(tasks.queues)) == ("slow", ["slow"])
        with pytest.raises(InvalidState, match="task_cls"):
            app.Task = Task
        with pytest.raises(TypeError, match="must be a subclass"):
            App(tasks, task_cls=dict)


class TestReadOfTheRetryState:
    @pytest.mark.usefixtures("tasks")
    def test_it_adds_one_round_trip_to_a_job(self, database):
        totals = []
        with RoundTrips(database) as trips, Client(trips.dsn) as counted:
            own = Tasks(counted)

            @App(own).task
            def count():
                totals.append(trips.total)

            for _ in range(15):
                count.delay()
            own.worker(concurrency=1, prefetch=0, listen=False, report_interval=None).run(
                until_idle=True
            )
        # The median leaves out new connections and the preparation of statements.
        assert median(after - before for before, after in pairwise(totals)) == 2, str(trips)


def test_a_log_handler_that_raises_does_not_cancel_a_retry(client, tasks, app, monkeypatch):
    broken = logging.Handler()  # its `emit` raises
    monkeypatch.setattr(logging.getLogger("pgq_sql.worker"), "handlers", [broken])

    @app.task(bind=True)
    def send(self):
        if not self.request.retries:
            self.retry(countdown=0, throw=False)
            raise ValueError
        return "sent"

    handle = send.delay()
    drain(client, tasks)
    assert handle.result == "sent"
