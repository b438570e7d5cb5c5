"""Keeps a failure of metrics or tracing from changing the outcome of the call that they record."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from typing import Any, Self, TypeAlias

from .._loggers import safe_logger
from .._text._controls import escape_message

WARNING_INTERVAL = 300.0
"""Seconds between a process's warnings about the same action, which may fail for every job."""

OnEnd: TypeAlias = Callable[[Any, BaseException | None], None]
"""Receives the return value and the exception of a call."""
Recorder: TypeAlias = AbstractContextManager[OnEnd]

log = safe_logger("pgq_sql.metrics")
log.logger.addFilter(escape_message)

_warned_at: dict[str, float] = {}


@contextmanager
def logging_failure(action: str) -> Iterator[None]:
    """Log the block's exception as `cannot <action>`, instead of raising it."""
    try:
        yield
    except Exception as error:
        from ..worker._job._traceback import headline  # only now, so that producers start faster

        now = time.monotonic()
        if now - _warned_at.get(action, -math.inf) >= WARNING_INTERVAL:
            _warned_at[action] = now
            # `exc_info` would report the handler's exception again, as this one's context.
            log.warning("cannot %s: %s", action, headline(error))


class Recording:
    """Runs a block within a recorder, whose failures are only logged. The block sets `result`.

    The block's exception is not raised inside the recorder, which therefore cannot replace it.
    Even `contextmanager` would replace an exception that is a frozen dataclass.
    """

    def __init__(self, action: str, recorder: Recorder) -> None:
        self.result: object = None
        self._action, self._recorder = action, recorder
        self._entered = ExitStack()
        self._on_end: OnEnd | None = None

    def __enter__(self) -> Self:
        with logging_failure(self._action):
            self._on_end = self._entered.enter_context(self._recorder)
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if self._on_end is not None:
            with logging_failure(self._action), self._entered:
                self._on_end(self.result, error)
