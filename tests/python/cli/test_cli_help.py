"""The help of `pgq` and of its commands."""

import re
from collections import Counter

import pytest

from pgq_sql.cli._help_panels import PANELS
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


def options_by_command(group=COMMAND):
    for name, command in getattr(group, "commands", {}).items():
        yield name, [one for one in command.params if one.param_type_name == "option"]
        yield from options_by_command(command)


def test_no_command_lists_more_than_20_flags_together():
    for name, options in options_by_command():
        sizes = Counter(one.rich_help_panel for one in options)
        sizes[None] += 1  # --help
        assert max(sizes.values()) <= 20, f"add flags of {name} to PANELS in cli/_help_panels.py"


def test_the_panels_list_existing_flags_once():
    flags = {one.opts[0] for _, options in options_by_command() for one in options}
    listed = " ".join(PANELS.values()).split()
    assert sorted(listed) == sorted(flags.intersection(listed))


@pytest.mark.parametrize(
    ("command", "usual", "title", "other"),
    [
        ("enqueue", "--delay", "Duplicates", "--dedup-key"),
        ("cancel", "--dry-run", "Filters", "--dedup-key"),
        ("worker", "--concurrency", "Tuning", "--prefetch"),
        ("schedules add", "--cron", "Connection", "--dsn"),
    ],
)
def test_the_usual_flags_come_first(command, usual, title, other):
    panels = dict(re.findall(r"╭─ (.*?) ─(.*?)╯", help_of(*command.split()), re.DOTALL))
    assert list(panels)[:2] == ["Arguments", "Options"]
    assert f"│ {usual} " in panels["Options"]
    assert f"│ {other} " in panels[title]
