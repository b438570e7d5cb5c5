"""Roles that try to get at more than they were given, and strangers who make a noise."""

from __future__ import annotations

import os
import time
from contextlib import ExitStack
from typing import TYPE_CHECKING

import psycopg

from harness.notification_flood import disturb
from harness.privilege_checks import (
    CAPABILITIES,
    has_smith,
    same_answers,
    smith,
    state,
    surround,
    taken_in,
    try_doors,
)
from lab.experiment import Experiment, Options, Outcome
from support.servers import Choice, Server, install

if TYPE_CHECKING:
    from support.servers import Connection

FLOOD = 30.0
"""Seconds, for each kind of worker."""
QUERIES = 500
"""Random statements at a time; then come other ones."""


class Site:
    """A database with a queue, and roles to try it with."""

    def __init__(self, server: Server, name: str, stack: ExitStack) -> None:
        self.server, self.name, self._stack = server, name, stack
        self.dsn = server.dsn(name, server.owner)
        install(self.dsn)
        self.admin = self.connect(server.dsn(name))
        self.conn = self.connect(self.dsn)
        self.conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")

    def connect(self, dsn: str) -> Connection:
        conn: Connection = psycopg.connect(dsn, autocommit=True)
        return self._stack.enter_context(conn)

    def role(self, *capabilities: str) -> str:
        """The URI of a new role."""
        name, password = self.server.create_role()
        self._stack.callback(self.server.drop_role, name, self.name)
        for capability in capabilities:
            self.conn.execute("select pgq_sql.grant_access(%s, %s)", [name, capability])
        return self.server.dsn(self.name, name, password)


def run(options: Options) -> Outcome:
    server = Choice.of(options.pg, os.environ).start()
    figures: dict[str, int | float | str] = {}
    wrong: dict[str, int] = {}
    told: list[str] = []
    try:
        with server.database(prefix="lab") as name, ExitStack() as stack:
            site = Site(server, name, stack)
            doors(site, figures, wrong, told)
            noise(site, figures, wrong)
            statements(site, options, figures, wrong)
            # Last: it leaves a schema behind.
            shadows(site, figures, wrong, told)
    finally:
        server.drop_role(server.owner)
        server.close()
    return Outcome(
        server=f"{server.label.split(' on ')[0]}, fsync off",
        figures=figures,
        wrong=wrong,
        told=told,
    )


Figures = dict[str, int | float | str]


def doors(site: Site, figures: Figures, wrong: dict[str, int], told: list[str]) -> None:
    """By each capability alone, and by a role without any."""
    tallies = [
        try_doors(site.conn, site.connect(site.role(*given)))
        for given in [(), *((capability,) for capability in CAPABILITIES)]
    ]
    figures["things tried that were not granted"] = sum(tally.tried for tally in tallies)
    wrong["that were not refused"] = sum(len(tally.passed) for tally in tallies)
    told += [one for tally in tallies for one in tally.passed]


def noise(site: Site, figures: Figures, wrong: dict[str, int]) -> None:
    """Junk on the channel of an idle worker of each kind, from a role without any capability."""
    stranger = site.connect(site.role())
    came = [disturb(kind, site.dsn, site.conn, stranger, FLOOD) for kind in ("sync", "async")]
    figures["forged notifications"] = sum(one.sent for one in came)
    figures["looks into the queue meanwhile"] = sum(one.looks for one in came)
    wrong["looks beyond one more in each poll interval"] = sum(one.too_many for one in came)


def statements(site: Site, options: Options, figures: Figures, wrong: dict[str, int]) -> None:
    """Random ones by sqlsmith, in turn by a role with all capabilities and by one without any."""
    if not has_smith():
        figures["random statements"] = "left out: no sqlsmith on PATH"
        return
    roles = [site.role(*CAPABILITIES), site.role()]
    before = state(site.admin)
    ends = time.monotonic() + (options.minutes or 5) * 60
    rounds = good = 0
    while not rounds or time.monotonic() < ends:
        good += smith(roles[rounds % 2], options.seed + rounds, QUERIES)
        rounds += 1
    figures["random statements"] = rounds * QUERIES
    figures["of these without an error"] = good
    # A crash of the server would have ended this session too.
    wrong["changes of the schema, of roles or of jobs by these"] = int(state(site.admin) != before)


def shadows(site: Site, figures: Figures, wrong: dict[str, int], told: list[str]) -> None:
    """All calls of a role that has put its own things before those that the engine uses."""
    intruder = site.connect(site.role(*CAPABILITIES))
    surround(site.admin, intruder)
    tally = same_answers(site.conn, intruder)
    figures["calls among shadows of functions, operators, types and tables"] = tally.tried
    wrong["that had another answer"] = len(tally.passed)
    wrong["shadows that ran with the owner's rights"] = taken_in(site.admin)
    told += tally.passed


INTRUDERS = Experiment(
    name="intruders",
    about=(
        "Roles with each capability, with all and with none try everything that was not granted; "
        "call every function with odd arguments while their own functions, operators, types and "
        "tables stand before those of the engine; send random statements (sqlsmith); and flood "
        "the channels of idle workers with junk."
    ),
    trials=None,
    promises=(8,),
    run=run,
)
