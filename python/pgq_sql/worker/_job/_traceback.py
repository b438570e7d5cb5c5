"""Formats an exception's traceback in Python's usual form, within a length limit."""

from __future__ import annotations

import re
import sys
import sysconfig
from collections.abc import Iterator
from functools import cache, lru_cache
from itertools import islice
from traceback import StackSummary, TracebackException, extract_tb, format_exception
from types import TracebackType
from typing import Any

from ..._text._controls import CONTROLS, escaped

NAME_LIMIT = 300
MESSAGE_LIMIT = 1000
FRAME_LIMIT = 600
"""The maximum length of one frame's text, in characters."""
MAX_FRAMES = 10_000
"""The number of frames that are read from one exception."""
MAX_SHOWN = 128
"""The number of frames that are shown of one exception."""
FEW_SHOWN = 8
"""The number of frames below which long messages are cut first."""
MAX_EXCEPTIONS = 32
"""The number of exceptions that are read from a chain and its groups."""
MAX_NOTES = 10
GROUP_WIDTH = 15

PACKAGE = __name__.partition(".")[0]
INSTALLED = re.compile(r"[/\\](site|dist)-packages[/\\]")
MARKERS = re.compile(r"^ +[~^]+\n", re.MULTILINE)
STANDARD = (sysconfig.get_path("stdlib"), "<frozen ")
OMITTED = TracebackException(Exception, Exception("(omitted)"), None)


def format_traceback(error: BaseException, limit: int) -> tuple[str, bool]:
    """Return the traceback without this package's frames, and whether Python's own is safe to log.

    The text is empty if it would only repeat the headline.
    """
    nodes: list[_Node] = []
    root = _read(error, nodes)
    is_small = len(nodes) < MAX_EXCEPTIONS and all(node.is_plain() for node in nodes)
    is_safe = is_small and _is_printable(error)
    if len(nodes) == 1 and len(root.texts) == 1 and not root.stack:
        return "", is_safe
    frames, characters = MAX_SHOWN, MESSAGE_LIMIT
    while len(text := "".join(root.format()).rstrip()) > limit:
        if frames > FEW_SHOWN:
            frames -= frames // 4
        elif characters > 300:
            characters = 300
        elif frames > 1:
            frames -= 1
        elif characters > 80:
            characters = 80
        else:
            # The exception that the handler raised comes last.
            return "...\n" + text[4 - limit :].partition("\n")[2], is_safe
        for node in nodes:
            node.stack.shown = frames
            node.cut_texts(characters)
    return text, is_safe


def _read(error: BaseException, nodes: list[_Node]) -> Any:
    """Add an exception, its group members and its cause to `nodes`, and return its own node."""
    if len(nodes) == MAX_EXCEPTIONS:
        return OMITTED
    node = _Node(error)
    nodes.append(node)
    if issubclass(type(error), BaseExceptionGroup):
        members = vars(BaseExceptionGroup)["exceptions"].__get__(error)
        node.exceptions = [_read(one, nodes) for one in members[:GROUP_WIDTH]]
        # The base class only counts the other members.
        node.exceptions += [OMITTED] * (len(members) - GROUP_WIDTH)
    link = "__cause__"
    if _builtin(error, link) is None and not _builtin(error, "__suppress_context__"):
        link = "__context__"
    earlier = _builtin(error, link)
    if earlier is not None and all(earlier is not one.error for one in nodes):
        setattr(node, link, _read(earlier, nodes))
    return node


class _Node(TracebackException):
    """One exception. The base class formats the links, but would read without bounds and raise."""

    exceptions: Any
    stack: _Stack

    def __init__(self, error: BaseException) -> None:
        super().__init__(Exception, Exception(), None)
        self.error = error
        self.texts = [headline(error), *_notes(error)]
        self.stack = _Stack(error)
        self.cut_texts(MESSAGE_LIMIT)

    def is_plain(self) -> bool:
        """Return whether the exception was read whole, and has no control characters."""
        if len(self.exceptions or ()) > GROUP_WIDTH:
            return False
        return all(len(one) < MESSAGE_LIMIT and not CONTROLS.search(one) for one in self.texts)

    def cut_texts(self, limit: int) -> None:
        """Shorten the message and the notes."""
        self.texts = [one if len(one) <= limit else f"{one[:limit]}..." for one in self.texts]

    def format_exception_only(self, **_: object) -> Any:
        lines = "\n".join(self.texts).split("\n")
        # Indent further lines, so that a message cannot pass for a log record.
        yield "\n    ".join(map(escaped, lines)) + "\n"


class _Stack(StackSummary):
    """The frames of one exception, of which the outermost and the innermost ones are shown."""

    def __init__(self, error: BaseException) -> None:
        entries: Any = (one for one in _entries(from_handler(error)) if not _is_internal(one))
        super().__init__(entries)
        self._frame_text: Any = cache(_frame_text)
        self.shown = MAX_SHOWN

    def format(self, **_: object) -> list[str]:
        outer, omitted = (self.shown + 1) // 2, max(len(self) - self.shown, 0)
        lines = [self._frame_text(one) for one in self[:outer] + self[outer + omitted :]]
        if omitted:
            lines.insert(outer, f"  [{omitted} of {len(self)} frames omitted]\n")
        return lines if self.shown == MAX_SHOWN else [MARKERS.sub("", one) for one in lines]


def class_path(error: BaseException) -> str:
    """Return the module and the qualified name of the exception's class."""
    kind = type(error)
    return f"{kind.__module__}.{kind.__qualname__}"


def headline(error: BaseException) -> str:
    """Return the exception's type and message. Never raises."""
    try:
        name = class_path(error).removeprefix("builtins.")[:NAME_LIMIT]
    except BaseException:
        return "(details unavailable)"
    return f"{name}: {text}" if (text := message(error)) else name


def message(value: object) -> str:
    """Return the start of the value's text. Never raises."""
    try:
        return str.__str__(str(value)[:MESSAGE_LIMIT])
    except BaseException:
        return "(message unavailable)"


def from_handler(error: BaseException) -> TracebackType | None:
    """Return the exception's traceback without the frames through which the worker called."""
    start: TracebackType | None = _builtin(error, "__traceback__")
    for entry in _entries(start):
        file = entry.tb_frame.f_code.co_filename
        if _is_internal(entry):
            start = entry.tb_next
        elif _package_of(entry) not in sys.stdlib_module_names or not is_library(file):
            break
    return start


@lru_cache(maxsize=1024)
def is_library(file: str) -> bool:
    """Return whether the file belongs to the standard library or to an installed package."""
    return file.startswith(STANDARD) or INSTALLED.search(file) is not None


def _frame_text(entry: TracebackType) -> str:
    try:
        alone = TracebackType(None, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
        text = extract_tb(alone, limit=1).format()[0]
    except BaseException:  # a module's loader supplies the source
        code = entry.tb_frame.f_code
        text = f'  File "{code.co_filename}", in {code.co_name} (source unavailable)'
    return "".join(f"{escaped(line)}\n" for line in text[:FRAME_LIMIT].rstrip().split("\n"))


def _entries(entry: TracebackType | None) -> Iterator[TracebackType]:
    for _ in range(MAX_FRAMES):
        if entry is None:
            return
        yield entry
        entry = entry.tb_next


def _is_printable(error: BaseException) -> bool:
    # Python also prints the names in the frames, and the source of a SyntaxError.
    try:
        return not CONTROLS.search("".join(format_exception(error)).replace("\n", ""))
    except BaseException:
        return False


def _notes(error: BaseException) -> list[str]:
    try:
        return [message(note) for note in islice(getattr(error, "__notes__", ()), MAX_NOTES)]
    except BaseException:
        return []


def _builtin(error: BaseException, name: str) -> Any:
    """Read an attribute as the interpreter does, although the exception's class may override it."""
    return vars(BaseException)[name].__get__(error)


def _is_internal(entry: TracebackType) -> bool:
    return _package_of(entry) == PACKAGE


def _package_of(entry: TracebackType) -> str:
    return str(entry.tb_frame.f_globals.get("__name__")).partition(".")[0]
