"""The search and the diagrams of the site that `make docs` has built, in Chromium."""

import os
import re
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from playwright.sync_api import expect

from support.integrations.web import checked_page, chromium

ROOT = Path(__file__).parents[3]
SITE = os.environ.get("PGQ_TEST_SITE")
FENCE = "```mermaid"
WITH_DIAGRAMS = sorted(
    str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md") if FENCE in path.read_text()
)

pytestmark = pytest.mark.skipif(not SITE, reason="run `make docs`; set PGQ_TEST_SITE=build/site")


@pytest.fixture(scope="module")
def browser():
    with chromium() as browser:
        yield browser


@pytest.fixture(scope="module")
def site():
    """The URL of a server for the site."""
    handler = partial(SimpleHTTPRequestHandler, directory=ROOT / SITE)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture
def page(browser, site):
    """A page that must request nothing from another host."""
    foreign = []
    with checked_page(browser, base_url=site) as page:
        page.set_default_timeout(120_000)
        page.route(
            lambda url: not url.startswith(f"{site}/"),
            lambda route: (foreign.append(route.request.url), route.abort()),
        )
        yield page
    assert foreign == []


def search(page, query):
    """Return the results in their order, without the site's address and the file's extension."""
    page.goto(f"/search.html?q={query}")
    expect(page.locator("#search-results")).to_contain_text("Search finished", timeout=60_000)
    links = page.locator("ul.search > li > a").evaluate_all(
        "all => all.map(a => a.pathname + a.hash)"
    )
    return [link[1:].replace(".html", "") for link in links]


@pytest.mark.parametrize(
    ("query", "found"),
    [
        ("retry", "docs/howto/retries"),
        ("unique job", "docs/howto/dedup"),
        pytest.param(
            "list_workers", "docs/reference/python/client#list_workers", marks=pytest.mark.lab
        ),
    ],
)
def test_search_finds_the_page_first_or_second(page, query, found):
    assert found in search(page, query)[:2]


@pytest.mark.parametrize(
    ("query", "guide"),
    [
        ("dead letter queue", "dead-jobs"),
        ("run a job every day", "schedules"),
        ("delete old jobs", "maintenance"),
        ("rate limit per tenant", "rate-limits"),
        ("exponential backoff", "retries"),
        ("delay a job", "enqueue"),
        ("graceful shutdown", "workers"),
        ("pgbouncer", "connections"),
        ("prevent duplicate jobs", "dedup"),
        ("run jobs in order", "groups"),
        ("job priority", "enqueue"),
        ("database permissions", "access"),
    ],
)
@pytest.mark.lab
def test_search_for_a_need_finds_its_guide_first(page, query, guide):
    assert search(page, query)[0].partition("#")[0] == f"docs/howto/{guide}"


def test_no_code_block_of_an_entry_page_scrolls_sideways_on_a_laptop(page):
    page.set_viewport_size({"width": 1280, "height": 800})
    guides = ("start/sql", "start/python", "howto/install", "howto/fastapi", "howto/django")
    for name in ("README", *(f"docs/{guide}" for guide in guides)):
        page.goto(f"/{name}.html")
        hidden = page.locator("pre").evaluate_all(
            "all => all.map(b => b.scrollWidth - b.clientWidth)"
        )
        assert set(hidden) == {0}, name


@pytest.mark.parametrize("query", ["job stuck", "ran twice", "vanished"])
def test_search_for_a_symptom_finds_the_troubleshooting_page(page, query):
    assert search(page, query)[0].startswith("docs/howto/troubleshoot")


@pytest.mark.lab
@pytest.mark.parametrize("query", ["lease", "locking"])
def test_guides_rank_above_the_changelog_and_the_internals(page, query):
    kinds = re.findall("howto|internals|CHANGELOG", " ".join(search(page, query)))
    guides = kinds.count("howto")
    assert 0 < guides < len(kinds)
    assert kinds[:guides] == ["howto"] * guides


@pytest.mark.parametrize(
    "name",
    [WITH_DIAGRAMS[0], *(pytest.param(name, marks=pytest.mark.lab) for name in WITH_DIAGRAMS[1:])],
)
def test_diagrams_are_drawn_and_follow_the_theme(page, name):
    page.goto(name.replace(".md", ".html"))
    diagrams = page.locator(".highlight-mermaid > svg")
    expect(diagrams).to_have_count((ROOT / name).read_text().count(FENCE), timeout=60_000)
    light = diagrams.last.evaluate("svg => getComputedStyle(svg).fill")
    page.locator(".theme-toggle:visible").click()
    expect(diagrams.last).not_to_have_css("fill", light, timeout=60_000)
