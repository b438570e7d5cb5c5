"""A task, its calls and its jobs."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field, fields
from datetime import timedelta
from functools import cache, partial, update_wrapper
from inspect import unwrap
from types import EllipsisType, MethodType
from typing import (
    TYPE_CHECKING,
    Any,
    Generic,
    ParamSpec,
    Protocol,
    Self,
    TypeAlias,
    TypeVar,
    Unpack,
    cast,
)
from weakref import WeakKeyDictionary

from .._addon_support._task_registry import enqueue_hooks
from .._db._caller_transaction import AsyncJoinable, Joinable
from .._db._job_options import PER_JOB
from ..client import AsyncClient, Client, _calls
from ..client._internal import autocommitting
from ..client._waiting import cancellation
from ..errors import InvalidArgument, InvalidState, JobFailed, ResultNotKept
from ..models import Child, JobResult
from ..trees import Tree
from ..words import Cancelled, Signalled, State
from ..worker import Consumer, Schedule
from . import _definition
from ._clients import C, Clients
from ._codec import Codec
from ._context_headers import Headers, HeadersFunction, context_headers
from ._failure import KEEPS_OPTIONS, failure_keys, follow_up, with_follow_up
from ._options import HEADER, PER_ITEM, JobOptions, checked, merged, with_items

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")
Conn = TypeVar("Conn")

MAX_DEPTH = 50
"""The levels below the root that `enqueue_tree` accepts by default."""

_METHODS = frozenset(
    ("using", "prepare", "enqueue", "async_enqueue", "enqueue_many", "async_enqueue_many")
)

_NO_HOOK = nullcontext(lambda _rows: None)

_defined: WeakKeyDictionary[Task[..., Any, Any], None] = WeakKeyDictionary()
"""The tasks of all registries, for the test helpers."""


class Registry(Protocol):
    """What a task needs of `Tasks`. `Tasks.bind` replaces the clients."""

    _clients: Clients
    _commit_with_result: str

    def _get_lifespan(self) -> Callable[..., object] | None: ...
    def _get_headers_function(self) -> HeadersFunction | None: ...
    def _get_middleware(self) -> tuple[Callable[[Any], Any], ...]: ...
    def _framework_headers(self) -> Headers: ...
    async def _async_framework_headers(self) -> Headers: ...
    def _around_call(self, job: Any, call: Callable[[], object], /) -> Callable[[], object]: ...
    def _enqueue_hints(self) -> AbstractContextManager[None]: ...


@dataclass(frozen=True, slots=True)
class Call(_calls.Call):
    """A task with checked arguments, as returned by `Task.prepare`."""

    task: Task[..., Any, Any]
    payload: dict[str, object]

    def _scheduled(self, overrides: Mapping[str, Any]) -> dict[str, Any]:
        if self.task._children:
            raise InvalidArgument(
                "a schedule does not support children",
                hint="Schedule a task that enqueues the tree.",
            )
        options = {key: one for key, one in self.task._merged.items() if one is not None}
        if unsupported := options.keys() - {one.name for one in fields(Schedule)} - {"on_failure"}:
            raise InvalidArgument(
                f"a schedule does not support {min(unsupported)}",
                hint=f"Write task.using({min(unsupported)}=None).prepare(...).",
            )
        given = {key: one for key, one in overrides.items() if one is not None}
        checked({"headers": given.get("headers")})
        arguments = {"options": None, **merged(options, given), "payload": self.payload}
        return with_follow_up(arguments, context={})  # a schedule outlives its caller's context


@dataclass(frozen=True)
class TaskJob(Generic[T]):
    """A job of a task whose result has the type `T`."""

    task: Task[..., Any, T] = field(compare=False)
    job_id: int
    outcome: str
    """The outcome of the enqueue: inserted, existing or replaced."""
    _clients: Clients = field(init=False, compare=False, repr=False)

    def __post_init__(self) -> None:
        # The id belongs to the current database, which `Tasks.bind` may change later.
        object.__setattr__(self, "_clients", self.task._registry._clients)

    def result(self, timeout: float | timedelta | None = None) -> T:
        """Wait for the job and return its result. See `Client.wait` for the errors.

        Also raises `ResultNotKept` if the job stored no result, unless the task is `-> None`. If
        the task's return value did not fit its annotation, that error gives the reason.
        Raises `InvalidState` if the enqueue on the default connection is not committed.
        """
        client = self._reader()
        with self._wait_hook(client):
            value = client.wait(self.job_id, timeout)
        if value is None and self.task._codec().returns_value:
            self._require_kept(client.get_result(self.job_id))
        return self._decode(value)

    async def async_result(self, timeout: float | timedelta | None = None) -> T:
        """The asyncio version of `result`."""
        client = await self._async_reader()
        async with self._wait_hook(client):
            value = await client.wait(self.job_id, timeout)
        if value is None and self.task._codec().returns_value:
            self._require_kept(await client.get_result(self.job_id))
        return self._decode(value)

    def get_progress(self) -> Any:
        """Return the progress that the task last reported, or None if there is none.

        A finished job has progress only while history keeps it.
        """
        found = self._reader().get_job(self.job_id)
        return found and found.progress

    async def async_get_progress(self) -> Any:
        """The asyncio version of `get_progress`."""
        found = await (await self._async_reader()).get_job(self.job_id)
        return found and found.progress

    def status(self) -> State | None:
        """Return the job's state, or None if the job is not stored.

        A done or cancelled job is stored for its `keep_done`. A job that has moved to a
        dead-letter queue is dead. A change in an open transaction may show only after the commit.
        """
        client = self._reader()
        found = client.get_job(self.job_id)
        return found.state if found else _moved_state(client.get_result(self.job_id))

    async def async_status(self) -> State | None:
        """The asyncio version of `status`."""
        client = await self._async_reader()
        found = await client.get_job(self.job_id)
        return found.state if found else _moved_state(await client.get_result(self.job_id))

    def cancel(self, cascade: bool = True, *, conn: Joinable | None = None) -> Cancelled:
        """Cancel the job and its descendants, as `Client.cancel` does with `cascade`.

        The call runs in the transaction of `conn`, or else of the tasks' default connection.
        """
        return self._clients.joined(self._clients.sync).cancel(self.job_id, cascade, conn=conn)

    async def async_cancel(
        self, cascade: bool = True, *, conn: AsyncJoinable | None = None
    ) -> Cancelled:
        """The asyncio version of `cancel`."""
        client = self._clients.joined(self._clients.async_)
        return await client.cancel(self.job_id, cascade, conn=conn)

    def signal(self, name: str, value: object = None, *, conn: Joinable | None = None) -> Signalled:
        """Send a JSON value to the job, as `Client.signal` does.

        The call runs in the transaction of `conn`, or else of the tasks' default connection.
        """
        return self._clients.joined(self._clients.sync).signal(self.job_id, name, value, conn=conn)

    async def async_signal(
        self, name: str, value: object = None, *, conn: AsyncJoinable | None = None
    ) -> Signalled:
        """The asyncio version of `signal`."""
        client = self._clients.joined(self._clients.async_)
        return await client.signal(self.job_id, name, value, conn=conn)

    def _wait_hook(self, client: Client | AsyncClient) -> Any:
        """Return the context of a wait, in which `testing.eager` runs the job's retries."""
        tasks = self.task._registry
        if not enqueue_hooks or tasks._clients is not self._clients:
            return _NO_HOOK
        hook, queues = enqueue_hooks[-1], self.task._queues()
        if isinstance(client, AsyncClient):
            return hook.async_around_wait(tasks, queues, client, self.job_id)
        return hook.around_wait(tasks, queues, client, self.job_id)

    def _reader(self) -> Client:
        """Return a client that sees the job. Only an uncommitted job needs the default connection.

        A query would otherwise begin a transaction in the application's session, and leave it open.
        """
        client = self._clients.sync
        joined = self._clients.joined(client)
        hidden = joined is not client and client.get_result(self.job_id) is None
        return joined if hidden else client

    async def _async_reader(self) -> AsyncClient:
        client = self._clients.async_
        joined = self._clients.joined(client)
        hidden = joined is not client and await client.get_result(self.job_id) is None
        return joined if hidden else client

    def _require_kept(self, found: JobResult | None) -> None:
        if not (found and found.kept):
            raise _no_result(self.job_id)

    def _decode(self, value: object) -> T:
        return self.task._decode_result(value)


class Task(Generic[P, R, T]):
    """A function that `Tasks.task` has registered. Calling it runs the function directly.

    `P` stands for its parameters, `R` for its return type, and `T` for the type of a job's result.
    `R` and `T` differ only for a coroutine function.
    """

    def __init__(
        self,
        registry: Registry,
        name: str,
        consumer: Consumer[Callable[P, R]],
        defaults: Mapping[str, Any],
        on_failure: AnyTask | None = None,
    ) -> None:
        function = consumer.handler
        with_arguments = self._with_job_arguments(name, function)
        _definition.check(name, with_arguments)
        update_wrapper(self, function, updated=())
        self.name = name
        self._registry = registry
        self._consumer = consumer
        self._original: object = unwrap(function)
        self._defaults = merged({"queue": "default", "headers": {HEADER: name}}, checked(defaults))
        if on_failure is not None:
            self._defaults["on_failure"] = _checked_hook(on_failure)
        self._overrides: dict[str, Any] = {}
        self._merged = self._defaults
        self._failure_keys = failure_keys(self._defaults)
        self._commits_alone = False
        self._children: tuple[Call, ...] = ()
        # Annotations may refer to classes that are defined after the function.
        self._codec = cache(partial(Codec, name, with_arguments))
        _defined[self] = None

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._consumer.handler(*args, **kwargs)

    if not TYPE_CHECKING:

        def __get__(self, instance, owner=None):
            if instance is not None and instance is owner:
                return MethodType(self, instance)  # for classmethod, before Python 3.13
            # The first argument of a call takes the place of the instance.
            if _definition.may_expect(self._consumer.handler, instance):
                raise _definition.method_error(self.name)
            return self

    def __repr__(self) -> str:
        return f"<Task {self.name}>"

    def __reduce__(self) -> str:
        # A worker's child process imports the task by name, as it does a function.
        return getattr(self._consumer.handler, "__qualname__", self.name)

    def __copy__(self) -> Self:
        clone = object.__new__(type(self))
        clone.__dict__ = self.__dict__.copy()
        # A test that patches a method and then assigns the original leaves it bound to this task.
        for name in clone.__dict__.keys() & _METHODS:
            if getattr(method := clone.__dict__[name], "__self__", None) is self:
                clone.__dict__[name] = MethodType(method.__func__, clone)
        return clone

    @property
    def queue(self) -> str:
        """The queue that receives the task's jobs."""
        return cast("str", self._merged["queue"])

    def using(
        self,
        *,
        conn: Joinable | AsyncJoinable | None = None,
        autocommit: bool = False,
        children: Iterable[Call] | None = None,
        on_failure: Task[..., Any, Any] | EllipsisType | None = ...,
        **options: Unpack[JobOptions],
    ) -> Self:
        """Return a copy that enqueues with these options, and in the transaction of `conn`.

        With `autocommit=True`, each enqueue commits at once on one of the client's own connections.
        Either argument replaces the default connection of the tasks.

        `children` are calls of any tasks, which may have children of their own. An enqueue adds the
        whole tree atomically through this task's client, and the job runs after its children have
        finished. If there are none, it is an ordinary job. If one fails, the job is cancelled
        until that child is redriven, unless `on_dead` says otherwise.

        `on_failure` replaces that of the task, and None removes it. `max_attempts` discards the
        task's `retry_for`, and the reverse. Pass both to combine them. A job without a retry
        setting or the `on_failure` of its task gets the header `task_options` with the value false.
        """
        if autocommit and conn is not None:
            raise InvalidArgument("conn and autocommit cannot be combined")
        if "queue" in options and options.get("queue") is None:
            options["queue"] = self._defaults["queue"]
        clone, joined = self.__copy__(), {}
        if autocommit or conn is not None:
            clone._commits_alone, joined = autocommit, {"conn": conn}
        if children is not None:
            clone._children = _checked_children(children)
        hook = {} if on_failure is ... else {"on_failure": _checked_hook(on_failure)}
        clone._overrides = merged(self._overrides, checked(options), joined, hook)
        clone._merged = merged(self._defaults, clone._overrides)
        if self._failure_keys and self._failure_keys - failure_keys(clone._merged):
            # Otherwise the worker would give the job the removed option when it fails.
            clone._overrides = merged(clone._overrides, {"headers": {KEEPS_OPTIONS: False}})
            clone._merged = merged(self._defaults, clone._overrides)
        return clone

    def prepare(self, /, *args: P.args, **kwargs: P.kwargs) -> Call:
        """Check and convert arguments for `enqueue_many`, `children` or `Tasks.schedule`."""
        return Call(self, self._codec().encode(args, kwargs, self._registry._clients))

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskJob[T]:
        """Add a job that calls the function.

        Raises InvalidArgument for an argument that is wrong or would lose a value. Examples are a
        `str` for a `UUID`, a subclass of the annotated model, a `SecretStr`, NaN, NUL, the order of
        an `OrderedDict`, a key that a `TypedDict` lacks, and an excluded field or private attribute
        that differs from its default. A result is stored without such a key, field or attribute,
        unless the excluded field has no default or its model is in a set.
        Unless the annotation names its class, a tuple arrives as a list, and a `StrEnum` as a
        `str`. A time zone arrives as its offset, and an abstract collection as a built-in one.
        Annotate an iterator as `Iterable`. It is read at once, and must not be nested.

        A pydantic model keeps its set fields and the producer's `default_factory` values. Fields
        are stored by `alias`, so a new alias renames one. Give the classes of a union a `Literal`
        field. A worker does not run a job with a set field that it does not know, unless the model
        or dataclass has its own setting `extra`. It knows a key that an alias, a validator or
        `__init__` reads. A field of a dataclass counts as set unless it equals its constant
        default, or its `default_factory` is a built-in collection and it is empty. With
        `extra="forbid"`, all fields of a dataclass count as set.
        """
        payload = self._codec().encode(args, kwargs, self._registry._clients)
        with self._hook(is_async=False) as report:
            try:
                client = self._producer(self._registry._clients.sync)
                if self._children:
                    tree = self._tree(payload, self._context())
                    rows = client.enqueue_tree(tree, conn=self._merged.get("conn"))
                    report(rows)
                    return TaskJob(self, rows[0].job_id, rows[0].outcome)
                row = client.enqueue(payload=payload, **self._options(self._context()))
            except Exception:
                with self._registry._enqueue_hints():  # too slow to enter for every job
                    raise
            report([row])
            return TaskJob(self, row.job_id, row.outcome)

    async def async_enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskJob[T]:
        """The asyncio version of `enqueue`."""
        payload = self._codec().encode(args, kwargs, self._registry._clients)
        async with self._hook(is_async=True) as report:
            try:
                client = self._producer(self._registry._clients.async_)
                context = await self._async_context()
                if self._children:
                    tree = self._tree(payload, context)
                    rows = await client.enqueue_tree(tree, conn=self._merged.get("conn"))
                    report(rows)
                    return TaskJob(self, rows[0].job_id, rows[0].outcome)
                row = await client.enqueue(payload=payload, **self._options(context))
            except Exception:
                with self._registry._enqueue_hints():
                    raise
            report([row])
            return TaskJob(self, row.job_id, row.outcome)

    def enqueue_many(self, calls: Iterable[Call]) -> list[TaskJob[T]]:
        """Add a job for each call of this task, in one statement.

        A call may have its own priority, delay, run_at, group_key, dedup_key and headers, and any
        option of `BatchItem`. It cannot have children.
        """
        with self._hook(is_async=False) as report:
            with self._registry._enqueue_hints():
                client = self._producer(self._registry._clients.sync)
                rows = client.enqueue_many(**self._batch(calls, self._context()))
            report(rows)
            return [TaskJob(self, row.job_id, row.outcome) for row in rows]

    async def async_enqueue_many(self, calls: Iterable[Call]) -> list[TaskJob[T]]:
        """The asyncio version of `enqueue_many`."""
        async with self._hook(is_async=True) as report:
            with self._registry._enqueue_hints():
                client = self._producer(self._registry._clients.async_)
                rows = await client.enqueue_many(**self._batch(calls, await self._async_context()))
            report(rows)
            return [TaskJob(self, row.job_id, row.outcome) for row in rows]

    def job(self, job_id: int) -> TaskJob[T]:
        """Return a handle for an existing job of this task. This makes no database call."""
        return TaskJob(self, job_id, "existing")

    def result_of(self, child: Child) -> T:
        """Return the result of a child that ran this task, converted by the return annotation.

        `child` is an element of `child_results()`. This makes no database call.

        Raises JobFailed if the child is dead, JobCancelled if it was cancelled, and InvalidState if
        it has not finished. Raises ResultNotKept if it stored no result, unless the task is
        `-> None`, and InvalidArgument if the result does not match the annotation.
        """
        if not isinstance(child, Child):
            raise TypeError(
                f"child must be an element of child_results(), not {type(child).__name__}"
            )
        _require_acked(child)
        if child._has_no_result() and self._codec().returns_value:
            raise _no_result(child.child_id)
        try:
            return self._decode_result(child.result)
        except InvalidArgument as error:
            raise InvalidArgument(
                f"job {child.child_id}: {error}",
                hint="Check that the child ran this task. Children are listed in enqueue order.",
            ) from None

    @staticmethod
    def _with_job_arguments(
        _name: str, function: Callable[..., object], /
    ) -> Callable[..., object]:
        """Return a function with the parameters that a job stores."""
        return function

    def _decode_result(self, value: object) -> T:
        codec = self._codec()
        return cast("T", value if codec.result is None else codec.decode_result(value))

    def _hook(self, is_async: bool) -> Any:
        """Return the context of an enqueue, in which `testing.eager` runs the jobs."""
        if not enqueue_hooks:
            return _NO_HOOK
        around = enqueue_hooks[-1].async_around if is_async else enqueue_hooks[-1].around
        return around(self._registry, self._queues(), self._merged.get("conn"))

    def _queues(self) -> set[str]:
        """Return the queues of the task, of its descendants and of their follow-up jobs."""
        queues: set[str] = set()
        tasks: list[AnyTask] = [self]
        for task in tasks:
            queues.add(task.queue)
            tasks += [call.task for call in task._children]
            if hook := task._merged.get("on_failure"):
                tasks.append(hook)
        return queues

    def _producer(self, client: C) -> C:
        return (
            autocommitting(client)
            if self._commits_alone
            else self._registry._clients.joined(client)
        )

    def _context(self) -> Headers:
        """Return the headers that the registry adds to all jobs of one enqueue."""
        return {**self._registry._framework_headers(), **self._application_headers()}

    async def _async_context(self) -> Headers:
        return {**await self._registry._async_framework_headers(), **self._application_headers()}

    def _application_headers(self) -> Headers:
        return context_headers(self._registry._get_headers_function(), self._registry._clients)

    def _options(self, context: Headers) -> dict[str, Any]:
        """Return a copy of the options, whose headers a subclass of the client may change."""
        headers = {**context, **self._merged["headers"]}
        return with_follow_up({**self._merged, "headers": headers}, context)

    def _tree(self, payload: dict[str, object], context: Headers) -> Tree:
        """Return the argument of `enqueue_tree` for a call of this task and its descendants."""
        return self._node(Call(self, payload), context, depth=0)

    def _node(self, call: Call, context: Headers, depth: int) -> Tree:
        """Return a node of the tree whose root is a call of this task."""
        if depth > MAX_DEPTH:
            raise InvalidArgument(f"the tree has more than {MAX_DEPTH} levels below its root")
        node = call.task._options(context)
        conn = node.pop("conn", None)
        if conn is not None and conn is not self._merged.get("conn"):
            raise _whole_tree("conn", call)
        if call.task._commits_alone and not self._commits_alone:
            raise _whole_tree("autocommit", call)
        if depth > 0 and node.get("parent_id") is not None:
            raise _whole_tree("parent_id", call)
        node["payload"] = call.payload
        node["children"] = [self._node(child, context, depth + 1) for child in call.task._children]
        return cast("Tree", node)

    def _batch(self, calls: Iterable[Call], context: Headers) -> dict[str, Any]:
        shared, payloads, jobs = dict(self._merged), [], []
        for call in calls:
            if not isinstance(call, Call) or call.task._consumer is not self._consumer:
                raise TypeError(f"each call must come from prepare() of task {self.name}")
            if self._children or call.task._children:
                raise InvalidArgument(
                    "enqueue_many does not support children",
                    hint="Enqueue each tree in one transaction, or give the trees a common parent.",
                )
            if call.task._commits_alone and not self._commits_alone:
                raise _whole_batch("autocommit")
            for key, value in call.task._overrides.items():
                if key not in PER_JOB and key not in PER_ITEM and value != shared.get(key):
                    raise _whole_batch(key)
            payloads.append(call.payload)
            jobs.append(merged({"headers": context}, shared, call.task._overrides))
        for key, plural in PER_JOB.items():
            shared.pop(key, None)
            if any(job.get(key) is not None for job in jobs):
                shared[plural] = [job.get(key) for job in jobs]
        return with_follow_up({**with_items(shared, jobs), "payloads": payloads}, context)


class TransactionalTask(Task[P, R, T], Generic[Conn, P, R, T]):
    """A task with `transactional=True`. Only a direct call passes the connection."""

    _with_job_arguments = staticmethod(_definition.without_connection)

    if TYPE_CHECKING:

        def __call__(self, conn: Conn, /, *args: P.args, **kwargs: P.kwargs) -> R: ...  # type: ignore[override]


AnyTask: TypeAlias = Task[..., Any, Any]


def codecs_of(name: str) -> list[Codec]:
    """Return the codec of each typed task of this process that has the name."""
    codecs = []
    for reference in _defined.keyrefs():  # a copy, because another thread may define a task
        if (task := reference()) is not None and task.name == name:
            with suppress(TypeError):  # an annotation cannot be resolved
                codecs.append(task._codec())
    return [one for one in codecs if isinstance(one, Codec)]


def _moved_state(found: JobResult | None) -> State | None:
    """Return the state of a job that `get_job` did not find. Its dead letter has another id."""
    return "dead" if found and found.state == "dead" else None


def _require_acked(child: Child) -> None:
    job_id = child.child_id
    if child.outcome is None:
        raise InvalidState(
            f"job {job_id} has not finished", hint="Read its result in the parent's next run."
        )
    if child.outcome == "cancelled":
        raise cancellation(job_id, child.error)
    if child.outcome == "dead":
        message = f"job {job_id} is dead"
        if first_line := (child.error or "").partition("\n")[0]:
            message += f": {first_line}"
        raise JobFailed(message, job_id=job_id, error=child.error)


def _no_result(job_id: int) -> ResultNotKept:
    return ResultNotKept(
        f"job {job_id} is done, but stored no result",
        hint="The task acked the job in a transaction, or its result was too large or"
        " not JSON. Annotate a task that has no result with -> None.",
    )


def _checked_children(children: Iterable[Call]) -> tuple[Call, ...]:
    if not isinstance(children, Iterable):
        raise TypeError(f"children must be a list of calls, not {type(children).__name__}")
    calls = tuple(children)
    for index, call in enumerate(calls):
        if not isinstance(call, Call):
            raise TypeError(
                f"children[{index}] must come from prepare() of a task,"
                f" but is a {type(call).__name__}"
            )
    return calls


def _checked_hook(hook: object) -> AnyTask | None:
    """Return the value of `on_failure`, which must be None or a task that it can enqueue."""
    if hook is None:
        return None
    if not isinstance(hook, Task):
        kind = f"{type(hook).__module__}.{type(hook).__name__}"
        raise TypeError(f"on_failure must be a function decorated with @tasks.task(), not {kind}")
    try:
        function = hook._with_job_arguments(hook.name, hook._consumer.handler)
        _definition.signature(function).bind(failure=None)
    except TypeError:
        raise TypeError(
            f"task {hook.name} cannot run on failure: it must have a parameter named failure,"
            " and require no other argument"
        ) from None
    follow_up(hook.name, {**hook._merged, "children": hook._children or None})
    return hook


def _whole_tree(option: str, child: Call) -> InvalidArgument:
    return InvalidArgument(
        f"{option} applies to the whole tree, but the child {child.task.name} has its own",
        hint=f"Pass {option} only to using() of the root.",
    )


def _whole_batch(option: str) -> InvalidArgument:
    return InvalidArgument(
        f"{option} applies to the whole batch",
        hint=f"Write task.using({option}=...).enqueue_many(calls).",
    )
