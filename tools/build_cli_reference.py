"""Generate docs/reference/cli.md from the commands and from cli_reference.md.

That file has the general part of the page, followed by a section of notes for each command that
needs one. The generator replaces or consumes the lines that start with `@`:

* `@commands`, `@common` and `@flags` are the tables of commands and of shared options.
* `@arguments` is the list of the arguments that several commands share.
* `@filters` is the list of the options that make up a filter.
* `@option FLAG TEXT` adds text to the description of an option in the same section.
* `@like COMMAND` refers to another command for the options that both have.
"""

from __future__ import annotations

import inspect
import re
import sys
from collections import Counter
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any, get_args

import typer

from pgq_sql.cli import app
from pgq_sql.cli._syntax import QUEUE_OPTION

ROOT = Path(__file__).resolve().parents[1]
NOTES = ROOT / "tools" / "cli_reference.md"
PAGE = ROOT / "docs" / "reference" / "cli.md"
FIX = "make reference"

HEAD = """\
<!-- Written by tools/build_cli_reference.py: edit the commands or tools/cli_reference.md, \
then `make reference`. -->
"""
METAVARS = {float: "FLOAT", int: "INTEGER", Path: "PATH"}
"""The placeholder for an option that declares none, by its type. Other options take TEXT."""

MIN_COMMON = 3
"""An argument that this many commands describe alike is described once."""

Options = dict[str, tuple[str, str]]
"""The spelling and the description of each option, by its first flag."""


def render(notes: str) -> str:
    """Return the text of the page. Raise ValueError if a note is for nothing that exists."""
    commands = dict(_walk(typer.main.get_command(app)))
    options = {name: _options(command) for name, command in commands.items()}
    common = options["queues"]
    filters = _without(options["suspend"], common)
    # Many commands have these two flags, which the general part describes.
    flags = {"--dry-run": filters.pop("--dry-run"), "--yes": options["purge"]["--yes"]}

    general, _, rest = notes.partition("\n<!-- Commands -->\n")
    _, *parts = re.split(r"^## (.*)\n", rest, flags=re.MULTILINE)
    sections = dict(zip(parts[::2], parts[1::2], strict=True))
    if unknown := sections.keys() - commands.keys():
        raise ValueError(f"there are notes for unknown commands: {', '.join(sorted(unknown))}")

    counts = Counter(line for command in commands.values() for line in _argument_lines(command))
    # QUEUE is not among them, because its meaning differs between commands.
    arguments = [line for line, n in counts.items() if n >= MIN_COMMON and "`QUEUE`" not in line]

    general = general.replace("@commands", _index(commands))
    general = general.replace("@arguments", "\n".join(arguments))
    general = general.replace("@filters", ", ".join(spelling for spelling, _ in filters.values()))
    for directive, shared in (("@common", common), ("@flags", flags)):
        block = re.search(rf"^{directive}\n(?:@option .*\n)*", general, re.MULTILINE)
        assert block is not None
        general = general.replace(block[0], _tables(shared, block[0], {}) + "\n")

    blocks = [general.strip()]
    for name, command in commands.items():
        text = sections.get(name, "")
        own = _without(options[name], common)
        if any(one.name == QUEUE_OPTION for one in command.params):
            del own["--queue"]  # the general part describes it
        blocks.append(f"{'###' if ' ' in name else '##'} {name}")
        blocks += _introduction(name, command, arguments)
        takes = ["a [filter](#filters)"] if _without(own, filters) != own else []
        takes += [f"[`{flag}`](#all-commands)" for flag in flags if own.get(flag) == flags[flag]]
        own = _without(own, filters | flags)
        if takes:
            listed = " and ".join(filter(None, [", ".join(takes[:-1]), takes[-1]]))
            blocks.append(f"The command takes {listed}.")
        if like := re.search(r"^@like (.*)$", text, re.MULTILINE):
            others = _without(own, options[like[1]])
            alike = ", ".join(f"`{flag}`" for flag in own if flag not in others)
            blocks.append(f"These options work as for [{like[1]}](#{like[1]}): {alike}.")
            own = others
        panels = {one.opts[0]: one.rich_help_panel for one in command.params}
        blocks.append(_tables(own, text, panels))
        blocks.append(re.sub(r"^@.*\n", "", text, flags=re.MULTILINE).strip())
    return HEAD + "\n\n".join(filter(None, blocks)) + "\n"


def _walk(group: Any, prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, command in getattr(group, "commands", {}).items():
        yield prefix + name, command
        yield from _walk(command, f"{prefix}{name} ")


def _index(commands: dict[str, Any]) -> str:
    panels: dict[str, list[str]] = {}
    for name, command in commands.items():
        if " " not in name:
            panels.setdefault(command.rich_help_panel, []).append(f"[{name}](#{name})")
    rows = (f"| {panel} | {', '.join(links)} |" for panel, links in panels.items())
    return "\n".join(["| Purpose | Commands |", "|---|---|", *rows])


def _introduction(name: str, command: Any, common: Collection[str]) -> Iterator[str]:
    """Yield a command's description, and then its usage if it has arguments."""
    yield inspect.cleandoc(command.help)
    words = [
        (label if one.required else f"[{label}]") + "..." * (one.nargs == -1)
        for label, one in _arguments(command).items()
    ]
    if words:
        yield f"`pgq {name} {' '.join(words)}`"
        yield "\n".join(line for line in _argument_lines(command) if line not in common)


def _arguments(command: Any) -> dict[str, Any]:
    return {
        (one.metavar or one.name.upper()).rstrip("."): one
        for one in command.params
        if one.param_type_name == "argument"
    }


def _argument_lines(command: Any) -> list[str]:
    """Return a list item for each argument, unless its help only repeats the label."""
    return [
        f"* `{label}`: {_description(one)}"
        for label, one in _arguments(command).items()
        if not re.fullmatch(r"\w+ (name|id)s?\.|Names? of (the limit|limits)\.", one.help)
    ]


def _options(command: Any) -> Options:
    found = {}
    for one in command.params:
        if one.param_type_name == "option":
            flags = [*one.opts, *one.secondary_opts]
            if not one.is_flag:
                annotation = inspect.signature(command.callback).parameters[one.name].annotation
                kind = get_args(annotation)[0]
                flags[-1] += f" {one.metavar or METAVARS.get((*get_args(kind), kind)[0], 'TEXT')}"
            found[one.opts[0]] = ", ".join(f"`{flag}`" for flag in flags), _description(one)
    return found


def _description(parameter: Any) -> str:
    text: str = re.sub(
        r"(?<![\w-])--[a-z]+(?:-[a-z]+)*|(?<= )-n\b|PG[A-Z_*]+|@\w+|@>", r"`\g<0>`", parameter.help
    )
    if parameter.required and parameter.param_type_name == "option":
        text += (
            f" Required unless `{parameter.envvar}` is set." if parameter.envvar else " Required."
        )
    elif parameter.envvar:
        text += f" The variable `{parameter.envvar}` overrides the default."
    if parameter.default:
        text += (
            f" Default: `{parameter.opts[0] if parameter.default is True else parameter.default}`."
        )
    return text


def _without(options: Options, shared: Options) -> Options:
    """Return the options that `shared` lacks or describes differently."""
    return {flag: one for flag, one in options.items() if shared.get(flag) != one}


def _tables(options: Options, notes: str, panels: dict[str, str | None]) -> str:
    """Return a table for each panel of the help. `panels` has the title for each flag."""
    added = dict(re.findall(r"^@option (\S+) (.*)$", notes, re.MULTILINE))
    if unknown := added.keys() - options.keys():
        raise ValueError(f"there are notes for unknown options: {', '.join(sorted(unknown))}")
    tables: dict[str, list[str]] = {}
    for flag, (spelling, description) in options.items():
        title = panels.get(flag) or "Option"
        text = f"{description} {added[flag]}" if flag in added else description
        rows = tables.setdefault(title, [f"| {title} | Description |", "|---|---|"])
        rows.append(f"| {spelling} | {text} |")
    return "\n\n".join("\n".join(rows) for rows in tables.values())


def main(arguments: list[str]) -> int:
    """Write the page, or with --check fail if it is out of date."""
    page = render(NOTES.read_text())
    if "--check" not in arguments:
        PAGE.write_text(page)
        print(f"wrote {PAGE.relative_to(ROOT)}")
    elif PAGE.read_text() != page:
        print(f"{PAGE.relative_to(ROOT)} is stale\nfix: {FIX}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
