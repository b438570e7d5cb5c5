"""Follows the instructions for examples/django, and uses the site in Chromium."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from pgq_sql import Client
from support.commands.forked import run_module
from support.install.releases import tree, versions
from support.integrations.web import checked_page, chromium, running
from support.postgres.servers import wait_until

EXAMPLE = "examples/django"
MANAGE = (sys.executable, "manage.py")
TIMEOUT = 120


@pytest.fixture
def dsn(server, monkeypatch):
    """An empty database, which libpq's variables select. Its user may create a test database."""
    with server.database() as name:
        monkeypatch.delenv("PGQ_DSN", raising=False)
        monkeypatch.setenv("PGDATABASE", name)
        for key in ("host", "port", "user", "password"):
            monkeypatch.setenv(f"PG{key.upper()}", str(getattr(server, key)))
        yield server.dsn(name)


def manage(*arguments, **env):
    script = Path("manage.py").absolute()
    code, out, err = run_module(
        script, arguments, text=None, cwd=script.parent, env=os.environ | env, timeout=TIMEOUT
    )
    assert code == 0, out + err
    return out + err


@contextmanager
def worker(log):
    """Run a worker, which must exit cleanly. Return a function that waits for its output."""
    command, env = [*MANAGE, "pgq", "worker"], os.environ | {"PYTHONUNBUFFERED": "1"}
    with (
        log.open("w") as file,
        subprocess.Popen(command, env=env, stdout=file, stderr=file) as process,
    ):

        def has_printed(text):
            assert process.poll() is None, log.read_text()
            return text in log.read_text()

        try:
            yield lambda text: wait_until(lambda: has_printed(text), TIMEOUT, message=text)
            process.send_signal(signal.SIGTERM)
            assert process.wait(TIMEOUT) == 0, log.read_text()
        finally:
            process.kill()


@pytest.mark.parametrize("written_for", versions(EXAMPLE))
def test_the_example(dsn, tmp_path, monkeypatch, written_for):
    monkeypatch.chdir(tree(written_for) / EXAMPLE)
    manage("migrate")
    admin = ("--username=ada", "--email=ada@example.com")
    manage("createsuperuser", "--noinput", *admin, DJANGO_SUPERUSER_PASSWORD="secret")
    output = manage("test", "--noinput")
    print(output)
    assert "Ran 3 tests" in output

    runserver = (*MANAGE, "runserver", "--noreload", "127.0.0.1:0")
    with (
        worker(tmp_path / "worker.log") as wait_for_output,
        running(*runserver, PYTHONUNBUFFERED="1") as site,
        chromium() as browser,
        checked_page(browser) as page,
        Client(dsn) as client,
    ):
        page.set_default_timeout(1000 * TIMEOUT)
        page.goto(site)
        page.get_by_label("Email").fill("bob@example.com")
        page.get_by_label("Cents").fill("995")
        page.get_by_role("button", name="Order").click()
        wait_for_output("Subject: Receipt for order 1")
        wait_for_output("Subject: Pack order 1")

        queue = f"{site}/jobs/queue?name=receipts"
        page.goto(queue)
        assert page.url.startswith(f"{site}/admin/login/")
        page.get_by_label("Username").fill("ada")
        page.get_by_label("Password").fill("secret")
        page.get_by_role("button", name="Log in").click()
        page.wait_for_url(queue)
        page.get_by_role("button", name="Pause").click()
        page.get_by_role("button", name="Resume").wait_for()
        assert client.resume_queue("receipts")

        page.get_by_role("link", name="Schedules").click()
        page.get_by_text("delete_old_orders").first.wait_for()
        page.context.clear_cookies()
        page.evaluate("poll()")
        page.get_by_text("You are logged out").wait_for()
