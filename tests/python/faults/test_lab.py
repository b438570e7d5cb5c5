"""The lab's command line, records and generated page."""

import re
import subprocess
import sys
from argparse import Namespace
from collections import Counter
from dataclasses import replace

import pytest

from harness import claim_paths
from harness.load.pickup_patterns import Series
from lab import other_load, page, promises, records
from lab.__main__ import main, runnable_experiments
from lab.experiments import EXPERIMENTS, crashes, mutants, pickup, soak
from support.guards import assert_lists


@pytest.fixture
def replay(monkeypatch, tmp_path):
    """Makes an experiment return its recorded figures with changes, and save to `tmp_path`."""

    def prepare(name, changes=None, violations=None):
        figures = records.Record.load(name).figures | (changes or {})
        outcome = records.Outcome("a server", figures, violations or {}, leases=Counter(plain=1))
        monkeypatch.setattr(EXPERIMENTS[name], "run", lambda _: outcome)
        monkeypatch.setattr(records, "RESULTS", tmp_path)
        monkeypatch.setattr(page, "PATH", tmp_path / "page.md")

    return prepare


def test_the_page_is_current():
    assert page.PATH.read_text() == page.render(), "run `make lab ARGS=page`"


def test_the_page_has_evidence_for_every_promise():
    text = (page.PATH.parent / "explanation" / "promises.md").read_text()

    assert [*promises.PROMISES] == [int(number) for number in re.findall(r"(?m)^(\d+)\. ", text)]
    assert "| none |" not in page.render()


@pytest.mark.parametrize(
    ("arguments", "lost", "saved"),
    [([], 0, True), ([], 1, False), (["--no-save"], 0, False), (["--times", "1"], 0, False)],
)
def test_only_a_passing_standard_run_is_saved(replay, tmp_path, arguments, lost, saved):
    replay("crashes", violations={"jobs lost": lost})

    assert main(["crashes", "--seed", "7", *arguments]) == lost

    written = {path.name for path in tmp_path.iterdir()}
    assert written == ({"crashes.json", "page.md"} if saved else set())


@pytest.mark.parametrize(
    ("name", "label", "fails"),
    [
        ("cluster", "production workers: jobs whose lease outlasted an outage", True),
        ("workers", "fault: worker suspended", True),
        ("windows", "scenarios", True),
        ("mutants", "equivalent mutants", False),
    ],
)
def test_a_check_that_examined_nothing_fails(replay, capsys, name, label, fails):
    record = records.Record.load(name)
    replay(name, {label: 0})

    assert main([name]) == fails
    assert (f'"{label}" is 0' in capsys.readouterr().out) == fails
    assert (records.Record.load(name) is None) == fails
    assert ("does not pass" in page.result(replace(record, figures={label: 0}))) == fails


@pytest.mark.parametrize(("body", "status"), [("pass", 0), ("pytest.skip()", 1)])
def test_the_slow_tests_fail_if_all_are_skipped(monkeypatch, tmp_path, body, status):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = slow")
    (tmp_path / "test_one.py").write_text(f"import pytest\n@pytest.mark.slow\ndef test(): {body}")

    assert main(["slow", str(tmp_path)]) == status


@pytest.mark.parametrize(
    ("cores", "said"), [(None, []), (0.0, ["ran alone"]), (1.1, ["did not run alone"])]
)
def test_the_page_takes_the_other_load_from_the_record(cores, said):
    section = page.section(replace(records.Record.load("soak"), other_load=cores))

    assert re.findall("ran alone|did not run alone", section) == said


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
def test_the_soak_records_the_other_load(replay, monkeypatch):
    replay("soak")
    ticks = iter([Counter(user=0), Counter(user=10**6)])
    monkeypatch.setattr(other_load, "machine_ticks", lambda: next(ticks))

    assert main(["soak"]) == 0
    assert "did not run alone" in page.PATH.read_text()


def test_the_seed_selects_a_sample_of_the_mutants():
    def sample(seed, size=5):
        return mutants.select(range(100), Namespace(only=[], sample=size, seed=seed))

    assert len(set(sample(1))) == 5
    assert sample(1) == sample(1) != sample(2)
    with pytest.raises(SystemExit, match="from 1 to 100"):
        sample(1, size=0)


def test_the_record_of_a_sample_names_its_size(replay):
    replay("mutants")

    assert main(["mutants", "--seed", "7", "--sample", "5"]) == 0
    assert records.Record.load("mutants").command == "make lab ARGS='mutants --seed 7 --sample 5'"


def test_a_record_states_the_delays(replay):
    replay("pickup")

    assert main(["pickup", "--commit-ms", "3", "--round-trip-ms", "0.5"]) == 0
    record = records.Record.load("pickup")
    assert record.command.endswith("--commit-ms 3 --round-trip-ms 0.5'")
    assert record.server.endswith("delays of 3 ms per commit and 0.5 ms per round trip")


@pytest.mark.parametrize(("experiment", "delay"), [("cron", "3"), ("soak", "-1"), ("soak", "101")])
def test_a_delay_that_cannot_apply_is_rejected(experiment, delay, capsys):
    with pytest.raises(SystemExit):
        main([experiment, "--commit-ms", delay])
    assert "--commit-ms" in capsys.readouterr().err.splitlines()[-1]


def test_the_labs_own_output_is_no_uncommitted_change(monkeypatch, tmp_path):
    record, source = tmp_path / "tests/lab/results/soak.json", tmp_path / "source.sql"
    record.parent.mkdir(parents=True)
    record.touch()
    source.touch()
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org"]
    for command in ["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "Start"]:
        subprocess.run([*git, *command], cwd=tmp_path, check=True)
    monkeypatch.setattr(records, "ROOT", tmp_path)

    record.write_text("{}")
    assert re.fullmatch("[0-9a-f]+", records.tested_commit())
    source.write_text("select")
    assert records.tested_commit().endswith("+")


def test_an_unreached_claim_path_fails_an_experiment(monkeypatch, capsys):
    outcome = records.Outcome("a server", {}, {}, leases=Counter({"round robin": 300}))
    monkeypatch.setattr(crashes, "run", lambda _: outcome)

    assert main(["crashes", "--no-save"]) == 1
    assert 'the claim path "plain" was never reached' in capsys.readouterr().out


def test_the_experiments_require_every_claim_path_and_no_other():
    required = {path for one in EXPERIMENTS.values() for path in getattr(one, "CLAIM_PATHS", ())}

    assert_lists(
        "CLAIM_PATHS of an experiment in tests/lab/experiments", required, claim_paths.PATHS
    )


def test_without_wine_only_an_explicit_run_fails(monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("lab.hosting.web_servers.UWSGI", None)

    assert set(EXPERIMENTS) - set(runnable_experiments()) == {"alerts", "servers", "windows"}
    assert "windows is skipped. Not installed: wine" in capsys.readouterr().out
    with pytest.raises(SystemExit, match="not installed: wine"):
        main(["windows"])


def test_the_soak_tells_growth_from_filling_and_from_cycles():
    days = [{"leaks": day, "fills": min(day, 15), "is truncated": day % 16} for day in range(60)]
    samples = [{"tables": {name: mb * 1e6 for name, mb in day.items()}} for day in days]

    assert soak.rising(samples, "tables") == {"leaks": "39.00 and 59.00 MB"}


@pytest.mark.parametrize(
    ("middle", "last", "fails"),
    [
        pytest.param(70.66, 107.17, True, id="median of release 0010"),
        pytest.param(106.73, 164.30, True, id="95th percentile of release 0010"),
        pytest.param(10, 15.2, True, id="the same rise on a faster machine"),
        pytest.param(70.66, 70.66 / 0.75, False, id="a machine that loses a quarter of its speed"),
    ],
)
def test_the_soak_limits_the_rise_of_latency(middle, last, fails):
    samples = [{"latency": {"median": ms / 1000}} for ms in [middle] * 240 + [last] * 120]
    record = records.Record.load("soak")
    labels = [label for label in record.figures if label.startswith("latency")]
    figures = dict.fromkeys(labels, f"{middle} and {last} ms")

    assert bool(soak.rising(samples, "latency")) == fails
    assert ("latency rose by" in page.result(replace(record, figures=figures))) == fails


def test_pickup_applies_the_limits_of_each_series():
    waits = {
        Series.EIGHT_WORKERS: [0.01] * 99 + [1.9],
        Series.BUSY_GROUP: [0.01] * 98 + [0.6] * 2,
        Series.LATE_IN_SOAK: [1.9] * 100,
        Series.AFTER_BACKLOG: [1.0] * 99 + [2.1],
        Series.DELAYED_JOBS: [],
    }

    assert pickup.failing_series(waits) == {
        "series with too few jobs": [Series.DELAYED_JOBS],
        "series whose 99th percentile reached its limit": [Series.BUSY_GROUP],
        "series whose maximum reached its limit": [Series.AFTER_BACKLOG],
    }
