"""Plots the tables of the page. A bar is a median, and a line the range of the rounds."""

from __future__ import annotations

from math import ceil
from statistics import median

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from bench.report.layout import Measured
from bench.report.tables import number

OURS, OTHERS = "#2f74b5", "#b8bec6"
WIDTH = 9
COLUMNS = 2
BAR_HEIGHT = 0.24


def against_peers(lines: Measured) -> Figure:
    """Draw a panel for each line, with a bar for each library."""
    bars = 1 + max(map(len, lines.values()))
    height = 0.95 + BAR_HEIGHT * bars
    grid = ceil(len(lines) / COLUMNS), COLUMNS
    figure = Figure(figsize=(WIDTH, height * grid[0]))
    figure.set_layout_engine("constrained", h_pad=0.08)
    for position, (line, rows) in enumerate(lines.items(), 1):
        axes = figure.add_subplot(*grid, position)
        _bar(axes, "pgq_sql", [ours for ours, _ in rows[0].rounds], OURS)
        for row in rows:
            _bar(axes, row.peer, [theirs for _, theirs in row.rounds], OTHERS)
        # A bar that is far shorter than the others is legible only by its value.
        values = [rows[0].ours, *(row.theirs for row in rows)]
        for y, value in enumerate(values):
            if value < max(values) / 20:
                axes.text(max(values) / 15, y, number(value), va="center", fontsize=9)
        better = "lower" if rows[0].lower_is_better else "higher"
        axes.set_title(line.label.replace("`", ""), loc="left", fontsize=10, fontweight="bold")
        _finish(axes, bars, f"{rows[0].unit}; {better} is better")
    return figure


def _bar(axes: Axes, label: str, values: list[float], color: str) -> None:
    axes.barh(label, median(values), color=color, height=0.7)
    axes.plot([min(values), max(values)], [label, label], color="0.15", linewidth=1)


def _finish(axes: Axes, bars: int, label: str) -> None:
    axes.set_ylim(bars - 0.4, -0.6)
    axes.set_xlabel(label, fontsize=9)
    axes.xaxis.set_major_locator(MaxNLocator(4, steps=[1, 2, 2.5, 5, 10]))
    axes.xaxis.set_major_formatter("{x:,g}")
    axes.tick_params(labelsize=9)
    axes.tick_params(axis="y", length=0)
    axes.spines[["top", "right"]].set_visible(False)
