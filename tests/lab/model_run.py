"""What test_model finds, as a table: `python tests/lab/model_run.py lease`."""

from __future__ import annotations

import argparse
import sys
from typing import TYPE_CHECKING

from harness.oracles.spin import MODELS, cases, missing, search

if TYPE_CHECKING:
    from collections.abc import Sequence


def main(argv: Sequence[str] | None = None) -> int:
    told = argparse.ArgumentParser(prog="model_run", description=__doc__)
    told.add_argument("models", nargs="*", help=", ".join(model.stem for model in MODELS))
    chosen = told.parse_args(argv).models
    if missing():
        print(f"not installed: {', '.join(missing())}")
        return 2
    wrong = 0
    print(f"{'model':8} {'without':26} {'states':>9} {'seconds':>8}  result")
    for case in cases():
        if chosen and case.model.stem not in chosen:
            continue
        found = search(case)
        wrong += (found.violation is None) != (case.fault is None)
        result = "holds" if found.violation is None else "caught"
        print(
            f"{case.model.stem:8} {case.fault or '':26} {found.states:9,} {found.seconds:8.2f}"
            f"  {result}",
            flush=True,
        )
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
