"""The plot of all ratios."""

from __future__ import annotations

from pathlib import Path

from matplotlib.figure import Figure
from matplotlib.ticker import NullLocator

from bench.report.results import Comparison


def plot(rows: list[Comparison], path: Path) -> None:
    """Draw a bar per row. Ratios of costs are inverted, so that right is always better."""
    figure = Figure(figsize=(10, 1.2 + 0.25 * len(rows)), layout="constrained")
    axes = figure.subplots()
    axes.use_sticky_edges = False
    for y, each in enumerate(rows):
        power = -1 if each.lower_is_better else 1
        axes.barh(
            y, each.ratio**power - 1, left=1, color="#6aa6d6" if each.reaches(1) else "#f0a05a"
        )
        axes.plot([min(each.ratios) ** power, max(each.ratios) ** power], [y, y], color="0.3", lw=1)
        if each.row.target:
            axes.plot(each.row.target**power, y, "kd", markersize=5)
        axes.text(
            1.01, y, f"{each.ratio**power:.2f}", va="center", transform=axes.get_yaxis_transform()
        )
    axes.set_yticks(range(len(rows)), [f"{each.row.work} / {each.row.against}" for each in rows])
    axes.set_ylim(len(rows), -1)
    axes.set_xscale("log", base=2)
    axes.xaxis.set_major_formatter("{x:g}")
    axes.xaxis.set_minor_locator(NullLocator())
    axes.axvline(1, color="black", lw=0.8)
    axes.set_xlabel("Ratio; right is better (latency and costs are inverted)")
    axes.set_title("Bar: median    Line: range of the rounds    ♦: target", fontsize=10)
    figure.savefig(path, dpi=100)
