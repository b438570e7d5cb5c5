"""Runs schedules through a simulated year.

A test clock drives cron and interval schedules in several time zones. Each expected tick must
create exactly one job, and no other tick may create one.
"""

from datetime import UTC, datetime

from harness.oracles.schedule_simulation import ScheduleSimulation, plans
from lab.environment import describe, installed_database, open_server
from lab.records import Outcome

SUMMARY = """
Each of {ticks expected} ticks of {schedules} schedules must create exactly one job, although the
clock is set back {times the clock was set back} times.
"""
EVENTS = ("sessions", "sweeps rolled back", "times the clock was set back")


def add_options(add):
    add("--days", type=int, default=365, help="default: %(default)s")
    add("--schedules", type=int, default=50, help="default: %(default)s")
    add("--year", type=int, default=2027, help="the first year (default: %(default)s)")


def run(options):
    schedules, start = plans(options.schedules), datetime(options.year, 1, 1, tzinfo=UTC)
    with open_server(options.pg) as server, installed_database(server) as dsn:
        ledger = ScheduleSimulation(dsn, schedules, start, options.seed).play(options.days)
        figures = {
            "schedules": len(schedules),
            "days": options.days,
            "ticks expected": len(ledger.expected),
            "jobs created": ledger.made.total(),
            **{name: ledger.events[name] for name in EVENTS},
        }
        violations = {f"ticks {name}": len(ticks) for name, ticks in ledger.faults.items()}
        details = [f"{name}: {ticks[:10]}" for name, ticks in ledger.faults.items()]
        return Outcome(describe(server), figures, violations, details)
