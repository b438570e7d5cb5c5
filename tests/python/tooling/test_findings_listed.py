"""Every finding of doctor has a remedy in the manual."""

import re

import pytest

from support.guards import assert_lists
from support.postgres.servers import ROOT

pytestmark = pytest.mark.core

# A finding follows its severity. Either can be a CASE expression.
SEVERITY = r"""['"](?:error|warning|info)['"](?: end)?,\s+"""
NAME = r"""['"]([^'"]+)['"]"""
AFTER_SEVERITY = re.compile(rf"{SEVERITY}(?:{NAME}|case .+? then {NAME} else {NAME} end)")


def reported():
    """Return the names of the findings in the sources."""
    functions, package = ROOT / "sql/functions", ROOT / "python/pgq_sql"
    paths = [
        *functions.glob("*/*_findings.sql"),
        functions / "doctor/doctor.sql",
        package / "router/sql/bodies/doctor.sql",
        package / "cli/_commands/doctor.py",
    ]
    names = set()
    for path in paths:
        text = path.read_text()
        found = {name for match in AFTER_SEVERITY.findall(text) for name in match if name}
        if "select 'error', f.finding" in text:  # one severity for all rows of a subquery
            found |= set(re.findall(rf"select {NAME}, format\(", text))
        assert found, path
        names |= found
    return names


def test_the_manual_has_a_remedy_for_every_finding():
    manual = (ROOT / "docs/reference/findings.md").read_text()
    row = r"^\| `([^`]+)` \| (?:error|warning|info)[^|]* \| [^|]+ \| [^|]+ \|$"
    assert_lists(
        "the table in docs/reference/findings.md", re.findall(row, manual, re.MULTILINE), reported()
    )
