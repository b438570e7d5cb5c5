"""The declaration of a named limit, and the arguments that refer to limits."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import timedelta

from ..errors import InvalidArgument

MAX_AMOUNT = 10**15
MIN_DURATION = timedelta(milliseconds=1)


@dataclass(frozen=True, slots=True)
class Limit:
    """A named limit, as returned by `Tasks.limit`. It can take the place of its name in a task."""

    name: str
    amount: int
    per: timedelta

    def __post_init__(self) -> None:
        if not isinstance(self.name, str):
            raise TypeError(f"the name of a limit must be str, not {type(self.name).__name__}")
        if not re.fullmatch(r"[A-Za-z0-9_.:/-]{1,100}", self.name):
            raise InvalidArgument(
                "the name of a limit must have 1 to 100 ASCII letters, digits or the characters"
                f" _-.:/, not {self.name!r}"
            )
        _check_amount(f"limit {self.name}: amount", self.amount, 1)
        if not isinstance(self.per, timedelta):
            kind = type(self.per).__name__
            raise TypeError(f"limit {self.name}: per must be timedelta, not {kind}")
        if self.per < MIN_DURATION:
            raise InvalidArgument(f"limit {self.name}: per must be at least 1 ms, not {self.per}")


def limit_name(limit: object) -> str:
    """Return the name of a limit that is given as a `Limit` or by name."""
    name = limit.name if isinstance(limit, Limit) else limit
    if not isinstance(name, str):
        raise TypeError(f"a limit must be a Limit or its name, not {type(limit).__name__}")
    return str.__str__(name)  # the value of an enum's member


def limit_names(limits: object) -> list[str]:
    """Return the names of several limits, sorted and without duplicates."""
    if not isinstance(limits, Iterable) or isinstance(limits, str):
        raise TypeError(f"limits must be a list of limits, not {type(limits).__name__}")
    return sorted({limit_name(one) for one in limits})


def cost_header(cost: object) -> dict[str, int]:
    """Return the header `cost` for a mapping from limits to costs."""
    if not isinstance(cost, Mapping):
        raise TypeError(f"cost must map limits to integers, not be {type(cost).__name__}")
    header: dict[str, int] = {}
    for limit, amount in cost.items():
        if (name := limit_name(limit)) in header:
            raise InvalidArgument(f"cost names limit {name} twice")
        header[name] = _check_amount(f"the cost for limit {name}", amount, 0)
    return header


def _check_amount(subject: str, value: object, lowest: int) -> int:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{subject} must be int, not {type(value).__name__}")
    if not lowest <= value <= MAX_AMOUNT:
        raise InvalidArgument(f"{subject} must be from {lowest} to 10^15, not {value}")
    return int(value)
