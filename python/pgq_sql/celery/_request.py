"""The description of one run, and the times in it."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from socket import gethostname
from typing import Any, NamedTuple

from .exceptions import Retry


class NextRun(NamedTuple):
    """What a call of `Task.retry` has asked for."""

    retry: Retry
    delay: timedelta
    args: Sequence[Any]
    kwargs: dict[str, Any]


@dataclass
class Request:
    """The value of `Task.request`. The defaults describe a direct call."""

    id: str | None = None
    task: str | None = None
    args: Sequence[Any] = ()
    kwargs: dict[str, Any] = field(default_factory=dict)
    retries: int = 0
    headers: dict[str, Any] | None = None
    delivery_info: dict[str, Any] | None = None
    hostname: str = field(default_factory=gethostname)
    called_directly: bool = True
    is_eager: bool = False
    next_run: NextRun | None = None

    def get(self, name: str, default: object = None) -> Any:
        """Return an attribute or a header."""
        return getattr(self, name, (self.headers or {}).get(name, default))


def aware(time: datetime) -> datetime:
    """Return a time with a zone, by default UTC."""
    if not isinstance(time, datetime):
        raise TypeError(f"a time must be datetime, not {type(time).__name__}")
    return time if time.tzinfo else time.replace(tzinfo=UTC)


def delay_until(when: float | datetime) -> timedelta:
    """Return the delay for a time or a number of seconds. It is zero for the past."""
    if isinstance(when, datetime):
        when = (aware(when) - datetime.now(UTC)).total_seconds()
    return timedelta(seconds=max(when, 0))
