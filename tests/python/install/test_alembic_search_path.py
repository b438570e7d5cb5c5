"""An application's Alembic migrations with the queue's schema on the search_path."""

import io
import logging
import re
import sys
from datetime import timedelta
from types import SimpleNamespace

import psycopg
import pytest
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from alembic.util import CommandError
from psycopg import sql

from pgq_sql import Client
from pgq_sql._schema import _install
from pgq_sql.alembic import configure
from support.install.install_methods import (
    NEWEST,
    ODD_SCHEMA,
    alembic,
    application,
    pgq,
    psql,
    revision,
    run,
)
from support.postgres.servers import SINGLE_FILE

pytestmark = pytest.mark.fresh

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
# Enough for a version table, and quicker to install.
INSTALL_FIRST = "pgq_sql.alembic.upgrade(op, to='0001')"
READS_REVISION = """\
import os, sys, psycopg, sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.util import CommandError

engine = sa.create_engine(
    "postgresql+psycopg://",
    creator=lambda: psycopg.connect(os.environ["PGQ_DSN"], options="-c search_path=pgq_sql"),
    poolclass=sa.NullPool,
)

def is_rejected(**options):
    with engine.connect().execution_options(**options) as connection:
        try:
            MigrationContext.configure(connection).get_current_revision()
        except CommandError:
            return True

def count_calls():
    events = []
    with engine.connect() as connection:
        def record(frame, event, _):
            if "psycopg" not in frame.f_code.co_filename:
                events.append(event)
        sys.setprofile(record)
        connection.execute(sa.select(sa.literal(1)))
        sys.setprofile(None)
    return events.count("call")
"""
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

    @pytest.mark.lab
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
        command.upgrade(
            project(database, "public", second="pgq_sql.alembic.downgrade(op, force=True)"), "head"
        )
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

    @pytest.mark.parametrize("path", ["public", "pgq_sql, public"])
    def test_hides_only_the_queues_entities(self, project, database, conn, path):
        """Calls the filter as alembic_utils does."""
        conn.execute("""
            create table pgq_sql.invoices (id int);
            create view pgq_sql.totals as select 1;
            create function pgq_sql.ack() returns trigger language plpgsql as 'begin end';
            create trigger audit after insert on pgq_sql.link execute function pgq_sql.ack();
            create trigger link_committed after insert on pgq_sql.invoices
              execute function pgq_sql.ack()""")
        options = {}

        def compared(type_, name, *, reflected=True, **attributes):
            entity = SimpleNamespace(schema="pgq_sql", **attributes)
            return options["include_object"](entity, f"pgq_sql.{name}", type_, reflected, None)

        with project(database, path).attributes["engine"].connect() as connection:
            context = SimpleNamespace(configure=options.update)
            configure(context, connection, include_object=lambda _, n, *__: "skipped" not in n)
            functions = connection.exec_driver_sql(
                "select proname || '(' || pg_get_function_arguments(oid) || ')' from pg_proc"
                " where pronamespace = 'pgq_sql'::regnamespace"
            ).scalars()
            assert [one for one in functions if compared("function", one)] == ["ack()"]
            assert [v for v in ("jobs", "totals", "skipped") if compared("view", v)] == ["totals"]
            assert not compared("trigger", "link_committed", on_entity="pgq_sql.link")
            assert compared("trigger", "link_committed", on_entity="pgq_sql.invoices")
            assert compared("trigger", "audit", on_entity="pgq_sql.link")
            assert not compared("grant_table", "grant", table="jobs")
            assert compared("grant_table", "grant", table="jobs", reflected=False)
            assert compared("grant_table", "grant", table="invoices")


class TestHintsForPublic:
    @staticmethod
    def follow(dsn, error):
        psql(dsn, "-c", re.search(r"run: (alter .*;)", error)[1])

    @pytest.mark.parametrize("program", ["pgq", "psql"])
    def test_commands(self, empty_database, program):
        dsn = empty_database

        def install(**options):
            if program == "pgq":
                return pgq(dsn, "migrate", "--schema", "public", **options)
            return psql(dsn, "-v", "schema=public", "-f", SINGLE_FILE, **options)

        psql(dsn, "-c", _install.VERSION_TABLE)
        for _ in range(2):
            self.follow(dsn, install(fails=True).err)
        install()

    @pytest.mark.parametrize("has_version_table", [False, True])
    def test_revision(self, project, empty_database, has_version_table):
        config = project(empty_database, "public", second=f"{INSTALL[:-1]}, schema='public')")
        if has_version_table:
            command.upgrade(config, "0001")
        for sqlstate in "42501", "JQ006":
            with pytest.raises(sa.exc.DBAPIError) as caught:
                command.upgrade(config, "head")
            assert caught.value.orig.sqlstate == sqlstate
            self.follow(empty_database, caught.value.orig.diag.message_hint)
        config.attributes["options"]["version_table"] = "app_version"
        command.upgrade(config, "head")
        command.check(config)

    def test_installation_of_pg_database_owner(self, project, empty_database):
        dsn, migrate = empty_database, ("migrate", "--schema", "public")
        env = {"PGOPTIONS": "-c role=pg_database_owner"}
        psql(dsn, "-c", _install.VERSION_TABLE)
        self.follow(dsn, pgq(dsn, *migrate, env=env, fails=True).err)
        pgq(dsn, *migrate, "--to", "0001", env=env)
        hint = pgq(dsn, *migrate, fails=True).err
        assert f"PGOPTIONS='{env['PGOPTIONS']}'" in hint
        pgq(dsn, *migrate, "--to", "0002", env=env)
        before, after = re.findall('".*?"', hint)
        call = "pgq_sql.alembic.upgrade(op, to='0003', schema='public')"
        second = f"op.execute({before}); {call}; op.execute({after})"
        command.upgrade(project(dsn, "public", second=second, version_table="app_version"), "head")


class TestPlugin:
    def test_adds_little_to_later_queries(self, database):
        program = (
            "before = min(count_calls() for _ in range(5))\n"
            "assert is_rejected() and is_rejected(no_parameters=True)\n"
            "assert min(count_calls() for _ in range(5)) <= before + 5"
        )
        run(sys.executable, "-c", READS_REVISION + program, dsn=database)

    @pytest.mark.parametrize("event", ["before_execute", "before_cursor_execute"])
    def test_does_not_fail_a_running_event(self, database, event):
        program = (
            f"@sa.event.listens_for(sa.Engine, {event!r}, named=True)\n"
            "def use_alembic(**_):\n"
            "    MigrationContext.configure(dialect_name='postgresql')\n"
            "count_calls()\n"
            "assert is_rejected()"
        )
        run(sys.executable, "-c", READS_REVISION + program, dsn=database)

    def test_accepts_a_changed_plugin_interface(self):
        program = "from _pgq_sql_alembic import plugin; plugin.setup(object(), 1, version=2)"
        run(sys.executable, "-c", program)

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
        config = project(empty_database, "pgq_sql, public", configured=False, second=INSTALL_FIRST)
        with pytest.raises(sa.exc.DBAPIError, match=CAUSE):
            command.upgrade(config, "head")
        assert versions(empty_database) == ("base", "base")

    def test_offline(self, project, empty_database):
        config = project(empty_database, "pgq_sql, public", configured=False, second=INSTALL_FIRST)
        command.upgrade(config, "head", sql=True)
        done = psql(empty_database, text=config.output_buffer.getvalue(), fails=True)
        assert "queue schema pgq_sql is on the search_path" in done.err
        assert versions(empty_database) == ("base", "base")
