"""What the command line and the test helpers use of `Tasks`."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

from ..client import AsyncClient, Client
from ..client._limit import Limit

if TYPE_CHECKING:
    from ..worker import AsyncWorker, Worker


class TaskRegistry(ABC):
    """The base class of `Tasks`, which callers can accept without importing pydantic."""

    _clients: Any
    _reference = "MODULE:TASKS"
    """The path of this object on the command line, if `pgq` has imported it."""

    @property
    @abstractmethod
    def queues(self) -> list[str]:
        """The queues of the tasks."""

    @abstractmethod
    def bind(self, client: Client | AsyncClient) -> AbstractContextManager[None]:
        """Use another client until the block ends."""

    def _discover(self) -> None:
        """Load the tasks that the import of this object does not register."""
        from ..worker._internal import set_up_django

        set_up_django()

    @abstractmethod
    def _creation_order(self) -> dict[str, dict[str, Any]]:
        """Return the arguments of `create_queue` for each queue that the tasks name."""

    @abstractmethod
    def _declared_limits(self) -> list[Limit]:
        """Return the named limits that the application declares, by name."""

    @abstractmethod
    def _uses(self, client: Client | AsyncClient) -> bool:
        """Return whether the tasks enqueue through this client."""

    @abstractmethod
    def _handlers(self, is_async: bool, queues: Iterable[str] | None = None) -> dict[str, Any]:
        """Return the handlers of `queues`, by default those of the tasks."""

    @abstractmethod
    def _default_worker(self, queues: Iterable[str] | None) -> Worker | AsyncWorker:
        """Return a worker of the kind that matches the client."""


Report: TypeAlias = Callable[[Iterable[Any]], None]
"""Receives the rows that an enqueue has returned. Each has a `job_id` and an `outcome`."""


class EnqueueHook(Protocol):
    """Provides the contexts in which a task adds jobs, and in which a caller waits for one."""

    def around(self, tasks: Any, queues: set[str], conn: Any) -> AbstractContextManager[Report]:
        """Surround an enqueue into `queues`, in the transaction of `conn`."""
        ...

    def async_around(
        self, tasks: Any, queues: set[str], conn: Any
    ) -> AbstractAsyncContextManager[Report]: ...

    def around_wait(
        self, tasks: Any, queues: set[str], client: Client, job_id: int
    ) -> AbstractContextManager[None]:
        """Surround a wait for the result of a job that `client` sees."""
        ...

    def async_around_wait(
        self, tasks: Any, queues: set[str], client: AsyncClient, job_id: int
    ) -> AbstractAsyncContextManager[None]: ...


enqueue_hooks: list[EnqueueHook] = []
"""The last of these applies to all tasks, in every thread."""


Declarations: TypeAlias = tuple[list[Limit], dict[str, dict[str, Any]]]
"""The named limits of an application, and the settings of its queues in creation order."""


def declarations(tasks: TaskRegistry) -> Declarations:
    """Load all tasks, and return their limits and queues."""
    tasks._discover()
    return tasks._declared_limits(), tasks._creation_order()


def given_client(tasks: TaskRegistry) -> Client | AsyncClient:
    """Return the client with which the application created the tasks."""
    client: Client | AsyncClient = tasks._clients._given[0]
    return client


def set_reference(tasks: TaskRegistry, reference: str) -> None:
    """Record the path from which the tasks were imported, for the commands that messages name."""
    tasks._reference = reference


def default_worker(tasks: TaskRegistry, queues: Iterable[str] | None) -> Worker | AsyncWorker:
    """Return a worker for the tasks, of the kind that matches their client."""
    return tasks._default_worker(queues)
