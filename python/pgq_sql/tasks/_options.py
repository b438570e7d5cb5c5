"""The enqueue options of a task, and the options of its worker."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import timedelta
from typing import Any, TypedDict

from .._sql_interface._options import EnqueueOptions
from ..batches import BatchItem
from ..client._limit import cost_header
from ..errors import InvalidArgument
from ..worker import Schedule

HEADER = "task"
COST = "cost"

PER_ITEM = frozenset(BatchItem.__annotations__)
"""The options that `Client.enqueue_many` takes for each job in `items`."""


class JobOptions(EnqueueOptions, total=False):
    """The options of `Client.enqueue` that `Tasks.task` and `Task.using` accept."""

    cost: Mapping[Any, int] | None
    """What each attempt charges to the named limits of its queue, by `Limit` or name. A cost is
    from 0 to 10^15, and 1 by default. It is stored in the header `cost`. `using` keeps the task's
    costs for the limits that it omits."""


class WorkerOptions(TypedDict, total=False):
    """The keyword arguments of `Worker` and `AsyncWorker`."""

    concurrency: int
    prefetch: int
    worker: str | None
    poll_interval: timedelta
    drain_timeout: timedelta
    listen: bool
    listener_dsn: str | None
    schedules: Iterable[Schedule]
    max_abandoned: int
    processes: int | None
    max_jobs_per_process: int | None
    find_shard: bool
    max_memory_per_process: int | None
    renew_interval: timedelta | None
    report_interval: timedelta | None
    sweep_interval: timedelta | None
    create_queues: bool
    announce_stop: bool


def checked(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the options after checking their names. `cost` becomes a header."""
    if unknown := options.keys() - JobOptions.__annotations__.keys():
        raise TypeError(f"unknown task option {min(unknown)}")
    if HEADER in (options.get("headers") or {}):
        raise InvalidArgument(f"the header {HEADER} is reserved for the task's name")
    result = dict(options)
    if (cost := result.pop(COST, None)) is not None:
        if COST in (headers := result.get("headers") or {}):
            raise InvalidArgument("cost was given both as an option and in headers")
        result["headers"] = {**headers, COST: cost_header(cost)}
    return result


def merged(*layers: Mapping[str, Any]) -> dict[str, Any]:
    """Combine options. A later layer overrides an earlier one, but adds headers and costs."""
    result: dict[str, Any] = {}
    headers: dict[str, Any] = {}
    for layer in layers:
        if layer.get("run_at") is not None:
            result["delay"] = None  # an earlier delay would override run_at
        for one, other in (("max_attempts", "retry_for"), ("retry_for", "max_attempts")):
            if layer.get(one) is not None and other in result:
                result[other] = None  # both say when the retries end
        result |= layer
        if added := layer.get("headers"):
            earlier, headers = headers.get(COST), {**headers, **added}
            if isinstance(earlier, Mapping) and isinstance(later := added.get(COST), Mapping):
                headers[COST] = {**earlier, **later}  # an omitted cost must not fall back to 1
    result["headers"] = headers
    return result


def with_items(shared: Mapping[str, Any], jobs: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return a batch's options, with those that differ between its jobs moved to `items`."""
    if shared.get("external_id") is not None:
        raise InvalidArgument(
            "external_id cannot apply to a whole batch",
            hint="Write task.using(external_id=...).prepare(...) for each call.",
        )
    varying = {key for key in PER_ITEM if any(job.get(key) != shared.get(key) for job in jobs)}
    dedup = {key for key in PER_ITEM if key.startswith("dedup_")}
    if varying & dedup:
        varying |= dedup  # the server validates these together
    result = {key: shared[key] for key in shared.keys() - varying - {"external_id"}}
    if varying:
        result["items"] = [
            {
                key: job.get(key)
                for key in (varying - dedup if job.get("dedup_key") is None else varying)
            }
            for job in jobs
        ]
    return result
