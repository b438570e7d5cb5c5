"""Typed tasks: functions that are enqueued with their arguments and run by a worker.

    tasks = Tasks(client)

    @tasks.task(queue="emails", max_attempts=3)
    def send_receipt(order_id: UUID, total: Decimal) -> str: ...

    send_receipt.using(conn=session).enqueue(order.id, total=order.total)

A task's job has the task's name in the header `task`, and its arguments by name in the payload.
This module requires the `tasks` extra.
"""

from ..client._limit import Limit
from ._current import async_current_job, current_job
from ._failure import Failure
from ._options import JobOptions
from ._registry import Tasks
from ._task import Call, Task, TaskJob

__all__ = [
    "Call",
    "Failure",
    "JobOptions",
    "Limit",
    "Task",
    "TaskJob",
    "Tasks",
    "async_current_job",
    "current_job",
]
