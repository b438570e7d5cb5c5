"""Formats an exception's traceback in Python's usual form, within a length limit."""

from __future__ import annotations

import re
import sys
import sysconfig
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property, lru_cache
from itertools import groupby, islice
from traceback import StackSummary, TracebackException, extract_tb, format_exception
from types import TracebackType
from typing import Any, NamedTuple

from ..._controls import CONTROLS, escaped

NAME_LIMIT = 300
MESSAGE_LIMIT = 1000
FRAME_LIMIT = 600
"""The maximum length of one frame's text, in characters."""
MAX_FRAMES = 10_000
"""The number of frames that are read from one exception."""
MAX_EXCEPTIONS = 32
"""The number of exceptions that are read from a chain and its groups."""
MAX_NOTES = 10
GROUP_WIDTH = 15

PACKAGE = __name__.partition(".")[0]
INSTALLED = re.compile(r"[/\\](site|dist)-packages[/\\]")
MARKERS = re.compile(r"^ +[~^]+\n", re.MULTILINE)
STANDARD = (sysconfig.get_path("stdlib"), "<frozen ")


class Detail(NamedTuple):
    """How much to show of each exception."""

    library_frames: int
    application_frames: int
    characters: int
    markers: bool = False
    """Whether to show the lines that mark a part of the source line."""


DETAILS = (
    Detail(100, 100, MESSAGE_LIMIT, markers=True),
    Detail(12, 100, MESSAGE_LIMIT),
    Detail(6, 100, MESSAGE_LIMIT),
    Detail(3, 100, MESSAGE_LIMIT),
    Detail(1, 100, MESSAGE_LIMIT),
    Detail(1, 100, 300),
    Detail(0, 100, 300),
    Detail(0, 24, 300),
    Detail(0, 12, 300),
    Detail(0, 4, 200),
    Detail(0, 2, 120),
    Detail(0, 1, 80),
)


class Traceback:
    """An exception with its causes, contexts and group members, without this package's frames.

    `package` is the application's top-level package, which may be installed like a library.
    """

    def __init__(self, error: BaseException, package: str | None = None) -> None:
        self._package = package
        self._nodes: list[_Node] = []
        self._seen: set[int] = set()
        self.is_plain = True
        """Whether Python can print the exception, at bounded length, without control characters."""
        self._root = self._read(error)
        self.is_plain = self.is_plain and _is_printable(error)

    def format(self, limit: int) -> str:
        """Return the most detailed text that fits, or "" if it would only repeat the headline."""
        if len(self._nodes) == 1 and not (self._root.frames or self._root.notes):
            return ""
        for detail in DETAILS:
            for node in self._nodes:
                node.show(detail)
            if len(text := "".join(self._root.format()).rstrip()) <= limit:
                return text
        # The exception that the handler raised comes last.
        return "...\n" + text[4 - limit :].partition("\n")[2]

    def _read(self, error: BaseException) -> _Node:
        if len(self._nodes) == MAX_EXCEPTIONS:
            self.is_plain = False
            return _OMITTED
        self._seen.add(id(error))
        self._nodes.append(node := _Node(error, self._package))
        if any(len(text) >= MESSAGE_LIMIT or CONTROLS.search(text) for text in node.texts):
            self.is_plain = False
        if issubclass(type(error), BaseExceptionGroup):
            members = vars(BaseExceptionGroup)["exceptions"].__get__(error)
            shown = [self._read(one) for one in members[:GROUP_WIDTH]]
            # The base class only counts the other members.
            node.exceptions = shown + [_OMITTED] * (len(members) - len(shown))
            self.is_plain &= len(members) == len(shown)
        if (cause := _builtin(error, "__cause__")) is not None:
            node.__cause__ = self._follow(cause)
        elif not _builtin(error, "__suppress_context__"):
            node.__context__ = self._follow(_builtin(error, "__context__"))
        return node

    def _follow(self, error: BaseException | None) -> _Node | None:
        return None if error is None or id(error) in self._seen else self._read(error)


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
        if _package_of(entry) == PACKAGE:
            start = entry.tb_next
        elif _package_of(entry) not in sys.stdlib_module_names or not is_library(_file_of(entry)):
            break
    return start


@lru_cache(maxsize=1024)
def is_library(file: str) -> bool:
    """Return whether the file belongs to the standard library or to an installed package."""
    return file.startswith(STANDARD) or INSTALLED.search(file) is not None


@dataclass
class _Frame:
    entry: TracebackType
    repeats: int
    in_application: bool

    @cached_property
    def text(self) -> str:
        entry = self.entry
        text = f'  File "{_file_of(entry)}", in {entry.tb_frame.f_code.co_name}'
        try:
            alone = TracebackType(None, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
            text = extract_tb(alone, limit=1).format()[0]
        except BaseException:  # a module's loader supplies the source
            text += " (source unavailable)"
        text = "".join(f"{escaped(line)}\n" for line in text[:FRAME_LIMIT].rstrip().split("\n"))
        if self.repeats:
            text += f"  [Previous line repeated {_count(self.repeats, 'more time')}]\n"
        return text


class _Stack(StackSummary):
    """Lines that are already formatted."""

    def format(self, **_: object) -> list[str]:
        return list(map(str, self))


class _Node(TracebackException):
    """One exception. The base class formats the links, but would read without bounds and raise."""

    exceptions: Any

    def __init__(self, error: BaseException | None, package: str | None = None) -> None:
        super().__init__(Exception, Exception(), None)
        self.headline = "(exception omitted)" if error is None else headline(error)
        self.notes = [] if error is None else _notes(error)
        self.frames = [] if error is None else _frames(error, package)
        self.texts = [self.headline, *self.notes]
        self._characters = MESSAGE_LIMIT

    def show(self, detail: Detail) -> None:
        """Choose the frames and the length of the message for `format`."""
        self._characters = detail.characters
        lines: list[Any] = []
        shown = _choose(self.frames, detail)
        for is_shown, run in groupby(enumerate(self.frames), lambda pair: pair[0] in shown):
            frames = [frame for _, frame in run]
            if is_shown:
                lines += [frame.text for frame in frames]
            else:
                omitted = sum(frame.repeats + 1 for frame in frames)
                lines.append(f"  [{_count(omitted, 'frame')} omitted]\n")
        if not detail.markers:
            lines = [MARKERS.sub("", one) for one in lines]
        self.stack = _Stack(lines)

    def format_exception_only(self, **_: object) -> Any:
        limit = self._characters
        text = "\n".join(one if len(one) <= limit else f"{one[:limit]}..." for one in self.texts)
        # Indent further lines, so that a message cannot pass for a log record.
        yield "\n    ".join(map(escaped, text.split("\n"))) + "\n"


_OMITTED = _Node(None)


def _choose(frames: list[_Frame], detail: Detail) -> set[int]:
    """Return the positions of the innermost library frames, and of the application's frames."""
    own = [i for i, frame in enumerate(frames) if frame.in_application]
    others = [i for i, frame in enumerate(frames) if not frame.in_application]
    # Of too many frames, keep the handler's end and the end at which the exception was raised.
    inner = (detail.application_frames + 1) // 2
    outer = detail.application_frames - inner
    libraries = detail.library_frames if own else max(detail.library_frames, 1)
    return {*own[:outer], *own[-inner:], *others[::-1][:libraries]}


def _frames(error: BaseException, package: str | None) -> list[_Frame]:
    frames = []
    entries = (one for one in _entries(from_handler(error)) if _package_of(one) != PACKAGE)
    for _, run in groupby(entries, lambda one: (one.tb_frame.f_code, one.tb_lineno)):
        entry, *repeats = run
        in_application = _package_of(entry) == package or not is_library(_file_of(entry))
        frames.append(_Frame(entry, len(repeats), in_application))
    return frames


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


def _package_of(entry: TracebackType) -> str:
    return str(entry.tb_frame.f_globals.get("__name__")).partition(".")[0]


def _file_of(entry: TracebackType) -> str:
    return entry.tb_frame.f_code.co_filename


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"
