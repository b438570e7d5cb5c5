"""The map of the tables matches the sources and a real installation."""

import shutil

import pytest

from build_sql import ROOT
from build_table_map import PAGE, Counts, MapError, count, render

INSTALLED = """
with functions as (select proname from pg_proc where pronamespace = 'pgq_sql'::regnamespace),
relations as (
  select relkind from pg_class
  where relnamespace = 'pgq_sql'::regnamespace and oid not in (
    select inhrelid from pg_inherits where inhparent = 'pgq_sql.done_job_expiring'::regclass))
select
  (select count(*) from functions),
  (select count(*) from functions where proname !~ '^_'),
  (select count(*) from relations where relkind in ('r', 'p')),
  (select count(*) from relations where relkind = 'v')
"""


@pytest.fixture
def root(tmp_path):
    """A copy of the tables' sources."""
    shutil.copytree(ROOT / "sql/tables", tmp_path / "sql/tables")
    return tmp_path


@pytest.fixture(scope="module")
def counts():
    return count(ROOT)


def test_the_page_is_fresh():
    assert PAGE.read_text() == render(ROOT), "run make reference"


def test_the_counts_are_those_of_an_installation(conn, counts):
    assert counts == Counts(*conn.execute(INSTALLED).fetchone())


@pytest.mark.parametrize("page", ["README.md", "docs/explanation/choosing.md"])
def test_other_pages_round_the_counts(page, counts):
    size = f"about {round(counts.functions, -2)} functions and {round(counts.tables, -1)} tables"
    assert size in (ROOT / page).read_text().lower(), f"write {size!r} in {page}"


def test_a_new_table_needs_a_feature(root):
    (root / "sql/tables/gadget.sql").write_text("-- gadget: gadgets.\ncreate table gadget ();\n")
    with pytest.raises(MapError, match="no feature has the table gadget; add it to FEATURES"):
        render(root)


def test_a_removed_table_must_leave_its_feature(root):
    (root / "sql/tables/link.sql").unlink()
    with pytest.raises(MapError, match="no file for link; remove it from FEATURES"):
        render(root)
