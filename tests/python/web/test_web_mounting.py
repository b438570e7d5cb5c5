"""The dashboard under a prefix of another application."""

import re
import sys
from contextlib import closing

import httpx2
import pytest
from fastapi import FastAPI
from starlette.applications import Starlette
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from support.integrations.web import browse_and_pause, checked_page, running
from support.postgres.servers import ROOT

(FASTAPI,) = re.findall(
    r"```python\n(.*?)```", (ROOT / "docs/howto/dashboard.md").read_text(), re.DOTALL
)
UVICORN = (sys.executable, "-m", "uvicorn", "--port=0")


def test_prefix_password_and_token_in_a_browser(serve, browser, client, database):
    with closing(create_app(database, password="secret")) as dashboard:
        app = Starlette()
        app.mount("/{team}/job queues", dashboard)
        url = serve(app) + "/%C3%A9quipe/job%20queues"
        with checked_page(browser, http_credentials={"username": "a", "password": "b"}) as page:
            assert page.goto(url).status == 401
        login = {"username": "ada", "password": "secret"}
        with checked_page(browser, http_credentials=login) as page:
            browse_and_pause(page, url, client)
            client.pause_queue("q")
            page.goto(url + "/queue?name=q")
            page.get_by_role("button", name="Resume").evaluate(
                "button => { button.form.csrf_token.remove(); button.click() }"
            )
            page.get_by_text("The CSRF token is missing").wait_for()
            assert client.resume_queue("q")


@pytest.mark.lab
def test_a_form_is_corrected_under_a_prefix_of_fastapi(serve, page, client, database):
    with closing(create_app(database, auth=lambda _: True)) as dashboard:
        app = FastAPI()
        app.mount("/ops/queues", dashboard)
        url = serve(app) + "/ops/queues"
        browse_and_pause(page, url, client)
        page.goto(url + "/queue/pause-until?name=q")
        page.fill("[name=duration]", "15")
        page.click("button:text('Pause queue')")
        page.get_by_text("15 is ambiguous").wait_for()
        back = page.get_by_role("link", name="Go back")
        assert back.get_attribute("href") == "/ops/queues/queue?name=q"
        page.fill("[name=duration]", "15 min")
        page.click("button:text('Pause queue')")
        page.get_by_role("button", name="Resume").wait_for()
        assert client.resume_queue("q")


def test_fastapi_middleware_applies_but_its_error_pages_do_not(database):
    app = FastAPI()

    @app.middleware("http")
    async def identify(request, call_next):
        request.state.client = name = request.headers.get("name")
        response = await call_next(request)
        assert request.state.client == name
        return response

    with closing(create_app(database, auth=lambda one: one.state.client == "ada")) as dashboard:
        app.mount("/jobs", dashboard)
        http = TestClient(app)
        assert http.get("/jobs/jobs").status_code == 403
        for path, status in {"jobs": 200, "jobs/1": 404, "missing": 404}.items():
            response = http.get(f"/jobs/{path}", headers={"name": "ada"})
            assert response.status_code == status
            assert '"/jobs/static/app.css' in response.text


@pytest.mark.lab
def test_fastapi_example_in_two_processes(client, database, tmp_path):
    (tmp_path / "main.py").write_text(FASTAPI)
    options = {"cwd": tmp_path, "PGQ_DSN": database, "PGQ_WEB_PASSWORD": "secret"}
    with (
        running(*UVICORN, "main:app", **options) as first,
        running(*UVICORN, "main:app", **options) as second,
        httpx2.Client(auth=("", "secret"), trust_env=False, timeout=60) as http,
    ):
        text = http.get(f"{first}/ops/queues/queue?name=q").text
        token = re.search(r'name="csrf_token" value="(\w+)"', text)[1]
        http.post(f"{second}/ops/queues/queue/pause?name=q", data={"csrf_token": token})
    assert client.resume_queue("q")
