"""The files in sql/plain run through a driver, in the transaction of a migration tool."""

import re
import shutil
import sys
import tarfile
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
import sqlalchemy

import build_plain_sql
from pgq_sql._schema import _releases
from pgq_sql._schema._versions import PACKAGE
from support.install import plain_sql
from support.install.install_methods import NEWEST, pgq, psql, run
from support.install.releases import tree
from support.install.upgrade import OLDER, PREVIOUS, column, migrate, previous_in_ci, value
from support.pages import text_of
from support.postgres.servers import ROOT, wait_for_lock
from support.schema import catalog

pytestmark = pytest.mark.fresh

INSTALL = plain_sql.install()
UPGRADE = plain_sql.upgrade()
GUIDE = "docs/howto/migration-tools.md"

# The first DO block of a session defines the settings of PL/pgSQL.
SETTINGS = "select name || '=' || setting from pg_settings where name !~ '^plpgsql' order by name"
# The transactions that last wrote the schema's functions, relations and records.
WRITERS = """
    select xmin::text from pg_proc where pronamespace = 'pgq_sql'::regnamespace
    union select xmin::text from pg_class where relnamespace = 'pgq_sql'::regnamespace
    union select xmin::text from pgq_sql.alembic_version
    union select xmin::text from pgq_sql.routine
    order by 1"""


from_previous = pytest.mark.parametrize("release", [PREVIOUS])


@pytest.fixture
def previous(old_database):
    with psycopg.connect(old_database, autocommit=True) as conn:
        yield conn


def test_the_caller_keeps_its_transaction_and_settings(empty):
    empty.execute("set search_path = public; set lock_timeout = 0")
    before = column(empty, SETTINGS)
    with empty.transaction(force_rollback=True):
        empty.execute("create table earlier ()")
        empty.execute(INSTALL + b"create table later ();")
        assert column(empty, SETTINGS) == before
        assert value(empty, "select to_regclass('public.later') is not null")
    assert catalog.leftovers(empty) == {}


def test_sqlalchemy_finds_no_parameter():
    for script in (INSTALL, UPGRADE):
        assert sqlalchemy.text(script.decode()).compile().params == {}


def test_an_installation_sends_no_notices(empty):
    notices = []
    empty.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    empty.execute(INSTALL)
    assert notices == []


@from_previous
def test_an_upgrade_rolls_back_and_can_be_repeated(previous):
    previous.execute("select pgq_sql.create_queue('q'); select pgq_sql.enqueue('q', '7')")
    settings, old = column(previous, SETTINGS), catalog.read(previous)
    with pytest.raises(psycopg.errors.DivisionByZero):
        previous.execute(UPGRADE + b"select 1 / 0;")
    assert catalog.read(previous) == old
    previous.execute(UPGRADE)
    assert column(previous, SETTINGS) == settings
    assert value(previous, "select pgq_sql.schema_version()") == NEWEST
    assert value(previous, "select payload from pgq_sql.claim('q', 'w')") == 7


def test_the_upgrade_has_only_the_changed_functions():
    defined = set(re.findall(r"(?m)^create or replace function (\w+)", UPGRADE.decode()))
    old, new = _releases.definitions(PREVIOUS), _releases.definitions(NEWEST)
    changed = {key.name for key in new if key.kind == "function" and new[key] != old.get(key)}
    assert defined == changed


@from_previous
def test_the_upgrade_warns_of_the_edits_that_it_keeps(previous):
    previous.execute("""
        alter function pgq_sql.child_results set jit = on;
        drop function pgq_sql.test_routing;
        alter function pgq_sql.schema_version set jit = on""")
    notices = []
    previous.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    previous.execute(UPGRADE)
    (warning,) = notices
    assert "edited or dropped functions: child_results, test_routing." in warning
    reported = column(previous, warning.partition("run: ")[2])
    assert sorted(one.partition("(")[0] for one in reported) == ["child_results", "test_routing"]


@from_previous
def test_an_error_does_not_quote_the_script(old_database, previous):
    previous.execute("set lock_timeout = '50ms'")
    with psycopg.connect(old_database) as other:
        other.execute("lock table pgq_sql.job")
        with pytest.raises(psycopg.errors.LockNotAvailable, match="could not lock") as error:
            previous.execute(UPGRADE)
    assert "raise lock_timeout" in error.value.diag.message_hint
    assert len(str(error.value)) < 1000


def test_the_psql_script_points_to_these_files(database):
    assert GUIDE in psql(database, "-f", ROOT / "sql/pgq_sql.sql", fails=True).err


@pytest.mark.parametrize("release", [NEWEST, "0099"])
def test_a_schema_that_has_reached_the_release_is_not_changed(conn, release):
    conn.execute("update pgq_sql.alembic_version set version_num = %s", [release])
    before = column(conn, WRITERS)
    conn.execute(INSTALL)
    conn.execute(UPGRADE)
    assert column(conn, WRITERS) == before


def test_a_tool_may_rewrite_question_marks_and_line_endings(empty, installed_catalog):
    empty.execute(INSTALL.replace(b"?", b"$1").replace(b"\n", b"\r\n"))
    assert catalog.read(empty) == installed_catalog


def test_the_error_names_the_file_for_the_installed_release(empty):
    with pytest.raises(psycopg.Error, match=r"is at base.*\nHINT:  Run install\.sql") as error:
        empty.execute(UPGRADE)
    assert error.value.sqlstate == "JQ006"
    assert catalog.leftovers(empty) == {}
    migrate(empty, "0001")
    for script in (INSTALL, UPGRADE):
        with pytest.raises(psycopg.Error, match=rf"HINT:  Run upgrade_from_0001\.sql.*{GUIDE}"):
            empty.execute(script)


def test_the_version_table_of_an_application_is_not_taken_for_a_release(empty):
    empty.execute("create schema pgq_sql")
    empty.execute("create table pgq_sql.alembic_version as select '0007' as version_num")
    with pytest.raises(psycopg.Error, match="has the migrations of another application"):
        empty.execute(INSTALL)


def test_concurrent_deployments_install_once(empty_database, empty):
    with psycopg.connect(empty_database, autocommit=True) as other, ThreadPoolExecutor(1) as pool:
        with empty.transaction():
            empty.execute(INSTALL)
            second = pool.submit(other.execute, INSTALL)
            wait_for_lock(empty, other.info.backend_pid)
        second.result()
    assert column(empty, "select version_num from pgq_sql.alembic_version") == [NEWEST]


def test_a_schema_name_can_have_the_characters_that_tools_rewrite(empty):
    script = pgq(None, "sql", "--no-transaction", "--schema", "a?$pgq_sql$", "--shard", "3").out
    assert "?" not in script
    empty.execute(script.encode())
    assert value(empty, 'select "a?$pgq_sql$".shard_number()') == 3


def test_a_removal_can_be_repeated(conn):
    script = pgq(None, "sql", "--no-transaction", "--from", NEWEST, "--to", "base").out.encode()
    for _ in range(2):
        conn.execute(script)
        assert catalog.leftovers(conn) == {}


def test_the_tool_rejects_and_deletes_an_older_file(tmp_path, monkeypatch):
    folder = shutil.copytree(build_plain_sql.PLAIN, tmp_path / "plain")
    monkeypatch.setattr(build_plain_sql, "PLAIN", folder)
    files = {path: path.read_bytes() for path in folder.iterdir()}
    (folder / "upgrade_from_0003.sql").touch()
    assert build_plain_sql.main(["--check"]) == 1
    assert build_plain_sql.main([]) == 0
    assert {path: path.read_bytes() for path in folder.iterdir()} == files
    assert len(files) == 2


@pytest.mark.parametrize("release", previous_in_ci(OLDER[2:], also="0003"))
@pytest.mark.lab
def test_the_files_in_git_upgrade_an_older_release(old_database, previous, conn, tmp_path):
    tree("0.12")  # Skips the test in a copy without the Git history.
    commands = "\n".join(re.findall(r"(?m)^\$ (git archive .*)$", text_of(GUIDE)))
    repository = run("git", "rev-parse", "--absolute-git-dir").out.strip()
    run("sh", "-ec", commands, cwd=tmp_path, env={"GIT_DIR": repository})
    files = sorted(tmp_path.glob("sql/plain/upgrade_from_*.sql"))
    script = b"".join([*(file.read_bytes() for file in files), UPGRADE])
    previous.execute("select pgq_sql.create_queue('q'); select pgq_sql.enqueue('q', '7')")
    psql(old_database, "--single-transaction", "-f", "-", text=script.decode())
    assert catalog.read(previous) == catalog.read(conn)
    assert value(previous, "select payload from pgq_sql.claim('q', 'w')") == 7


@pytest.mark.lab
def test_the_archive_has_what_the_command_prints_for_every_release(tmp_path):
    run(sys.executable, "tools/build_plain_sql.py", "--archive", tmp_path)
    starts = {"install.sql": "base"} | {f"upgrade_from_{old}.sql": old for old in OLDER}
    with tarfile.open(tmp_path / f"pgq_sql-{PACKAGE}-sql.tar.gz") as archive:
        for name, start in starts.items():
            text = archive.extractfile(f"pgq_sql-{PACKAGE}-sql/{name}").read().decode()
            assert text == pgq(None, "sql", "--no-transaction", "--from", start).out
