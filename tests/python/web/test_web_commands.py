"""`pgq web` and `pgq demo --web`."""

import os
import signal
import socket
import subprocess
import sys
from functools import partial

import httpx2
import pytest

from support.commands.cli import UNREACHABLE, assert_usage_error, pgq
from support.integrations.web import logged_in, running
from support.postgres.servers import wait_until

PGQ = (sys.executable, "-m", "pgq_sql")

get = partial(httpx2.get, trust_env=False, timeout=60)


@pytest.fixture(autouse=True)
def no_password(monkeypatch):
    monkeypatch.delenv("PGQ_WEB_PASSWORD", raising=False)


@pytest.mark.parametrize(
    "option", ["--host=0.0.0.0", "--host=::", "--host=", "--port=65536", "--statement-timeout=0"]
)
def test_rejected_options(option):
    assert_usage_error(f"web --port=0 {option}")


def test_empty_password():
    result = pgq(UNREACHABLE, "web", "--port=0", env={"PGQ_WEB_PASSWORD": ""}, fails=True)
    assert "PGQ_WEB_PASSWORD is empty" in result.err


def test_port_in_use():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        result = pgq(UNREACHABLE, "web", f"--port={taken.getsockname()[1]}", fails=True)
    assert "Address already in use" in result.err


def test_missing_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "uvicorn", None)
    assert "pip install 'pgq_sql[web]'" in pgq(UNREACHABLE, "web", "--port=0", fails=True).err


@pytest.mark.lab
def test_options_and_token(client, database):
    job_id = client.enqueue("q", "confidential").job_id
    options = ("--port=0", "--read-only", "--hide-payloads", "--json")
    with running(*PGQ, "web", *options, PGQ_DSN=database) as url, logged_in(url) as http:
        text = http.get(f"/jobs/{job_id}").raise_for_status().text
        assert "confidential" not in text
        assert "/cancel" not in text
        assert get(http.base_url.join(f"/jobs/{job_id}")).status_code == 403


@pytest.mark.lab
@pytest.mark.parametrize(("proxy", "is_secure"), [("127.0.0.1", True), ("127.0.0.2", False)])
def test_the_cookie_is_secure_behind_a_trusted_proxy(client, database, proxy, is_secure):
    env = {"PGQ_DSN": database, "PGQ_WEB_PASSWORD": "secret", "FORWARDED_ALLOW_IPS": proxy}
    forwarded = {"host": "queues.test", "x-forwarded-proto": "https"}
    with (
        running(*PGQ, "web", "--port=0", **env) as url,
        httpx2.Client(
            base_url=url, auth=("", "secret"), headers=forwarded, trust_env=False, timeout=60
        ) as http,
    ):
        response = http.get("/queue?name=q").raise_for_status()
        cookie, *attributes = response.headers["set-cookie"].split("; ")
        assert ("Secure" in attributes) == is_secure
        response = http.post(
            "/queue/pause?name=q",
            headers={"origin": "https://queues.test", "cookie": cookie},
            data={"csrf_token": cookie.partition("=")[2]},
        )
        # A relative location keeps the browser on HTTPS.
        assert response.headers["location"].startswith("/queue?name=q")
    assert client.resume_queue("q")


@pytest.mark.lab
def test_starts_with_a_password_during_an_outage():
    with running(*PGQ, "web", "--port=0", PGQ_DSN=UNREACHABLE, PGQ_WEB_PASSWORD="secret") as url:
        assert get(url).status_code == 401
        assert get(url, auth=("", "secret"), headers={"host": "other.test"}).status_code == 503


SIGNAL_IN_A_FINALIZER = """
import signal, sys, uvicorn, weakref
from pgq_sql import cli

run = uvicorn.Server.run

def run_after_the_signal(*arguments):
    weakref.finalize(set(), signal.raise_signal, int(sys.argv[1]))
    run(*arguments)

uvicorn.Server.run = run_after_the_signal
cli.app(["web", "--port=0"])
"""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_stops_after_a_signal_during_its_start(number):
    command = [sys.executable, "-c", SIGNAL_IN_A_FINALIZER, str(number.value)]
    env = os.environ | {"PGQ_DSN": UNREACHABLE}
    result = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60)
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.startswith("The dashboard is at")


@pytest.mark.lab
def test_demo_has_traffic_and_drops_its_queues(conn, database):
    done = "select count(distinct queue) from pgq_sql.done_jobs"
    named = "select count(distinct queue), bool_and(headers ? 'task') from pgq_sql.all_jobs"
    errors = """
        select e.error from pgq_sql.all_jobs j, pgq_sql.get_job_errors(j.job_id) e
        where j.queue = 'demo-webhooks' and j.payload ->> 'order' = '1000' and e.attempt = 1
    """
    with running(*PGQ, "demo", "--web", "--port=0", stop=signal.SIGTERM, PGQ_DSN=database) as url:
        wait_until(lambda: conn.execute(done).fetchone() == (3,), 60)
        assert "demo-webhooks" in get(url, follow_redirects=True).text
        assert conn.execute(named).fetchone() == (4, True)
        wait_until(lambda: conn.execute(errors).fetchone(), 60)
        (error,) = conn.execute(errors).fetchone()
        assert "Traceback" in error
        assert error.count('  File "') == 1  # the handler, without the worker's frames
    for view in ("queues", "schedules", "jobs"):
        assert conn.execute(f"select * from pgq_sql.{view}").fetchall() == []


def test_demo_keeps_an_existing_queue(client, conn, database):
    client.create_queue("demo-images")
    assert "already exists" in pgq(database, "demo", "--web", "--port=0", fails=True).err
    assert set(conn.execute("select queue from pgq_sql.queues")) == {("q",), ("demo-images",)}
