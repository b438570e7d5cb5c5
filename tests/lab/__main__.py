"""Run experiments and write docs/reliability.md: `make lab ARGS='workers --minutes 10'`.

Without names all of them run, each as long as it usually does. The seed plays the same plan again.
Stops with 1 if anything was wrong.
"""

from __future__ import annotations

import argparse
import random
import sys
from typing import TYPE_CHECKING

from lab.experiment import Options, carry_out
from lab.experiments import EXPERIMENTS
from lab.page import write

if TYPE_CHECKING:
    from collections.abc import Sequence


def main(argv: Sequence[str] | None = None) -> int:
    given = parser().parse_args(argv)
    seed = given.seed if given.seed is not None else random.SystemRandom().randrange(10**6)
    wrong = False
    for name in given.names or [*EXPERIMENTS] * (not given.page):
        print(f"{name}, seed {seed}", flush=True)
        options = Options(seed, given.minutes, given.pg, tuple(given.only))
        record, told = carry_out(EXPERIMENTS[name], options)
        for what, count in (record.figures | record.wrong).items():
            print(f"  {what}: {count}")
        if any(record.wrong.values()):
            wrong = True
            print("\n".join(["  WRONG", *told]))
        elif not options.only:
            record.save()
    write()
    return int(wrong)


def parser() -> argparse.ArgumentParser:
    told = argparse.ArgumentParser(prog="lab", description=__doc__)
    told.add_argument("names", nargs="*", choices=[*EXPERIMENTS, []], metavar="NAME")
    told.add_argument("--seed", type=int, help="of what is done, and when")
    told.add_argument("--minutes", type=float, help="how long each goes on")
    told.add_argument("--pg", help="the server, as for pytest")
    told.add_argument("--only", nargs="+", default=(), metavar="PART", help="of mutants: which")
    told.add_argument("--page", action="store_true", help="only write the page anew")
    return told


if __name__ == "__main__":
    sys.exit(main())
