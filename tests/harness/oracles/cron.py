"""Whether `next_runs` says what others say: cronsim and croniter, on drawn cases.

Where one of them says something else, a rule must explain it: asked in our sense, or without its
fault, it says the same. And a walk from minute to minute, which is the definition, must agree with
us. So no difference is passed over.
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
    from support.servers import Connection

# Clocks change by an hour, two, three or a half; at night, at midnight, in Ramadan; or never.
ZONES = (
    *("UTC", "Europe/Berlin", "America/New_York", "America/St_Johns", "Australia/Lord_Howe"),
    *("America/Havana", "Africa/Cairo", "America/Santiago", "Asia/Beirut", "Antarctica/Troll"),
    *("Africa/Casablanca", "Europe/Dublin", "Asia/Tehran", "Asia/Kathmandu", "Pacific/Chatham"),
    *("Antarctica/Casey", "America/Sao_Paulo", "Pacific/Apia", "Asia/Tokyo", "Australia/Sydney"),
)
# Years about which no zone will change its mind. Until 2011 St John's changed its clocks at 00:01:
# there cronsim goes round for ever.
FIRST, LAST = datetime(2012, 1, 1, tzinfo=UTC), datetime(2023, 1, 1, tzinfo=UTC)

MINUTE, HALF_A_DAY = timedelta(minutes=1), timedelta(hours=12)
LOWEST, HIGHEST = (0, 0, 1, 1, 0), (59, 23, 31, 12, 7)
MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
WEEKDAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]

Answer: TypeAlias = datetime | None
"""The next run; None: never."""


@dataclass(frozen=True)
class Case:
    """The question when that runs next, in that zone, after then."""

    cron: str
    zone: str
    after: datetime

    def __str__(self) -> str:
        return f"'{self.cron}' in {self.zone} after {self.after:%Y-%m-%d %H:%M:%SZ}"

    def of(self, place: int) -> set[int]:
        """What a field allows, Sunday being 0."""
        return values(self.cron.split()[place], place)

    def with_(self, fields: dict[int, str]) -> Case:
        """The same with other words in these places."""
        words = self.cron.split()
        return replace(self, cron=" ".join(fields.get(at, word) for at, word in enumerate(words)))


def values(text: str, place: int) -> set[int]:
    """What a field allows, Sunday being 0."""
    found: set[int] = set()
    for term in text.split(","):
        span, _, step = term.partition("/")
        begin, _, end = span.partition("-")
        low = LOWEST[place] if begin == "*" else number(begin, place)
        high = number(end, place) if end else HIGHEST[place] if begin == "*" or step else low
        found.update(range(low, high + 1, int(step or 1)))
    return {value % 7 for value in found} if place == 4 else found


def number(word: str, place: int) -> int:
    """What a word of a field stands for."""
    if word.isdigit():
        return int(word)
    return MONTHS.index(word) + 1 if place == 3 else WEEKDAYS.index(word)


# Drawing cases


def drawn(seed: int, count: int) -> list[Case]:
    """So many cases, most of them near a change of the clock."""
    dice = random.Random(seed)
    return [_case(dice) for _ in range(count)]


def _case(dice: random.Random) -> Case:
    zone = dice.choice(ZONES)
    if dice.random() < 0.6 and changes(zone):
        after = dice.choice(changes(zone)) + MINUTE * dice.randint(-1440, 1440)
    else:
        after = FIRST + MINUTE * dice.randrange((LAST - FIRST) // MINUTE)
    after += timedelta(seconds=dice.choice((0, 0, 0, 17, 59)))
    return Case(" ".join(_field(dice, place) for place in range(5)), zone, after)


def _field(dice: random.Random, place: int) -> str:
    if dice.random() < (0.35, 0.3, 0.6, 0.7, 0.6)[place]:
        return "*"
    return ",".join(_term(dice, place) for _ in range(dice.choice((1, 1, 1, 2, 3))))


def _term(dice: random.Random, place: int) -> str:
    low, high = LOWEST[place], HIGHEST[place]
    step = f"/{dice.randint(1, high - low + 1)}"
    begin = dice.randint(low, high)
    one = _word(dice, place, begin)
    span = f"{one}-{_word(dice, place, dice.randint(begin, high))}"
    kinds = ("*" + step, one, one + step, span, span + step, f"{low}-{high}")
    return dice.choices(kinds, (5, 7, 1, 4, 3, 0.5))[0]


def _word(dice: random.Random, place: int, value: int) -> str:
    if place == 3 and dice.random() < 0.3:
        return MONTHS[value - 1]
    # To the others the name of Sunday is 0, also at the end of a range.
    if place == 4 and 0 < value < 7 and dice.random() < 0.3:
        return WEEKDAYS[value]
    return str(value)


@cache
def changes(zone: str) -> list[datetime]:
    """When the zone's clocks had been changed within the last 12 hours."""
    instants = [FIRST + HALF_A_DAY * step for step in range(1, (LAST - FIRST) // HALF_A_DAY)]
    return [at for at in instants if offset(at, zone) != offset(at - HALF_A_DAY, zone)]


def offset(instant: datetime, zone: str) -> timedelta:
    """The zone's distance from UTC."""
    found = instant.astimezone(ZoneInfo(zone)).utcoffset()
    assert found is not None
    return found


# Asking


def ask(conn: Connection, cases: Sequence[Case], batch: int = 5000) -> Iterator[Answer]:
    """What the database says, to many at a time."""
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
    """As Debian's cron."""
    # It refuses some that never run.
    with suppress(CronSimError):
        yield from CronSim(case.cron, case.after.astimezone(ZoneInfo(case.zone)))


def by_croniter(case: Case) -> Iterator[datetime]:
    """With what a star in a field of days means to Vixie's cron."""
    start = case.after.astimezone(ZoneInfo(case.zone))
    with suppress(CroniterBadDateError), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield from croniter(case.cron, start, datetime, implement_cron_bug=True)


def first(runs: Iterator[datetime]) -> Answer:
    """An instant in UTC: others would be equal if their clocks show the same."""
    return next((run.astimezone(UTC) for run in runs), None)


def walked(case: Case, until: datetime) -> Answer:
    """By definition: each minute is a run if it has the name of one, or ends what was left out."""
    minutes, hours, days, months, weekdays = map(case.of, range(5))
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
        left_out = (offset(now, case.zone) - offset(now - MINUTE, case.zone)) // MINUTE
        if not hourly and any(is_run(wall - MINUTE * ago) for ago in range(1, left_out + 1)):
            return now
    return None


# Why others differ


@dataclass(frozen=True)
class Rule:
    """A reason for another answer than ours."""

    name: str
    why: str
    answer: Callable[[Case], Answer]
    """What the other says if asked in our sense, or without its fault: the same as we."""


def in_each_hour(case: Case) -> Answer:
    return first(by_cronsim(case.with_({1: "*"} if len(case.of(1)) == 24 else {})))


def in_some_hours(case: Case) -> Answer:
    """By single times, and by the star of the minutes: each has runs that the other lacks."""
    minutes, hours = (",".join(map(str, case.of(place))) for place in (0, 1))
    asked = [case.with_({0: minutes, 1: hours})]
    if case.cron[0] == "*":
        asked.append(case.with_({1: hours}))
    return min(filter(None, map(after_all, asked)), default=None)


def after_all(case: Case) -> Answer:
    return first(run for run in by_cronsim(case) if run.astimezone(UTC) > case.after)


CRONSIM = (
    Rule(
        "the past is over",
        "Asked in the second of two hours with one name, cronsim answers a run of the first.",
        after_all,
    ),
    Rule(
        "each hour is each hour",
        "0-23 means what * means. cronsim, like Vixie's cron, looks for the star.",
        in_each_hour,
    ),
    Rule(
        "some hours are times of the day",
        "'0 */2' runs for 2:00 also on the day without it, and once on the day with two; '*/9 2' "
        "runs once on the day without that hour. To cronsim all that has a star is an interval.",
        in_some_hours,
    ),
)


def in_its_words(case: Case) -> Case:
    """The same for croniter, to which 5-5 is any value, and weekdays end with Saturday."""
    return case.with_({
        place: ",".join(_reworded(term, place) for term in field.split(","))
        for place, field in enumerate(case.cron.split())
    })  # fmt: skip


def _reworded(term: str, place: int) -> str:
    span, _, step = term.partition("/")
    begin, _, end = span.partition("-")
    if begin == "*":
        return term
    if end and number(begin, place) == number(end, place):
        return begin
    if place == 4 and step and not end:
        return begin if begin == "7" else f"{begin}-7/{step}"
    return term


CRONITER = (
    Rule(
        "a range is what it says",
        "To croniter 5-5 is any value, and 3/2 in a week ends before Sunday.",
        lambda case: first(by_croniter(in_its_words(case))),
    ),
    Rule(
        "once is enough",
        "Asked in the second of two hours with one name, croniter answers its runs once more.",
        lambda case: first(run for run in by_croniter(in_its_words(case)) if not run.fold),
    ),
)

OTHERS = {"cronsim": (by_cronsim, CRONSIM), "croniter": (by_croniter, CRONITER)}


@dataclass
class Comparison:
    """How often each says the same, or why not."""

    same: Counter[str] = field(default_factory=Counter)
    explained: Counter[tuple[str, str]] = field(default_factory=Counter)
    """By the other's name and the rule's."""
    faults: list[str] = field(default_factory=list)


def compare(conn: Connection, cases: Sequence[Case]) -> Comparison:
    """Ask all of them."""
    told = Comparison()
    for case, ours in zip(cases, ask(conn, cases), strict=True):
        for name, (runs, rules) in OTHERS.items():
            theirs = first(runs(case))
            if theirs == ours:
                told.same[name] += 1
                continue
            rule = next((rule for rule in rules if rule.answer(case) == ours), None)
            soon = ours is not None and ours - case.after < timedelta(days=2)
            if rule is None or (soon and ours and walked(case, ours) != ours):
                told.faults.append(f"{case}: {ours}, but {name} says {theirs}")
            else:
                told.explained[name, rule.name] += 1
    return told
