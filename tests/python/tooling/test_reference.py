"""The files that are generated from the catalog match the schema."""

import build_reference
import build_sql_interface


def test_reference_is_fresh(conn):
    assert build_reference.PAGE.read_text() == build_reference.render(conn), "run make reference"


def test_python_description_is_fresh(conn):
    assert build_sql_interface.MODULE.read_text() == build_sql_interface.render(conn), (
        "run make sql"
    )
