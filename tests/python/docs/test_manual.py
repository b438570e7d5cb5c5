"""The source refers only to pages and sections that exist.

`make docs` checks the links in Markdown files.
"""

import re

import pytest

from support.postgres.servers import ROOT

pytestmark = pytest.mark.core

ADDRESS = re.compile(r"\b(?:docs|sql)/[\w/-]+\.md(?:#[\w-]+)?")
QUOTED_HEADING = re.compile(r'"([^"\n]+)"\s+in\s+the\s+manual')
SUFFIXES = {".py", ".sql", ".html", ".js", ".yml", ".json", ".toml"}

RELEASED_ADDRESSES = [
    "docs/howto/alerts.md",
    "docs/internals/grouped-claim.md",
    "docs/internals/job-states.md",
    "docs/internals/worker.md",
    "docs/reference/findings.md",
    "sql/README.md",
]
"""Users keep the files of earlier releases, which name these pages."""


def headings(page):
    prose = re.sub(r"(?ms)^```.*?^```", "", page.read_text())
    return re.findall(r"(?m)^#+ (.*)", prose)


def exists(address):
    path, _, anchor = address.partition("#")
    page = ROOT / path
    if not page.is_file():
        return False
    anchors = [re.sub(r"[^\w -]", "", one).lower().replace(" ", "-") for one in headings(page)]
    return not anchor or anchor in anchors


def found_in_source(pattern):
    """Return each match of the pattern, with a file that contains it."""
    return {
        match: str(file.relative_to(ROOT))
        for folder in ("python", "sql", "examples")
        for file in (ROOT / folder).rglob("*")
        if file.suffix in SUFFIXES and file.is_file() and not is_generated_or_foreign(file)
        for match in pattern.findall(file.read_text())
    }


def is_generated_or_foreign(file):
    path = file.relative_to(ROOT)
    return (
        path.as_posix() == "sql/pgq_sql.sql"
        or path.is_relative_to("sql/plain")
        or not {"_migrations", "node_modules", ".venv"}.isdisjoint(path.parts)
    )


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("docs/start/life-of-a-job.md#claims-and-leases", True),
        ("docs/start/life-of-a-job.md#absent", False),
        ("docs/start/absent.md", False),
    ],
)
def test_an_address_needs_its_page_and_its_anchor(address, expected):
    assert exists(address) == expected


def test_the_addresses_in_the_source_exist():
    addresses = found_in_source(ADDRESS)

    assert addresses
    assert {address: file for address, file in addresses.items() if not exists(address)} == {}


def test_the_headings_that_the_source_quotes_exist():
    known = {heading for page in ROOT.glob("docs/**/*.md") for heading in headings(page)}
    quoted = found_in_source(QUOTED_HEADING)

    assert quoted
    assert {heading: file for heading, file in quoted.items() if heading not in known} == {}


def test_the_addresses_in_earlier_releases_exist():
    assert [address for address in RELEASED_ADDRESSES if not exists(address)] == []
