"""The handlers that run the task named in a job. A producer does not import this module."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from typing import Any

from .._db._json import NULL, Unstorable
from .._text._task_names import task_name
from ..errors import InvalidArgument
from ..models import Job
from ..worker import AsyncRunningJob, Consumer, DeadLetter, RunningJob
from ..worker._internal import (
    Rebuildable,
    TaskOptions,
    apply_task_options,
    decoded,
    is_success,
    run_blocking,
    unfit_arguments,
    unknown_task,
)
from ..worker._job._consumers import ConsumerOptions, Transactional, is_coroutine_function
from ..worker._job._held_job import HeldJob, is_last_attempt
from . import _commit_check, _lifespan, _transactional
from ._bridge import run_in_loop, run_in_thread
from ._codec import ARGS, RESULT_ERROR, Codec
from ._current import running_job
from ._failure import failure_options, with_defaults
from ._options import HEADER
from ._task import AnyTask, TransactionalTask


@dataclass(frozen=True, slots=True)
class TaskConsumer(Consumer[Any], Rebuildable):
    """A consumer whose `timeout` and `dead_letter_on` are those of each job's task."""

    tasks: Mapping[str, AnyTask]
    registry: Any
    is_async: bool
    options: Mapping[str, TaskOptions]

    def _for_job(self, job: Job) -> ConsumerOptions:
        task = self.tasks.get(task_name(decoded(job.headers)))
        return self if task is None else task._consumer

    def _task_options(self, job: Job) -> TaskOptions | None:
        return self.options.get(task_name(decoded(job.headers))) if self.options else None

    def _transactional_tasks(self) -> frozenset[str]:
        tasks = self.tasks.items()
        return frozenset(name for name, task in tasks if isinstance(task, TransactionalTask))

    def _transactional_in(self, queue: str) -> Transactional:
        # A queue that no task names, such as the match of a pattern, can receive any of them.
        tasks = self.tasks.values()
        own = [task for task in tasks if task.queue == queue] or tasks
        kinds = {isinstance(task, TransactionalTask) for task in own}
        return "some" if len(kinds) > 1 else "all" if True in kinds else "none"

    def _recipe(self) -> Callable[[], object]:
        modules = {name: task._consumer.handler.__module__ for name, task in self.tasks.items()}
        return partial(_rebuild, self.registry, modules, self.is_async)

    def _modules(self) -> list[str]:
        handlers = (task._consumer.handler for task in self.tasks.values())
        return [self.registry._module, *(handler.__module__ for handler in handlers)]

    def _lifespan(self, fail: Callable[[Exception], None] | None) -> Any:
        lifespan = self.registry._get_lifespan()
        return nullcontext() if lifespan is None else _lifespan.Use(self.registry, lifespan, fail)

    def _result_for_none(self, job: Job) -> object:
        # JSON null distinguishes None from a result that was not stored.
        task = self.tasks.get(task_name(job.headers))
        return NULL if task and task._codec().returns_value else None


def task_consumer(
    tasks: Mapping[str, AnyTask], middleware: Sequence[Callable[[Any], Any]], is_async: bool
) -> TaskConsumer:
    """Return the consumer that runs these tasks. The first middleware is the outermost."""
    registry = next(iter(tasks.values()))._registry
    run = partial(async_handle if is_async else handle, tasks)
    handler = _commit_check.around_task(registry, run, is_async)
    for decorate in reversed(middleware):
        handler = decorate(handler)
        if is_async and not is_coroutine_function(handler):
            name = getattr(decorate, "__qualname__", type(decorate).__qualname__)
            raise InvalidArgument(
                f"middleware {name} returned a synchronous function, which would end before the"
                " task starts",
                hint="For an AsyncWorker, return an `async def` wrapper that awaits the handler.",
            )
    handler = _commit_check.around_middleware(registry, handler, is_async)
    options = {name: _options_of(task) for name, task in tasks.items() if task._failure_keys}
    return TaskConsumer(handler, tasks, registry, is_async, options)


def _options_of(task: AnyTask) -> TaskOptions:
    return TaskOptions(task.name, partial(failure_options, task._defaults))


def _disputes_last_attempt(task: AnyTask, job: HeldJob) -> bool:
    """Return whether the task and the claim disagree on whether this attempt is the last one.

    Only SQL knows whether the claim's limit is the job's own. The task and the logs need the answer
    before the failure is settled.
    """
    if task._failure_keys.isdisjoint(("max_attempts", "retry_for")):
        return False
    limit = task._defaults.get("max_attempts")
    return (isinstance(limit, int) and job.attempt >= limit) != is_last_attempt(job)


def _rebuild(registry: Any, modules: Mapping[str, str], is_async: bool) -> object:
    """Create the consumer in a child process, from its own `Tasks` object and middleware."""
    for module in modules.values():
        import_module(module)
    (consumer,) = registry._handlers(is_async, ["*"]).values()
    if missing := modules.keys() - consumer.tasks.keys():
        raise LookupError(f"task {min(missing)} is not registered when its module is imported")
    return consumer


def handle(tasks: Mapping[str, AnyTask], job: RunningJob) -> object:
    """Run a job for a `Worker`."""
    _lifespan.worker_loop.set(None)
    with _calling(tasks, job) as (task, call):
        if _disputes_last_attempt(task, job):
            run_blocking(apply_task_options(job))
        result = call()
        if result is not None and inspect.isawaitable(result):
            result = run_in_loop(result, job.lost, partial(_lifespan.is_async, task._registry))
        return _returned(task, result)


async def async_handle(tasks: Mapping[str, AnyTask], job: AsyncRunningJob) -> object:
    """Run a job for an `AsyncWorker`."""
    _lifespan.worker_loop.set(asyncio.get_running_loop())
    with _calling(tasks, job) as (task, call):
        if _disputes_last_attempt(task, job):
            await apply_task_options(job)
        result = call() if is_coroutine_function(call) else await run_in_thread(call)
        return _returned(task, await result if inspect.isawaitable(result) else result)


@contextmanager
def _calling(
    tasks: Mapping[str, AnyTask], job: HeldJob
) -> Iterator[tuple[AnyTask, Callable[[], object]]]:
    if not (name := task_name(job.headers)):
        raise DeadLetter(f"the job has no task name in the header {HEADER!r}")
    if (task := tasks.get(name)) is None:
        raise unknown_task(job, name)
    codec = task._codec()
    try:
        arguments = codec.decode(job.payload)
    except InvalidArgument as error:
        if isinstance(codec, Codec) and isinstance(job.payload, Mapping):
            raise unfit_arguments(job, str(error)) from None
        raise DeadLetter(str(error)) from None  # no release can read this payload
    if "failure" in arguments:
        arguments["failure"] = with_defaults(arguments["failure"], partial(_omitted, tasks))
    job._state.convert_result = partial(_result_of, task)
    if task._failure_keys:
        job._state.task_options = _options_of(task)
    args = arguments.pop(ARGS, ())
    call: Callable[[], object]
    if isinstance(task, TransactionalTask):
        call = _transactional.call_of(task, args, arguments, partial(_encode, task))
    else:
        call = partial(task._consumer.handler, *args, **arguments)
        job._state.transaction_error = _transactional.transaction_error(task)
    token = running_job.set((job, task._registry._clients))
    try:
        yield task, _commit_check.around_call(task._registry._around_call(job, call))
    finally:
        job._state.transaction_error = None
        running_job.reset(token)


def _omitted(
    tasks: Mapping[str, AnyTask], name: str, payload: Mapping[str, object]
) -> dict[str, object]:
    """Return the defaults that a payload omits, if it belongs to one of these typed tasks."""
    codec = tasks[name]._codec() if name in tasks else None
    return codec.omitted_defaults(payload) if isinstance(codec, Codec) else {}


def _returned(task: AnyTask, value: object) -> object:
    # A transactional call has encoded its result before the commit.
    return value if isinstance(task, TransactionalTask) else _encode(task, value)


def _result_of(task: AnyTask, value: object) -> object:
    result = _encode(task, value)
    return NULL if result is None and task._codec().returns_value else result


def _encode(task: AnyTask, result: object) -> object:
    codec = task._codec()
    if codec.result is None:
        return codec.encode_result(result, task._registry._clients)
    result = codec.result.repeatable(result)  # a generator does its work here, and may fail
    try:
        return codec.encode_result(result, task._registry._clients)
    except InvalidArgument as error:
        reason = f"{error}. {error.hint}" if error.hint else str(error)
    except Exception as error:  # the application's validators may raise anything
        reason = f"{codec.result.label}: its validation raised {type(error).__name__}"
    if not is_success(result):  # the task lacks a `raise`, or its generator has not run
        raise DeadLetter(reason)
    # The work is done. A retry would repeat it, and `on_failure` might undo it.
    return Unstorable(reason, {RESULT_ERROR: reason})
