"""Describes the runs that published figures come from."""

from __future__ import annotations

from collections.abc import Iterable

from bench.report.results import Result
from bench.report.tables import wrap


def rounds(runs: list[Result]) -> str:
    """Return a phrase such as "3 rounds with release 0.11.0"."""
    counts = _alternatives(str(len(run["rounds"])) for run in runs)
    releases = _alternatives(run["environment"]["release"] for run in runs)
    return f"{counts} round{'s' * (counts != '1')} with release {releases}"


def machines(runs: list[Result]) -> str:
    """Name the hardware."""
    return _alternatives(run["environment"]["machine"] for run in runs)


def environment(runs: list[Result]) -> str:
    """Return a paragraph with the hardware and the versions."""
    versions = (item for run in runs for item in run["environment"]["versions"].split(", "))
    listed = ", ".join(dict.fromkeys(versions))
    return wrap(f"Clients and servers share {machines(runs)}. Versions: {listed}.")


def _alternatives(values: Iterable[str]) -> str:
    return " or ".join(sorted(set(values)))
