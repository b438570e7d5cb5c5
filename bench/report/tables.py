"""Formats comparisons as Markdown tables."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal

from bench.report.layout import Measured
from bench.report.results import Comparison

TO = "\N{EN DASH}"
OUTPUT_HEADER = """\
| Scenario | Work | Against | pgq_sql | Other | Unit | Ratio | Range | Target |
|---|---|---|---:|---:|---|---:|---|---|"""


def number(value: float) -> str:
    """Format a measured value with about three digits."""
    return f"{value:,.{(value < 100) + (value < 10)}f}"


def ratio(value: float) -> str:
    """Format a ratio with two significant digits."""
    return f"{Decimal(f'{value:.1e}'):,f}"


def unit(row: Comparison) -> str:
    """Return the row's unit, with an arrow if lower values are better."""
    return row.unit + (" ↓" if row.lower_is_better else "")


def peers(lines: Measured) -> list[str]:
    """Return the other libraries in a table."""
    return list(dict.fromkeys(row.peer for rows in lines.values() for row in rows))


def output_line(each: Comparison) -> str:
    """Return a line of the benchmark's own output, which includes the target."""
    target = each.row.target
    return _cells(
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
    """Return a table with a column for each library."""
    names = peers(lines)
    body = []
    for line, rows in lines.items():
        cells = {row.peer: f"{number(row.theirs)}: {_ratio(row)}" for row in rows}
        others = (cells.get(name, "") for name in names)
        body.append(_cells(line.label, unit(rows[0]), number(rows[0].ours), *others))
    return _table(["Work", "Unit"], ["pgq_sql", *names], body)


def against_baselines(lines: Measured) -> str:
    """Return a table that compares each case with another use of pgq_sql."""
    body = (
        _cells(line.label, line.baseline, unit(row), number(row.ours), _ratio(row))
        for line, [row] in lines.items()
    )
    return _table(["Case", "Compared with", "Unit"], ["Value", "Ratio"], body)


def headlines(lines: Measured) -> str:
    """Return the README's table, which has only the ratios."""
    names = peers(lines)
    body = []
    for line, rows in lines.items():
        cells = {row.peer: f"{ratio(row.ratio)}{_range(row)}" for row in rows}
        body.append(_cells(line.label, *(cells.get(name, "") for name in names)))
    return _table(["Work"], names, body)


def _ratio(row: Comparison) -> str:
    return f"**{ratio(row.ratio)}**{_range(row)}"


def _range(row: Comparison) -> str:
    """Return the lowest and the highest ratio of the rounds, unless they are the same."""
    lowest, highest = ratio(min(row.ratios)), ratio(max(row.ratios))
    return "" if lowest == highest else f" ({lowest}{TO}{highest})"


def _cells(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def _table(text_columns: list[str], number_columns: list[str], body: Iterable[str]) -> str:
    rule = "|" + "---|" * len(text_columns) + "---:|" * len(number_columns)
    return "\n".join([_cells(*text_columns, *number_columns), rule, *body])
