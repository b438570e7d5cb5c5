"""One program has the same results in every kind of worker. `make lab ARGS=parity` runs it all."""

import inspect
import re
from pathlib import Path

import pytest

from harness.parity import scenarios as package
from harness.parity.comparison import PERMITTED, differences, run_all, unexpected
from harness.parity.runs import WORKER
from harness.parity.scenarios import SCENARIOS
from harness.parity.setups import KINDS, Setup
from pgq_sql import AsyncBatch, AsyncRunningJob, Batch, RunningJob, worker
from support.postgres.servers import ROOT

IN_CI = [name for name, one in SCENARIOS.items() if not one.in_lab]
TASK_SAMPLE = [
    "fields",
    "dead_letter",
    "dead_letter_on",
    "job_transaction",
    "step_sets_serializable",
]


@pytest.mark.parametrize(
    ("setup", "names"),
    [(Setup(level="repeatable read"), IN_CI), (Setup(typed=True), TASK_SAMPLE)],
    ids=["handlers", "tasks"],
)
def test_all_workers_have_the_expected_results(server, template, setup, names):
    scenarios = [SCENARIOS[name] for name in names]
    results = run_all(server, template, setup, scenarios)
    problems = [*differences(results), *unexpected(results, setup, scenarios)]
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize(("faulty", "different"), [(0, 0), (1, 1), (len(KINDS), 0)])
def test_a_missing_result_is_found_even_if_all_workers_agree(faulty, different):
    correct = {
        ("kept as handler", "jobs"): ["done 1"],
        ("kept as handler", "results"): [1],
        (WORKER, "report"): [{"claimed": 1, "acked": 1}],
    }
    results = {kind: dict(correct) for kind in KINDS}
    for kind in KINDS[:faulty]:
        del results[kind]["kept as handler", "results"]
    assert len(list(differences(results))) == different
    assert len(list(unexpected(results, Setup(), [SCENARIOS["kept"]]))) == faulty


def assert_used(names, pattern):
    folder = Path(package.__file__).parent
    source = "".join(path.read_text("utf-8") for path in folder.glob("*.py"))
    unused = sorted(set(names) - set(re.findall(pattern, source)))
    assert not unused, f"use {', '.join(unused)} in a scenario in {folder.relative_to(ROOT)}"


@pytest.mark.parametrize("kind", [RunningJob, AsyncRunningJob, Batch, AsyncBatch])
def test_the_scenarios_use_every_member(kind):
    variable, base = ("batch", tuple) if issubclass(kind, tuple) else ("job", object)
    members = {name for name in dir(kind) if not name.startswith("_")} - set(dir(base))
    assert_used(members, rf"\b{variable}\.(\w+)")


def test_the_scenarios_use_every_outcome():
    exceptions = {
        name
        for name, value in inspect.getmembers(worker, inspect.isclass)
        if issubclass(value, BaseException)
    }
    not_outcomes = {"NoResponse", "TaskExit"}
    assert_used(exceptions - not_outcomes, r"(?:raise|except) (\w+)")


@pytest.mark.parametrize("aspect", PERMITTED)
def test_the_manual_describes_each_permitted_difference(aspect):
    for page, sentence in PERMITTED[aspect]:
        text = " ".join((ROOT / "docs" / page).read_text("utf-8").split())
        assert sentence in text, f"restore the sentence in {page}, or update PERMITTED"
