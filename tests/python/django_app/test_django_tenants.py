"""The page about django-tenants works as it is written, with the real package."""

import re

import psycopg
import pytest

from support.integrations.django_project import Project
from support.pages import text_of

SETTINGS = """
from datetime import timedelta

SHARED_APPS = ["django_tenants", "customers", "django.contrib.contenttypes"]
SHARED_APPS += ["django_tasks"] * (django.VERSION < (6,))
TENANT_APPS = ["shop"]
TENANT_MODEL, TENANT_DOMAIN_MODEL = "customers.Customer", "customers.Domain"
DATABASE_ROUTERS = ["django_tenants.routers.TenantSyncRouter"]
DATABASES["default"] |= {"ENGINE": "django_tenants.postgresql_backend", "CONN_MAX_AGE": None}
TENANT_LIMIT_SET_CALLS = True
MIDDLEWARE = ["django_tenants.middleware.main.TenantMainMiddleware", "login.as_superuser"]
ROOT_URLCONF, ALLOWED_HOSTS = "urls", ["*"]
PGQ = {"QUEUES": {"default": {"max_attempts": 2, "retry_delay": timedelta(0)}}}
TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend", "OPTIONS": {"RETRY": True}}}
"""

FILES = {
    "settings.py": "INSTALLED_APPS = SHARED_APPS + TENANT_APPS\n",
    "urls.py": """
        from django.urls import include, path
        from shop.views import note

        urlpatterns = [path("", note), path("jobs/", include("pgq_sql.django.urls"))]
        """,
    "login.py": """
        from unittest.mock import Mock

        def as_superuser(respond):
            def middleware(request):
                request.user = Mock(get_username=lambda: "root")
                return respond(request)

            return middleware
        """,
    "customers/__init__.py": "",
    "customers/models.py": """
        from django_tenants.models import DomainMixin, TenantMixin

        class Customer(TenantMixin):
            pass

        class Domain(DomainMixin):
            pass
        """,
    "shop/models.py": """
        from django.db import models

        class Note(models.Model):
            text = models.TextField()
        """,
    "shop/views.py": """
        from django.http import HttpResponse

        from .tasks import add_note

        def note(request):
            add_note.enqueue(request.POST["text"])
            return HttpResponse(status=202)
    """,
    "shop/tasks.py": """
        from pgq_sql.django import tasks

        from .models import Note

        @tasks.task
        def add_note(text: str) -> None:
            Note.objects.create(text=text)

        import asyncio
        from importlib import import_module

        import django
        import pytest
        from asgiref.sync import sync_to_async
        from django.db import connection

        from pgq_sql import InvalidState
        from pgq_sql.celery import shared_task
        from pgq_sql.django import atomic_ack

        task = import_module("django.tasks" if django.VERSION >= (6,) else "django_tasks").task

        def record(label, fail=False):
            with connection.cursor() as cursor:
                cursor.execute("insert into public.seen values (%s, current_schema())", [label])
            if fail:
                raise KeyError(label)

        @tasks.task()
        def typed(label: str, fail: bool) -> None:
            record(label, fail)

        @tasks.task()
        async def typed_coroutine(label: str, fail: bool) -> None:
            await asyncio.sleep(0)
            await sync_to_async(record)(label, fail)

        @task(takes_context=True)
        def djangos(context, label, fail):
            record(label, fail)

        @task
        async def djangos_coroutine(label, fail):
            await asyncio.sleep(0)
            await sync_to_async(record)(label, fail)

        @tasks.task()
        @atomic_ack
        def acking(label: str, fail: bool) -> None:
            record(label, fail)

        @tasks.task()
        def wrapped_coroutine(label: str, fail: bool) -> None:
            return typed_coroutine(label, fail)

        @shared_task
        def celerys(label):
            record(label)

        @tasks.task()
        async def parent(label: str) -> None:
            await typed.async_enqueue(label, False)
            await typed.async_enqueue_many([typed.prepare(label, False)])
            await djangos.aenqueue(label, False)
            await sync_to_async(celerys.delay)(label)
            with pytest.raises(InvalidState, match="tenant is unknown"):
                celerys.delay(label)

        @tasks.task()
        def shared() -> None:
            record("public")
            connection.set_schema("a")  # must not reach the next job

        @task
        async def shared_coroutine():
            await sync_to_async(record)("public")
        """,
    "run.py": """
        import asyncio

        import django

        if __name__ == "__main__":
            django.setup()
            from django.core.management import call_command
            from django.db import connection
            from django.test import Client
            from django_tenants.utils import schema_context, tenant_context

            from customers.models import Customer
            from pgq_sql.django import tasks, testing
            from shop import tasks as shop

            call_command("makemigrations", "customers", "shop")
            call_command("migrate")
            tenants = [Customer.objects.create(schema_name=name) for name in ("a", "b")]
            for tenant in tenants:
                tenant.domains.create(domain=tenant.schema_name)
            Customer.objects.create(schema_name="public").domains.create(domain="shared")
            call_command("migrate")
            call_command("pgq", "migrate")
            call_command("check", "--database=default", "--fail-level=WARNING")
            connection.cursor().execute("create table public.seen (label text, schema text)")

            kinds = "typed", "typed_coroutine", "djangos", "djangos_coroutine", "acking"
            kinds += ("wrapped_coroutine",)
            for run in (
                lambda: tasks.worker(concurrency=1).run(until_idle=True),
                lambda: tasks.worker(concurrency=4).run(until_idle=True),
                lambda: asyncio.run(tasks.async_worker(concurrency=4).run(until_idle=True)),
                lambda: call_command("pgq", "worker", "--until-idle", "--processes=1"),
                testing.drain,
            ):
                for kind in kinds:
                    for tenant, fail in zip(tenants, (False, True)):
                        with tenant_context(tenant):
                            call = getattr(shop, kind)
                            call.enqueue(tenant.schema_name, fail)
                        shop.shared.enqueue()
                        shop.shared_coroutine.enqueue()
                with tenant_context(tenants[0]):
                    shop.parent.enqueue("a")
                run()
                assert connection.schema_name == "public"

            assert Client().post("/", {"text": "hello"}, HTTP_HOST="b").status_code == 202
            connection.set_schema_to_public()
            with schema_context("deleted"):
                shop.add_note.using(max_attempts=1).enqueue("deleted")
            done, dead = testing.drain().runs
            assert (done.outcome, type(dead.exception)) == ("acked", Customer.DoesNotExist)

            assert Client().get("/jobs/", HTTP_HOST="b").status_code == 403
            assert Client().get("/jobs/", HTTP_HOST="shared").status_code == 200
        """,
}


@pytest.fixture
def project(tmp_path, empty_database):
    project = Project(tmp_path, empty_database)
    project.write("settings.py", SETTINGS)
    page = text_of("docs/howto/django-tenants.md")
    blocks = re.findall(r"```python\n# (\S+)\n(.*?)```", page, re.DOTALL)
    for path, text in (*blocks, *FILES.items()):
        project.write(path, text)
    return project


def test_each_job_runs_in_its_own_tenant_or_in_none(project):
    project.run(project.folder / "run.py", env={"DJANGO_SETTINGS_MODULE": "settings"})

    with psycopg.connect(project.dsn) as conn:
        seen = conn.execute("select label, schema, count(*) from seen group by 1, 2 order by 1")
        # In each of five runs, ten jobs succeed for a. For b, six fail twice, and one rolls back.
        assert seen.fetchall() == [("a", "a", 50), ("b", "b", 50), ("public", "public", 120)]
        assert conn.execute("select text from a.shop_note").fetchall() == []
        assert conn.execute("select text from b.shop_note").fetchall() == [("hello",)]
