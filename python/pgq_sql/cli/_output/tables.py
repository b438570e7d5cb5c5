"""Prints tables that fit the width of the terminal."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import TYPE_CHECKING, Any

from .._host import with_host_name
from .values import format_cell

# Rich is imported lazily, so that commands with --json start faster.
if TYPE_CHECKING:
    from rich.console import Console
    from rich.table import Table as RichTable


READABLE_WIDTH = 16
"""Optional columns are dropped before a text column becomes narrower than this."""
GAP = 2
UNKNOWN = "-"
"""Shown in place of an unknown number."""
_FORCE_TERMINAL = {"FORCE_COLOR", "TTY_COMPATIBLE"}


@dataclass(frozen=True, eq=False, slots=True)
class _Column:
    name: str
    values: Sequence[object]

    @property
    def is_numeric(self) -> bool:
        # A lower bound, such as "1000+", is a number too.
        values = (0 if re.fullmatch(r"\d+\+", str(value)) else value for value in self.values)
        return _all_of_type(values, int | float | Decimal | timedelta)

    @property
    def is_fixed(self) -> bool:
        """Whether truncation would make the values useless."""
        return self.is_numeric or _all_of_type(self.values, datetime)

    @property
    def width(self) -> int:
        return max(map(len, [self.name, *map(format_cell, self.values)]))

    @property
    def wrapped_width(self) -> int:
        """The width with the heading wrapped at spaces."""
        return max(map(len, [*self.name.split(), *map(format_cell, self.values)]))

    @property
    def readable_width(self) -> int:
        return self.wrapped_width if self.is_fixed else min(self.wrapped_width, READABLE_WIDTH)

    @property
    def variety(self) -> int:
        """0 if the column is empty, 1 if all its values are equal, otherwise 2."""
        distinct = set(map(format_cell, self.values))
        return 0 if distinct <= {"", "no", UNKNOWN} else min(len(distinct), 2)


def build_table(
    names: Sequence[str],
    rows: Iterable[Sequence[object]],
    width: int,
    *,
    wrap: bool = False,
    optional: Sequence[str] = (),
) -> RichTable:
    """Build a table that fits `width`. Long text is truncated, or wrapped if `wrap` is set.

    Columns named in `optional` are dropped to keep text readable: empty columns first, then
    constant ones, then the rest.
    """
    from rich.table import Table as RichTable
    from rich.text import Text

    lines = [list(row) for row in rows]
    columns = [_Column(name, [line[index] for line in lines]) for index, name in enumerate(names)]
    for column in sorted(
        (column for column in columns if column.name in optional),
        key=lambda column: (column.variety, optional.index(column.name)),
    ):
        if sum(other.readable_width + GAP for other in columns) - GAP > width:
            columns.remove(column)
    is_narrow = sum(column.width + GAP for column in columns) - GAP > width
    table = RichTable(box=None, padding=(0, GAP, 0, 0), pad_edge=False)
    for column in columns:
        size = column.wrapped_width if is_narrow else column.width
        heading = column.name if len(column.name) <= size else column.name.replace(" ", "\n")
        table.add_column(
            Text(heading, style="bold"),
            justify="right" if column.is_numeric else "left",
            overflow="fold" if wrap else "ellipsis",
            no_wrap=column.is_fixed,  # Rich narrows the other columns, the widest first
        )
    for line in zip(*(column.values for column in columns), strict=True):
        table.add_row(*(Text(format_cell(value), no_wrap=not wrap) for value in line))
    return table


def _all_of_type(values: Iterable[object], kind: Any) -> bool:
    """Return whether there is at least one value and all values have the given type."""
    given = [value for value in values if value not in (None, UNKNOWN)]
    return bool(given) and all(
        isinstance(value, kind) and not isinstance(value, bool) for value in given
    )


def terminal() -> Console | None:
    """Return a console for stdout if that is a terminal."""
    # Importing Rich's console is slow. Only these variables make it treat a file as a terminal.
    if not (sys.stdout and sys.stdout.isatty()) and not os.environ.keys() & _FORCE_TERMINAL:
        return None
    from rich.console import Console

    output = Console(highlight=False)
    return output if output.is_terminal else None


@dataclass(frozen=True, slots=True)
class Table:
    """A table to print. If it has no rows, `if_empty` is printed to stderr instead.

    `wrap` and `optional` are the arguments of `build_table`.
    """

    names: Sequence[str]
    rows: Iterable[Sequence[object]] = ()
    if_empty: str = ""
    wrap: bool = False
    optional: Sequence[str] = ()

    def print(self) -> None:
        """Print the table, as plain text unless stdout is a terminal."""
        self.print_pages([self.rows])

    def print_pages(self, pages: Iterable[Iterable[Sequence[object]]]) -> None:
        """Print these pages of rows. On a terminal, each page has its own layout and headings."""
        from rich.cells import cell_len

        output, names = terminal(), self.names
        widths = [0] * len(names)
        for number, rows in enumerate(map(list, pages)):
            if self.if_empty and not rows:
                print(with_host_name(self.if_empty), file=sys.stderr)
                continue
            if output:
                table = build_table(
                    names, rows, output.width, wrap=self.wrap, optional=self.optional
                )
                output.print(table)
                continue
            columns = []
            for index, name in enumerate(names):
                column = _Column(name, [row[index] for row in rows])
                cells = [*([] if number else [name]), *map(format_cell, column.values)]
                widths[index] = width = max([widths[index], *map(cell_len, cells)])
                pad = str.rjust if column.is_numeric else str.ljust
                columns.append([pad(cell, width + len(cell) - cell_len(cell)) for cell in cells])
            for line in zip(*columns, strict=True):
                print((" " * GAP).join(line).rstrip())
