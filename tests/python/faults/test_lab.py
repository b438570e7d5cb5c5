"""The lab fails when it should, and its page agrees with its records."""

import re
from collections import Counter
from dataclasses import replace

import pytest

from harness import claim_paths
from harness.load.pickup_patterns import Series
from lab import page, promises, records
from lab.__main__ import main
from lab.experiments import EXPERIMENTS, crashes, pickup, soak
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
def test_the_tests_fail_if_all_are_skipped(monkeypatch, tmp_path, body, status):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "conftest.py").write_text(
        "def pytest_addoption(parser): parser.addoption('--no-reuse', action='store_true')"
    )
    (tmp_path / "test_one.py").write_text(f"import pytest\ndef test(): {body}")

    assert main(["tests", "-p", "xdist.plugin", "-n0", str(tmp_path)]) == status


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
