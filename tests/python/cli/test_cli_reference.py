"""docs/reference/cli.md covers every command and option."""

import re

import pytest
import typer

from pgq_sql.cli import app
from support.servers import ROOT

PAGE = (ROOT / "docs/reference/cli.md").read_text()
COMMANDS = typer.main.get_command(app).commands


def section(name):
    """Return a command's section of the page."""
    _, _, rest = PAGE.partition(f"\n## {name}\n")
    return rest.partition("\n## ")[0]


def options(name):
    """Return the flags of a command's options, except those that all commands share."""
    common = {"schema", "help", "as_json"} | ({"dsn"} if name != "demo" else set())
    command = COMMANDS[name]
    params = [*command.params]
    for subcommand in getattr(command, "commands", {}).values():
        params += subcommand.params
    found = [item for item in params if item.name not in common]
    return [
        [*item.opts, *item.secondary_opts] for item in found if item.param_type_name == "option"
    ]


def test_the_reference_has_every_command():
    named = re.findall(r"^## (.*)$", PAGE, re.MULTILINE)
    assert set(COMMANDS) <= set(named)
    assert set(named) - set(COMMANDS) == {"All commands", "Exit codes"}


@pytest.mark.parametrize("name", COMMANDS)
def test_the_reference_has_every_option(name):
    text = section(name) + (section("create") if name == "alter" else "")
    filters = PAGE.partition("\n### Filters\n")[2].partition("\n#")[0]
    described = text + (filters if "(#filters)" in text else "")
    missing = [item for names in options(name) for item in names if f"`{item}" not in described]
    assert missing == []
    known = {item for names in options(name) for item in names} | {"--dsn", "--schema", "--json"}
    assert set(re.findall(r"`(--?[a-z][a-z-]*)", text)) <= known


def test_every_command_supports_json():
    subcommands = [
        item for command in COMMANDS.values() for item in getattr(command, "commands", {}).values()
    ]
    assert len(subcommands) == 14
    for command in [*COMMANDS.values(), *subcommands]:
        if getattr(command, "invoke_without_command", True):
            assert "as_json" in {item.name for item in command.params}, command.name
