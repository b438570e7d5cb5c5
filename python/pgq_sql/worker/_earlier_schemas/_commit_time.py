"""Estimates how many notifications the server can commit, on a schema without `wait_advice`."""

from __future__ import annotations

import math

from .._core._notification_load import NotificationLoad

MAX_SHARE = 0.8
"""The share of the time that notifying transactions, which commit one at a time, may take."""


def limit_notifications(load: NotificationLoad, claim_seconds: float) -> None:
    """Use the duration of a claim that has committed a write. A commit takes no longer."""
    # The estimate rises slowly, because a slow claim need not mean slow commits.
    load.min_spacing = min(claim_seconds / MAX_SHARE, 1.01 * load.min_spacing or math.inf)
