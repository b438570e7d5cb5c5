"""Draws the charts of `queue_series` with pygal. The stylesheet sets their colours."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable
from datetime import UTC, timedelta
from xml.etree import ElementTree

import pygal  # type: ignore[import-untyped]
from markupsafe import Markup
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ...client._figures import BACKLOG_BOUND, Count
from ...models import SeriesPoint
from .._common._format import duration, show
from .._common._queries import Row, client_of

# pygal installs an import hook for its map plugins. The hook has no find_spec, so Python 3.12
# ignores it, and Python 3.11 emits an ImportWarning for each failed import in the application.
sys.meta_path[:] = [
    hook for hook in sys.meta_path if type(hook).__module__ != "pygal" or hasattr(hook, "find_spec")
]

PERIODS = {"15m": (15, 1), "1h": (60, 1), "6h": (360, 10), "24h": (1440, 30)}
"""The length and the step of each period, in minutes."""

_TOTALS = ("completed", "retried", "dead")
"""These columns grow until a step ends. The last step has not ended, so their lines omit it."""

_DURATIONS = ("avg_wait", "avg_run", "oldest_ready")


def activity(request: Request, ready: Count, waiting: Count, queue: str | None = None) -> Row:
    """Return the template values for the charts of one queue or of all queues."""
    period = request.query_params.get("period", "15m")
    if period not in PERIODS:
        raise HTTPException(400, f"period must be one of {', '.join(PERIODS)}.")
    length, step = (timedelta(minutes=minutes) for minutes in PERIODS[period])
    points = client_of(request).queue_series(queue, period=length, step=step)

    def chart(title: str, figure: str, caption: str, **lines: str) -> Row:
        svg = _draw(title, points, lines, _seconds if lines.keys() & _DURATIONS else _count)
        return {"title": title, "figure": figure, "caption": caption, "lines": lines, "svg": svg}

    completed = show(sum(point.completed for point in points))
    failed = show(sum(point.retried + point.dead for point in points))
    wait = duration(next((p.avg_wait for p in points[::-1] if p.avg_wait is not None), None))
    latest = f"latest mean wait over {show(step)}"
    per = f"per {show(step).removeprefix('1 ')}"
    backlog = chart("Backlog", str(ready), "ready", backlog="ready jobs")
    # The series has no samples of waiting jobs, so they get a figure of their own.
    backlog["waiting"] = waiting if waiting.value else None
    charts = [
        chart("Throughput", completed, f"jobs in {show(length)}", completed=f"completed {per}"),
        backlog,
        chart("Latency", wait, latest, avg_wait="mean wait", avg_run="mean run"),
        chart("Failures", failed, f"in {show(length)}", retried="retried", dead=f"dead {per}"),
    ]
    if any(_is_capped(point.backlog) for point in points):
        backlog["note"] = f"Samples stop at {BACKLOG_BOUND:,} jobs. The oldest job shows the trend."
        age = next((p.oldest_ready for p in points[::-1] if p.backlog is not None), None)
        oldest = chart("Oldest job", duration(age), "since it was due", oldest_ready="oldest ready")
        charts.append(oldest)
    return {"charts": charts, "period": period, "periods": PERIODS}


def _is_capped(backlog: float | None) -> bool:
    return (backlog or 0) >= BACKLOG_BOUND


def _count(value: float) -> str:
    return f"{value:,.0f}"


def _backlog(value: float) -> str:
    return _count(value) + "+" * _is_capped(value)


def _seconds(value: float) -> str:
    return duration(timedelta(seconds=value))


def _number(value: timedelta | int | None) -> float | None:
    return value.total_seconds() if isinstance(value, timedelta) else value


def _draw(
    title: str, points: list[SeriesPoint], lines: dict[str, str], label: Callable[[float], str]
) -> Markup | None:
    """Return an SVG element with a line for each column, or None if nothing was measured."""
    series = {column: [_number(getattr(point, column)) for point in points] for column in lines}
    for column in series.keys() & _TOTALS:
        series[column][-1] = None
    known = [value for values in series.values() for value in values if value is not None]
    if not known:
        return None
    half = max(max(known) / 2, 1 if label is _count else 0.001)
    unit = 10 ** math.floor(math.log10(half))
    tick = math.ceil(half / unit) * unit
    times = [f"{point.start_at.astimezone(UTC):%H:%M} UTC" for point in points]
    if "backlog" in lines and _is_capped(max(known)):
        label = _backlog
    chart = pygal.Line(
        width=280,
        height=140,
        margin=2,
        css=[],
        js=[],
        show_legend=False,
        allow_interruptions=True,
        dots_size=1.3,
        range=(0, 2 * tick),
        y_labels=[0, tick, 2 * tick],
        value_formatter=label,
        x_labels=times,
        x_labels_major=times[len(times) // 6 :: len(times) // 3],
        show_minor_x_labels=False,
        truncate_label=-1,
    )
    for column, values in series.items():
        chart.add(column, values)

    # Keep only the plot. The Content-Security-Policy forbids pygal's inline script and styles.
    drawn = ElementTree.fromstring(chart.render())  # noqa: S314
    for element in drawn.iter():
        element.tag = element.tag.rpartition("}")[2]
    svg = ElementTree.Element("svg", {"aria-label": title}, role="img", viewBox="0 0 280 140")
    svg.extend(drawn.findall("g/g[@class='plot']") + drawn.findall("g/g[@class='plot overlay']"))
    for dot in svg.iterfind(".//g[@class='dots']"):
        texts = {part.get("class"): part.text for part in dot}
        del dot[1:]
        ElementTree.SubElement(dot, "title").text = f"{texts['value']} at {texts['x_label']}"
    return Markup(ElementTree.tostring(svg, "unicode"))  # noqa: S704
