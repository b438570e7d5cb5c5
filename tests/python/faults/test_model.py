"""The models of tests/model hold, and each safeguard that they name is needed."""

from __future__ import annotations

import re

import pytest

from harness.oracles.spin import MODELS, Case, cases, faults, missing, search
from support.servers import ROOT

PAGE = (ROOT / "docs/explanation/model.md").read_text()


@pytest.mark.parametrize("case", cases(), ids=str)
def test_model(case: Case, pytestconfig: pytest.Config) -> None:
    if pytestconfig.getoption("--pg"):
        pytest.skip("needs no server: searched in the run on the embedded one")
    if missing():
        pytest.skip(f"not installed: {', '.join(missing())}")

    outcome = search(case)

    if case.fault is None:
        assert outcome.violation is None
    else:
        assert outcome.violation, "nothing happens without this safeguard"


def test_the_page_explains_each_fault() -> None:
    named = re.findall(r"^\| `([A-Z_]+)`", PAGE, re.MULTILINE)

    assert sorted(named) == sorted(fault for model in MODELS for fault in faults(model))


def test_the_page_names_what_exists() -> None:
    """Each step is in its model, and what it stands for in the SQL."""
    rows = re.findall(r"^\| (\w+) \| (.*) \| ((?:`\w+`(?:, )?)+) \|$", PAGE, re.MULTILINE)
    functions = {path.stem for path in (ROOT / "sql/functions").rglob("*.sql")}

    assert {model for model, _, _ in rows} == {model.stem for model in MODELS}
    for model, steps, stands_for in rows:
        text = (ROOT / f"tests/model/{model}.pml").read_text()
        assert all(re.search(rf"\b{name}\b", text) for name in re.findall(r"`(\w+)`", steps)), steps
        assert set(re.findall(r"`(\w+)`", stands_for)) <= functions
