"""Arranges the findings of `doctor` in lines, for the CLI and the dashboard."""

from __future__ import annotations

from ..models import Finding


def health_lines(findings: list[Finding]) -> list[list[Finding]]:
    """Return the findings of each line, in the given order.

    All stalled workers share a line. A job that kills workers leaves one such finding for each
    restart, and they would displace the other findings.
    """
    lines: list[list[Finding]] = []
    stalled = [found for found in findings if found.finding == "stalled worker"]
    for found in findings:
        if found.finding != "stalled worker":
            lines.append([found])
        elif found is stalled[0]:
            lines.append(stalled)
    return lines
