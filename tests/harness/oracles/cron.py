"""Compares `next_runs` with cronsim and croniter on random cases.

Every difference must be explained by a `Rule`, which adapts the library to our semantics or works
around its bug. If the run is within two days, a minute-by-minute search must also confirm it.
"""

from __future__ import annotations

import random
import warnings
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import TYPE_CHECKING, TypeAlias
from zoneinfo import ZoneInfo

from croniter import CroniterBadDateError, croniter
from cronsim import CronSim, CronSimError

if TYPE_CHECKING:
    from support.postgres.servers import Connection

# Covers offset changes of 30 minutes to 3 hours, at night, at midnight and in Ramadan, and none.
ZONES = (
    *("UTC", "Europe/Berlin", "America/New_York", "America/St_Johns", "Australia/Lord_Howe"),
    *("America/Havana", "Africa/Cairo", "America/Santiago", "Asia/Beirut", "Antarctica/Troll"),
    *("Africa/Casablanca", "Europe/Dublin", "Asia/Tehran", "Asia/Kathmandu", "Pacific/Chatham"),
    *("Antarctica/Casey", "America/Sao_Paulo", "Pacific/Apia", "Asia/Tokyo", "Australia/Sydney"),
)
# Time zone rules for these years are final. Until 2011 St John's changed its offset at 00:01,
# which sends cronsim into an infinite loop.
FIRST, LAST = datetime(2012, 1, 1, tzinfo=UTC), datetime(2023, 1, 1, tzinfo=UTC)

MINUTE, HALF_A_DAY = timedelta(minutes=1), timedelta(hours=12)
LOWEST, HIGHEST = (0, 0, 1, 1, 0), (59, 23, 31, 12, 7)
MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
WEEKDAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]

NextRun: TypeAlias = datetime | None
"""None if the expression never matches."""


@dataclass(frozen=True)
class Case:
    """A cron expression, its time zone, and the instant after which to find the next run."""

    cron: str
    zone: str
    after: datetime

    def __str__(self) -> str:
        return f"'{self.cron}' in {self.zone} after {self.after:%Y-%m-%d %H:%M:%SZ}"

    def matches(self, index: int) -> set[int]:
        """Returns the values that a field matches. Sunday is 0."""
        return values(self.cron.split()[index], index)

    def with_fields(self, fields: dict[int, str]) -> Case:
        """Returns a copy with the fields at the given indexes replaced."""
        words = self.cron.split()
        return replace(self, cron=" ".join(fields.get(at, word) for at, word in enumerate(words)))


def values(text: str, index: int) -> set[int]:
    """Returns the values that the text of a field matches. Sunday is 0."""
    found: set[int] = set()
    for term in text.split(","):
        span, _, step = term.partition("/")
        begin, _, end = span.partition("-")
        low = LOWEST[index] if begin == "*" else number(begin, index)
        high = number(end, index) if end else HIGHEST[index] if begin == "*" or step else low
        found.update(range(low, high + 1, int(step or 1)))
    return {value % 7 for value in found} if index == 4 else found


def number(word: str, index: int) -> int:
    """Converts a number, month name or weekday name to its value."""
    if word.isdigit():
        return int(word)
    return MONTHS.index(word) + 1 if index == 3 else WEEKDAYS.index(word)


# Case generation


def random_cases(seed: int, count: int) -> list[Case]:
    """Returns random cases, most of them near a change of UTC offset."""
    rng = random.Random(seed)
    return [_case(rng) for _ in range(count)]


def random_monthly_cases(seed: int, count: int) -> list[Case]:
    """Returns random cases with L, LW and #, at a time of day that no zone skips or repeats."""
    rng = random.Random(seed)
    nth = [f"{day}{week}" for day in range(8) for week in ("#1", "#2", "#3", "#4", "#5", "L")]

    def days(index: int, forms: Sequence[str]) -> str:
        one, other, plain = rng.choice(forms), rng.choice(forms), _term(rng, index)
        return rng.choice(("*", "*", plain, one, one, f"{one},{other}", f"{plain},{one}"))

    return [
        _case(rng).with_fields({0: "30", 1: "12", 2: days(2, ("L", "LW")), 4: days(4, nth)})
        for _ in range(count)
    ]


def _case(rng: random.Random) -> Case:
    zone = rng.choice(ZONES)
    if rng.random() < 0.6 and offset_changes(zone):
        after = rng.choice(offset_changes(zone)) + MINUTE * rng.randint(-1440, 1440)
    else:
        after = FIRST + MINUTE * rng.randrange((LAST - FIRST) // MINUTE)
    after += timedelta(seconds=rng.choice((0, 0, 0, 17, 59)))
    return Case(" ".join(_field(rng, index) for index in range(5)), zone, after)


def _field(rng: random.Random, index: int) -> str:
    if rng.random() < (0.35, 0.3, 0.6, 0.7, 0.6)[index]:
        return "*"
    return ",".join(_term(rng, index) for _ in range(rng.choice((1, 1, 1, 2, 3))))


def _term(rng: random.Random, index: int) -> str:
    low, high = LOWEST[index], HIGHEST[index]
    step = f"/{rng.randint(1, high - low + 1)}"
    begin = rng.randint(low, high)
    one = _word(rng, index, begin)
    span = f"{one}-{_word(rng, index, rng.randint(begin, high))}"
    kinds = ("*" + step, one, one + step, span, span + step, f"{low}-{high}")
    return rng.choices(kinds, (5, 7, 1, 4, 3, 0.5))[0]


def _word(rng: random.Random, index: int, value: int) -> str:
    if index == 3 and rng.random() < 0.3:
        return MONTHS[value - 1]
    # The libraries read "sun" as 0, even at the end of a range.
    if index == 4 and 0 < value < 7 and rng.random() < 0.3:
        return WEEKDAYS[value]
    return str(value)


@cache
def offset_changes(zone: str) -> list[datetime]:
    """Returns an instant at most 12 hours after each change of the zone's UTC offset."""
    instants = [FIRST + HALF_A_DAY * step for step in range(1, (LAST - FIRST) // HALF_A_DAY)]
    return [at for at in instants if offset(at, zone) != offset(at - HALF_A_DAY, zone)]


def offset(instant: datetime, zone: str) -> timedelta:
    """Returns the zone's UTC offset at an instant."""
    found = instant.astimezone(ZoneInfo(zone)).utcoffset()
    assert found is not None
    return found


# Implementations


def by_database(conn: Connection, cases: Sequence[Case], batch: int = 5000) -> Iterator[NextRun]:
    """Yields the database's next run for each case."""
    for at in range(0, len(cases), batch):
        part = cases[at : at + batch]
        rows = conn.execute(
            "select r.run_at"
            " from unnest(%s::text[], %s::text[], %s::timestamptz[])"
            "   with ordinality c (cron, zone, after, place)"
            " left join lateral pgq_sql.next_runs("
            "   c.cron, timezone => c.zone, n => 1, after => c.after) r on true"
            " order by c.place",
            [[one.cron for one in part], [one.zone for one in part], [one.after for one in part]],
        )
        for (run,) in rows.fetchall():
            assert run is None or isinstance(run, datetime)
            yield run


def by_cronsim(case: Case) -> Iterator[datetime]:
    """Yields the runs according to cronsim, which follows Debian's cron."""
    # cronsim rejects some expressions that never match.
    with suppress(CronSimError):
        yield from CronSim(case.cron, case.after.astimezone(ZoneInfo(case.zone)))


def by_croniter(case: Case) -> Iterator[datetime]:
    """Yields the runs according to croniter, with Vixie cron's handling of * in the day fields."""
    start = case.after.astimezone(ZoneInfo(case.zone))
    with suppress(CroniterBadDateError), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield from croniter(case.cron, start, datetime, implement_cron_bug=True)


def first(runs: Iterator[datetime]) -> NextRun:
    """Returns the first run in UTC, because local datetimes compare by wall-clock time."""
    return next((run.astimezone(UTC) for run in runs), None)


def by_minute_search(case: Case, until: datetime) -> NextRun:
    """Returns the first minute that matches or that ends a skipped period containing a match."""
    minutes, hours, days, months, weekdays = map(case.matches, range(5))
    words = case.cron.split()
    both = words[2][0] == "*" or words[4][0] == "*"
    hourly = len(hours) == 24

    def is_run(wall: datetime) -> bool:
        day, weekday = wall.day in days, wall.isoweekday() % 7 in weekdays
        return (
            wall.minute in minutes
            and wall.hour in hours
            and wall.month in months
            and (day and weekday if both else day or weekday)
        )

    now = case.after.replace(second=0)
    while now < until:
        now += MINUTE
        wall = now.astimezone(ZoneInfo(case.zone))
        if is_run(wall) and (wall.fold == 0 or hourly or words[0][0] == "*"):
            return now
        skipped = (offset(now, case.zone) - offset(now - MINUTE, case.zone)) // MINUTE
        if not hourly and any(is_run(wall - MINUTE * ago) for ago in range(1, skipped + 1)):
            return now
    return None


# Known differences


@dataclass(frozen=True)
class Rule:
    """A known reason why a library's result differs from ours."""

    name: str
    why: str
    corrected: Callable[[Case], NextRun]
    """Returns the library's result after correcting for the difference."""


def with_hour_wildcard(case: Case) -> NextRun:
    return first(by_cronsim(case.with_fields({1: "*"} if len(case.matches(1)) == 24 else {})))


def with_explicit_hours(case: Case) -> NextRun:
    """Tries explicit minutes and wildcard minutes, because each form misses some runs."""
    minutes, hours = (",".join(map(str, case.matches(index))) for index in (0, 1))
    variants = [case.with_fields({0: minutes, 1: hours})]
    if case.cron[0] == "*":
        variants.append(case.with_fields({1: hours}))
    return min(filter(None, map(first_future_run, variants)), default=None)


def first_future_run(case: Case) -> NextRun:
    return first(run for run in by_cronsim(case) if run.astimezone(UTC) > case.after)


CRONSIM = (
    Rule(
        "no runs in the past",
        "During the second pass of a repeated hour, cronsim returns a run from the first pass.",
        first_future_run,
    ),
    Rule(
        "0-23 equals *",
        "cronsim, like Vixie cron, treats only a literal * as every hour.",
        with_hour_wildcard,
    ),
    Rule(
        "restricted hours are times of day",
        "'0 */2' runs once for 2:00 when that hour is skipped or repeated, and '*/9 2' runs once "
        "when it is skipped. cronsim treats every expression with a * as an interval.",
        with_explicit_hours,
    ),
)


def for_croniter(case: Case) -> Case:
    """Rewrites a case for croniter, which reads 5-5 as * and ends the week on Saturday."""
    return case.with_fields({
        index: ",".join(_croniter_term(term, index) for term in field.split(","))
        for index, field in enumerate(case.cron.split())
    })  # fmt: skip


def _croniter_term(term: str, index: int) -> str:
    span, _, step = term.partition("/")
    begin, _, end = span.partition("-")
    if begin == "*":
        return term
    if end and number(begin, index) == number(end, index):
        return begin
    if index == 4 and step and not end:
        return begin if begin == "7" else f"{begin}-7/{step}"
    return term


CRONITER = (
    Rule(
        "ranges are literal",
        "croniter reads 5-5 as *, and ends the weekday step 3/2 before Sunday.",
        lambda case: first(by_croniter(for_croniter(case))),
    ),
    Rule(
        "a repeated hour runs once",
        "During the second pass of a repeated hour, croniter returns its runs again.",
        lambda case: first(run for run in by_croniter(for_croniter(case)) if not run.fold),
    ),
)

OTHERS = {"cronsim": (by_cronsim, CRONSIM), "croniter": (by_croniter, CRONITER)}


@dataclass
class Comparison:
    """Counts of equal results and explained differences, and the unexplained differences."""

    same: Counter[str] = field(default_factory=Counter)
    explained: Counter[tuple[str, str]] = field(default_factory=Counter)
    """Keyed by library name and rule name."""
    faults: list[str] = field(default_factory=list)


def compare(conn: Connection, cases: Sequence[Case]) -> Comparison:
    """Compares the database with both libraries on every case."""
    comparison = Comparison()
    for case, ours in zip(cases, by_database(conn, cases), strict=True):
        for name, (runs, rules) in OTHERS.items():
            theirs = first(runs(case))
            if theirs == ours:
                comparison.same[name] += 1
                continue
            rule = next((rule for rule in rules if rule.corrected(case) == ours), None)
            soon = ours is not None and ours - case.after < timedelta(days=2)
            if rule is None or (soon and ours and by_minute_search(case, ours) != ours):
                comparison.faults.append(
                    f"{case}: next_runs returned {ours}, {name} returned {theirs}"
                )
            else:
                comparison.explained[name, rule.name] += 1
    return comparison
