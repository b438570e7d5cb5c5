"""Random producers, claimers and administrators at once; a checker reads what each was answered."""

from __future__ import annotations

import os
import time
from collections import Counter

from lab.experiment import Experiment, Options, Outcome
from lab.stress_run import PLANS, play
from support.servers import Choice, install

SECONDS = 8.0
"""Of each run; then come another plan and a fresh database."""

FAULTS = {
    "lost": "jobs lost",
    "unexpected": "jobs that ran though rolled back",
    "doubled": "jobs with two leases at once, or two ends",
    "again": "jobs that ran after their end",
    "stranded": "ready jobs that no claim found",
    "overtaken": "jobs that ran before an elder of their group",
    "group_limit": "groups with more running than `group_limit`",
    "max_running": "times that more ran than `max_running`",
    "rate_limit": "times that more began than `rate_limit`",
    "before its children": "parents that ran before a child had ended",
    "before what it depends on": "jobs that ran before one that they depended on",
    "in vain": "jobs that ran though they had lost one that they depended on",
}
"""What the checkers count, and what it is called on the page."""


def run(options: Options) -> Outcome:
    ends = time.monotonic() + (options.minutes or 10) * 60
    server = Choice.of(options.pg, os.environ).start()
    played = 0
    figures: Counter[str] = Counter()
    wrong: Counter[str] = Counter()
    try:
        with server.database(prefix="lab_template") as template:
            install(server.dsn(template, server.owner))
            while not played or (time.monotonic() < ends and not any(wrong.values())):
                plan = PLANS[[*PLANS][played % len(PLANS)]].drawn(options.seed + played, SECONDS)
                with server.database(template, prefix="lab") as name:
                    came = play(server.dsn(name, server.owner), plan)
                played += 1
                figures.update(came.figures)
                wrong.update(came.faults)
                if any(came.faults.values()):
                    came.explain()
    finally:
        server.drop_role(server.owner)
        server.close()
    return Outcome(
        server=f"{server.label.split(' on ')[0]}, fsync off",
        figures={
            "runs": played,
            "jobs": figures["committed"] + figures["jobs"],
            "leases": figures["claims"] + figures["runs"],
            "sessions killed": figures["kills"],
            "deadlocks": figures["deadlocks"],
        },
        wrong={told: wrong[name] for name, told in FAULTS.items()},
        told=[f"the run before: make stress ARGS='--seed {options.seed + played - 1}'"],
    )


HISTORIES = Experiment(
    name="histories",
    about=(
        "Many sessions enqueue, claim, settle, cancel, suspend, move, redrive and roll back at "
        "random, some are killed, and some runs have pauses in the engine's functions where a race "
        "would be. Each writes down what it sent and was answered, and when. A checker reads that "
        "afterwards. It is itself tested with faults that are planted in the engine. In some "
        "hundred runs there were two deadlocks; the one that was logged was between a producer "
        "who added children to several running jobs and an ack of these."
    ),
    trials="jobs",
    promises=(1, 2, 3, 4, 7, 11, 12, 13, 14),
    run=run,
)
