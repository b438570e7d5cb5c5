"""Every test belongs to the right targets of the Makefile."""

from types import SimpleNamespace

import pytest

from support import targets

QUICK = "pytest.mark.quick"


def test_the_listed_paths_exist():
    listed = (*targets.FULL, *targets.VERSIONED, *targets.PYTHON)
    assert [path for path in listed if not (targets.TESTS / path).exists()] == []


@pytest.mark.parametrize(
    ("folder", "source", "marker", "expected"),
    [
        ("new", "", None, {"quick"}),
        ("new", "", "full", {"full"}),
        ("install", "", None, {"full"}),
        ("install", QUICK, None, {"full"}),
        ("install", QUICK, "quick", {"quick"}),
        # The quick target does not import this file, so the full target must run the test.
        ("install", "a marker imported from elsewhere", "quick", {"full"}),
        ("handlers", "", None, {"quick", "python"}),
        ("handlers", "", "one_version", {"quick"}),
        ("races", "", None, {"quick", "versioned"}),
        ("races", "", "one_version", {"quick"}),
        ("new", "if server.version < 170000:", None, {"quick", "versioned"}),
        ("web", "conn.info.server_version", None, {"full", "versioned"}),
        ("new", "show server_version_num", None, {"quick", "versioned"}),
    ],
)
def test_targets_of_a_test(folder, source, marker, expected, tmp_path, monkeypatch):
    monkeypatch.setattr(targets, "TESTS", tmp_path)
    file = tmp_path / folder / "test_new.py"
    file.parent.mkdir()
    file.write_text(source)
    item = SimpleNamespace(path=file, get_closest_marker=lambda name: name == marker)
    assert {name for name in targets.NAMES if targets.includes(name, item)} == expected
    assert all(targets.may_include(name, file) for name in expected)


@pytest.mark.parametrize(
    ("file", "runner", "expected"),
    [
        ("handlers/test_outcomes.py", "threads", {"quick", "python"}),
        ("handlers/test_outcomes.py", "processes", {"full"}),
        ("handlers/test_outcomes.py", "loop in processes", {"python"}),
        ("integrations/test_task_trees.py", "loop in processes", {"full"}),
    ],
)
def test_a_case_with_a_child_process_runs_once(file, runner, expected):
    item = SimpleNamespace(
        path=targets.TESTS / file,
        get_closest_marker=lambda _: None,
        callspec=SimpleNamespace(params={"mode": SimpleNamespace(runner=runner)}),
    )
    assert {name for name in targets.NAMES if targets.includes(name, item)} == expected
