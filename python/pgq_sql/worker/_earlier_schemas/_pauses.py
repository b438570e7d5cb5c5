"""Handles `PauseGroup` without `pause_group`."""

from __future__ import annotations

import logging

from .._job._outcomes import pause_as_delay
from .._job._settlements import Settlement
from .._runtime._log import log_job


def replace_pause(settlement: Settlement) -> None:
    """Delay only the released job instead of its group, and log that."""
    assert settlement.pause is not None
    settlement.delay = pause_as_delay(settlement.pause) if settlement.verb == "release" else None
    reason = "PauseGroup requires schema release 0003 and the worker capability"
    log_job(logging.ERROR, settlement.job, f"group not paused: {reason}")
