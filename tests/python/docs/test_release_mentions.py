"""Only docs/reference/releases.md says which release a feature needs.

The generated reference pages contain the public docstrings, the help and the SQL comments.
"""

import re
from pathlib import Path

import pytest

from pgq_sql._sql_interface._catalog import FUNCTIONS

DOCS = Path(__file__).resolve().parents[3] / "docs"
RELEASES = DOCS / "reference" / "releases.md"
UPGRADES = (DOCS / "howto" / "upgrade.md", DOCS / "reference" / "earlier-upgrades.md")

EXAMPLE = re.compile(r"```.*?```|`[^`]*`|such\s+as\s+'?\d+|=\"\d+\"", re.DOTALL)
RELEASE = re.compile(r"(?<![\w.,+-])00(?!00)\d\d(?![\w-])|\b(?:[Pp]ackage|[Rr]elease)s?\s+0\.\d+")


def mentions(text):
    return RELEASE.findall(EXAMPLE.sub("", text))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("`a` requires schema release\n0003, as does `b`.", ["0003"]),
        ("It needs package 0.5.", ["package 0.5"]),
        ("A release such as 0002. Run `pgq migrate --to 0002`. Errors: JQ001, 40001.", []),
    ],
)
def test_examples_are_not_mentions(text, expected):
    assert mentions(text) == expected


def test_other_pages_name_no_release():
    pages = {*DOCS.glob("reference/**/*.md"), *DOCS.glob("howto/*.md")} - {RELEASES, *UPGRADES}
    found = {page: named for page in pages if (named := mentions(page.read_text("utf-8")))}
    assert not found, "state these requirements in docs/reference/releases.md"


def test_each_later_function_is_listed_under_its_release():
    text = RELEASES.read_text("utf-8")
    missing = [
        (function.release, name)
        for name, function in FUNCTIONS.items()
        if function.release != "0001"
        and not re.search(rf"^\| {function.release} \|.*`{name}`", text, re.MULTILINE)
    ]
    assert not missing, "add these to the table of functions in docs/reference/releases.md"
