"""Short runs of each benchmark, and the report. No test asserts a speed."""

import re
import shutil
from contextlib import ExitStack
from dataclasses import replace

import pytest

from bench import instructions
from bench.harness import contenders, node, task_queues
from bench.harness.pgbench import pgbench
from bench.harness.server import ROOT, Server
from bench.harness.workers import Library
from bench.report import headlines, layout, page, results, tables
from bench.run import QUICK_SCALE
from bench.scenarios import SCENARIOS, commands, commits, cost, distance


@pytest.fixture(scope="module")
def bench_server():
    with Server.temporary() as server:
        yield server


def test_generated_pages_are_current():
    for path, text in page.render(ROOT).items():
        assert path.read_text() == text


def test_stored_results_belong_to_scenarios():
    assert set(results.load(ROOT)) <= {scenario.name for scenario in SCENARIOS}


def test_each_line_of_the_pages_names_a_row_and_stands_once():
    rows = {(scenario.name, row.work) for scenario in SCENARIOS for row in scenario.rows}
    lines = [(line.scenario, line.work) for table in layout.TABLES.values() for line in table]
    assert set(lines) | {(line.scenario, line.work) for line in layout.CONTESTS} <= rows
    assert set(layout.HEADLINES) <= {case.name for case in distance.CASES}
    assert len(set(lines)) == len(lines)


def test_report_combines_runs_and_shows_losses(tmp_path):
    rounds = [{"pgq_sql": n, "pgmq": 100} for n in (50, 90, 60)]
    results.save(tmp_path, "life-1", {"environment": "Monday.", "rounds": rounds})
    rounds = [{"fifo": n, "fifo, empty": 2} for n in (3, 2, 5)]
    results.save(tmp_path, "held-group", {"environment": "Tuesday.", "rounds": rounds})
    rounds = [{"Worker": 1, "AsyncWorker": 4, "Worker, 1 queue": 20}]
    results.save(tmp_path, "idle", {"environment": "Wednesday.", "rounds": rounds})
    page.write(tmp_path)

    text = (tmp_path / "docs/performance.md").read_text()
    assert {
        "| Enqueue, claim and ack 1 job (jobs/s) | 60.0 | 100 |",
        "| New group behind 100,000 throttled jobs | an empty queue | ms ↓ | 3.00"
        " | 1.5 (1.0 to 2.5) |",
    } <= set(text.splitlines())
    assert text.endswith("life-1: Monday.\n\nheld-group: Tuesday.\n")
    assert ": single jobs in SQL are faster with pgmq.\n" in (tmp_path / "README.md").read_text()
    plots = {f"plots/{path.name}" for path in (tmp_path / "docs/plots").iterdir()}
    assert (
        plots == set(re.findall(r"plots/\w+\.png", text)) == {"plots/pgmq.png", "plots/groups.png"}
    )


def test_readme_names_only_other_libraries_that_are_measurably_ahead(tmp_path):
    others = {"Celery": 1000, "Dramatiq": 800, "procrastinate": 300, commands.THREADS.name: 2000}
    rounds = [
        {f"{name}, {commands.RATE}": n for name, n in {"pgq_sql": ours, **others}.items()}
        for ours in (700, 900)
    ]
    results.save(tmp_path, "commands", {"environment": "", "rounds": rounds})
    summary = headlines.summary(results.load(tmp_path))
    assert [name for name in others if name in summary] == ["Celery"]


def test_slow_commits_are_published_with_their_control_and_durations(tmp_path):
    names = commits.RATE, commits.MEDIAN, commits.P99, commits.SECONDS, commits.OFFERED_SECONDS
    values = {"pgq_sql": (900, 12, 30, 15, 4), commits.CONTROL: (1000, 11, 20, 6, 4)}
    figures = {f"{who}, {name}": values[who][n] for who in values for n, name in enumerate(names)}
    results.save(tmp_path, "commits-10ms-paused", {"environment": "", "rounds": [figures]})
    results.save(tmp_path, "commits-3ms-procrastinate", {"environment": "", "rounds": [{}]})
    text, _ = page.render(tmp_path).values()
    assert "| Paused | 900 (1,000) | 0.90 | 12.0 (11.0) | 30.0 (20.0) | 15 + 4 (6 + 4) |" in text
    assert re.findall(r"Commits of (\d+) ms", text) == ["10"]


@pytest.mark.slow
@pytest.mark.parametrize("setup", commits.SETUPS, ids=lambda setup: setup.name)
def test_setup_is_measured_with_slow_commits(bench_server, setup):
    expected = {"pgq_sql", commits.CONTROL}
    if setup is commits.PEER:
        expected = {setup.name} & set(task_queues.peer_versions())
    measured = commits.measure(setup, 3, bench_server, QUICK_SCALE)
    assert {name.partition(",")[0] for name in measured} == expected
    assert all(measured.values())


@pytest.mark.slow
def test_lost_or_repeated_receipt_fails_the_run(bench_server):
    rows = "insert into orders (receipts, attempt) values (1, 1), (0, null), (2, 1), (1, 2)"
    with (
        bench_server.database(commits.ORDERS + rows) as database,
        pytest.raises(RuntimeError, match="3 jobs did not run exactly once"),
    ):
        commits.verify_receipts(database)


def test_remote_workers_are_published_with_their_best_settings(tmp_path):
    variants = {"pgq_sql": 50, "Celery, one": 40, "Celery, other": 60}
    for name, figures in {
        "backlog": variants | {distance.IDEAL: 100},
        "mixed": variants | {distance.IDEAL: 0},
        "transaction": {"pgq_sql": 60, distance.HAND_WRITTEN.name: 70},
    }.items():
        results.save(tmp_path, f"distance-{name}", {"environment": "", "rounds": [figures]})
    text, _ = page.render(tmp_path).values()
    assert {
        "| Backlog: slot use (%) | 50 | 60 |  |  | 100 |",
        "| Mixed jobs: p99 wait (ms ↓) | 50 | 40 |  |  | 0 |",
        "| With `job.transaction()` (%) | 60 |  |  |  | 70 (loop) |",
    } <= set(text.splitlines())


def test_ideal_queue_gives_each_job_the_first_free_slot():
    assert distance.ideal_waits({0: 10, 1: 3, 2: 1, 4: 1, 7: 1}, slots=2) == [0, 0, 2, 1, 0]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["transaction", "mixed", "urgent"])
def test_remote_workers_are_measured(bench_server, name, monkeypatch):
    monkeypatch.setattr(distance, "WARM_UP", 0)
    [case] = (each for each in distance.CASES if each.name == f"distance-{name}")
    skipped = {peer.name for peer in task_queues.PEERS} - set(task_queues.peer_versions())
    expected = {each.name for each in case.contenders if each.library.name not in skipped}
    assert set(distance.measure(case, bench_server, QUICK_SCALE)) - {distance.IDEAL} == expected


def test_versions_and_settings_that_all_runs_share_stand_once(tmp_path):
    for name, release in ("life-1", "0.8"), ("wal", "0.9"):
        about = f"Rounds: 3. Versions: Node.js 22.1, pgq_sql {release}. Settings: fsync on."
        results.save(tmp_path, name, {"environment": about, "rounds": []})
    text, _ = page.render(tmp_path).values()
    assert text.strip().split("\n\n")[-4:] == [
        "Versions in all runs: Node.js 22.1.",
        "Settings in all runs: fsync on.",
        "life-1: Rounds: 3. Versions: pgq_sql 0.8.",
        "wal: Rounds: 3. Versions: pgq_sql 0.9.",
    ]


def test_published_ratios_have_two_significant_digits():
    values = (0.004583, 0.0996, 0.6, 0.996, 1.06, 9.96, 34.21, 127, 1549)
    expected = "0.0046 0.10 0.60 1.0 1.1 10 34 130 1,500"
    assert " ".join(map(tables.ratio, values)) == expected


def cost_result(peer_values, control):
    """Return a result in which pgq_sql's server takes 2 ms per job at 10 jobs/s."""
    row = cost.ROWS[0]
    load = {f"{cost.BUSY}, {minute.name}": 40 for minute in cost.MINUTES}
    rounds = [{row.ours: 2, row.against: n, row.control: control, **load} for n in peer_values]
    return {"environment": "", "rounds": rounds}


@pytest.mark.parametrize(
    ("peer_values", "control", "shown", "behind"),
    [
        ([3, 3, 3], 2.1, True, False),
        ([1, 1, 1], 2.1, True, True),
        ([1, 1, 1], 1, False, False),
        ([1, 1, 1], 4, False, False),
        ([1, 1, 3], 2.1, False, False),
    ],
)
def test_only_a_measurable_difference_is_published(tmp_path, peer_values, control, shown, behind):
    results.save(tmp_path, "cost", cost_result(peer_values, control))
    page.write(tmp_path)
    text, _ = page.render(tmp_path).values()
    assert ("| 10 jobs/s (ms/job ↓) | 2.00 |" in text) == shown
    assert (tmp_path / "docs/plots/server_cpu.png").exists() == shown
    assert ("no measurable difference" in text) != shown
    [row] = results.comparisons(results.load(tmp_path))
    assert row.peer_is_ahead == behind


@pytest.mark.parametrize(("peer", "verdict"), [(4, "met"), (1, "missed")])
def test_output_shows_the_control_and_whether_a_target_is_met(peer, verdict):
    [row] = results.comparisons({"cost": cost_result([peer], control=2.5)})
    assert tables.output_line(row).endswith(f"| 0.80 to 0.80 | 1.0, {verdict} |")


def test_instructions_are_counted_with_widened_constants():
    script = instructions.widened_schema(instructions.TREE)
    assert "date_bin('1000 days', instant" in script
    assert "return 100000;" in script


def test_instructions_are_not_counted_if_a_constant_is_missing(monkeypatch):
    monkeypatch.setitem(instructions.WIDENED, "_time_bucket", ("'1 ms'", "'1 day'"))
    with pytest.raises(SystemExit, match="of _time_bucket with '1 ms', but found 0"):
        instructions.widened_schema(instructions.TREE)


def test_node_libraries_are_skipped_with_a_message(monkeypatch, capsys):
    monkeypatch.setattr(shutil, "which", lambda _: None)
    assert node.version.__wrapped__() is None
    assert "skipping graphile-worker and pg-boss" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    "scenario",
    [each for each in SCENARIOS if each not in commits.SCENARIOS + distance.SCENARIOS],
    ids=lambda scenario: scenario.name,
)
def test_scenario_measures_its_rows(bench_server, scenario, monkeypatch):
    monkeypatch.setattr(node, "version", lambda: None)
    expected = {
        name for row in scenario.rows for name in (row.ours, row.against, row.control) if name
    }
    skipped = {peer.name for peer in task_queues.PEERS} - set(task_queues.peer_versions())
    skipped |= set(node.PACKAGES)
    expected = {name for name in expected if name.partition(",")[0] not in skipped}
    measured = scenario.measure(bench_server, QUICK_SCALE)
    assert {name for name in measured if not name.startswith(cost.BUSY)} == expected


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


@pytest.mark.slow
def test_task_that_never_starts_fails_the_run(bench_server, monkeypatch):
    monkeypatch.setattr(task_queues, "TIMEOUT", 0)
    with ExitStack() as stack:
        queue = task_queues.TaskQueue(stack, bench_server, task_queues.OURS, jobs=1)
        with pytest.raises(RuntimeError, match="pgq_sql did not finish its jobs"):
            queue.wait_until_finished(1)


@pytest.mark.slow
def test_lost_or_repeated_work_fails_the_run(bench_server, monkeypatch):
    monkeypatch.setattr(commands, "TIMEOUT", 0)
    with ExitStack() as stack:
        contender = commands.Contender(stack, bench_server, commands.THREADS)
        contender.offer([0, 0])
        contender.verify()

        log = contender.worker.log
        log.write_text(log.read_text().replace("order 1 reached step 4", "order 1 reached step 3"))
        with pytest.raises(RuntimeError, match="lost or repeated log lines"):
            contender.verify()

        with contender.database.connect() as conn:
            conn.execute("update orders set number = 0")
        with pytest.raises(RuntimeError, match="lost or repeated rows"):
            contender.verify()


def test_task_libraries_are_skipped_with_a_message(monkeypatch, capsys):
    absent = [replace(peer, distribution="absent") for peer in task_queues.PEERS]
    monkeypatch.setattr(task_queues, "PEERS", absent)
    monkeypatch.setattr(shutil, "which", lambda _: None)
    assert task_queues.peer_versions.__wrapped__() == {}
    printed = capsys.readouterr().out
    assert "skipping Celery: it needs redis-server" in printed
    assert "skipping procrastinate: it needs the extra bench-peers" in printed
