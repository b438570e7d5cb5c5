"""The active language and time zone follow a job wherever the package changes threads."""

import pytest

SETTINGS = """
TIME_ZONE = "UTC"
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
PGQ = {
    "HEADERS": "shop.hooks.headers",
    "MIDDLEWARE": ["shop.hooks.middleware"],
    "LIFESPAN": "shop.hooks.lifespan",
}
"""

HOOKS = """
from contextlib import asynccontextmanager, contextmanager
from inspect import iscoroutinefunction
from types import SimpleNamespace

from django.utils import timezone, translation

DEFAULT, GERMAN, FRENCH = ["en-us", "UTC"], ["de", "Europe/Berlin"], ["fr", "Europe/Paris"]
seen = {}
options = SimpleNamespace(async_lifespan=False, headers=True)

def active():
    return [translation.get_language(), timezone.get_current_timezone_name()]

def activate(locale):
    translation.activate(locale[0])
    timezone.activate(locale[1])

@contextmanager
def using(locale):
    with translation.override(locale[0]), timezone.override(locale[1]):
        yield

def headers():
    return {"locale": active()} if options.headers else {}

@contextmanager
def around(job):
    if "locale" not in job.headers:
        yield
        return
    with using(job.headers["locale"]):
        try:
            yield
        except KeyError as error:
            seen[f"middleware after {error.args[0]}"] = active()

def middleware(handler):
    def run(job):
        with around(job):
            return handler(job)

    async def async_run(job):
        with around(job):
            return await handler(job)

    return async_run if iscoroutinefunction(handler) else run

@contextmanager
def sync_lifespan():
    seen["lifespan"] = active()
    activate(FRENCH)
    yield

@asynccontextmanager
async def async_lifespan():
    with sync_lifespan():
        yield

def lifespan():
    return async_lifespan() if options.async_lifespan else sync_lifespan()
"""

TASKS = """
import asyncio
from datetime import timedelta

from asgiref.sync import sync_to_async
from pgq_sql.celery import shared_task
from pgq_sql.django import async_client, client, tasks
from pgq_sql.testing import async_drain, drain, eager

from .hooks import *

try:
    from django.tasks import task
except ImportError:
    from django_tasks import task

def record(name):
    seen[name] = active()
    activate(FRENCH)  # must not reach another job

@tasks.task(keep_done=timedelta(hours=1))
def plain(name: str) -> None:
    record(name)

@tasks.task()
async def coroutine(name: str) -> None:
    seen[f"ORM thread of {name}"] = await sync_to_async(active)()
    record(name)

@tasks.task()
def failing(name: str) -> None:
    raise KeyError(name)

@tasks.task()
async def failing_coroutine(name: str) -> None:
    raise KeyError(name)

@tasks.task()
async def waiting() -> None:
    activate(FRENCH)
    await (await plain.async_enqueue("awaited")).async_result()

@task
def backend(name):
    record(name)

@task
async def backend_coroutine(name):
    record(name)

@shared_task
def celery(name):
    record(name)

def enqueue_all():
    for one in plain, coroutine, backend, backend_coroutine:
        one.enqueue(f"enqueue {one.name}")
    celery.delay("delay")

async def async_enqueue_all():
    for one in plain, coroutine:
        await one.async_enqueue(f"async_enqueue {one.name}")
    for one in backend, backend_coroutine:
        await one.aenqueue(f"aenqueue {one.name}")

async def delay():
    celery.delay("delay in a coroutine")

def check(count, locale):
    seen.pop("lifespan", None)
    assert list(seen.values()) == [locale] * count, seen
    seen.clear()
"""

RUNS = """
from shop.tasks import *

RUNS = [
    lambda: tasks.worker(concurrency=1).run(until_idle=True),
    lambda: asyncio.run(tasks.async_worker(concurrency=1).run(until_idle=True)),
    lambda: drain(client, tasks),
    lambda: asyncio.run(async_drain(async_client, tasks)),
]
client.create_queue("default")
"""


@pytest.fixture
def shop(project):
    project.write("settings.py", SETTINGS)
    project.write("shop/hooks.py", HOOKS)
    project.write("shop/tasks.py", TASKS)
    project.write("runs.py", RUNS)
    return project


def test_from_the_caller_to_the_task_and_not_to_the_next_job(shop):
    shop.script("""
        from runs import *

        for run in RUNS:
            options.headers = True
            with using(GERMAN):
                enqueue_all()
                asyncio.run(async_enqueue_all())
                asyncio.run(delay())
                failing.enqueue("a function")
                failing_coroutine.enqueue("a coroutine")
            run()
            check(14, GERMAN)

            options.headers = False
            enqueue_all()
            run()
            check(6, DEFAULT)
            assert active() == DEFAULT
    """)


def test_lifespans(shop):
    shop.script("""
        from runs import *

        for run in RUNS:
            for options.async_lifespan in False, True:
                with using(GERMAN):
                    run()
                    assert active() == GERMAN
                assert seen.pop("lifespan") == GERMAN
    """)


def test_eager_mode(shop):
    shop.script("""
        from asgiref.sync import async_to_sync
        from django.db import transaction
        from runs import *

        eager(reraise=True)
        options.headers = False
        with using(GERMAN):
            enqueue_all()
            asyncio.run(async_enqueue_all())
            asyncio.run(delay())
            waiting.enqueue()
            check(13, GERMAN)
            with transaction.atomic():
                enqueue_all()
                async_to_sync(async_enqueue_all)()
                waiting.enqueue()
                check(12, GERMAN)
            assert active() == GERMAN
    """)


def test_the_error_mail_of_an_async_worker(shop):
    shop.write("settings.py", 'ADMINS = [("A", "a@example.com")]\nEMAIL_BACKEND = "__main__.Mail"')
    shop.script("""
        from django.core.mail.backends.base import BaseEmailBackend
        from runs import *

        class Mail(BaseEmailBackend):
            def send_messages(self, messages):
                seen["mail"] = active()

        options.headers = False
        failing.using(max_attempts=1).enqueue("order")
        with using(GERMAN):
            asyncio.run(tasks.async_worker().run(until_idle=True))
        check(1, GERMAN)
    """)


def test_deactivated_translations(shop):
    shop.script("""
        from runs import *

        for run in RUNS:
            with using([None, "Asia/Tokyo"]):
                enqueue_all()
                asyncio.run(delay())
            run()
            check(7, [None, "Asia/Tokyo"])
    """)


def test_a_project_without_a_time_zone(project):
    project.write("settings.py", "USE_TZ = USE_I18N = False\nTIME_ZONE = None\n")
    project.script("""
        from pgq_sql.django import client, tasks
        from pgq_sql.testing import drain

        @tasks.task(name="nothing")
        async def nothing() -> None:
            pass

        client.create_queue("default")
        nothing.enqueue()
        assert [run.outcome for run in drain(client, tasks).runs] == ["acked"]
    """)
