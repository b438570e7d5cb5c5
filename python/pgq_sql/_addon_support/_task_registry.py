"""What the command line and the test helpers use of `Tasks`."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any

from ..client import AsyncClient, Client

if TYPE_CHECKING:
    from ..worker import AsyncWorker, Worker


class TaskRegistry(ABC):
    """The base class of `Tasks`, which callers can accept without importing pydantic."""

    _clients: Any

    @abstractmethod
    def bind(self, client: Client | AsyncClient) -> AbstractContextManager[None]:
        """Use another client until the block ends."""

    @abstractmethod
    def _uses(self, client: Client | AsyncClient) -> bool:
        """Return whether the tasks enqueue through this client."""

    @abstractmethod
    def _handlers(self, is_async: bool) -> dict[str, Any]:
        """Return the handlers of the tasks' queues."""

    @abstractmethod
    def _default_worker(self, queues: Iterable[str] | None) -> Worker | AsyncWorker:
        """Return a worker of the kind that matches the client."""


def default_worker(tasks: TaskRegistry, queues: Iterable[str] | None) -> Worker | AsyncWorker:
    """Return a worker for the tasks, of the kind that matches their client."""
    return tasks._default_worker(queues)
