"""Formats comparisons as Markdown tables."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable
from decimal import Decimal

from bench.harness.task_queues import PEERS
from bench.report.layout import Measured
from bench.report.results import Comparison

MAX_PEERS = 4
"""The number of other libraries whose columns fit on a page of the site."""
OUTPUT_HEADER = """\
| Scenario | Work | Against | pgq_sql | Other | Unit | Ratio | Range | Target |
|---|---|---|---:|---:|---|---:|---|---|"""


def number(value: float) -> str:
    """Format a measured value with about three digits."""
    return f"{value:,.{(value < 100) + (value < 10)}f}"


def other_value(row: Comparison) -> str:
    """Format the other contender's value, with a mark if it ties with ours."""
    return f"{'≈ ' * row.is_tie}{number(row.theirs)}"


def ratio(value: float) -> str:
    """Format a ratio with two significant digits."""
    return f"{Decimal(f'{value:.1e}'):,f}"


def marked_ratio(row: Comparison) -> str:
    """Format the median ratio, with a mark for a tie."""
    return f"{'≈ ' * row.is_tie}{ratio(row.ratio)}"


def wrap(text: str) -> str:
    """Break a paragraph into lines."""
    return textwrap.fill(text, 120, break_on_hyphens=False)


def unit(row: Comparison) -> str:
    """Return the row's unit, with an arrow if lower values are better."""
    return row.unit + (" ↓" if row.lower_is_better else "")


def peers(lines: Measured) -> list[str]:
    """Return the other libraries in a table."""
    return list(dict.fromkeys(row.peer for rows in lines.values() for row in rows))


def output_line(each: Comparison) -> str:
    """Return a line of the benchmark's own output, which includes the target."""
    target = each.row.target
    return cells(
        each.scenario.name,
        each.row.work,
        each.row.against,
        number(each.ours),
        number(each.theirs),
        unit(each),
        f"{each.ratio:.2f}",
        f"{min(each.ratios):.2f} to {max(each.ratios):.2f}",
        f"{target}, {'met' if each.reaches(target) else 'missed'}" if target else "",
    )


def against_peers(lines: Measured) -> str:
    """Return a table with a column for each library, or a table per store if it is too wide."""
    names = peers(lines)
    if len(names) <= MAX_PEERS:
        return _values(lines, names)
    on_redis = [peer.name for peer in PEERS if peer.on_redis and peer.name in names]
    others = [name for name in names if name not in on_redis]
    return f"{_values(lines, others)}\n\n{_values(lines, on_redis)}"


def _values(lines: Measured, names: list[str]) -> str:
    body = []
    for line, rows in lines.items():
        values = {row.peer: other_value(row) for row in rows}
        others = (values.get(name, "") for name in names)
        body.append(cells(f"{line.label} ({unit(rows[0])})", number(rows[0].ours), *others))
    return table(["Work"], ["pgq_sql", *names], body)


def against_baselines(lines: Measured) -> str:
    """Return a table that compares each case with another use of pgq_sql."""
    body = (
        cells(
            line.label,
            line.baseline,
            unit(row),
            number(row.ours),
            f"{marked_ratio(row)} ({ratio(min(row.ratios))} to {ratio(max(row.ratios))})",
        )
        for line, [row] in lines.items()
    )
    return table(["Case", "Compared with", "Unit"], ["Value", "Ratio (range)"], body)


def cells(*values: str) -> str:
    """Return a line of a table."""
    return f"| {' | '.join(values)} |"


def table(text_columns: list[str], number_columns: list[str], body: Iterable[str]) -> str:
    """Return a table with these headings and lines."""
    rule = "|" + "---|" * len(text_columns) + "---:|" * len(number_columns)
    return "\n".join([cells(*text_columns, *number_columns), rule, *body])
