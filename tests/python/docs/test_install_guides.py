"""The commands and the revision with which the manual installs and upgrades the schema."""

import re
import shlex
import shutil
import sys

import psycopg
import pytest

from support.install import plain_sql
from support.install.install_methods import NEWEST, alembic, pgq, run
from support.install.releases import tree
from support.install.upgrade import PREVIOUS, value
from support.pages import code
from support.postgres import servers
from support.schema import catalog


def installed_release(dsn, schema="pgq_sql"):
    with psycopg.connect(dsn) as conn:
        return value(conn, f"select {schema}.schema_version()")


def arguments_of(program, page):
    (line,) = re.findall(rf"(?m)^\$ {program} (.*)", code(page, "console"))
    return shlex.split(line, comments=True)


def test_alembic_command_of_the_readme(empty_database):
    alembic(empty_database, *arguments_of("alembic", "README.md#Install"))

    assert installed_release(empty_database) == NEWEST


def test_revision_of_the_readme(empty_database, tmp_path):
    alembic(None, "init", "project", cwd=tmp_path)
    settings = psycopg.conninfo.conninfo_to_dict(empty_database)
    url = "postgresql+psycopg://?" + "&".join(f"{key}={settings[key]}" for key in settings)
    ini = tmp_path / "alembic.ini"
    ini.write_text(re.sub(r"(?m)^(sqlalchemy.url = ).*", rf"\1{url}", ini.read_text()))
    revision = "revision, down_revision = 'queue', None\n" + code("README.md#Install", "python")
    (tmp_path / "project/versions/queue.py").write_text(revision)

    alembic(None, "upgrade", "head", cwd=tmp_path)

    assert installed_release(empty_database) == NEWEST


@pytest.mark.parametrize("package", ["0.1", "0.4", "0.5", "0.6"])
def test_alembic_asks_to_reinstall_an_older_package(empty_database, tmp_path, package):
    shutil.copytree(tree(package) / "python/pgq_sql", tmp_path / "pgq_sql")
    shutil.copytree(
        tree(package) / "migrations", tmp_path / "pgq_sql/_migrations", dirs_exist_ok=True
    )
    command = (sys.executable, "-m", "alembic", "upgrade", "head")

    done = run(*command, dsn=empty_database, env={"PYTHONPATH": str(tmp_path)}, fails=True)

    assert "Reinstall the package from this clone" in done.out + done.err
    assert "Traceback" not in done.err
    with psycopg.connect(empty_database) as conn:
        assert catalog.leftovers(conn) == {}


@pytest.mark.skipif(not servers.psql(), reason="psql is not installed")
def test_psql_upgrade_of_another_schema(empty_database, tmp_path):
    pgq(empty_database, "migrate", "--schema", "jobs", "--to", PREVIOUS)
    _dsn, *options, _file = arguments_of("psql", "docs/howto/upgrade.md#With psql")
    copy = tmp_path / "upgrade.sql"
    command = (servers.psql(), "-X", empty_database, *options, copy)

    copy.write_bytes(plain_sql.upgrade())
    assert "edit schema_name" in run(*command, fails=True).err

    copy.write_bytes(plain_sql.upgrade().replace(b":= 'pgq_sql';", b":= 'jobs';", 1))
    run(*command)
    assert installed_release(empty_database, "jobs") == NEWEST
