"""What the client knows of the calls of typed tasks."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any


class Call(ABC):
    """The base class of `pgq_sql.tasks.Call`, which the client accepts without importing it."""

    __slots__ = ()

    @abstractmethod
    def _scheduled(self, overrides: Mapping[str, Any]) -> dict[str, Any]:
        """Return the queue, the payload and the job options of a schedule for this call."""
