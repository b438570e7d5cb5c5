"""Each Promela model satisfies its assertions, and violates one when a safeguard is removed."""

import re

import pytest

from harness.oracles.spin import MODELS, cases, faults, missing, search
from support.guards import assert_lists
from support.postgres.servers import ROOT

PAGE = (ROOT / "docs/internals/models.md").read_text()
IN_CI = {"lease-true", "lease-TOKEN_NOT_CHECKED"}


@pytest.mark.skipif(bool(missing()), reason=f"not installed: {', '.join(missing())}")
@pytest.mark.parametrize(
    "case",
    [case if str(case) in IN_CI else pytest.param(case, marks=pytest.mark.lab) for case in cases()],
    ids=str,
)
def test_model(case):
    outcome = search(case)

    if case.fault is None:
        assert outcome.violation is None
    else:
        assert outcome.violation, "removing the safeguard caused no violation"


def test_the_page_explains_each_fault():
    named = re.findall(r"^\| `([A-Z_]+)`", PAGE, re.MULTILINE)

    assert_lists(
        "the table of faults in docs/internals/models.md",
        named,
        sorted(fault for model in MODELS for fault in faults(model)),
    )


@pytest.mark.parametrize("model", MODELS, ids=lambda model: model.stem)
def test_the_comment_names_existing_steps_and_functions(model):
    """Each documented step exists in its model, and each function exists in the schema."""
    _, _, rest = model.read_text().partition("Steps and their SQL functions:")
    comment, _, code = rest.partition("*/")
    steps = set(re.findall(r"`(\w+)`", comment))
    lists = re.findall(r":([^`]+)", comment)
    named = set(re.findall(r"\w+", " ".join(lists)))
    functions = {path.stem for path in (ROOT / "sql/functions").rglob("*.sql")}

    assert steps
    assert steps <= set(re.findall(r"\w+", code))
    assert named
    assert named <= functions
