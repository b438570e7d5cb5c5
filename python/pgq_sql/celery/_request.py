"""The description of one run, and the times in it."""

from collections.abc import Callable, Sequence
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
    cause: BaseException | None
    """The exception after which the task retries. A task that polls has none."""


class JobRun(NamedTuple):
    """What a task needs of the job that it runs."""

    report: Callable[[str, object], None]
    """Stores the state and the `meta` of `Task.update_state`."""
    has_timed_out: Callable[[], bool]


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
    retry_limit: int | None = None
    """The `max_retries` that this run has passed to `Task.retry`."""

    def __getattr__(self, name: str) -> Any:
        if self.headers and name in self.headers:
            return self.headers[name]
        raise AttributeError(
            f"the request has no attribute or header {name};"
            " pass it in headers=, or use pgq_sql.tasks.current_job()"
        )

    def get(self, name: str, default: object = None) -> Any:
        """Return an attribute or a header."""
        return getattr(self, name, default)


def aware(time: datetime | str) -> datetime:
    """Return a time with a zone, by default UTC. A string is in ISO 8601 format."""
    if isinstance(time, str):
        time = datetime.fromisoformat(time)
    if not isinstance(time, datetime):
        raise TypeError(f"a time must be datetime, not {type(time).__name__}")
    return time if time.tzinfo else time.replace(tzinfo=UTC)


def delay_until(when: float | datetime) -> timedelta:
    """Return the delay for a time or a number of seconds. It is zero for the past."""
    if isinstance(when, datetime):
        when = (aware(when) - datetime.now(UTC)).total_seconds()
    return timedelta(seconds=max(when, 0))
