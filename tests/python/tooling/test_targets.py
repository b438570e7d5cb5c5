"""Every test belongs to the right targets of the Makefile."""

import subprocess
import sys
from collections import Counter
from types import SimpleNamespace

import pytest

from support import targets
from support.postgres.servers import ROOT

QUICK = "pytest.mark.quick"


def test_no_two_test_files_have_one_name():
    """Pytest cannot collect both in one run, and the stages of CI each collect only a part."""
    names = Counter(path.name for path in (ROOT / "tests/python").glob("*/test_*.py"))
    assert [name for name, count in names.items() if count > 1] == []


def test_the_listed_files_exist():
    listed = (*targets.QUICK, *targets.VERSIONED, *targets.PYTHON)
    assert [path for path in listed if not (targets.TESTS / path).is_file()] == [], (
        "correct these paths in tests/support/targets.py"
    )


@pytest.mark.parametrize(
    ("path", "source", "marker", "expected"),
    [
        ("client/test_client.py", "", None, {"quick"}),
        ("client/test_client.py", "", "full", {"full"}),
        ("install/test_new.py", "", None, {"full"}),
        ("install/test_new.py", QUICK, None, {"full"}),
        ("install/test_new.py", QUICK, "quick", {"quick"}),
        # The quick target does not import this file, so the full target must run the test.
        ("install/test_new.py", "a marker imported from elsewhere", "quick", {"full"}),
        ("handlers/test_failures.py", "", None, {"quick", "python"}),
        ("handlers/test_failures.py", "", "one_version", {"quick"}),
        ("races/test_interleavings.py", "", None, {"quick", "versioned"}),
        ("races/test_interleavings.py", "", "one_version", {"quick"}),
        ("new/test_new.py", "if server.version < 170000:", None, {"full", "versioned"}),
        ("web/test_new.py", "conn.info.server_version", None, {"full", "versioned"}),
        ("new/test_new.py", "show server_version_num", None, {"full", "versioned"}),
    ],
)
def test_targets_of_a_test(path, source, marker, expected, tmp_path, monkeypatch):
    monkeypatch.setattr(targets, "TESTS", tmp_path)
    file = tmp_path / path
    file.parent.mkdir()
    file.write_text(source)
    item = SimpleNamespace(path=file, get_closest_marker=lambda name: name == marker)
    assert {name for name in targets.NAMES if targets.includes(name, item)} == expected
    assert all(targets.may_include(name, file) for name in expected)


@pytest.mark.parametrize(
    ("file", "runner", "expected"),
    [
        ("handlers/test_failures.py", "threads", {"quick", "python"}),
        ("handlers/test_failures.py", "processes", {"full"}),
        ("handlers/test_failures.py", "loop in processes", {"python"}),
        ("worker/test_steps.py", "processes", {"full"}),
    ],
)
def test_a_case_with_a_child_process_runs_once(file, runner, expected):
    item = SimpleNamespace(
        path=targets.TESTS / file,
        get_closest_marker=lambda _: None,
        callspec=SimpleNamespace(params={"mode": SimpleNamespace(runner=runner)}),
    )
    assert {name for name in targets.NAMES if targets.includes(name, item)} == expected


def case(name, file="handlers/test_outcomes.py", runner=None, **markers):
    return SimpleNamespace(
        nodeid=f"{file}::{name}",
        path=targets.TESTS / file,
        get_closest_marker={one: SimpleNamespace(args=args) for one, args in markers.items()}.get,
        callspec=SimpleNamespace(params={"mode": SimpleNamespace(runner=runner)}),
    )


def test_ci_runs_every_nth_of_the_cases_that_are_not_slow():
    first = [case(f"first[{n}]", sample=[3]) for n in range(5)]
    second = [case(f"second[{n}]", sample=[2]) for n in range(3)]
    items = [case("first[slow]", sample=[3], slow=[]), *first, case("other"), *second]
    assert list(targets.slow_cases(items)) == [first[1], first[2], first[4], second[1]]


def test_a_case_that_runs_before_a_release_is_slow():
    marked = case("test[0005]", before_release=[])
    assert list(targets.slow_cases([case("test[0001]"), marked])) == [marked]


def test_a_case_for_the_second_python_is_slow_if_that_target_omits_its_file():
    listed = case("test", "handlers/test_failures.py", "loop in processes")
    omitted = case("test", "handlers/test_outcomes.py", "loop in processes")
    assert list(targets.slow_cases([listed, omitted, case("test", runner="processes")])) == [
        omitted
    ]


@pytest.mark.full
@pytest.mark.parametrize(
    ("target", "path", "selects_full_tests"),
    [
        ("quick", "install", False),
        ("quick", "install/test_install.py", True),
        ("full", "install/test_install.py", True),
    ],
)
def test_what_the_command_line_selects(target, path, selects_full_tests):
    options = [f"--target={target}", "--collect-only", "-q", "-k", "alembic", targets.TESTS / path]
    listed = subprocess.check_output(
        [sys.executable, "-m", "pytest", *options], cwd=ROOT, text=True
    )
    assert "::test_alembic_installs_and_removes_the_schema" in listed
    assert ("::test_alembic_takes_over_from_psql" in listed) == selects_full_tests
    assert "::test_installed_schema_works" not in listed
