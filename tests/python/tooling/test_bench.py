"""Short runs of each benchmark, and the report. No test asserts a speed."""

import shutil
from dataclasses import replace

import pytest

from bench.harness import contenders, node
from bench.harness.pgbench import pgbench
from bench.harness.server import ROOT, Server
from bench.harness.workers import Library
from bench.report import page, results
from bench.run import QUICK_SCALE
from bench.scenarios import SCENARIOS, steps


@pytest.fixture(scope="module")
def bench_server():
    with Server.temporary() as server:
        yield server


def test_generated_pages_are_current():
    for path, text in page.render(ROOT).items():
        assert path.read_text() == text


def test_report_combines_runs_and_shows_losses(tmp_path):
    rounds = [{"Worker": n, "AsyncWorker": 300, "pgqueuer": 100} for n in (50, 90, 60)]
    results.save(tmp_path, "worker", {"environment": "Monday.", "rounds": rounds})
    rounds = [{"Worker": 1, "AsyncWorker": 4, "Worker 0.1.0": 20}]
    results.save(tmp_path, "idle", {"environment": "Tuesday.", "rounds": rounds})
    page.write(tmp_path)

    text = (tmp_path / "docs/performance.md").read_text()
    assert [line.partition("**")[2] for line in text.splitlines() if "| **" in line] == [
        "0.60** | 0.50 to 0.90 | 2.2, missed |",
        "3.00** | 3.00 to 3.00 | 2.2, met |",
        "0.05** | 0.05 to 0.05 | 0.1, met |",
        "0.20** | 0.20 to 0.20 | 0.1, missed |",
    ]
    assert "worker: Monday.\n\nidle: Tuesday." in text
    assert "| Worker, no-op jobs | 0.60 " in (tmp_path / "README.md").read_text()
    assert (tmp_path / "docs/performance.png").stat().st_size > 10_000


def test_node_libraries_are_skipped_with_a_message(monkeypatch, capsys):
    monkeypatch.setattr(shutil, "which", lambda _: None)
    assert node.version.__wrapped__() is None
    assert "skipping graphile-worker and pg-boss" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.name)
def test_scenario_measures_its_rows(bench_server, scenario, monkeypatch):
    monkeypatch.setattr(node, "version", lambda: None)
    expected = {name for row in scenario.rows for name in (row.ours, row.against)}
    if not steps.dbos_version():
        expected -= {row.against for row in steps.SCENARIO.rows}
    assert set(scenario.measure(bench_server, QUICK_SCALE)) == expected - set(node.PACKAGES)


@pytest.mark.slow
@pytest.mark.parametrize("load", [contenders.claim(10), contenders.settle_and_claim()])
def test_slices_count_the_finished_jobs(bench_server, load):
    schema = contenders.our_schema(", keep_done => '1 day'")
    done = "select count(*) from pgq_sql.all_jobs where state = 'done'"
    with bench_server.database(schema) as database, pgbench(database, load) as running:
        [(before,)] = running.conn.execute(done)
        for _ in range(3):
            running.run(0.1)
        [(after,)] = running.conn.execute(done)
        counted = sum(jobs for jobs, _ in running.finish())
    assert counted == pytest.approx(after - before, abs=3 * load.clients * load.jobs)


@pytest.mark.slow
def test_empty_claim_fails_the_run(bench_server):
    load = replace(contenders.claim(10), fill=None)
    with (
        bench_server.database(load.schema()) as database,
        pgbench(database, load) as running,
        pytest.raises(RuntimeError, match="expected one row, got 0"),
    ):
        running.finish()


@pytest.mark.slow
def test_failed_worker_fails_the_run(bench_server):
    with (
        Library("Worker").start(bench_server, "drain", "not a number") as worker,
        pytest.raises(RuntimeError, match="Worker exited with status 1"),
    ):
        worker.next_time()
