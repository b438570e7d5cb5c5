"""Chromium, and web servers in other processes."""

import html
import os
import re
import shutil
import signal
import subprocess
import tempfile
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx2
import pytest

from support.postgres.servers import wait_until

OFFLINE = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-first-run",
]


@contextmanager
def chromium():
    """Start the browser. Playwright runs an event loop in this thread until the context exits."""
    program = os.environ.get("PGQ_TEST_CHROMIUM") or shutil.which("chromium")
    if program is None:
        pytest.skip("install chromium or set PGQ_TEST_CHROMIUM")
    # Imported here because `make test` does not install Playwright, and uses the other helpers.
    from playwright.sync_api import sync_playwright

    with (
        sync_playwright() as playwright,
        playwright.chromium.launch(executable_path=program, args=OFFLINE) as browser,
    ):
        yield browser


@contextmanager
def checked_page(browser, **options):
    """Open a page, and assert that it has no script error and no CSP violation."""
    errors, messages = [], []
    with browser.new_context(**options) as context:
        page = context.new_page()
        page.on("pageerror", lambda error: errors.append(error))
        page.on("console", lambda message: messages.append(message.text))
        yield page
    errors += [text for text in messages if "Content Security Policy" in text]
    assert not errors, errors


@contextmanager
def running(*command, cwd=None, stop=signal.SIGINT, **env):
    """Run a server and return the URL that it prints. It must exit cleanly on `stop`."""
    with (
        tempfile.NamedTemporaryFile() as log,
        subprocess.Popen(
            command, cwd=cwd, env=os.environ | env, stdout=log, stderr=log, start_new_session=True
        ) as process,
    ):
        output = Path(log.name).read_text

        def url():
            assert process.poll() is None, output()
            return re.search(r"http://127\.0\.0\.1:\d+(/\?token=\w+)?", output())

        try:
            wait_until(url, 60, message="the server's URL")
            yield url()[0]
            os.killpg(process.pid, stop)  # a terminal also signals the whole group
            assert process.wait(60) == 0, output()
            assert "Traceback" not in output(), output()
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def logged_in(url):
    """Open the URL that `pgq web` has printed, and return an HTTP client that has its cookie."""
    with httpx2.Client(base_url=url.partition("?")[0], trust_env=False, timeout=60) as http:
        assert http.get(url).status_code == 303
        yield http


def browse_and_pause(page, url, client):
    """Pause the queue "q" from the overview. Every request must succeed, under `url`."""
    responses = []
    page.on("response", lambda response: responses.append(response))
    page.goto(url)
    page.get_by_role("link", name="q", exact=True).first.click()
    page.get_by_role("button", name="Pause").click()
    page.get_by_role("button", name="Resume").wait_for()
    assert client.resume_queue("q")
    assert {"script", "stylesheet"} <= {one.request.resource_type for one in responses}
    root = url.partition("?")[0]
    wrong = [one.url for one in responses if one.status >= 400 or not one.url.startswith(root)]
    assert not wrong, wrong


def submit(web, page, label):
    """Submit the form of `page` whose button has this label."""
    forms = re.findall(r'<form method="post" action="(.*?)">(.*?)</form>', page.text, re.DOTALL)
    ((action, body),) = [form for form in forms if f">{label}</button>" in form[1]]
    fields = dict(re.findall(r'name="(.*?)" value="(.*?)"', body))
    return web.post(page.url.join(html.unescape(action)), data=fields)


def all_pages(web, url):
    """Return the job ids that a search lists on all of its pages."""
    page = web.get(url).raise_for_status().text
    ids = [int(found) for found in re.findall(r'id="job-(\d+)"', page)]
    if link := re.search(r'rel="next" href="(.*?)"', page):
        ids += all_pages(web, "/jobs" + html.unescape(link[1]))
    return ids
