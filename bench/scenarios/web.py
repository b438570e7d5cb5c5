"""Response times of the dashboard."""

from __future__ import annotations

import subprocess
import sys
import time
from base64 import b64encode
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cache
from http.client import HTTPConnection
from os import environ
from secrets import token_hex
from statistics import median
from urllib.parse import urlsplit

from bench.harness.contenders import PAYLOAD, our_schema
from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import TIMEOUT, Server

PAGES = {"overview": "/", "queue list": "/queues", "job list": "/jobs", "dead jobs": "/dead"}
SMALL, LARGE, WIDE = "1,000 jobs", "1,000,000 jobs", "1,000 queues"
ACK = "pgq_sql.ack_many(array_agg(job_id), array_agg(token))"
FAIL = """pgq_sql.dead_letter_many(
    array_agg(job_id), array_agg(token), array_agg('TimeoutError: order ' || job_id))"""
_PASSWORD = token_hex()
_LOGIN = {"Authorization": "Basic " + b64encode(f":{_PASSWORD}".encode()).decode()}


def measure(server: Server, scale: float) -> Round:
    """Return the median milliseconds of each page at each size."""
    sizes = {SMALL: (5, 200), LARGE: (5, round(200_000 * scale)), WIDE: (round(1000 * scale), 1)}
    turns = [(page, size) for page in PAGES for size in (SMALL, LARGE)] + [("overview", WIDE)]
    times = defaultdict[str, list[float]](list)
    databases = {name: _filled(server, *size) for name, size in sizes.items()}
    with ExitStack() as stack:
        hosts = {name: stack.enter_context(_dashboard(each)) for name, each in databases.items()}
        for _ in range(1 + max(1, round(7 * scale))):
            for page, size in shuffled(turns):
                times[f"{page}, {size}"].append(_milliseconds(hosts[size], PAGES[page]))
    # The first request is the warm-up.
    return {name: median(each[1:]) for name, each in times.items()}


@cache
def _filled(server: Server, queues: int, jobs: int) -> Server:
    """Return a database with `jobs` jobs in each queue. The rounds only read, so they share it."""
    script = our_schema() + "select pgq_sql.drop_queue('bench');"
    for queue in (f"'q{n}'" for n in range(queues)):
        script += f"select pgq_sql.create_queue({queue}, keep_done => '1 day');"
        for n in _batches(jobs):
            payloads = f"array_fill({PAYLOAD}, array[{n}])"
            script += f"select count(*) from pgq_sql.enqueue_many({queue}, {payloads});"
        for settle, count in ((ACK, jobs // 20), (FAIL, jobs // 100)):
            for n in _batches(count):
                script += f"select {settle} from pgq_sql.claim({queue}, 'bench', {n});"
    return server.create(f"{script} select pgq_sql.sweep(); vacuum analyze;")


def _batches(total: int) -> list[int]:
    return [min(1000, total - start) for start in range(0, total, 1000)]


@contextmanager
def _dashboard(database: Server) -> Iterator[str]:
    """Run `pgq web`, and return its host and port."""
    command = [sys.executable, "-m", "pgq_sql", "web", "--port=0", f"--dsn={database.dsn}"]
    env = environ | {"PGQ_WEB_PASSWORD": _PASSWORD}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=env) as process:
        try:
            assert process.stdout
            (url,) = (word for word in process.stdout.readline().split() if "://" in word)
            yield urlsplit(url).netloc
        finally:
            process.terminate()


def _milliseconds(host: str, path: str) -> float:
    start = time.monotonic()
    with closing(HTTPConnection(host, timeout=TIMEOUT)) as connection:
        connection.request("GET", path, headers=_LOGIN)
        response = connection.getresponse()
        response.read()
    if response.status != 200:
        raise RuntimeError(f"{path} returned status {response.status}")
    return 1000 * (time.monotonic() - start)


SCENARIOS = [
    Scenario(
        "web",
        measure,
        [
            Row(f"dashboard: {page}, {size}", f"{page}, {size}", f"{page}, {SMALL}", target)
            for pages, size, target in ((PAGES, LARGE, 2.0), (["overview"], WIDE, 3.0))
            for page in pages
        ],
        unit="ms",
        lower_is_better=True,
        long=True,
    )
]
