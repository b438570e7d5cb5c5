"""The programs use only public names, and the runner runs them on the intended release."""

import ast
import re
from pathlib import Path

import pytest

from public_names import MODULES
from support.install.programs import FOLDER, programs
from support.install.releases import MAIN, SCHEMAS, tree
from support.postgres.servers import SINGLE_FILE

PUBLIC_MODULES = {"pgq_sql", *MODULES} | {
    f"pgq_sql.{name}"
    for name in ("cli", "client", "errors", "filters", "models", "trees", "words", "worker")
}
PUBLIC_ATTRIBUTES = {"_asdict", "_exit", "_fields", "_make", "_replace"}
"""The standard library's public names that begin with an underscore."""

PRIVATE_PATH = re.compile(r"\b_pgq_sql\w*|\bpgq_sql(?:\.\w+)*?\._(?!_)\w+")
SQL_NAME = re.compile(r"(?i)\b(?:from|join|update|into|table)\s+pgq_sql\.(\w+)\b(?![.\w]| import)")
TABLES = set(re.findall(r"(?m)^create (?:unlogged )?table (\w+)", SINGLE_FILE.read_text()))


def private_names(text, suffix):
    """Return the private modules, attributes, SQL functions and tables that a program uses."""
    found = {*PRIVATE_PATH.findall(text), *TABLES.intersection(SQL_NAME.findall(text))}
    for node in ast.walk(ast.parse(text)) if suffix == ".py" else ():
        match node:
            case ast.Attribute(value=ast.Name(id="self" | "cls")):
                pass
            case ast.Attribute(attr=name) if is_private(name) and not declares(text, name):
                found.add(name)
            case ast.Import(names=names):
                found.update(one.name for one in names if is_private_module(one.name))
            case ast.ImportFrom(module=module) if is_private_module(module):
                found.add(module)
            case ast.ImportFrom(names=names):
                found.update(one.name for one in names if is_private(one.name))
    return found


def is_private(name):
    return name.startswith("_") and not name.endswith("__") and name not in PUBLIC_ATTRIBUTES


def is_private_module(name):
    return name.partition(".")[0] == "pgq_sql" and name not in PUBLIC_MODULES


def declares(text, name):
    """Return whether one of the program's own classes has the attribute."""
    return re.search(rf"(?m)^ +(def |self\.)?{name}( =|:|\()", text)


def test_programs_use_only_public_names():
    found = {path: private_names(path.read_text(), path.suffix) for path in programs()}

    assert {path: names for path, names in found.items() if names} == {}


@pytest.mark.parametrize(
    ("text", "suffix", "expected"),
    [
        ("import pgq_sql._db", ".py", {"pgq_sql._db"}),
        ("from pgq_sql import Client, _db", ".py", {"_db"}),
        ("from pgq_sql.demo import run", ".py", {"pgq_sql.demo"}),
        ("client._pool.close()", ".py", {"_pool"}),
        ("select pgq_sql._now()", ".sql", {"pgq_sql._now"}),
        ("psql -c 'select * from pgq_sql.dead_job'", ".sh", {"dead_job"}),
        ("select * from pgq_sql.jobs", ".sql", set()),
        ("class A:\n    _cache = 1\nA()._cache, row._asdict(), pgq_sql.__file__", ".py", set()),
    ],
)
def test_private_names_are_detected(text, suffix, expected):
    assert private_names(text, suffix) == expected


def test_every_file_is_run():
    files = {path for path in FOLDER.rglob("*") if path.is_file() and path.suffix != ".pyc"}

    assert files == set(programs()), "put each program directly into the folder of its release"
    for release in {path.parent.name for path in files}:
        module = Path(__file__).with_name(f"test_programs_{release.replace('.', '_')}.py")
        assert module.exists(), f"add {module.name}, as `make open-release` does"


@pytest.mark.parametrize("release", [MAIN])
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("fails.py", "assert False"),
        ("test_fails.py", "def test():\n    assert False"),
        ("fails.sql", "select 1 / 0;\nselect 1;"),
        ("fails.sh", "false\ntrue"),
    ],
)
def test_a_failure_is_reported(runner, tmp_path, name, text):
    (tmp_path / name).write_text(text)

    with pytest.raises(AssertionError, match=r"exit status [13] on main"):
        runner.run(tmp_path / name)


PROBE = """
import importlib.metadata, importlib.util, pathlib, subprocess, sys
import pgq_sql, psycopg

def test(pytestconfig, pgq_database):
    source = pathlib.Path({source!r})
    assert pathlib.Path(pgq_sql.__file__).is_relative_to(source)
    assert pathlib.Path(pytestconfig.pluginmanager.get_plugin("pgq_sql").__file__).parent == source
    has_router = importlib.util.find_spec("pgq_sql.router") is not None
    assert has_router == (source / "pgq_sql/router").exists()
    child = [sys.executable, "-I", "-c", "import pgq_sql; print(pgq_sql.__file__)"]
    assert subprocess.check_output(child, env={{}}, text=True).strip() == pgq_sql.__file__
    assert importlib.metadata.version("pgq_sql").startswith("{release}.")
    assert f" {release}." in subprocess.check_output(["pgq", "--version"], text=True)
    for dsn in pgq_database, {dsn!r}:
        with psycopg.connect(dsn) as conn:
            assert conn.execute("select pgq_sql.schema_version()").fetchone() == ({schema!r},)
"""


@pytest.mark.slow
@pytest.mark.parametrize("release", SCHEMAS)
def test_a_release_runs_with_its_own_package_and_schema(runner, release, tmp_path):
    source = str(tree(release) / "python")
    probe = tmp_path / "test_probe.py"
    probe.write_text(
        PROBE.format(source=source, release=release, schema=SCHEMAS[release], dsn=runner.dsn)
    )

    assert "1 passed" in runner.run(probe)
