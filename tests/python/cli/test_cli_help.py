"""The help of `pgq` and of its commands."""

import pytest

from support.commands.cli import COMMAND, UNREACHABLE, pgq


def help_of(*words):
    return pgq(UNREACHABLE, *words, "--help", env={"COLUMNS": "80"}).out


def test_the_overview_starts_with_worker_and_web_and_has_one_line_per_command():
    text = help_of()
    lines = [line for line in text[text.index("─ Run ") :].splitlines() if line.startswith("│")]
    names = [line.split()[1] for line in lines]
    assert names[:2] == ["worker", "web"]
    assert sorted(names) == sorted(COMMAND.commands)
    assert "Exit" not in text


@pytest.mark.parametrize("words", [("stats",), ("groups",), ("groups", "pause")])
def test_a_command_names_the_common_exit_codes(words):
    assert "2 usage error, 3 database unreachable" in help_of(*words)


def test_a_command_names_its_own_exit_codes():
    assert "Exit with 1 if any is not cancelled." in help_of("cancel")
    assert "124" in help_of("wait")
