"""An operator redrives one cause and watches a worker finish its jobs, in each deployment."""

import sys
from contextlib import ExitStack, closing
from datetime import timedelta

import pytest
from fastapi import FastAPI
from playwright.sync_api import expect

from pgq_sql import Client
from pgq_sql.web import create_app
from support.integrations.django_project import Project
from support.integrations.https_proxy import https_proxy
from support.integrations.web import checked_page, running
from support.worker.modes import Mode

DAY = timedelta(days=1)
LOGIN = {"username": "ada", "password": "secret"}
PGQ_WEB = (sys.executable, "-m", "pgq_sql", "web", "--port=0")
DJANGO = (sys.executable, "-m", "uvicorn", "--port=0", "--lifespan=off", "--factory")
SETTINGS = """
    ROOT_URLCONF = "urls"
    ALLOWED_HOSTS = ["127.0.0.1"]
    MIDDLEWARE = [
        "django.middleware.security.SecurityMiddleware",
        "django.middleware.common.CommonMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
    ]
    PGQ = {"DASHBOARD": {"AUTH": "urls.anyone"}}
"""
URLS = """
    from django.urls import include, path

    urlpatterns = [path("ops/jobs/", include("pgq_sql.django.urls"))]

    def anyone(request):
        return True
"""


def redrive_and_watch(browser, url, client, jobs=3):
    """`client` is connected to the database that has the queue "q"."""
    client.alter_queue("q", keep_done=DAY)
    client.enqueue_many("q", [410] + [500] * jobs)
    for job in client.claim("q", "w", n=jobs + 1):
        client.dead_letter(job.job_id, job.token, f"HTTP {job.payload} for order {job.job_id}")
    with checked_page(browser, http_credentials=LOGIN, ignore_https_errors=True) as page:
        responses = []
        page.on("response", lambda response: responses.append(response))
        page.goto(url + "/queues")
        page.click("header >> text=Dead")
        page.click("tr:has-text('HTTP 500 for order #') >> text=Redrive…")
        page.get_by_role("button", name=f"Redrive {jobs} jobs").click()
        expect(page.locator("#outcomes")).to_have_text(f"{jobs} jobs redriven.")
        expect(page.locator("tbody .badge")).to_have_text(["ready"] * jobs)
        with Mode("threads", typed=False).running(client, {"q": lambda _: None}):
            expect(page.locator("tbody .badge")).to_have_text(["done"] * jobs, timeout=60_000)
        (cookie,) = [one for one in page.context.cookies() if one["name"] == "pgq_csrf"]
    assert cookie["secure"] == url.startswith("https:")

    assert not [one.url for one in responses if one.status > 401 or not one.url.startswith(url)]
    assert [job.payload for job in client.find_jobs({"state": "dead"})] == [410]


@pytest.fixture(params=["http", "https"])
def publish(request, tmp_path):
    """Returns the URL at which a browser reaches a server, which may be that of a proxy."""
    with ExitStack() as stack:
        if request.param == "https":
            yield lambda url: stack.enter_context(https_proxy(url, tmp_path))
        else:
            yield lambda url: url


def test_mounted_in_fastapi(serve, publish, browser, client, database):
    with closing(create_app(database, password="secret")) as dashboard:
        app = FastAPI()
        app.mount("/ops/queues", dashboard)
        redrive_and_watch(browser, publish(serve(app)) + "/ops/queues", client)


@pytest.mark.lab
def test_mounted_in_django(publish, browser, client, database, tmp_path):
    project = Project(tmp_path, database)
    project.write("settings.py", SETTINGS)
    project.write("urls.py", URLS)
    application = "django.core.asgi:get_asgi_application"
    with running(*DJANGO, application, cwd=tmp_path, DJANGO_SETTINGS_MODULE="settings") as url:
        redrive_and_watch(browser, publish(url) + "/ops/jobs", client)


@pytest.mark.lab
def test_the_command_behind_https(browser, client, database, tmp_path):
    with (
        running(*PGQ_WEB, PGQ_DSN=database, PGQ_WEB_PASSWORD="secret") as url,
        https_proxy(url, tmp_path) as public,
    ):
        redrive_and_watch(browser, public, client)


@pytest.mark.lab
def test_on_a_router(serve, browser, cluster):
    cluster.place("q", 1)
    with Client(cluster.shards[1]) as shard:
        redrive_and_watch(browser, serve(dsn=cluster.dsn), shard)


def test_the_redirect_after_a_large_redrive_passes_a_proxy(url, browser, client, conn, tmp_path):
    client.enqueue_many("q", range(1500))
    conn.execute("select pgq_sql.dead_letter_job(job_id, 'refused') from pgq_sql.jobs")
    with (
        https_proxy(url, tmp_path) as public,
        checked_page(browser, ignore_https_errors=True) as page,
    ):
        page.goto(public + "/matching/redrive?queue=q&state=dead")
        page.get_by_role("button", name="Redrive 1,500 jobs").click()
        message = "1,500 jobs redriven. The list follows the last 500 jobs."
        expect(page.locator("#outcomes")).to_have_text(message)
        expect(page.locator(".results h2")).to_have_text("500 jobs")
