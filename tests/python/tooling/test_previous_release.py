"""The lab command that runs the previous release's tests on the working tree."""

import shutil

import pytest

from bench.harness.baseline import COMMITS
from lab.previous import checkout, command, differences
from lab.previous.renames import rewrite
from support.install import releases
from support.postgres.servers import ROOT

PREVIOUS = list(COMMITS)[-1]

RENAMED = {
    "pgq_sql._a": "pgq_sql._b",
    "pgq_sql._b": "pgq_sql._c",
    "pgq_sql._a._moved": "pgq_sql.worker._new",
}


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("import pgq_sql._a._x", "import pgq_sql._b._x"),
        ("patch('pgq_sql._a._moved.X')", "patch('pgq_sql.worker._new.X')"),
        ("pgq_sql._a.call(1)", "pgq_sql._b.call(1)"),
        ("from pgq_sql._a._x import X  # why", "from pgq_sql._b._x import X as X  # why"),
        (
            "from pgq_sql._a import (\n    _moved,  # why\n    _x as y,\n)",
            "from pgq_sql.worker import _new as _moved; from pgq_sql._b import _x as y\n\n\n",
        ),
        ("'from pgq_sql import _b; f()'", "'from pgq_sql import _c as _b; f()'"),
        ("from pgq_sql._ab import X, Y", None),
        ("select * from pgq_sql._a() i", None),
    ],
)
def test_renamed_modules_are_replaced(old, new):
    assert rewrite(old, RENAMED) == (new or old)


def test_the_list_is_for_the_previous_release():
    assert differences.read().release == PREVIOUS


def entry(*tests, table="expected", kind="private name", reason="Why."):
    return f"[[{table}]]\ntests = {list(tests)}\nkind = {kind!r}\nreason = {reason!r}\n"


def listing(folder, text):
    path = folder / "listing.toml"
    path.write_text(f'release = "{PREVIOUS}"\n{text}')
    return path


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (entry("tests/sql", kind="better default"), "must be one of"),
        (entry("tests/sql", reason=""), "has no reason"),
        ('renamed = {"pgq_sql.worker" = "pgq_sql._worker"}', "not a private name"),
    ],
)
def test_an_invalid_entry_is_rejected(tmp_path, text, message):
    with pytest.raises(ValueError, match=message):
        differences.read(listing(tmp_path, text))


def test_paths_are_told_from_options():
    arguments = ["./tests/sql/", "-k", "tests", "tests/a.py::test[a//b]", "--ignore", "tests/b"]
    assert command.split(arguments) == (
        ["tests/sql", "tests/a.py::test[a//b]"],
        ["-k", "tests", "--ignore", "tests/b"],
    )


FILE = "tests/python/test_old.py"
PASSES = "def test_passes(): pass\n"
FAILS = "def test_fails(): assert False\n"
FAILS_ONCE = "import os\ndef test_once(): os.path.exists('ran') or (os.mkdir('ran'), 1 / 0)\n"
CRASHES_ONCE = FAILS_ONCE.replace("1 / 0", "os._exit(0)")
FAILS_LAST = "import pytest\n@pytest.fixture\ndef late(): yield; 1 / 0\ndef test_late(late): pass\n"

RUNS = {
    "listed": (PASSES + FAILS, entry(f"{FILE}::test_fails"), [], 0, "1 failed as expected"),
    "not listed": (FAILS + FAILS_LAST, "", [], 1, f"failed: {FILE}::test_late"),
    "repeated": (FAILS_ONCE, "", [], 0, f"passed when repeated: {FILE}::test_once"),
    "stale": (PASSES + FAILS, entry(FILE), [], 1, f"stale: {FILE}::test_passes passed"),
    "unknown": (PASSES, entry(f"{FILE}::test_pass"), [], 1, "test_pass matches no test"),
    "not selected": (
        PASSES + FAILS,
        entry(f"{FILE}::test_fails", "tests/sql/claim.sql"),
        [FILE, "-k", "passes"],
        0,
        "ok: 1 passed",
    ),
    "omitted": (PASSES + FAILS, entry(f"{FILE}::test_fails", table="omitted"), [], 0, "1 passed"),
    "import error": ("import _gone", entry(FILE), [], 1, f"{FILE} could not be collected"),
    "exit": (PASSES + CRASHES_ONCE, "", [], 1, "1 of the selected tests did not run"),
    "crash": (CRASHES_ONCE + PASSES, entry(f"{FILE}::test_once"), ["-n1"], 1, "crashed pytest"),
    "stopped early": (FAILS_ONCE + PASSES, "", ["-x"], 1, "1 of the selected tests did not run"),
    "all skipped": ("import pytest\ndef test(): pytest.skip()", "", [], 1, "no test ran"),
}


@pytest.mark.parametrize(("source", "text", "arguments", "status", "line"), RUNS.values(), ids=RUNS)
def test_the_result_of_a_run(tmp_path, monkeypatch, capsys, source, text, arguments, status, line):
    # The installed plugins would take most of the time.
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p xdist.plugin")
    path = listing(tmp_path, text)
    command.add_plugin(tmp_path, path)
    (tmp_path / FILE).parent.mkdir()
    (tmp_path / FILE).write_text(source)

    paths, options = command.split(["-n0", *arguments])
    assert command.check(tmp_path, differences.read(path), paths, options) == status
    assert line in capsys.readouterr().out


@pytest.fixture
def root(tmp_path):
    """A working tree with the package of this one, and a copy of sql/."""
    releases.tree(list(releases.SCHEMAS)[-1])  # Skips the test if Git lacks the release.
    folder = tmp_path / "root"
    shutil.copytree(ROOT / "sql", folder / "sql")
    for name in (".git", *checkout.LINKED):
        (folder / name).symlink_to(ROOT / name)
    return folder


@pytest.mark.slow
def test_a_break_in_the_schema_is_found(root, tmp_path, capsys):
    with (root / "sql/pgq_sql.sql").open("a") as schema:
        schema.write("alter function pgq_sql.pop rename to take;")

    text = "".join(f"{old!r} = {new!r}\n" for old, new in differences.read().renamed.items())
    arguments = ["tests/sql/pop.sql", "tests/sql/progress.sql", "-n0"]
    assert command.main(arguments, root, listing(tmp_path, f"[renamed]\n{text}")) == 1
    assert capsys.readouterr().out.splitlines() == [
        f"failed: {differences.node_id('tests/sql/pop.sql')}",
        f"release {PREVIOUS}: FAILED: 1 passed, 0 skipped, 0 failed as expected,"
        " 0 passed when repeated, 1 failed, 0 stale, 0 errors",
    ]


@pytest.mark.slow
def test_the_run_is_refused_if_python_imports_another_package(root, capsys):
    (root / "python").unlink()
    (root / "python/pgq_sql").mkdir(parents=True)

    assert command.main(["tests/sql/pop.sql"], root) == 1
    assert "cannot use the working tree" in capsys.readouterr().out
