"""Estimates the time that a statement and its response spend in the network."""

from __future__ import annotations

import math


class NetworkDelay:
    """The quickest of all round trips. A recent average would also count an overloaded server."""

    def __init__(self) -> None:
        self._quickest = math.inf

    def add_round_trip(self, seconds: float) -> None:
        """Record the duration of a statement that the server has answered."""
        self._quickest = min(self._quickest, seconds)

    @property
    def seconds(self) -> float:
        """The estimate, which is 0 before the first response."""
        return 0.0 if self._quickest == math.inf else self._quickest
