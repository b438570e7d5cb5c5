"""What the core calls if the schema or the role lacks a `Feature`.

`_earlier_schemas` implements it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from .._job._settlements import Settlement
from ._claims import Claimer
from ._features import Feature, Features
from ._messages import Poll, Reply
from ._notification_load import NotificationLoad
from ._poll_policy import PollPolicy
from ._session import Session


class Fallbacks(NamedTuple):
    """The functions that replace a missing feature."""

    separate_calls: Callable[
        [Session, Claimer, Sequence[Settlement], Sequence[Poll], float, Reply], None
    ]
    """Replaces `combined_call` without `COMBINED_CALL`."""
    limit_prefetch: Callable[[int, int], int]
    """Without `COMBINED_CALL`, reduces the wanted handler calls, given the number of slots."""
    ask_next_claim: Callable[[Session, Sequence[Poll], Features], None]
    """Completes the empty polls that were made without the option `next_claim`."""
    limit_deferral: Callable[[PollPolicy], None]
    """Follows each poll without `LATER_PAYLOAD`."""
    limit_notifications: Callable[[NotificationLoad, float], None]
    """Without `WAIT_ADVICE`, receives the duration of each claim that has returned jobs."""
    replace_pause: Callable[[Settlement], None]
    """Replaces the call of `pause_group` without `PAUSES`."""
    has_lost_option: Callable[[frozenset[Feature], frozenset[Feature]], bool]
    """Compares the features before and after a call whose option the server has rejected."""
