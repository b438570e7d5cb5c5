"""Short runs of each benchmark, and the report. No test asserts a speed."""

import re
import shutil
from contextlib import ExitStack
from dataclasses import replace

import pytest

from bench import compare_results, instructions
from bench.harness import contenders, migration, node, task_queues
from bench.harness.pgbench import pgbench
from bench.harness.server import ROOT, Server
from bench.harness.workers import Library
from bench.report import headlines, layout, page, results, tables
from bench.run import QUICK_SCALE
from bench.scenarios import SCENARIOS, commands, commits, upgrades


@pytest.fixture(scope="module")
def bench_server():
    with Server.temporary() as server:
        yield server


def store(root, name, rounds, release="0.1.0", machine="2 CPUs"):
    about = {"release": release, "machine": machine, "versions": "PostgreSQL 18"}
    results.save(root, name, {"environment": about, "rounds": rounds})


def test_generated_pages_are_current():
    for path, text in page.render(ROOT).items():
        assert path.read_text() == text


def test_stored_results_belong_to_scenarios():
    assert set(results.load(ROOT)) <= {scenario.name for scenario in SCENARIOS}


def test_each_line_of_the_pages_names_a_row_and_stands_once():
    rows = {(scenario.name, row.work) for scenario in SCENARIOS for row in scenario.rows}
    lines = [(line.scenario, line.work) for table in layout.TABLES.values() for line in table]
    assert (
        set(lines) | {(line.scenario, line.work) for line in layout.CONTESTS + layout.HEADLINES}
        <= rows
    )
    assert len(set(lines)) == len(lines)


def test_report_combines_runs_and_shows_losses(tmp_path):
    rounds = [{"pgq_sql": n, "pgmq": 100} for n in (50, 90, 60)]
    store(tmp_path, "life-1", rounds)
    rounds = [{"fifo": n, "fifo, empty": 2} for n in (3, 2, 5)]
    store(tmp_path, "held-group", rounds)
    rounds = [{"Worker": 1, "AsyncWorker": 4, "Worker, 1 queue": 20}]
    store(tmp_path, "idle", rounds)
    page.write(tmp_path)

    text = (tmp_path / "docs/performance.md").read_text()
    assert {
        "| Enqueue, claim and ack 1 job (jobs/s) | 60.0 | 100 |",
        "| New group behind 100,000 throttled jobs | an empty queue | ms ↓ | 3.00"
        " | ≈ 1.5 (1.0 to 2.5) |",
    } <= set(text.splitlines())
    plots = {f"plots/{path.name}" for path in (tmp_path / "docs/plots").iterdir()}
    assert plots == set(re.findall(r"plots/\w+\.png", text)) == {"plots/pgmq.png"}


def test_readme_shows_medians_of_all_workers_and_their_origin(tmp_path):
    others = {"Celery": 1000, "Dramatiq": 750, commands.CHILDREN.name: 2000}
    rounds = [
        {f"{name}, {commands.RATE}": n for name, n in {"pgq_sql": ours, **others}.items()}
        for ours in (700, 850, 900)
    ]
    with_json = {f"pgq_sql, {commands.JSON_RATE}": 400, f"Celery, {commands.JSON_RATE}": 900}
    store(tmp_path, "commands", [figures | with_json for figures in rounds])
    assert {
        "| Work | pgq_sql | pgq_sql with 4 processes | Celery | Dramatiq |",
        "| Throughput of a backlog (jobs/s) | 850 | 2,000 | 1,000 | ≈ 750 |",
        "| The same with a log filter and JSON (jobs/s) | 400 |  | 900 |  |",
        "Medians of 3 rounds with release 0.1.0, on 2 CPUs.",
    } <= set(headlines.summary(results.load(tmp_path)).splitlines())


def test_slow_commits_are_published_with_their_control(tmp_path):
    names = commits.RATE, commits.MEDIAN, commits.P99
    values = {"pgq_sql": (900, 12, 30), commits.CONTROL: (1000, 11, 20)}
    figures = {f"{who}, {name}": values[who][n] for who in values for n, name in enumerate(names)}
    store(tmp_path, "commits-10ms-4-workers", [figures])
    store(tmp_path, "commits-3ms-procrastinate", [{}])
    text, _ = page.render(tmp_path).values()
    assert "| 4 workers | 900 (1,000) | 0.90 | 12.0 (11.0) | 30.0 (20.0) |" in text
    assert re.findall(r"Commits of (\d+) ms", text) == ["10"]


@pytest.mark.lab
@pytest.mark.parametrize("setup", commits.SETUPS, ids=lambda setup: setup.name)
def test_setup_is_measured_with_slow_commits(bench_server, setup):
    expected = {"pgq_sql", commits.CONTROL}
    if setup is commits.PEER:
        expected = {setup.name} & set(task_queues.peer_versions())
    measured = commits.measure(setup, 3, bench_server, QUICK_SCALE)
    assert {name.partition(",")[0] for name in measured} == expected
    assert all(measured.values())


def test_lost_or_repeated_receipt_fails_the_run(bench_server):
    rows = "insert into orders (receipts, attempt) values (1, 1), (0, null), (2, 1), (1, 2)"
    with (
        bench_server.database(commits.ORDERS + rows) as database,
        pytest.raises(RuntimeError, match="3 jobs did not run exactly once"),
    ):
        commits.verify_receipts(database)


def test_upgrade_is_published_with_the_faults_of_every_round(tmp_path):
    figures = {upgrades.RELEASE: 7, migration.CALL_COUNT: 500, migration.BEFORE: 20}
    rounds = [
        figures | {migration.DURATION: seconds, migration.DURING: ms, migration.FAULTS: faults}
        for seconds, ms, faults in [(2, 900, 0), (1, 100, 3), (4, 200, 0)]
    ]
    store(tmp_path, "upgrade-previous", rounds)
    text, _ = page.render(tmp_path).values()
    assert "| 0007 | 1.00 to 4.00 | 20.0 to 20.0 | 100 to 900 | 1,500 | 3 |" in text


@pytest.mark.lab
def test_upgrade_is_measured(bench_server):
    figures = upgrades.SCENARIOS[0].measure(bench_server, QUICK_SCALE)
    assert figures[migration.CALL_COUNT] > 0
    assert figures[migration.FAULTS] == 0


def test_table_names_each_release_and_number_of_rounds(tmp_path):
    figures = {"pgq_sql": 1, "pgmq": 2}
    store(tmp_path, "life-1", [figures], release="0.8.0")
    store(tmp_path, "claim-1", [figures] * 3, release="0.9.0")
    text, _ = page.render(tmp_path).values()
    assert "1 or 3 rounds with release 0.8.0 or 0.9.0: `make bench ARGS='--only life-1 " in text
    assert text.count("PostgreSQL 18") == 1


def test_table_names_its_machine_if_another_table_has_another(tmp_path):
    store(tmp_path, "life-1", [{"pgq_sql": 1, "pgmq": 2}])
    store(tmp_path, "held-group", [{"fifo": 3, "fifo, empty": 2}], machine="8 CPUs")
    text, _ = page.render(tmp_path).values()
    assert "on 2 CPUs: `make bench ARGS='--only life-1 " in text
    assert "on 8 CPUs: `make bench ARGS='--only groups " in text


def test_published_ratios_have_two_significant_digits():
    values = (0.004583, 0.0996, 0.6, 0.996, 1.06, 9.96, 34.21, 127, 1549)
    expected = "0.0046 0.10 0.60 1.0 1.1 10 34 130 1,500"
    assert " ".join(map(tables.ratio, values)) == expected


@pytest.mark.parametrize(
    ("peer_values", "cell", "is_ahead"),
    [
        ([100, 100, 100], "100", False),
        ([300, 300, 300], "300", True),
        ([205, 205, 205], "≈ 205", False),
        ([300, 300, 100], "≈ 300", False),
    ],
)
def test_tie_is_shown_and_is_no_lead(tmp_path, peer_values, cell, is_ahead):
    store(tmp_path, "enqueue", [{"bare": 200, "pgmq": n} for n in peer_values])
    text, readme = page.render(tmp_path).values()
    assert f"| Enqueue 1 job (jobs/s) | 200 | {cell} |" in text
    assert ("faster with pgmq" in readme) == is_ahead


@pytest.mark.parametrize(("peer", "verdict"), [(1, "met"), (4, "missed")])
def test_output_shows_whether_a_target_is_met(peer, verdict):
    [row] = results.comparisons({"claim-1": {"rounds": [{"pgq_sql": 2, "pgmq": peer}]}})
    assert tables.output_line(row).endswith(f"| 1.0, {verdict} |")


def test_instructions_are_counted_with_widened_constants():
    script = instructions.widened_schema(instructions.TREE)
    assert "date_bin('1000 days', instant" in script
    assert "return 100000;" in script


def test_instructions_are_not_counted_if_a_constant_is_missing(monkeypatch):
    monkeypatch.setitem(instructions.WIDENED, "_time_bucket", ("'1 ms'", "'1 day'"))
    with pytest.raises(SystemExit, match="of _time_bucket with '1 ms', but found 0"):
        instructions.widened_schema(instructions.TREE)


@pytest.mark.lab
def test_results_differ_only_if_the_schemas_do():
    script = compare_results.repeatable_schema(compare_results.TREE)
    changed = script + "alter table pgq_sql.job alter id restart with 100;"
    with Server.temporary(**compare_results.SETTINGS) as server:
        assert compare_results.compare(server, [script, script], 1, 60)["enqueue", "inserted"]
        with pytest.raises(SystemExit, match=r"seed 1, step \d+: difference in the result"):
            compare_results.compare(server, [script, changed], 1, 60)


def test_node_libraries_are_skipped_with_a_message(monkeypatch, capsys):
    monkeypatch.setattr(shutil, "which", lambda _: None)
    assert node.version.__wrapped__() is None
    assert "skipping graphile-worker and pg-boss" in capsys.readouterr().out


@pytest.mark.lab
@pytest.mark.parametrize(
    "scenario",
    [each for each in SCENARIOS if each not in commits.SCENARIOS + upgrades.SCENARIOS],
    ids=lambda scenario: scenario.name,
)
def test_scenario_measures_its_rows(bench_server, scenario, monkeypatch):
    monkeypatch.setattr(node, "version", lambda: None)
    expected = {name for row in scenario.rows for name in (row.ours, row.against)}
    skipped = {peer.name for peer in task_queues.PEERS} - set(task_queues.peer_versions())
    skipped |= set(node.PACKAGES)
    expected = {name for name in expected if name.partition(",")[0] not in skipped}
    measured = scenario.measure(bench_server, QUICK_SCALE)
    assert set(measured) == expected


@pytest.mark.lab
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


def test_empty_claim_fails_the_run(bench_server):
    load = replace(contenders.claim(10), fill=None)
    with (
        bench_server.database(load.schema()) as database,
        pgbench(database, load) as running,
        pytest.raises(RuntimeError, match="expected one row, got 0"),
    ):
        running.finish()


def test_failed_worker_fails_the_run(bench_server):
    with (
        Library("Worker").start(bench_server, "drain", "not a number") as worker,
        pytest.raises(RuntimeError, match="Worker exited with status 1"),
    ):
        worker.next_time()


def test_task_that_never_starts_fails_the_run(bench_server, monkeypatch):
    monkeypatch.setattr(task_queues, "TIMEOUT", 0)
    with ExitStack() as stack:
        queue = task_queues.TaskQueue(stack, bench_server, task_queues.DEFAULT, jobs=1)
        with pytest.raises(RuntimeError, match="pgq_sql did not finish its jobs"):
            queue.wait_until_finished(1)


def test_lost_or_repeated_work_fails_the_run(bench_server, monkeypatch):
    monkeypatch.setattr(commands, "TIMEOUT", 0)
    with ExitStack() as stack:
        contender = commands.Contender(stack, bench_server, commands.DEFAULT)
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
