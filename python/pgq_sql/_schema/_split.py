"""Splits SQL text into statements, because asyncpg runs only one at a time."""

import re
from collections.abc import Iterator

# Matches a semicolon and every construct that can contain one. A dollar quote or the E of E'…' must
# not continue an identifier: a$b$c is one name.
_TOKEN = re.compile(
    r"""(?P<space>\s+|--[^\n]*)
      | (?P<comment>/\*)
      | (?P<dollar>(?<![\w$])\$(?:[^\W\d]\w*)?\$)
      | (?P<escaped>(?<![\w$])[eE]'(?:[^'\\]|\\.|'')*')
      | (?P<quoted>'[^']*'|"[^"]*")
      | (?P<atomic>(?<![\w$])begin\s+atomic(?![\w$]))
      | (?P<end>;)
      | (?P<open>(?<![\w$])[eE]'|['"])
      | (?P<other>[\w$]+|.)""",
    re.VERBOSE | re.DOTALL | re.IGNORECASE,
)


def split(text: str) -> Iterator[str]:
    """Split SQL into statements, each with its leading comments and its semicolon."""
    start = at = 0
    empty = True
    while token := _TOKEN.match(text, at):
        at = token.end()
        match token.lastgroup:
            case "space":
                continue
            case "comment":
                at = _comment_end(text, at)
                continue
            case "dollar":
                at = text.find(token[0], at) + len(token[0])
                if at < token.end():
                    raise ValueError(f"{token[0]} is not closed")
            case "open":
                raise ValueError(f"{token[0][-1]} is not closed")
            case "atomic":
                raise ValueError("bodies in `begin atomic … end` are not understood, use $$ … $$")
            case "end":
                if not empty:
                    yield text[start:at].strip()
                start, empty = at, True
                continue
        empty = False
    if not empty:
        raise ValueError(f"no semicolon after: {text[start:].strip()[:60]}")


def _comment_end(text: str, at: int) -> int:
    """Return the end of a block comment, which may contain nested ones."""
    depth = 1
    while depth:
        edge = re.compile(r"/\*|\*/").search(text, at)
        if edge is None:
            raise ValueError("/* is not closed")
        depth += 1 if edge[0] == "/*" else -1
        at = edge.end()
    return at
