"""The commands and the revision with which the manual installs and upgrades the schema."""

import os
import re
import shlex
import shutil
import sys
from pathlib import Path

import psycopg
import pytest

from support.install import plain_sql
from support.install.install_methods import NEWEST, alembic, pgq, run
from support.install.releases import PREVIOUS_PACKAGE, tree
from support.install.upgrade import (
    OLDER,
    PREVIOUS,
    previous_in_ci,
    value,
)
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


@pytest.mark.parametrize("package", ["0.1", PREVIOUS_PACKAGE])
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


def follow(commands, dsn, folder):
    """Run commands of the upgrade page in a shell that stops at the first failure."""
    programs = (Path(servers.psql()).parent, Path(sys.executable).parent, os.environ["PATH"])
    env = {"PATH": os.pathsep.join(map(str, programs))}
    run("sh", "-ec", "\n".join(commands), dsn=dsn, cwd=folder, env=env)


def psql_commands():
    """Return the commands with `pgq sql`, the check of the release, and those without Python."""
    text = code("docs/howto/upgrade.md#With psql", "console")
    *generated, check, plain = re.findall(r"(?m)^\$ (.*)", text)
    return generated, check, [plain]


@pytest.fixture
def released_files(tmp_path):
    """A folder with sql/plain as the freeze of the current release leaves it."""
    (tmp_path / "sql/plain").mkdir(parents=True)
    (tmp_path / f"sql/plain/upgrade_from_{PREVIOUS}.sql").write_bytes(plain_sql.upgrade())
    return tmp_path


needs_psql = pytest.mark.skipif(not servers.psql(), reason="psql is not installed")


@needs_psql
@pytest.mark.parametrize("release", previous_in_ci())
def test_psql_upgrade(old_database, tmp_path):
    generated, check, _ = psql_commands()
    with pytest.raises(AssertionError):
        follow([check], old_database, tmp_path)
    follow([*generated, check], old_database, tmp_path)
    assert installed_release(old_database) == NEWEST


@needs_psql
@pytest.mark.parametrize("release", [OLDER[0], PREVIOUS])
def test_psql_upgrade_without_python(old_database, released_files, release):
    _, check, plain = psql_commands()
    if release < PREVIOUS:
        with pytest.raises(AssertionError, match=f"schema pgq_sql is at {release}"):
            follow(plain, old_database, released_files)
    else:
        follow([*plain, check], old_database, released_files)
    assert installed_release(old_database) == (release if release < PREVIOUS else NEWEST)


@needs_psql
def test_psql_upgrade_of_another_schema(empty_database, released_files):
    pgq(empty_database, "migrate", "--schema", "jobs", "--to", PREVIOUS)
    *_, plain = psql_commands()
    with pytest.raises(AssertionError, match="schema pgq_sql is at base"):
        follow(plain, empty_database, released_files)

    for file in released_files.glob("sql/plain/*"):
        file.write_bytes(file.read_bytes().replace(b":= 'pgq_sql';", b":= 'jobs';", 1))
    follow(plain, empty_database, released_files)
    assert installed_release(empty_database, "jobs") == NEWEST
