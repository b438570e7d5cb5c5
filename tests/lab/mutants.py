"""What safety depends on is taken out of the SQL functions, and some test must fail.

Which test that was is written down, and tried first the next time.
"""

from __future__ import annotations

import json
import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

from harness.mutation.equivalent import EQUIVALENT
from harness.mutation.mutations import KINDS, about, mutants
from harness.mutation.runner import PROCESSES, Gauntlet
from lab.experiment import Experiment, Options, Outcome
from support.servers import Choice, install

if TYPE_CHECKING:
    from harness.mutation.mutations import Mutant

KILLERS = Path(__file__).parent / "killers.json"
"""By mutant, the test that failed. Kept with the sources: without it a run takes hours."""


def run(options: Options) -> Outcome:
    wanted = [mutant for mutant in mutants() if chosen(mutant, options.only)]
    tried = [mutant for mutant in wanted if mutant.name not in EQUIVALENT]
    killers: dict[str, str] = json.loads(KILLERS.read_text()) if KILLERS.exists() else {}
    server = Choice.of(options.pg or "15", os.environ).start()
    try:
        with server.database(prefix="lab_template") as template:
            install(server.dsn(template, server.owner))
            with server.admin(template) as admin:
                admin.execute("create schema tap; create extension pgtap schema tap")
            gauntlet = Gauntlet(server, template)

            def send(mutant: Mutant) -> str | None:
                killer = gauntlet.killer(mutant, killers.get(mutant.name))
                print(f"  {mutant.name}: {killer or 'SURVIVES'}", flush=True)
                killers.pop(mutant.name, None)
                if killer is not None:
                    killers[mutant.name] = killer
                    KILLERS.write_text(json.dumps(dict(sorted(killers.items())), indent=1) + "\n")
                return killer

            with ThreadPoolExecutor(PROCESSES) as pool:
                found = dict(zip(tried, pool.map(send, tried), strict=True))
            guilty = gauntlet.guilty({killer for killer in found.values() if killer is not None})
    finally:
        server.drop_role(server.owner)
        server.close()
    survivors = [mutant for mutant, killer in found.items() if killer is None]
    killed = Counter(mutant.kind for mutant, killer in found.items() if killer is not None)
    of_all = Counter(mutant.kind for mutant in tried)
    return Outcome(
        server=f"{server.label.split(' on ')[0]}, fsync off",
        figures={
            "mutants": len(wanted),
            "of these equivalent": len(wanted) - len(tried),
            **{
                f"noticed: {about(kind)}": f"{killed[kind]} of {of_all[kind]}"
                for kind in KINDS
                if of_all[kind]
            },
        },
        wrong={
            "mutants that no test notices": len(survivors),
            "tests that fail without a mutant": int(guilty is not None),
        },
        told=[
            *(f"{one.name}: {one.line}" for one in survivors),
            *([guilty] if guilty else []),
        ],
    )


def chosen(mutant: Mutant, only: tuple[str, ...]) -> bool:
    """Whether somebody asked for it, its function or its kind."""
    return not only or bool({mutant.name, mutant.function, mutant.kind} & {*only})


MUTANTS = Experiment(
    name="mutants",
    about=(
        "What safety depends on is taken out of the SQL functions, in one place at a time: a lock, "
        "a condition on a lease, a clock that is read anew, a limit's boundary, a call that others "
        "rely on, the functions' rights. Patterns find these places in the sources. Then the tests "
        "are run until one fails: at first each function's own, then races and random histories. "
        "A mutant that none of them notices is a missing test, or [changes nothing]"
        "(../tests/harness/mutation/equivalent.py)."
    ),
    trials=None,
    promises=(),
    run=run,
)
