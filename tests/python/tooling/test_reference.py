"""The files that are generated from the catalog match the schema."""

import re

import psycopg
import pytest
from psycopg import sql

import build_reference
import build_sql_interface
from function_comment import Comment, CommentError, parse
from support.pages import STATEMENT, run_statement

RESET = """
select 'select pg_advisory_unlock_all(), ' || string_agg(
  format('setval(%L, %s, %L)',
    'pgq_sql.' || sequencename, coalesce(last_value, start_value), last_value is not null), ', ')
from pg_sequences where schemaname = 'pgq_sql'
"""
"""Builds a statement that restores what a rollback does not: sequences and session locks."""

COMMENT = """
Greets a person.

Arguments:
  name: The name, on
    two lines.
  options: An object.

Options:
  loud: A boolean.

Errors: 22023.

Example:
  select greet('Ada');
  -- Hello, Ada
"""


@pytest.mark.core
def test_reference_is_fresh(conn):
    assert build_reference.stored() == build_reference.render(conn), "run make reference"


@pytest.mark.core
def test_python_description_is_fresh(conn):
    assert build_sql_interface.MODULE.read_text() == build_sql_interface.render(conn), (
        "run make sql"
    )


@pytest.fixture
def owner_creates_roles(admin, conn):
    """Lets the owner create roles for one test, as the examples about access do."""
    alter = sql.SQL("alter role {} ").format(sql.Identifier(conn.info.user))
    admin.execute(alter + sql.SQL("createrole"))
    yield
    admin.execute(alter + sql.SQL("nocreaterole"))


@pytest.mark.usefixtures("owner_creates_roles")
def test_examples_run_on_the_sample_data(conn):
    conn.execute(build_reference.SAMPLE)
    states = "select array_agg(state order by job_id) from pgq_sql.all_jobs"
    run_statement(conn, states, "{running,ready,dead,done}")
    (reset,) = conn.execute(RESET).fetchone()
    failures = []
    for function in build_reference.functions(conn):
        example = function.comment.example
        conn.execute(reset)
        try:
            assert f"pgq_sql.{function.name}(" in example, "does not call the function"
            assert not STATEMENT.sub("", f"{example}\n"), "has text after its last statement"
            with conn.transaction(force_rollback=True):
                for statement, expected in STATEMENT.findall(f"{example}\n"):
                    run_statement(conn, statement, expected)
                conn.execute("set constraints all immediate")
        except (AssertionError, psycopg.Error) as error:
            failures.append(f"{function.name}: {error}")
    assert not failures, "\n".join(failures)


def test_parts_of_a_comment():
    assert parse("greet", ["name", "options"], COMMENT) == Comment(
        ["Greets a person."],
        {"name": "The name, on two lines.", "options": "An object."},
        {"loud": "A boolean."},
        "Errors: 22023.",
        "select greet('Ada');\n-- Hello, Ada",
    )


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("  options: An object.\n", "", "`Arguments:` lacks options"),
        ("  name:", "  nam:", "has no argument nam"),
        ("  options:", "  name:", "name is listed twice"),
        ("    two", "  two", "continues after four spaces: '  two lines.'"),
        ("Example:", "Examples:", "`Example:`"),
        ("');", "')", "semicolons"),
        ("Greets a person.\n\n", "", "summary"),
        ("Errors: 22023.", "Never fails.", "move this paragraph"),
    ],
)
def test_invalid_comment(old, new, message):
    with pytest.raises(CommentError, match=f"^comment on function greet: .*{re.escape(message)}"):
        parse("greet", ["name", "options"], COMMENT.replace(old, new))


def test_arguments_in_another_order():
    with pytest.raises(CommentError, match="in this order: options, name"):
        parse("greet", ["options", "name"], COMMENT)
