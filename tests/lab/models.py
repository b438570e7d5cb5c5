"""The models of tests/model, searched by spin, and each of their safeguards left out."""

from __future__ import annotations

import subprocess

from harness.oracles.spin import cases, search
from lab.experiment import Experiment, Options, Outcome


def run(options: Options) -> Outcome:
    found = [(case, search(case)) for case in cases()]
    whole = [outcome for case, outcome in found if case.fault is None]
    broken = [outcome for case, outcome in found if case.fault is not None]
    version = subprocess.run(("spin", "-V"), check=True, capture_output=True, text=True).stdout
    return Outcome(
        server=version.strip(),
        figures={
            "models": len(whole),
            "states of these": sum(outcome.states for outcome in whole),
            "safeguards left out, one at a time": len(broken),
        },
        wrong={
            "models with a violation": sum(outcome.violation is not None for outcome in whole),
            "safeguards that are not missed": sum(outcome.violation is None for outcome in broken),
        },
        told=[f"{case}: {outcome.violation}" for case, outcome in found],
    )


MODELS = Experiment(
    name="models",
    about=(
        "Three small [models](explanation/model.md) of the engine, in which every order of steps "
        "is tried. Without any one of the safeguards that they name, a fault must be found."
    ),
    trials=None,
    promises=(1, 3, 4, 5, 6, 12),
    run=run,
)
