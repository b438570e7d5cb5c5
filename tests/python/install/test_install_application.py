"""The queue in an application's own Alembic migrations."""

from __future__ import annotations

import io
import warnings
from functools import partial
from pathlib import Path
from typing import Any

import psycopg
import pytest
import sqlalchemy as sa
from alembic import command
from alembic.autogenerate import compare_metadata
from alembic.config import Config
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy.exc import DBAPIError, SAWarning

import pgq_sql.alembic
from pgq_sql._schema._install import UnknownRelease
from support.install.install_methods import (
    NEWEST,
    ODD_SCHEMA,
    alembic,
    alembic_project,
    application,
    psql,
    revision,
)
from support.postgres.servers import ROOT
from support.schema import catalog

pytestmark = pytest.mark.fresh

Connection = psycopg.Connection[Any]
upgrade, downgrade = pgq_sql.alembic.upgrade, pgq_sql.alembic.downgrade


def engine_of(dsn: str) -> sa.Engine:
    """Return an engine that keeps no connection open."""
    return sa.create_engine(
        "postgresql+psycopg://", creator=lambda: psycopg.connect(dsn), poolclass=sa.NullPool
    )


@pytest.fixture
def engine(empty_database: str) -> sa.Engine:
    """The engine of an application that has no queue yet."""
    return engine_of(empty_database)


def operations(connection: sa.Connection) -> Operations:
    """Return the equivalent of `alembic.op` for a connection."""
    return Operations(MigrationContext.configure(connection))


def offline() -> tuple[Operations, io.StringIO]:
    """Return the equivalent of `alembic.op` under --sql, and its output buffer."""
    buffer = io.StringIO()
    options = {"as_sql": True, "output_buffer": buffer}
    context = MigrationContext.configure(dialect_name="postgresql", opts=options)
    return Operations(context), buffer


def read(engine: sa.Engine, schema: str = "pgq_sql") -> catalog.Catalog:
    """The schema as another session sees it."""
    with engine.connect() as connection:
        raw: Any = connection.connection.driver_connection
        raw.autocommit = True
        return catalog.read(raw, schema)


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg"])
def test_application_tables_and_revisions_stay_separate(
    driver: str, empty_database: str, engine: sa.Engine, tmp_path: Path
) -> None:
    project = application(tmp_path, "pgq_sql", driver)
    alembic(empty_database, "upgrade", "head", cwd=project)
    assert alembic(empty_database, "heads", cwd=project).out.split() == ["app_3", "(head)"]
    with engine.connect() as connection:
        tables = sa.inspect(connection).get_table_names("public")
        assert sorted(tables) == ["alembic_version", "app_after", "app_before"]
        stamped = connection.execute(sa.text("select * from public.alembic_version"))
        assert stamped.scalars().all() == ["app_3"]
    assert read(engine)["version_table"] == [NEWEST]


def test_the_transaction_keeps_its_settings(engine: sa.Engine) -> None:
    settings = "select current_setting('search_path'), current_setting('lock_timeout')"
    with engine.begin() as connection:
        connection.exec_driver_sql('set search_path = information_schema, "$user", public')
        connection.exec_driver_sql("set lock_timeout = '7s'")
        before = connection.exec_driver_sql(settings).one()
        upgrade(operations(connection), to=NEWEST)
        assert connection.exec_driver_sql(settings).one() == before
        downgrade(operations(connection))
        assert connection.exec_driver_sql(settings).one() == before


def test_repeating_a_migration_changes_nothing(database: str, installed_catalog) -> None:
    engine = engine_of(database)
    with engine.begin() as connection:
        upgrade(operations(connection), to=NEWEST)
        upgrade(operations(connection), to="base")
        downgrade(operations(connection), to=NEWEST)
    assert read(engine) == installed_catalog
    for _ in range(2):
        with engine.begin() as connection:
            downgrade(operations(connection))
        assert read(engine) == {}


def test_a_rollback_undoes_the_installation(engine: sa.Engine) -> None:
    with engine.connect() as connection:
        upgrade(operations(connection), to=NEWEST)
        connection.rollback()
    assert read(engine) == {}


def test_autocommit_is_rejected(engine: sa.Engine) -> None:
    eager = engine.execution_options(isolation_level="AUTOCOMMIT")
    with eager.connect() as connection, pytest.raises(DBAPIError, match="no schema to install"):
        upgrade(operations(connection), to=NEWEST)
    assert read(engine) == {}


def test_an_unknown_release_is_rejected(engine: sa.Engine) -> None:
    with engine.begin() as connection:
        op = operations(connection)
        for call in (
            partial(upgrade, op, to="0999"),
            partial(upgrade, op, to=NEWEST, from_="0999"),
            partial(downgrade, op, to="0999"),
        ):
            with pytest.raises(UnknownRelease, match="there is no release 0999"):
                call()
    assert read(engine) == {}


def test_an_offline_script_rejects_another_release(
    database: str, conn: Connection, installed_catalog
) -> None:
    op, buffer = offline()
    upgrade(op, to=NEWEST)
    result = psql(database, text=f"begin; {buffer.getvalue()} commit;", fails=True).err
    assert f"schema pgq_sql is at {NEWEST}, this script starts from base" in result
    op, buffer = offline()
    downgrade(op, from_="base")
    result = psql(database, text=f"begin; {buffer.getvalue()} commit;", fails=True).err
    assert f"schema pgq_sql is at {NEWEST}, this script starts from base" in result
    assert catalog.read(conn) == installed_catalog


def test_offline_in_one_application_transaction(empty_database: str, engine: sa.Engine) -> None:
    op, buffer = offline()
    op.execute("create table before_it (id int)")
    upgrade(op, to=NEWEST, schema=ODD_SCHEMA)
    op.execute("create table after_it (id int)")
    psql(empty_database, text=f"begin; {buffer.getvalue()} commit;")
    with engine.connect() as connection:
        assert sorted(sa.inspect(connection).get_table_names("public")) == ["after_it", "before_it"]
    assert read(engine, ODD_SCHEMA)["version_table"] == [NEWEST]


def test_autogenerate_leaves_the_queue_alone(database: str) -> None:
    engine = engine_of(database)

    def differences(**options: Any) -> list[Any]:
        with engine.connect() as connection:
            context = MigrationContext.configure(
                connection, opts={"include_schemas": True, **options}
            )
            return list(compare_metadata(context, sa.MetaData()))

    with warnings.catch_warnings(action="ignore", category=SAWarning):
        assert len(differences()) > 3
    assert differences(include_name=pgq_sql.alembic.include_name) == []
    other = partial(pgq_sql.alembic.include_name, schema="other")
    with warnings.catch_warnings(action="ignore", category=SAWarning):
        assert len(differences(include_name=other)) > 3


def test_a_revision_can_be_added_later(database: str, tmp_path: Path) -> None:
    project = application(tmp_path, "pgq_sql", "psycopg")
    alembic(database, "upgrade", "head", cwd=project)
    again = f'pgq_sql.alembic.upgrade(op, to="{NEWEST}", from_="{NEWEST}")'
    revision(project, "app_4", "'app_3'", again)
    alembic(database, "upgrade", "head", cwd=project)
    assert read(engine_of(database))["version_table"] == [NEWEST]


@pytest.mark.parametrize("driver", ["psycopg", pytest.param("none", marks=pytest.mark.lab)])
def test_a_history_that_pins_an_old_release_runs_on_an_empty_database(
    driver, empty_database, engine, installed_catalog, tmp_path
):
    alembic_project(tmp_path, driver)
    install = """pgq_sql.alembic.upgrade(op, to="0007")
    op.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q', '7')")"""
    revision(tmp_path, "app_1", None, install)
    later = f'pgq_sql.alembic.upgrade(op, to="{NEWEST}", from_="0007")'
    revision(tmp_path, "app_2", "'app_1'", later)
    if driver == "none":
        psql(empty_database, text=alembic(None, "upgrade", "head", "--sql", cwd=tmp_path).out)
    else:
        alembic(empty_database, "upgrade", "head", cwd=tmp_path)
    assert read(engine) == installed_catalog
    with engine.connect() as connection:
        assert connection.scalar(sa.text("select payload from pgq_sql.claim('q', 'w')")) == 7


@pytest.mark.lab
def test_our_alembic_in_a_given_transaction(engine: sa.Engine) -> None:
    config = Config(ROOT / "alembic.ini")
    with engine.connect() as connection:
        config.attributes["connection"] = connection
        with connection.begin() as transaction:
            command.upgrade(config, "head")
            transaction.rollback()
        assert read(engine) == {}
        command.upgrade(config, "head")  # a transaction of its own
        assert read(engine)["version_table"] == [NEWEST]
        with connection.begin():
            command.downgrade(config, "base")
    assert read(engine) == {}
