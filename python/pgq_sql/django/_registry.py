"""The project's registry of typed tasks."""

from __future__ import annotations

from collections.abc import Iterable

from ..tasks import Tasks
from ..worker import Worker
from ._connections import async_client, client


class DjangoTasks(Tasks):
    """Tasks that run in a `Worker` by default, because the ORM is synchronous."""

    def _default_worker(self, queues: Iterable[str] | None) -> Worker:
        return self.worker(queues)


tasks: Tasks = DjangoTasks(client, async_client, application="django")
