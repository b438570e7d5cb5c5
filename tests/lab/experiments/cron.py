"""Compares cron evaluation with cronsim and croniter.

`next_runs` evaluates random expressions in random time zones from random instants. A documented
rule must explain every difference from the two libraries.
"""

import psycopg

from harness.oracles.cron import OTHERS, compare, random_cases
from lab.environment import describe, installed_database, open_server
from lab.records import Outcome

SUMMARY = """
Of {cases} random cases, cronsim agreed in {cronsim agrees} and croniter in {croniter agrees}. A
rule in the record must explain each difference.
"""
MAY_BE_ZERO = ("cronsim differs", "croniter differs")


def add_options(add):
    add("--cases", type=int, default=20_000, help="default: %(default)s")


def run(options):
    with open_server(options.pg) as server, installed_database(server) as dsn:
        with psycopg.connect(dsn, autocommit=True) as conn:
            result = compare(conn, random_cases(options.seed, options.cases))
        figures = {"cases": options.cases}
        for library, (_, rules) in OTHERS.items():
            figures[f"{library} agrees"] = result.same[library]
            for rule in rules:
                figures[f"{library} differs: {rule.why}"] = result.explained[library, rule.name]
        violations = {"unexplained differences": len(result.faults)}
        return Outcome(describe(server), figures, violations, result.faults[:20])
