"""The generated reference covers every command and option, and its notes name no others."""

import re

import pytest
import typer

from build_cli_reference import NOTES, render
from pgq_sql.cli import app

pytestmark = pytest.mark.core

COMMANDS = dict(typer.main.get_command(app).commands)
COMMANDS |= {
    f"{name} {word}": subcommand
    for name, command in COMMANDS.items()
    for word, subcommand in getattr(command, "commands", {}).items()
}


@pytest.fixture(scope="module")
def sections():
    _, *parts = re.split(r"^###? (.*)\n", render(NOTES.read_text()), flags=re.MULTILINE)
    return dict(zip(parts[::2], parts[1::2], strict=True))


def flags(command):
    options = [item for item in command.params if item.param_type_name == "option"]
    return {flag for item in options for flag in (*item.opts, *item.secondary_opts)}


def named_flags(text):
    return set(re.findall(r"`(--?[a-z][a-z-]*)", text))


@pytest.mark.parametrize("name", COMMANDS)
def test_a_section_has_exactly_the_options_of_its_command(sections, name):
    text, own = sections[name], flags(COMMANDS[name])
    common = {"--dsn", "--schema", "--json", "--queue", "-q"}
    filters = named_flags(sections["Filters"]) if "(#filters)" in text else set()
    # A reference to another command names only the first spelling of each option.
    described = {flag.replace("--no-", "--") for flag in named_flags(text) | filters | common}
    assert {flag.replace("--no-", "--") for flag in own} <= described
    assert named_flags(text) <= own | common


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("## purge\n", "## empty\n", "unknown commands: empty"),
        ("@option --cascade ", "@option --recursive ", "unknown options: --recursive"),
    ],
)
def test_a_note_for_something_that_does_not_exist_is_rejected(old, new, message):
    with pytest.raises(ValueError, match=message):
        render(NOTES.read_text().replace(old, new))


def test_every_command_supports_json():
    assert [name for name, command in COMMANDS.items() if "--json" not in flags(command)] == [
        "router"
    ]
