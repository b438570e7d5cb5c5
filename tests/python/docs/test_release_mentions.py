"""Only the generated "Since" lines and the pages on upgrades name a release.

The generated reference pages contain the public docstrings, the help and the SQL comments.
"""

import re
from pathlib import Path

import pytest

from pgq_sql._sql_interface._catalog import FUNCTIONS

DOCS = Path(__file__).resolve().parents[3] / "docs"
UPGRADES = (DOCS / "howto" / "upgrade.md", DOCS / "reference" / "compatibility.md")

EXAMPLE = re.compile(r"```.*?```|`[^`]*`|such\s+as\s+'?\d+|=\"\d+\"", re.DOTALL)
SINCE = re.compile(r"Since: \d{4}|\| \d{4} \|$", re.MULTILINE)
RELEASE = re.compile(r"(?<![\w.,+-])00(?!00)\d\d(?![\w-])|\b(?:[Pp]ackage|[Rr]elease)s?\s+0\.\d+")


def mentions(text):
    return RELEASE.findall(EXAMPLE.sub("", SINCE.sub("", text)))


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
    pages = {*DOCS.glob("reference/**/*.md"), *DOCS.glob("howto/*.md")} - set(UPGRADES)
    found = {page: named for page in pages if (named := mentions(page.read_text("utf-8")))}
    assert not found, "state these requirements in docs/reference/compatibility.md"


def test_each_function_has_its_release():
    text = "".join(page.read_text("utf-8") for page in DOCS.glob("reference/sql/*.md"))
    shown = dict(re.findall(r"(?ms)^### (\w+)$.*?^\* Since: (\d+)$", text))
    assert shown == {name: one.release for name, one in FUNCTIONS.items()}, "run make reference"
