"""The fallbacks that a worker or a drain passes to the core."""

from __future__ import annotations

from .._core._fallback_interface import Fallbacks
from ._commit_time import limit_notifications
from ._downgrades import has_lost_option
from ._next_claim import ask_next_claim, limit_deferral
from ._pauses import replace_pause
from ._separate_calls import limit_prefetch, separate_calls

FALLBACKS = Fallbacks(
    separate_calls=separate_calls,
    limit_prefetch=limit_prefetch,
    ask_next_claim=ask_next_claim,
    limit_deferral=limit_deferral,
    limit_notifications=limit_notifications,
    replace_pause=replace_pause,
    has_lost_option=has_lost_option,
)
