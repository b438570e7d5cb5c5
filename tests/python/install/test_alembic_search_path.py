"""An application's Alembic migrations with the queue's schema on the search_path."""

import io
import logging
import sys
from datetime import timedelta

import psycopg
import pytest
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from alembic.util import CommandError
from psycopg import sql

from pgq_sql import Client
from pgq_sql._schema import _install
from support.install.install_methods import (
    NEWEST,
    ODD_SCHEMA,
    alembic,
    application,
    psql,
    revision,
    run,
)

ENV = """\
from alembic import context
import pgq_sql.alembic

given = context.config.attributes
with given["engine"].connect() as connection:
    if given["configured"]:
        pgq_sql.alembic.configure(context, connection=connection, **given["options"])
    else:
        context.configure(connection=connection, **given["options"])
    with context.begin_transaction():
        context.run_migrations()
"""
INSTALL = f"pgq_sql.alembic.upgrade(op, to={NEWEST!r})"
CAUSE = "queue schema .*pgq_sql.* is on the search_path"

either_order = pytest.mark.parametrize("path", ["public, pgq_sql", "pgq_sql, public"])


def set_path(dsn, path):
    with psycopg.connect(dsn) as conn:
        conn.execute(f'alter database "{conn.info.dbname}" set search_path = {path}')


def versions(dsn, schema="pgq_sql"):
    """Return the application's revision and the queue's release."""
    with psycopg.connect(dsn) as conn:
        return _install.installed(conn, "public"), _install.installed(conn, schema)


@pytest.fixture
def project(tmp_path):
    """Configure an application whose revisions have the same names as the queue's releases."""
    (tmp_path / "migrations/versions").mkdir(parents=True)
    (tmp_path / "migrations/env.py").write_text(ENV)

    def make(dsn, path, *, configured=True, second="pass", **options):
        revision(tmp_path, "0001", None, 'op.create_table("orders", sa.Column("id", sa.Integer))')
        revision(tmp_path, "0002", "'0001'", second)
        set_path(dsn, path)
        metadata = options.setdefault("target_metadata", sa.MetaData())
        sa.Table("orders", metadata, sa.Column("id", sa.Integer))
        engine = sa.create_engine(
            "postgresql+psycopg://", creator=lambda: psycopg.connect(dsn), poolclass=sa.NullPool
        )
        attributes = {"engine": engine, "configured": configured, "options": options}
        config = Config(attributes=attributes, stdout=io.StringIO(), output_buffer=io.StringIO())
        config.set_main_option("script_location", str(tmp_path / "migrations"))
        return config

    return make


class TestConfigure:
    @either_order
    @pytest.mark.parametrize("include_schemas", [False, True])
    def test_commands_ignore_the_queue(self, project, database, path, include_schemas):
        config = project(database, path, include_schemas=include_schemas)
        command.upgrade(config, "0001")
        assert versions(database) == ("0001", NEWEST)
        command.upgrade(config, "head")
        command.check(config)
        command.downgrade(config, "base")
        assert versions(database) == ("base", NEWEST)

    def test_finds_every_queue_schema(self, project, database):
        _install.migrate(database, schema=ODD_SCHEMA, to="0001")
        config = project(database, f"{sql.Identifier(ODD_SCHEMA).as_string()}, pgq_sql, public")
        command.upgrade(config, "head")
        command.check(config)
        assert versions(database, ODD_SCHEMA) == ("0002", "0001")
        with Client(database, schema=ODD_SCHEMA) as client:
            client.create_queue("q", keep_done=timedelta(days=1))
            client.enqueue("q")
            (job,) = client.claim("q", "w")
            client.ack(job.job_id, job.token)
        _install.migrate(database, schema=ODD_SCHEMA)  # keeps the history table that holds the job
        command.check(config)

    @either_order
    def test_revision_installs_the_queue(self, project, empty_database, path):
        command.upgrade(project(empty_database, path, second=INSTALL), "head")
        assert versions(empty_database) == ("0002", NEWEST)

    def test_application_tables_are_compared_and_filtered(self, project, database, conn):
        conn.execute("create table public.job (); create table public.skipped ()")
        config = project(database, "public, pgq_sql", include_name=lambda n, *_: n != "skipped")
        command.upgrade(config, "head")
        with pytest.raises(CommandError, match=r"remove_table', Table\('job'") as caught:
            command.check(config)
        assert str(caught.value).count("remove_table") == 1

    @pytest.mark.parametrize("path", ["public", "public, pgq_sql"])
    def test_a_model_in_the_queues_schema_is_compared(self, project, database, conn, path):
        conn.execute("create table pgq_sql.invoices (id int); create table pgq_sql.unknown ()")
        metadata = sa.MetaData()
        schema = None if "pgq_sql" in path else "pgq_sql"
        invoices = sa.Table("invoices", metadata, sa.Column("id", sa.Integer), schema=schema)
        config = project(database, path, target_metadata=metadata, include_schemas=bool(schema))
        command.upgrade(config, "head")
        command.check(config)
        invoices.append_column(sa.Column("total", sa.Integer))
        with pytest.raises(CommandError, match=r"add_column.*invoices"):
            command.check(config)

    def test_a_removal_warns_although_env_py_has_disabled_the_loggers(
        self, project, database, conn, caplog, monkeypatch
    ):
        monkeypatch.setattr(logging.getLogger("pgq_sql.migration"), "disabled", True)
        conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
        command.upgrade(project(database, "public", second="pgq_sql.alembic.downgrade(op)"), "head")
        assert "deletes 1 job: 1 live" in caplog.text

    def test_existing_version_table_is_kept(self, project, database, conn):
        command.upgrade(project(database, "public", configured=False), "0001")
        conn.execute("create schema other")
        command.upgrade(project(database, "other, pgq_sql, public"), "head")
        assert versions(database) == ("0002", NEWEST)

    def test_queue_schema_alone_needs_another_version_table(self, project, database):
        with pytest.raises(_install.InstallError, match="search_path has no schema"):
            command.upgrade(project(database, "pgq_sql"), "head")
        config = project(database, "pgq_sql", version_table="app_version")
        command.upgrade(config, "head")
        command.check(config)

    @pytest.mark.parametrize("driver", ["psycopg2", "asyncpg"])
    def test_other_drivers(self, database, tmp_path, driver):
        set_path(database, "public, pgq_sql")
        folder = application(tmp_path, "pgq_sql", driver)
        env = folder / "migrations/env.py"
        text = env.read_text().replace("context.configure(", "configure(context, ")
        env.write_text(f"from pgq_sql.alembic import configure\n{text}")
        alembic(database, "upgrade", "head", cwd=folder)
        assert versions(database) == ("app_3", NEWEST)


class TestPlugin:
    @either_order
    def test_rejects_the_queue_version_table(self, project, database, path):
        config = project(database, path, configured=False)
        for call in (
            lambda: command.upgrade(config, "head"),
            lambda: command.downgrade(config, "base"),
            lambda: command.current(config),
            lambda: command.stamp(config, "base", purge=True),
        ):
            with pytest.raises(CommandError, match=CAUSE):
                call()
        assert versions(database) == ("base", NEWEST)

    @either_order
    @pytest.mark.filterwarnings("ignore::sqlalchemy.exc.SAWarning")  # unknown column types
    def test_rejects_autogenerate_unless_filtered(self, project, database, path):
        options = {"configured": False, "version_table": "app_version"}
        config = project(database, path, **options)
        command.upgrade(config, "head")
        with pytest.raises(CommandError, match=f"{CAUSE}, so autogenerate"):
            command.check(config)
        options["include_object"] = lambda _, name, *__: name == "orders"
        command.check(project(database, path, **options))

    def test_accepts_a_version_table_earlier_in_the_path(self, project, database):
        command.upgrade(project(database, "public", configured=False), "0001")
        command.upgrade(project(database, "public, pgq_sql", configured=False), "head")
        assert versions(database) == ("0002", NEWEST)

    def test_accepts_a_translated_schema(self, project, database):
        config = project(database, "pgq_sql, public")
        command.upgrade(config, "0001")
        config.attributes["configured"] = False
        config.attributes["engine"].update_execution_options(schema_translate_map={None: "public"})
        command.upgrade(config, "head")
        assert versions(database) == ("0002", NEWEST)

    def test_ignores_other_database_systems(self):
        program = (
            "import sys, sqlalchemy, alembic.migration as m\n"
            "c = sqlalchemy.create_engine('sqlite://').connect()\n"
            "c.exec_driver_sql('create table alembic_version (version_num text)')\n"
            "assert m.MigrationContext.configure(c).get_current_heads() == ()\n"
            "assert '_pgq_sql_alembic' in sys.modules and 'psycopg' not in sys.modules"
        )
        run(sys.executable, "-c", program)


class TestInstallationHidesVersionTable:
    def test_online(self, project, empty_database):
        config = project(empty_database, "pgq_sql, public", configured=False, second=INSTALL)
        with pytest.raises(sa.exc.DBAPIError, match=CAUSE):
            command.upgrade(config, "head")
        assert versions(empty_database) == ("base", "base")

    def test_offline(self, project, empty_database):
        config = project(empty_database, "pgq_sql, public", configured=False, second=INSTALL)
        command.upgrade(config, "head", sql=True)
        done = psql(empty_database, text=config.output_buffer.getvalue(), fails=True)
        assert "queue schema pgq_sql is on the search_path" in done.err
        assert versions(empty_database) == ("base", "base")
