"""Parse the COMMENT ON of a public function. sql/README.md describes the format."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass

ENTRY = re.compile(r"  (\w+): (\S.*(?:\n    \S.*)*)(?:\n|\Z)")


class CommentError(Exception):
    """A comment does not have the format, or does not match its function."""


@dataclass(frozen=True)
class Comment:
    """The parts of a function's comment."""

    paragraphs: list[str]
    """The summary and the paragraphs that follow it."""
    arguments: dict[str, str]
    options: dict[str, str]
    """The keys of the argument `options`."""
    errors: str
    """The paragraph that begins with `Errors:`, if there is one."""
    example: str


def parse(function: str, arguments: Sequence[str], text: str) -> Comment:
    """Parse the comment of a function that has the given input arguments."""
    try:
        comment = _parts(text)
        _check_arguments(list(comment.arguments), list(arguments))
    except CommentError as error:
        raise CommentError(f"comment on function {function}: {error}") from None
    return comment


def _parts(text: str) -> Comment:
    head, _, example = text.strip("\n").partition("\n\nExample:\n")
    example = textwrap.dedent(example)
    if ";\n" not in f"{example}\n":
        raise CommentError("end it with a blank line, `Example:` and statements with semicolons")
    paragraphs: list[str] = []
    lists: dict[str, dict[str, str]] = {}
    errors = ""
    for block in head.split("\n\n"):
        title, _, body = block.partition("\n")
        if title in ("Arguments:", "Options:") and title not in lists:
            lists[title] = _entries(title, body)
        elif block.startswith("Errors:") and not errors:
            errors = block
        elif lists or errors:
            raise CommentError(f"move this paragraph before the arguments and errors: {title}")
        else:
            paragraphs.append(block)
    if not paragraphs:
        raise CommentError("begin it with a summary")
    return Comment(
        paragraphs, lists.get("Arguments:", {}), lists.get("Options:", {}), errors, example
    )


def _entries(title: str, body: str) -> dict[str, str]:
    if rest := ENTRY.sub("", body):
        raise CommentError(
            f"an entry of `{title}` is `  name: text`, and continues after four spaces:"
            f" {rest.splitlines()[0]!r}"
        )
    entries: dict[str, str] = {}
    for name, description in ENTRY.findall(body):
        if name in entries:
            raise CommentError(f"{name} is listed twice")
        entries[name] = " ".join(description.split())
    return entries


def _check_arguments(listed: list[str], declared: list[str]) -> None:
    if unknown := [name for name in listed if name not in declared]:
        raise CommentError(f"the function has no argument {', '.join(unknown)}")
    if missing := [name for name in declared if name not in listed]:
        raise CommentError(f"`Arguments:` lacks {', '.join(missing)}")
    if listed != declared:
        raise CommentError(f"list the arguments in this order: {', '.join(declared)}")
