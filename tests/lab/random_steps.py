"""Random steps, and what a model of a few lines says of each."""

from __future__ import annotations

import os
import time
from collections import Counter

from harness.oracles.state_machine import play
from harness.races.interleaving import staged
from lab.experiment import Experiment, Options, Outcome
from support.servers import Choice, install

RUNS = 50
"""For one seed; then comes the next one."""


def run(options: Options) -> Outcome:
    ends = time.monotonic() + (options.minutes or 5) * 60
    server = Choice.of(options.pg, os.environ).start()
    answers: Counter[tuple[str, object]] = Counter()
    seed, wrong, told = options.seed, 0, []
    try:
        with server.database(prefix="lab_template") as template:
            install(server.dsn(template, server.owner))
            with staged(server, template) as stage:
                while not wrong and (seed == options.seed or time.monotonic() < ends):
                    try:
                        answers += play(stage, seed, RUNS)
                    except AssertionError as error:
                        wrong, told = 1, [f"seed {seed}: {error}", *getattr(error, "__notes__", [])]
                    seed += 1
    finally:
        server.drop_role(server.owner)
        server.close()
    return Outcome(
        server=f"{server.label.split(' on ')[0]}, fsync off",
        figures={
            "runs": RUNS * (seed - options.seed),
            "calls": answers.total(),
            "different answers": len(answers),
        },
        wrong={"differences from the model": wrong},
        told=told,
    )


STEPS = Experiment(
    name="steps",
    about=(
        "Three sessions do what a generator chooses: enqueue, claim, heartbeat, settle with a good "
        "or an old token, cancel, suspend, resume, promote, redrive, begin, savepoint, commit, "
        "roll back, and be killed before they commit. Each answer, and what everybody sees after "
        "each step, must be what a model of a hundred lines says. At the end all that is not dead "
        "must come to its end."
    ),
    trials="calls",
    promises=(1, 2, 3, 4, 5, 6, 7, 10),
    run=run,
)
