"""The README's summary of the measurements."""

from __future__ import annotations

import re

from bench.report.layout import CONTESTS, HEADLINES
from bench.report.remote_workers import LIBRARIES, library_cells
from bench.report.results import Comparison, Result, comparisons
from bench.report.tables import cells, table, wrap
from bench.scenarios import commands, distance

MACHINE = re.compile(r"with (\d+ CPUs .*?) and \d+ GiB.*?(PostgreSQL [\d.]*\d)")


def summary(results: dict[str, Result]) -> str:
    """Return a table, its machine, and the work at which other libraries are ahead."""
    cases = [case for case in distance.CASES if case.name in HEADLINES and case.name in results]
    body = [cells(*library_cells(case, results[case.name]["rounds"])) for case in cases]
    machines = dict.fromkeys(
        " with ".join(machine.groups())
        for case in cases
        if (machine := MACHINE.search(results[case.name]["environment"]))
    )
    paragraphs = [
        table(["Work"], LIBRARIES, body) if body else "",
        wrap(f"The workers share {', or '.join(machines)}.") if machines else "",
        wrap(_who_is_ahead(comparisons(results))),
    ]
    return "\n\n".join(filter(None, paragraphs))


def _who_is_ahead(rows: list[Comparison]) -> str:
    """Return a sentence with a clause for each contest in which another library is ahead."""
    # Our own worker with threads is a contender too, but not another library.
    lost = [row for row in rows if row.peer_is_ahead and row.peer != commands.THREADS.name]
    clauses = [
        f"{line.label} with {_listed(libraries)}"
        for line in CONTESTS
        if (libraries := [row.peer for row in line.select(lost)])
    ]
    return f"Others lead on a local server, for example: {'; '.join(clauses)}." if clauses else ""


def _listed(items: list[str]) -> str:
    *first, last = items
    return f"{', '.join(first)} and {last}" if first else last
