"""The install methods send the same statements, so other tests need not run each of them.

`pgq sql` is the reference. The other offline methods print their scripts. The online methods
connect to a schema that has only a version table, and their statements are recorded. The file
sql/pgq_sql.sql is built from the sources instead, so test_install.py runs it.
"""

import io
import re
from argparse import Namespace
from functools import cache
from hashlib import sha256

import psycopg
import pytest
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from alembic.migration import MigrationContext
from alembic.operations import Operations
from psycopg import sql

import pgq_sql.alembic
from pgq_sql._schema import _install
from pgq_sql._schema._split import split
from support.cases import lab
from support.commands.cli import pgq, pgq_json
from support.install.install_methods import NEWEST, ODD_SCHEMA
from support.install.upgrade import OLDER, PREVIOUS
from support.postgres.servers import ROOT

ONE_STEP = [(PREVIOUS, NEWEST), (NEWEST, PREVIOUS)]
FROM_AND_TO_BASE = [("base", NEWEST), (NEWEST, "base")]
# Building the statements of all releases takes almost a second for each method.
LONGER = [span for old in OLDER[:-1] for span in ((old, NEWEST), (NEWEST, old))]

COMMENTS = re.compile(r"(?:\s*--.*\n)*\s*")
CONTROL = re.compile(r"(?i)begin;|commit;|select\b|set transaction |set local idle_in_transaction")
VERSION_TABLE = re.compile(
    r"(?i)(create table|drop table|insert into|update|delete from) .*alembic_version"
)


def spans(*in_ci):
    """Parametrize `start` and `end`. The lab runs the spans that are not given."""
    cases = [
        span if span in in_ci else lab(*span) for span in (*ONE_STEP, *FROM_AND_TO_BASE, *LONGER)
    ]
    return pytest.mark.parametrize(("start", "end"), cases)


def is_upgrade(start, end):
    return _install.at_least(start, end) == end


def changes(statements, *, without=CONTROL):
    """Return the first line and a hash of each statement that is not a query or a BEGIN or COMMIT.

    Pytest would take minutes to show the difference of the whole texts.
    """
    texts = [text[COMMENTS.match(text).end() :].rstrip() for text in statements]
    return [
        (text.partition("\n")[0][:100], sha256(text.encode()).hexdigest())
        for text in texts
        if not CONTROL.match(text) and not without.match(text)
    ]


def options(start, end):
    return "--schema", ODD_SCHEMA, "--from", start, "--to", end


@cache
def script(start, end):
    return pgq_json(None, "sql", *options(start, end))["statements"]


def unguarded_script(start, end):
    """Return the script without the check of its first release, which only scripts need."""
    statements = list(script(start, end))
    statements.remove(_install.expect(start))
    return statements


def run_revision(context, start, end):
    call = pgq_sql.alembic.upgrade if is_upgrade(start, end) else pgq_sql.alembic.downgrade
    call(Operations(context), to=end, from_=start, schema=ODD_SCHEMA)


def run_alembic(start, end, *, offline=False):
    """Run our Alembic environment, and return what it prints."""
    output, arguments = io.StringIO(), Namespace(x=[f"schema={ODD_SCHEMA}"])
    config = Config(ROOT / "alembic.ini", output_buffer=output, cmd_opts=arguments)
    call = command.upgrade if is_upgrade(start, end) else command.downgrade
    call(config, f"{start}:{end}" if offline else end, sql=offline)
    return output.getvalue()


@pytest.fixture
def sent(empty_database, empty, start, monkeypatch):
    """The statements of a migration from `start`. Of its changes, only the version table's run."""
    if start != "base":
        empty.execute(
            sql.SQL("create schema {0}; set search_path = {0}").format(sql.Identifier(ODD_SCHEMA))
        )
        empty.execute(f"create type claimed_job as (); {_install.VERSION_TABLE}")
        empty.execute(_install.stamp("base", start))
    statements, execute = [], psycopg.Cursor.execute
    prelude = list(_install.prelude(ODD_SCHEMA))

    def record(cursor, query, *arguments, **keywords):
        text = query.as_bytes(cursor) if isinstance(query, sql.Composable) else query
        text = text.decode() if isinstance(text, bytes) else text
        if text == prelude[0]:  # What precedes the prelude only reads the state.
            statements.clear()
        if statements or text == prelude[0]:
            statements.append(text)
            if not (text in prelude or CONTROL.match(text) or VERSION_TABLE.match(text.lstrip())):
                query = ""
        return execute(cursor, query, *arguments, **keywords)

    monkeypatch.setattr(psycopg.Cursor, "execute", record)
    monkeypatch.setenv("PGQ_DSN", empty_database)
    return statements


@spans(*ONE_STEP, *FROM_AND_TO_BASE)
def test_pgq_migrate(start, end, sent):
    _install.migrate(to=end, schema=ODD_SCHEMA, downgrade=not is_upgrade(start, end))
    assert changes(sent) == changes(unguarded_script(start, end))


@spans(*ONE_STEP, *FROM_AND_TO_BASE)
def test_a_revision_of_an_application(start, end, sent, empty_database):
    engine = sa.create_engine(
        "postgresql+psycopg://",
        creator=lambda: psycopg.connect(empty_database),
        poolclass=sa.NullPool,
    )
    with engine.begin() as connection:
        run_revision(MigrationContext.configure(connection), start, end)
    assert changes(sent) == changes(unguarded_script(start, end))


@spans(*ONE_STEP, *FROM_AND_TO_BASE)
def test_an_offline_revision_of_an_application(start, end):
    """Splitting the output also shows that each statement is a single one, as asyncpg requires."""
    output = io.StringIO()
    settings = {"as_sql": True, "output_buffer": output}
    run_revision(MigrationContext.configure(dialect_name="postgresql", opts=settings), start, end)
    assert changes(split(output.getvalue())) == changes(script(start, end))


@spans(*ONE_STEP, *FROM_AND_TO_BASE)
def test_plain_sql(start, end):
    def without_where_true(text):
        """The plain script adds this clause to old releases, for the extension safeupdate."""
        return text.replace(" where true;", ";")

    plain = pgq(None, "sql", "--no-transaction", *options(start, end)).out
    before, middle, after = plain.replace("<question mark>", "?").split("$changes$")
    statements = script(start, end)
    first = statements.index(_install.expect(start)) + 1
    last = statements.index(_install.postlude()[0])
    expected = map(without_where_true, statements[first:last])
    assert changes(split(without_where_true(middle))) == changes(expected)
    assert "\n\n".join(_install.checks()) in before
    assert "\n\n".join(statements[last:-1]) in after


@pytest.mark.parametrize(("start", "end"), ONE_STEP)
def test_one_step_of_alembic(start, end):
    """In a longer migration, each of Alembic's steps restores the unchanged functions."""
    printed = changes(split(run_alembic(start, end, offline=True)), without=VERSION_TABLE)
    assert printed == changes(unguarded_script(start, end), without=VERSION_TABLE)


@spans(*ONE_STEP)
def test_alembic_sends_what_it_prints(start, end, sent):
    run_alembic(start, end)
    printed = split(run_alembic(start, end, offline=True))
    assert changes(sent, without=VERSION_TABLE) == changes(printed, without=VERSION_TABLE)


def test_the_comparison_detects_a_changed_function():
    statements = script(PREVIOUS, NEWEST)
    edited = [text.replace("security definer", "security invoker", 1) for text in statements]
    assert changes(edited) != changes(statements)
