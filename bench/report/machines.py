"""Describes the runs that the page's figures come from."""

from __future__ import annotations

import re
from collections import defaultdict

from bench.report.layout import TABLES
from bench.report.results import Result
from bench.report.tables import wrap
from bench.scenarios import GROUPS


def section(results: dict[str, Result]) -> str:
    """Return the versions and settings that all runs share, and a paragraph for each run."""
    shown = {line.scenario for lines in TABLES.values() for line in lines}.union(*GROUPS.values())
    shown.add("fleet")
    scenarios = defaultdict[str, list[str]](list)
    for name, result in results.items():
        if name in shown:
            scenarios[result["environment"]].append(name)
    runs = [
        f"{_list_of(names)}: {text}{_steal([results[name] for name in names])}"
        for text, names in scenarios.items()
    ]
    versions, runs = _extract_shared("Versions", runs)
    settings, runs = _extract_shared("Settings", runs)
    return "\n\n".join(map(wrap, filter(None, [versions, settings, *runs])))


def _extract_shared(heading: str, runs: list[str]) -> tuple[str, list[str]]:
    """Return a sentence with the items that each run lists under a heading, and the remainders."""
    sentence = re.compile(rf" {heading}: (.*?)\.(?= |$)")
    lists = [found[1].split(", ") if (found := sentence.search(run)) else [] for run in runs]
    shared = [item for first in lists[:1] for item in first if all(item in each for each in lists)]
    remainders = []
    for run, items in zip(runs, lists, strict=True):
        own = ", ".join(item for item in items if item not in shared)
        remainders.append(sentence.sub(f" {heading}: {own}." if own else "", run))
    return f"{heading} in all runs: {', '.join(shared)}." if shared else "", remainders


def _list_of(names: list[str]) -> str:
    """Join the names of scenarios, with one name for each group that is complete."""
    for group, members in GROUPS.items():
        if set(members) <= set(names):
            names = [group, *(name for name in names if name not in members)]
    return ", ".join(names)


def _steal(results: list[Result]) -> str:
    highest = max(each.get("steal", 0) for each in results)
    return f" Steal time: up to {highest}%." if highest else ""
