"""The URLs and the tests of the project that test_django_dashboard.py writes."""

import io
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import timedelta
from unittest import mock
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest
from asgiref.sync import sync_to_async
from django.apps import apps
from django.conf import settings
from django.contrib import admin
from django.contrib.auth.models import Permission, User
from django.contrib.contenttypes.models import ContentType
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.core.management.sql import emit_post_migrate_signal
from django.db import connections
from django.http import HttpResponse
from django.test import Client, TestCase, modify_settings, override_settings
from django.urls import include, path, reverse

import pgq_sql
from pgq_sql.django import _settings
from pgq_sql.web import Dashboard

urlpatterns = [
    path("admin/", admin.site.urls),
    path("jobs/", include("pgq_sql.django.urls")),
    path("jobs/mine/", lambda _: HttpResponse("mine")),
    path("<team>/job queues/", include("pgq_sql.django.urls", namespace="team")),
    path("unslashed", include("pgq_sql.django.urls", namespace="unslashed")),
]
QUEUE, PAUSE = "/jobs/queue?name=mail", "/jobs/queue/pause?name=mail"
PAUSED = f"{QUEUE}&outcome=1+queue+paused"
FORM = "application/x-www-form-urlencoded"


class WithoutAdmin:
    urlpatterns = (path("", include("pgq_sql.django.urls")),)


def by_header(request):
    answers = {"yes": True, "teapot": HttpResponse(status=418), "object": object()}
    return answers.get(request.headers.get("answer"), False)


async def is_customer(request):
    return (await request.auser()).get_username() == "customer"


def options(**given):
    return override_settings(PGQ=settings.PGQ | {"DASHBOARD": given})


def login_and_next(response):
    assert response.status_code == 302
    login, _, query = response["Location"].partition("?")
    return login, *parse_qs(query)["next"]


def form_of(page):
    return urlencode({"csrf_token": re.search(r'name="csrf_token" value="(\w+)"', page.text)[1]})


class DashboardTests(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.staff = User.objects.create(username="ada", is_staff=True)
        cls.staff.user_permissions.add(Permission.objects.get(codename="change_job"))
        cls.customer = User.objects.create(username="customer")

    def setUp(self):
        self.client = Client(enforce_csrf_checks=True)
        self.client.force_login(self.staff)
        # Unlike the app's client, this one commits.
        self.queues = self.enterContext(
            closing(pgq_sql.Client(_settings.conninfo(), schema="queues"))
        )
        self.queues.create_queue("mail")

    def test_a_visitor_logs_in_and_returns(self):
        required = {"append": "django.contrib.auth.middleware.LoginRequiredMiddleware"}
        for middleware in ({}, required):
            with modify_settings(MIDDLEWARE=middleware):
                assert login_and_next(Client().get(QUEUE)) == ("/admin/login/", QUEUE)
                with override_settings(ROOT_URLCONF=WithoutAdmin):
                    assert login_and_next(Client().get("/dead")) == ("/accounts/login/", "/dead")
        assert login_and_next(Client().post(PAUSE)) == ("/admin/login/", "/jobs/")
        with override_settings(ROOT_URLCONF=WithoutAdmin, LOGIN_URL="https://login.example/"):
            assert login_and_next(Client().get("/dead"))[1] == "http://testserver/dead"

    @override_settings(
        AUTHENTICATION_BACKENDS=["django.contrib.auth.backends.AllowAllUsersModelBackend"]
    )
    def test_only_active_staff_have_access(self):
        former = User.objects.create(username="former", is_staff=True, is_active=False)
        for user in (self.customer, former):
            user.user_permissions.set(self.staff.user_permissions.all())
        for user, status in ((self.staff, 200), (self.customer, 403), (former, 403)):
            self.client.force_login(user)
            assert self.client.get(QUEUE).status_code == status

    def test_an_action_needs_the_token_and_the_origin(self):
        form = form_of(self.client.get(QUEUE))
        assert self.client.post(PAUSE, "", FORM).status_code == 403
        other = {"origin": "http://other.example"}
        assert self.client.post(PAUSE, form, FORM, headers=other).status_code == 403
        with options(READ_ONLY=True):
            assert "read-only" in self.client.post(PAUSE, form, FORM).text
        assert not self.queues.resume_queue("mail")
        assert self.client.post(PAUSE, form, FORM)["Location"] == PAUSED
        assert self.queues.resume_queue("mail")

    def test_permissions_separate_viewing_from_changing(self):
        def grant(codename):
            self.staff.user_permissions.set(Permission.objects.filter(codename=codename))

        form = form_of(self.client.get(QUEUE))
        call_command("remove_stale_contenttypes", interactive=False)
        grant(None)
        assert self.client.get(QUEUE).status_code == 403
        assert self.client.post(PAUSE, form, FORM).status_code == 403
        grant("view_job")
        assert self.client.get(QUEUE).status_code == 200
        assert self.client.post(PAUSE, form, FORM).status_code == 403
        grant("change_job")
        assert self.client.post(PAUSE, form, FORM)["Location"] == PAUSED
        assert self.queues.resume_queue("mail")

    def test_a_named_limit_is_paused_with_the_permission_to_change(self):
        self.queues.set_limit("api", 5, timedelta(seconds=1))
        self.addCleanup(self.queues.drop_limit, "api")
        pause, resume = (f"/jobs/limits/{action}?name=api" for action in ("pause", "resume"))
        form = form_of(self.client.get(pause))
        assert self.client.post(pause, form, FORM)["Location"].startswith("/jobs/limits?")
        self.staff.user_permissions.set(Permission.objects.filter(codename="view_job"))
        assert "until resumed" in self.client.get("/jobs/limits").text
        assert self.client.post(resume, form, FORM).status_code == 403
        assert self.queues.resume_limit("api")

    def test_permissions_can_be_turned_off_or_added_to_a_function(self):
        self.client.force_login(self.customer)
        with options(AUTH="cases.is_customer", PERMISSIONS=True):
            assert self.client.get(QUEUE).status_code == 403
        self.client.force_login(self.staff)
        Permission.objects.filter(content_type__app_label="pgq_sql").delete()
        with options(PERMISSIONS=False):
            emit_post_migrate_signal(0, False, "default")
            assert not Permission.objects.filter(content_type__app_label="pgq_sql")
            assert self.client.get(QUEUE).status_code == 200

    def test_the_admin_links_to_the_dashboard_for_users_who_can_open_it(self):
        def links():
            request = self.client.get("/jobs/mine/").wsgi_request
            listed = admin.site.get_app_list(request)
            return [model["admin_url"] for app in listed for model in app["models"]]

        (link,) = links()
        assert self.client.get(link)["Location"] == "/jobs/"
        self.staff.user_permissions.clear()
        assert links() == []
        with options(AUTH="cases.missing"):
            assert links() == [link]

    def test_every_url_of_the_admin_answers(self):
        kind = ContentType.objects.get(app_label="pgq_sql", model="job")
        jobs = "/admin/pgq_sql/job/"
        answers = {
            **{jobs + end: "/jobs/" for end in ("", "1/change/", "1/delete/", "x/history/")},
            f"{jobs}1/": f"{jobs}1/change/",
            f"{jobs}add/": 403,
            "/admin/autocomplete/?app_label=pgq_sql&model_name=job&field_name=id": 403,
            f"/admin/r/{kind.pk}/1/": 404,
        }
        root = User.objects.create(username="root", is_staff=True, is_superuser=True)
        for user in (None, self.customer, self.staff, root):
            client = Client()
            if user:
                client.force_login(user)
            for url, expected in answers.items():
                response = client.get(url)
                if user and user.is_staff:
                    assert response.get("Location", response.status_code) == expected, url
                else:
                    assert login_and_next(response) == ("/admin/login/", url)
        for end in ("1/change/", "1/delete/"):
            assert client.post(jobs + end, {"post": "yes"})["Location"] == "/jobs/"

    def test_the_model_of_the_permissions_needs_no_table_and_no_migration(self):
        assert not list(apps.get_app_config("pgq_sql").get_models())
        call_command("dumpdata", all=True, stdout=io.StringIO())
        call_command("dumpdata", stdout=io.StringIO())
        call_command("makemigrations", check=True, dry_run=True, stdout=io.StringIO())

    def test_prefixes_and_files(self):
        assert reverse("pgq_sql:dashboard") == self.client.get("/jobs")["Location"] == "/jobs/"
        assert self.client.get("/jobs/mine/").text == "mine"
        root = "/%C3%A9quipe/job%20queues"
        page = self.client.get(f"{root}/")
        assert page.cookies["pgq_csrf"]["path"] == root
        assert page["Cache-Control"] == "no-store, private"
        assert "default-src 'none'" in page["Content-Security-Policy"]
        style = re.search(r'"stylesheet" href="(.*?)"', page.text)[1]
        assert style == f"{root}/static/app.css"
        known = {"if-none-match": self.client.get(style)["ETag"]}
        assert self.client.get(style, headers=known).status_code == 304
        assert urlsplit(self.client.get("/jobs/dead/")["Location"]).path == "/jobs/dead"
        assert self.client.get("/jobs/jobs/404").status_code == 404
        with pytest.raises(ImproperlyConfigured, match="must end in a slash"):
            self.client.get("/unslashed")

    @override_settings(
        FORCE_SCRIPT_NAME="/site",
        SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
        USE_X_FORWARDED_HOST=True,
        ALLOWED_HOSTS=["shop.example"],
    )
    async def test_behind_a_proxy_under_wsgi_and_asgi(self):
        headers = {
            "x-forwarded-proto": "https",
            "x-forwarded-host": "shop.example",
            "origin": "https://shop.example",
        }
        visitor = await self.async_client.get(QUEUE, headers=headers)
        assert login_and_next(visitor)[1] == f"/site{QUEUE}"
        await self.async_client.aforce_login(self.staff)
        for get, post in (
            (sync_to_async(self.client.get), sync_to_async(self.client.post)),
            (self.async_client.get, self.async_client.post),
        ):
            page = await get(QUEUE, headers=headers)
            cookie = page.cookies["pgq_csrf"]
            assert (cookie["path"], cookie["secure"]) == ("/site/jobs", True)
            done = await post(PAUSE, form_of(page), FORM, headers=headers)
            assert done["Location"] == f"/site{PAUSED}"
            assert self.queues.resume_queue("mail")

    def test_payloads_can_be_hidden(self):
        job_id = self.queues.enqueue("mail", {"to": "a private address"}).job_id
        self.addCleanup(self.queues.cancel, job_id)
        assert "a private address" in self.client.get(f"/jobs/jobs/{job_id}").text
        with options(HIDE_PAYLOADS=True):
            self.assertNotContains(self.client.get(f"/jobs/jobs/{job_id}"), "a private address")

    def test_the_scope_has_the_user(self):
        original = Dashboard.__call__
        with mock.patch.object(Dashboard, "__call__", autospec=True, side_effect=original) as call:
            self.client.get(QUEUE)
        user = call.call_args.args[1]["user"]
        assert (user.is_authenticated, user.display_name, user.identity) == (True, "ada", "ada")

    def test_a_function_replaces_the_staff_check(self):
        with options(AUTH="cases.is_customer"):
            assert self.client.get(QUEUE).status_code == 403
            assert login_and_next(Client().get(QUEUE)) == ("/admin/login/", QUEUE)
            self.client.force_login(self.customer)
            assert self.client.get(QUEUE).status_code == 200
        with options(AUTH="cases.by_header"), override_settings(MIDDLEWARE=[]):
            for answer, status in {"yes": 200, "no": 403, "teapot": 418}.items():
                assert Client().get(QUEUE, headers={"answer": answer}).status_code == status
            with pytest.raises(TypeError, match="must return a bool or a response"):
                Client().get(QUEUE, headers={"answer": "object"})

    def test_threads_serve_requests_at_once(self):
        def status(_):
            try:
                return Client().get(QUEUE, headers={"answer": "yes"}).status_code
            finally:
                connections.close_all()

        with options(AUTH="cases.by_header"), ThreadPoolExecutor(10) as threads:
            assert set(threads.map(status, range(10))) == {200}

    def test_wrong_settings_are_named(self):
        for wrong, message in (
            (options(READONLY=True), "no key 'READONLY'; use READ_ONLY"),
            (options(AUTH="cases.missing"), "dotted path of a function"),
            (options(AUTH=False), "dotted path of a function"),
            (override_settings(MIDDLEWARE=[]), "AuthenticationMiddleware"),
        ):
            with wrong, pytest.raises(ImproperlyConfigured, match=message):
                Client().get(QUEUE)
