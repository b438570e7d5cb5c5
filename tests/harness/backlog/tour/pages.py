"""The pages, links and buttons of the tour, in Chromium, with `pgq web` at its defaults."""

import re
import sys
import time
from contextlib import contextmanager

import pytest

from harness.backlog.app import AFFECTED, HEALTHY
from harness.backlog.stage import FOLLOW_UPS
from harness.backlog.tour.checks import check_causes, check_figure, check_jobs_run, timed
from support.integrations.web import checked_page, chromium, running

JOB_LIST = f"/jobs?queue={AFFECTED}"
OTHER_PAGES = (f"/queue?name={AFFECTED}", "/tasks", "/workers", "/schedules")
PAGE_TIMEOUT_MS = 30_000
MAX_CONTINUATIONS = 5
VALUE_IN_LINK = re.compile(r"(/jobs/|before=|after=|period=|error_pattern=)[^&/?]+")
"""Links that differ only in these values are of one kind. The tour follows the first of each."""


@contextmanager
def dashboard(stage, known):
    # Imported here because the other incidents do not need Playwright.
    from playwright.sync_api import Error

    try:
        with (
            running(sys.executable, "-m", "pgq_sql", "web", "--port=0", PGQ_DSN=stage.dsn) as url,
            chromium() as browser,
            checked_page(browser, base_url=url) as page,
        ):
            page.goto(url)  # exchanges the token for a cookie
            yield Browser(stage, known, page)
    except (Error, pytest.skip.Exception) as error:
        # A timeout or a missing browser fails this incident, and the others still run.
        raise AssertionError(error) from error


class Browser:
    def __init__(self, stage, known, page):
        self.stage, self.known, self.page = stage, known, page
        self.links = {}
        page.set_default_timeout(PAGE_TIMEOUT_MS)
        page.on("response", self._check_status)

    def _check_status(self, response):
        if response.status >= 400:
            self.stage.require(False, f"{response.url} answered {response.status}")

    def _open(self, path):
        with timed(self.stage, f"page {path}"):
            self.page.goto(path)
        self._note_links()

    def _note_links(self):
        for link in self.page.eval_on_selector_all("main a[href]", "all => all.map(a => a.href)"):
            if HEALTHY not in link and FOLLOW_UPS not in link:
                self.links.setdefault(VALUE_IN_LINK.sub(r"\1", link), link)

    def _click(self, target):
        with self.page.expect_navigation():
            target.click()

    def _button(self, label, cause):
        return self.page.locator("tr", has_text=cause.error).get_by_role("link", name=label)

    def read_figures(self):
        for path in ("/", "/queues"):
            self._open(path)
            row = self.page.locator("tr", has=self.page.get_by_text(AFFECTED, exact=True)).last
            for state in ("ready", "running", "scheduled", "retrying", "dead"):
                shown = row.locator(f"td[data-label={state.capitalize()}]").inner_text()
                check_figure(self.stage, f"{path}, {state},", shown, self.known.counts[state])
        self._open(JOB_LIST)
        for state in ("scheduled", "retrying", "dead", "done"):
            shown = self.page.locator(f".tabs .count.{state}").inner_text()
            check_figure(self.stage, f"the tab {state}", shown, self.known.counts[state])
        for state, causes in self.known.causes.items():
            self._open(f"/{state}")
            figures = self.page.locator("td[data-label=Jobs]").all_inner_texts()
            errors = self.page.locator("a.failure").all_inner_texts()
            check_causes(self.stage, f"/{state}", list(zip(figures, errors, strict=True)), causes)
        for path in OTHER_PAGES:
            self._open(path)

    def find_similar(self):
        for state, causes in self.known.causes.items():
            for rank, cause in zip(("main", "second", "rare"), causes, strict=True):
                self.page.goto(f"/{state}")
                step = f"Find similar for the {rank} cause of {state} jobs"
                with timed(self.stage, step):
                    self._click(self._button("Find similar", cause))
                    ids = self._first_matches()
                is_right = ids and all(job_id in cause.ids for job_id in ids)
                self.stage.require(is_right, f"{step} lists no jobs or wrong ones")
                total = self.page.locator(".results h2").inner_text().split()[0]
                check_figure(self.stage, step, total, cause.jobs)

    def _first_matches(self):
        """Returns the listed ids, and continues a search that has paused before any match."""
        rows = self.page.locator("tr[id^=job-]")
        more = self.page.get_by_role("link", name="Continue the search")
        for _ in range(MAX_CONTINUATIONS):
            if rows.count() or not more.count():
                break
            self._click(more)
        names = rows.evaluate_all("all => all.map(row => row.id)")
        return [int(name.removeprefix("job-")) for name in names]

    def follow_links(self):
        """Opens the links of the pages so far, which include the confirmations of actions."""
        seconds = {}
        for link in self.links.values():
            began = time.monotonic()
            self.page.goto(link)
            seconds[link] = time.monotonic() - began
        self.stage.figures |= {
            "links followed": len(seconds),
            "seconds of all links": round(sum(seconds.values()), 2),
            "seconds of the slowest link": round(max(seconds.values()), 2),
        }

    def retry_rare_cause(self):
        rare = self.known.causes["retrying"][-1]
        self.page.goto("/retrying")
        with timed(self.stage, "Promote"):
            self._click(self._button("Promote…", rare))
        with timed(self.stage, "confirming Promote"):
            self._click(self.page.get_by_role("button", name=f"Promote {rare.jobs} jobs"))
        check_jobs_run(self.stage, "Promote", rare)
