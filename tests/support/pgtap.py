"""Finds the pgTAP files and parses their output."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from support.servers import ROOT

FILES = sorted((ROOT / "tests" / "sql").glob("*.sql"))

PLAN = re.compile(r"1\.\.(\d+)(?:\s+#\s*skip.*)?", re.IGNORECASE)

RESULT = re.compile(r"(not )?ok\b\s*(\d+)?\s*(?:- )?(.*?)(?:#\s*(todo|skip)\b.*)?", re.IGNORECASE)


@dataclass
class Tap:
    """What a TAP stream said."""

    plans: list[int] = field(default_factory=list[int])
    passed: int = 0
    failed: list[str] = field(default_factory=list[str])

    @property
    def problems(self) -> list[str]:
        """Why the file did not pass; empty if it did."""
        run = self.passed + len(self.failed)
        found = list(self.failed)
        if len(self.plans) != 1:
            found.append(f"{len(self.plans)} plans instead of one")
        elif self.plans[0] != run:
            found.append(f"{self.plans[0]} assertions planned, {run} run")
        elif run == 0:
            found.append("no assertion")
        return found


def parse(output: str) -> Tap:
    """Read TAP; what belongs to no assertion is a diagnostic."""
    tap = Tap()
    for line in output.splitlines():
        if plan := PLAN.fullmatch(line):
            tap.plans.append(int(plan[1]))
        # Subtests are indented: the outer line that sums them up counts.
        elif result := RESULT.fullmatch(line):
            if result[1] and (result[4] or "").lower() != "todo":
                tap.failed.append(line)
            else:
                tap.passed += 1
    return tap
