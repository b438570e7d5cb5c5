"""`pgq worker --processes --metrics-port`."""

import os
import re
import shutil
import subprocess
import sys
from contextlib import contextmanager

import pytest
from prometheus_client import REGISTRY
from prometheus_client.parser import text_string_to_metric_families

from pgq_sql.cli._operations.child_metrics import VARIABLE, registry_with_children
from support.postgres.servers import wait_until
from support.worker.probes import probe
from support.worker.workers import WAIT_TIMEOUT

APPLICATION = """\
import os, sys
from prometheus_client import REGISTRY, Counter, Enum, Gauge, Info, multiprocess
from prometheus_client.core import GaugeMetricFamily
from pgq_sql.metrics import timed

class Custom:
    def collect(self):
        yield GaugeMetricFamily("custom", "", 5)

if "OWN_COLLECTOR" in os.environ:
    class Files:
        describe = list
        collect = multiprocess.MultiProcessCollector(None).collect
    REGISTRY.register(Files())

REGISTRY.register(Custom())
Info("build", "").info({"version": "1"})
Enum("phase", "", states=["up"])
Gauge("computed", "").set_function(lambda: 7)
Gauge("constant", "").set(8)
MAILS = Counter("mails", "")
LIVE = Gauge("live", "", multiprocess_mode="livesum")
SIZE = Gauge("size", "")
if "worker" in sys.orig_argv:  # only in the parent
    MAILS.inc(10)

@timed
def send(job):
    MAILS.inc()
    LIVE.inc()
    SIZE.set(job.payload)

HANDLERS = {"q": send}
"""
ONLY_TIMED = """\
from pgq_sql.metrics import timed

HANDLERS = {"q": timed(lambda job: None)}
"""


@contextmanager
def started(database, folder, env, *options, application=APPLICATION, warnings=()):
    """Yield the metrics port of a worker. A fork would already have imported prometheus_client."""
    (folder / "jobs.py").write_text(application)
    command = [sys.executable, "-m", "pgq_sql", "worker", "jobs:HANDLERS", "--dsn", database]
    command += ["--processes", "1", "--metrics-port", "0", *options]
    log = folder / "stderr"
    with (
        log.open("w") as stderr,
        subprocess.Popen(command, cwd=folder, env=os.environ | env, stderr=stderr) as process,
    ):
        try:
            wait_until(lambda: "processes 1" in log.read_text(), WAIT_TIMEOUT)
            yield int(re.search(r"port (\d+)", log.read_text())[1])
        finally:
            process.terminate()
    assert process.returncode == 0
    logged = re.findall("WARNING.*", log.read_text())
    assert len(logged) == len(warnings), logged
    assert all(any(text in line for line in logged) for text in warnings), logged


def scrape(port, query=""):
    """Return the values of the series by their name."""
    found = {}
    for family in text_string_to_metric_families(probe(port, f"/metrics{query}")[1]):
        for sample in family.samples:
            found.setdefault(sample.name, []).append(sample.value)
    return found


@pytest.mark.parametrize("setup", ["directory", "collector"])
def test_each_metric_is_exported_once(client, database, tmp_path, setup):
    shared = tmp_path / "missing" / "shared"
    env = {VARIABLE: str(shared)}
    if setup == "collector":
        env["OWN_COLLECTOR"] = "1"
    client.enqueue_many("q", [1, 2, 3])
    # A prefetched job would be released and claimed again while its child is replaced.
    options = ["--max-jobs-per-process", "2", "--queue-metrics", "--prefetch", "0"]
    with started(database, tmp_path, env, *options) as port:
        wait_until(lambda: 3 in scrape(port)["pgq_worker_jobs_total"], WAIT_TIMEOUT)
        found = scrape(port)
        assert found["mails_total"] == [13]
        assert found["pgq_job_seconds_count"] == found["pgq_worker_claimed_total"] == [3]
        assert found["live"] == found["build_info"] == found["phase"] == found["pgq_up"] == [1]
        assert found["custom"] == [5]
        assert len(found["python_info"]) == 1
        assert 3 in found["size"]
        if setup != "collector":
            assert (found["computed"], found["constant"]) == ([7], [8])
        assert scrape(port, "?name[]=mails_total") == {"mails_total": [13]}
    assert not list(shared.glob("gauge_live*"))


def run_jobs(client, port, count):
    """Add jobs, and check that each succeeds in its first attempt."""
    client.enqueue_many("q", [1] * count)
    acked = f'pgq_worker_jobs_total{{outcome="acked"}} {count}.0'
    wait_until(lambda: acked in probe(port, "/metrics")[1], WAIT_TIMEOUT)
    assert 'pgq_worker_jobs_total{outcome="retried"} 0.0' in probe(port, "/metrics")[1]


def test_jobs_succeed_with_an_unusable_directory(client, database, tmp_path):
    env = {VARIABLE: str(tmp_path / "jobs.py" / "shared")}
    warnings = ["not a writable directory", "cannot record pgq_job_seconds", "cannot read"]
    with started(database, tmp_path, env, application=ONLY_TIMED, warnings=warnings) as port:
        run_jobs(client, port, 3)


@pytest.mark.parametrize("fault", ["removed", "undeletable file"])
def test_a_child_is_replaced_after_a_fault_of_the_directory(client, database, tmp_path, fault):
    shared = tmp_path / "shared"
    env, option = {VARIABLE: str(shared)}, "--max-jobs-per-process=1"
    warnings = ["cannot read", "cannot record" if fault == "removed" else "cannot remove"]
    with started(database, tmp_path, env, option, warnings=warnings) as port:
        wait_until(lambda: len(list(shared.glob("gauge_livesum_*"))) == 2, WAIT_TIMEOUT)
        if fault == "removed":
            shutil.rmtree(shared)
        else:
            for file in list(shared.glob("gauge_livesum_*")):
                file.unlink()
                (file / "entry").mkdir(parents=True)
        assert scrape(port)["pgq_worker_claimed_total"] == [0]
        run_jobs(client, port, 2)


def test_a_warning_without_a_directory(monkeypatch, caplog):
    monkeypatch.delenv(VARIABLE, raising=False)
    with registry_with_children() as registry:
        assert registry is REGISTRY
    assert f"set {VARIABLE}" in caplog.text
