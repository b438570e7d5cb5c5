"""The comparison plot of the page, and plots of individual time series."""

from __future__ import annotations

import statistics
from pathlib import Path

from matplotlib.figure import Figure

from bench.harness.result import Result

BLUE, ORANGE = "#1f5fa8", "#c2571a"
SERIES = (
    ("cycles", "cycles/s", "log"),
    ("claim_ms", "ms/claim", "log"),
    ("backlog", "backlog", "linear"),
)


def plot_ratios(ratios: dict[str, float], file: Path) -> None:
    """Draw one bar per workload, with a line at the plain queue's throughput."""
    figure = Figure(figsize=(8, 1 + 0.3 * len(ratios)), layout="constrained")
    axes = figure.subplots()
    colours = [BLUE if ratio >= 1 else ORANGE for ratio in ratios.values()]
    bars = axes.barh(list(ratios), list(ratios.values()), color=colours, height=0.6)
    axes.bar_label(bars, fmt="%.2f", padding=3)
    axes.axvline(1, color="black", linewidth=0.8)
    axes.invert_yaxis()
    axes.spines[["top", "right"]].set_visible(False)
    axes.set_xlabel("Throughput of pgq_sql / plain queue (higher is better)")
    figure.savefig(file, dpi=110)


def plot_time_series(result: Result, file: Path) -> None:
    """Draw each contender's median for every second of a TimeSeries scenario."""
    figure = Figure(layout="constrained")
    figure.suptitle(result.scenario)
    figure.supxlabel("seconds")
    for row, (series, label, scale) in enumerate(SERIES, 1):
        axes = figure.add_subplot(len(SERIES), 1, row, ylabel=label, yscale=scale)
        for contender, runs in result.runs.items():
            seconds = zip(*(run.series[series] for run in runs), strict=True)
            axes.plot([statistics.median(values) for values in seconds], label=contender)
    figure.axes[0].legend(frameon=False)
    figure.savefig(file, dpi=110)
