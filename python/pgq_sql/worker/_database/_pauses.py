"""Pauses the groups whose handlers have raised `PauseGroup`."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from datetime import timedelta

from .._handlers._settlements import Settlement, pause_as_delay
from .._runtime._log import log_job


def send_pauses(pausing: Iterable[Settlement], pause_group: Callable[..., object]) -> None:
    """Call `pause_group` for the settlements, which must be sent only afterwards.

    Each call has its own transaction, so that it never holds a group's lock together with others.
    A pause is removed from its settlement, because a repeated call would extend it.
    """
    sent = set()
    for one in pausing:
        job, pause = one.job, one.pause
        if (request := (job.queue, job.group_key, pause)) not in sent:
            name, word = ("duration", "for") if isinstance(pause, timedelta) else ("until", "until")
            pause_group(queue=job.queue, group_key=job.group_key, **{name: pause})
            sent.add(request)
            log_job(logging.INFO, job, "group %r paused %s %s", job.group_key, word, pause)
        one.pause = None


def snooze_instead(pausing: Iterable[Settlement]) -> None:
    """Turn the pauses into delays of their jobs, because `pause_group` is not available."""
    message = "group not paused: PauseGroup requires schema release 0003 and the worker capability"
    for one in pausing:
        if one.pause is not None and one.verb == "release":
            one.delay = pause_as_delay(one.pause)
        one.pause = None
        log_job(logging.ERROR, one.job, message)
