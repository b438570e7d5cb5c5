"""What operators do beside a running system: they call `doctor`, scrape metrics and open pages."""

import time
from collections import Counter
from itertools import cycle

import psycopg
from prometheus_client import CollectorRegistry
from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql.metrics import QueueMetrics
from pgq_sql.web import create_app

FINDINGS = "select finding, subject from pgq_sql.doctor() where severity in ('warning', 'error')"
DOCTOR_PAUSE, SCRAPE_PAUSE, PAGE_PAUSE = 1, 15, 3
PAGES = ("/", "/queues", "/tasks", "/jobs", "/dead", "/retrying", "/workers", "/schedules")
STATES = ("", "ready", "running", "done", "cancelled", "dead")


class Monitoring:
    """Each of `loops` needs a thread, and runs until its argument, an event, is set."""

    def __init__(self, dsn, queue):
        self.dsn = dsn
        self.loops = (self._call_doctor, self._scrape, self._open_pages)
        self.paths = [*PAGES, f"/queue?name={queue}"]
        self.paths += [f"/jobs?queue={queue}&state={state}" for state in STATES]
        self.doctor_calls, self.findings = 0, Counter()
        self.scrapes, self.failed_scrapes = 0, 0
        self.page_seconds, self.failed_pages = [], []

    def _call_doctor(self, stop):
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            while not stop.wait(DOCTOR_PAUSE):
                self.findings.update(conn.execute(FINDINGS))
                self.doctor_calls += 1

    def _scrape(self, stop):
        with Client(self.dsn) as client:
            registry = CollectorRegistry()
            registry.register(QueueMetrics(client))
            while not stop.wait(SCRAPE_PAUSE):
                self.failed_scrapes += registry.get_sample_value("pgq_up") != 1
                self.scrapes += 1

    def _open_pages(self, stop):
        paths = cycle(self.paths)
        app = create_app(self.dsn, auth=lambda _: True)
        with TestClient(app, base_url="http://localhost") as browser:
            while not stop.wait(PAGE_PAUSE):
                path, began = next(paths), time.monotonic()
                response = browser.get(path)
                self.page_seconds.append(time.monotonic() - began)
                if not response.is_success:
                    self.failed_pages.append(f"{path}: status {response.status_code}")
