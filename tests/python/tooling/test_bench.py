"""Short runs of each kind of benchmark, and the report. No test asserts a speed."""

import secrets
import shutil
from dataclasses import replace

import pytest

from bench import scenarios
from bench.harness.result import Result, Run
from bench.harness.scenario import Size
from bench.harness.server import Server
from bench.harness.workers import ASYNC, running
from bench.report import medians, page
from bench.report.plot import plot_time_series
from bench.run import describe, measure
from bench.scenarios.client_overhead import DOCUMENT, STATEMENT
from pgq_sql import Client
from pgq_sql._db._launcher import find_bindir

BY_NAME = {scenario.name: scenario for scenario in scenarios.SCENARIOS}


@pytest.fixture
def bench_server(server):
    return Server(server.dsn(), find_bindir(), f"pgq_bench_{secrets.token_hex(6)}")


def result_of(scenario, runs):
    return Result(scenario.name, "today", "make bench", {"schema release": "9999"}, runs)


def run_briefly(server, scenario, seconds=0.5):
    try:
        runs = measure(server, scenario, Size(seconds, scale=seconds / 25), repeat=1)
        result = result_of(scenario, runs)
        assert describe(scenario, result).count("; target ") == len(scenario.targets)
    except (IndexError, ZeroDivisionError):
        # On a busy machine, a short run can end before any job has finished.
        if seconds > 8:
            raise
        return run_briefly(server, scenario, seconds * 4)
    return result


def test_partial_run_updates_only_its_scenario(bench_server, tmp_path):
    scenario = scenarios.ENQUEUEING
    published = shutil.copyfile(page.MEDIANS, tmp_path / "medians.json")

    medians.update(published, scenario, run_briefly(bench_server, scenario, seconds=0.01))
    page.write(published, tmp_path / "performance.md")

    before, after = medians.load(page.MEDIANS), medians.load(published)
    assert [name for name in before if before[name] != after[name]] == [scenario.name]
    text = (tmp_path / "performance.md").read_text()
    assert all(f"### {name}\n" in text for name in before)
    assert " ".join(text.split()).count("Measured on schema release 9999") == 1
    assert (tmp_path / "performance.png").stat().st_size > 10_000


def test_performance_page_is_current():
    assert page.PAGE.read_text() == page.render(medians.load(page.MEDIANS))


def test_targets_of_missing_contenders_are_omitted():
    runs = {name: [Run({"jobs_per_second": 1.0})] for name in ("bare", ASYNC.name)}
    text = describe(scenarios.DRAINING, result_of(scenarios.DRAINING, runs))
    assert text.count("; target ") == 1


def test_bare_statement_matches_the_client(server):
    with Client(server.dsn()) as client:
        sent = client._statements.call("enqueue", {"queue": "bench", "payload": DOCUMENT})
    assert sent[0] == STATEMENT


@pytest.mark.slow
@pytest.mark.parametrize(
    "scenario",
    [
        BY_NAME["job lifecycle, batches of 100"],
        BY_NAME["queue contents, batches of 10"],
        BY_NAME["bulk load of 300,000"],
        BY_NAME["10,000 groups of 10 jobs"],
        BY_NAME["a tree of 10,000"],
        BY_NAME["one group, job by job, snapshot held"],
        BY_NAME["max_running"],
        scenarios.LATENCY,
        replace(scenarios.MANY_SESSIONS[0], sizes=(8, 2), targets=()),
    ],
    ids=lambda scenario: scenario.name,
)
def test_sql_scenario(bench_server, scenario):
    summary = medians.summarize(scenario, run_briefly(bench_server, scenario))
    assert f"### {scenario.name}\n" in page.render({scenario.name: summary})


@pytest.mark.slow
def test_time_series(bench_server, tmp_path):
    result = run_briefly(bench_server, BY_NAME["producer idle in transaction"])
    plot_time_series(result, tmp_path / "series.png")
    assert (tmp_path / "series.png").stat().st_size > 10_000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "figure", "low", "high"),
    [
        (scenarios.DRAINING, "cpu_us", 0, 1_000_000),
        (scenarios.PICKUP, "p50_ms", 0, 60_000),
        (scenarios.MEMORY, "rss_last", 10, 1000),
    ],
    ids=["drain", "pickup", "memory"],
)
def test_worker_scenario_reports_plausible_values(bench_server, scenario, figure, low, high):
    result = run_briefly(bench_server, scenario, seconds=0.25)
    for subject in scenario.subjects:
        assert low < result.median(subject.name, figure) < high


@pytest.mark.slow
def test_failed_worker_reports_its_error(bench_server):
    with (
        running(replace(ASYNC, worker="no such worker"), bench_server.dsn, 1) as worker,
        pytest.raises(RuntimeError, match=r"AsyncWorker exited:\n(?s:.*)no such worker"),
    ):
        worker.next_call()
