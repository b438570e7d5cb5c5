"""The queue's revisions under dialects other than `postgresql`."""

import io
from functools import partial

import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

from pgq_sql.alembic import InstallError, downgrade, upgrade
from support.install.install_methods import NEWEST
from support.pages import code

both_directions = pytest.mark.parametrize(
    "change", [partial(upgrade, to=NEWEST), downgrade], ids=["upgrade", "downgrade"]
)


@pytest.fixture
def sqlite():
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).connect() as connection:
        yield Operations(MigrationContext.configure(connection))


@both_directions
def test_a_connection_to_sqlite_is_rejected(sqlite, change):
    with pytest.raises(InstallError, match=r"needs PostgreSQL, but .* is sqlite") as raised:
        change(sqlite)
    assert "skip the queue's revisions" in raised.value.hint


def test_the_revision_of_the_guide_skips_sqlite(sqlite):
    names = {"op": sqlite}
    exec(code("docs/howto/alembic.md#Tests on SQLite", "python"), names)
    names["upgrade"]()
    assert sa.inspect(sqlite.get_bind()).get_table_names() == []


def script(dialect, change):
    options = {"as_sql": True, "output_buffer": (buffer := io.StringIO())}
    change(Operations(MigrationContext.configure(dialect_name=dialect, opts=options)))
    return buffer.getvalue()


def test_a_script_is_printed_with_a_warning(caplog):
    expected = script("postgresql", downgrade)
    assert not caplog.text
    assert script("sqlite", downgrade) == expected
    assert "run only on PostgreSQL" in caplog.text


@pytest.mark.lab
def test_a_dialect_that_extends_that_of_postgresql(conn, connect):
    engine = sa.create_engine(
        "postgresql+psycopg://", creator=partial(connect, autocommit=False), poolclass=sa.NullPool
    )
    with engine.begin() as connection:
        context = MigrationContext.configure(connection)
        context.dialect.name = "timescaledb"  # Alembic itself knows only registered names
        downgrade(Operations(context))
    assert conn.execute("select to_regclass('pgq_sql.jobs')").fetchone() == (None,)
