"""The registry of an application's tasks and their schedules."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Coroutine, Iterable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager
from dataclasses import replace
from datetime import timedelta
from types import GenericAlias
from typing import (
    TYPE_CHECKING,
    Any,
    Concatenate,
    Generic,
    Literal,
    Protocol,
    TypeAlias,
    TypeVar,
    Unpack,
    cast,
    overload,
)
from uuid import UUID
from weakref import WeakKeyDictionary
from zoneinfo import ZoneInfo

from psycopg import AsyncConnection, Connection

import pgq_sql  # its attributes import the worker on first use

from .._addon_support._task_registry import TaskRegistry
from .._db._caller_transaction import AsyncJoinable, Current, Joinable
from .._text._warnings import warn
from ..client import AsyncClient, Client
from ..client._internal import database_of
from ..client._limit import Limit, limit_names
from ..client._new_queues import SERVE_HINT, creation_order, may_not_create, with_create_hint
from ..errors import InvalidArgument, InvalidState, NotAllowed
from ..models import SentSignal
from ..words import Misfire, Overlap, Signalled
from ..worker import Consumer, Schedule
from ..worker._application import HasClients
from ._clients import Clients
from ._context_headers import Headers, HeadersFunction, check_headers_function
from ._definition import check_lifespan, qualified_name
from ._options import JobOptions, WorkerOptions
from ._origins import Origin, origin_in
from ._task import AnyTask, Call, P, T, Task, TransactionalTask

if TYPE_CHECKING:
    import typing_extensions

    S = typing_extensions.TypeVar("S", covariant=True, default=Any)
else:
    S = TypeVar("S", covariant=True)  # a default requires Python 3.13

Manager: TypeAlias = AbstractAsyncContextManager[T] | AbstractContextManager[T]
Lifespan: TypeAlias = Callable[[], Manager[T]] | Callable[[Any], Manager[T]]

W = TypeVar("W", "pgq_sql.Worker", "pgq_sql.AsyncWorker")

QUEUE_KEYWORDS = {*inspect.signature(Client.create_queue).parameters} - {"self", "queue", "conn"}


class Decorator(Protocol):
    """Turns a function into a task."""

    @overload
    def __call__(
        self, function: Callable[P, Coroutine[Any, Any, T]], /
    ) -> Task[P, Coroutine[Any, Any, T], T]: ...
    @overload
    def __call__(self, function: Callable[P, T], /) -> Task[P, T, T]: ...


class TransactionalDecorator(Protocol):
    """Turns a function whose first parameter is a connection into a task."""

    @overload
    def __call__(
        self, function: Callable[Concatenate[AsyncConnection[Any], P], Coroutine[Any, Any, T]], /
    ) -> TransactionalTask[AsyncConnection[Any], P, Coroutine[Any, Any, T], T]: ...
    @overload
    def __call__(
        self, function: Callable[Concatenate[Connection[Any], P], T], /
    ) -> TransactionalTask[Connection[Any], P, T, T]: ...


if TYPE_CHECKING:

    class _Registry(TaskRegistry, HasClients, Generic[S]): ...

else:
    # With the base Generic, a subclass could not have the bases `Generic[T], Tasks`.
    class _Registry(TaskRegistry, HasClients):
        def __class_getitem__(cls, item):
            return cls if cls is _Registry else GenericAlias(cls, item)


class Tasks(_Registry[S]):
    """Registers tasks and creates workers for them.

    One client serves both sync and async calls, unless it uses a pool or is a subclass. In that
    case, pass both a `Client` and an `AsyncClient` if you make both kinds of call.

    `conn` is a function that returns the application's current session or connection. An enqueue
    runs in its transaction, or in a transaction of its own if the function returns None.

    After a task and its middleware, the worker rolls that connection back, unless another running
    job has it too. A job that would be done is dead if it has left enqueues, writes, row locks or
    unflushed changes uncommitted, or has left its transaction aborted. A step without `conn` must
    commit before it returns. Of a session with several engines, only the default one is checked.
    A test's transaction is exempt.

    A task may call `rollback()` itself. Without SQLAlchemy, that makes the job dead if it discards
    an enqueue, because it looks like the commit of an aborted transaction. An enqueue that was
    given the connection with `using(conn=...)` may be rolled back.

    A job that has acked itself stays done, and the error is logged. Its later enqueue therefore
    commits at once, unless the transaction has written. In that case, the worker commits both when
    the task returns, and discards both if the task raises.

    `middleware` holds handler decorators, such as `traced`. The first is the outermost.

    `headers` is a function that returns headers for every job, such as a request id. Each enqueue
    calls it once, in the caller's context. The headers of a task or a call take precedence.
    If it raises an exception, nothing is enqueued, so it must work outside a request. A tree uses
    the function of its root. Schedules and the client's methods do not use it.

    `application` names the service that the schedules belong to. They become dormant when a worker
    with that name runs without them. A worker refuses to start if a live worker of another named
    application had one of its schedules first, and declares it differently.

    `lifespan` is a function that returns a sync or async context manager, whose value `state`
    returns. If it requires an argument, it receives this object. Each process that runs tasks
    enters it before the first task, and leaves it when its last worker or drain ends. An async
    lifespan runs in the event loop of the async tasks, so workers in different loops each have
    their own. If it fails, the worker stops and raises InvalidState with the cause. If it fails
    in a child process after its start-up, the worker logs that and replaces the child.

    The lifespan ends without waiting for a task that outlasts `drain_timeout`. A child process has
    10 seconds to end it, or 3 from the interruption of its task. A child that is killed or is still
    starting does not end it.
    """

    _prepare = "write task.prepare(...)"
    """Says how to make the call that `schedule` requires."""
    _set_lifespan = "Pass lifespan= to Tasks."
    _commit_with_result = "@tasks.task(transactional=True)"

    def __init__(
        self,
        client: Client | AsyncClient,
        async_client: AsyncClient | None = None,
        *,
        conn: Current | None = None,
        middleware: Iterable[Callable[[Any], Any]] = (),
        headers: HeadersFunction | None = None,
        application: str | None = None,
        lifespan: Lifespan[S] | None = None,
    ) -> None:
        if lifespan is not None:
            check_lifespan(lifespan)
        if headers is not None:
            check_headers_function(headers)
        self._lifespan_function = lifespan
        self._headers_function = headers
        self._origins: dict[tuple[str, str], Origin] = {}
        self._application = application
        caller = sys._getframe(1).f_globals
        if caller.get("__name__") == "typing":  # Tasks[State](...)
            caller = sys._getframe(2).f_globals
        self._module: str = caller.get("__name__", "__main__")
        self._queue_settings: dict[str, dict[str, Any]] = {}
        self._limits: dict[str, Limit] = {}
        self._clients: Clients = Clients(client, async_client, conn)
        self._own_clients = self._clients._given
        self._middleware = tuple(middleware)
        self._tasks: dict[str, AnyTask] = {}
        self._schedules: dict[str, Schedule] = {}
        self._workers: WeakKeyDictionary[pgq_sql.Worker | pgq_sql.AsyncWorker, None]
        self._workers = WeakKeyDictionary()

    @property
    def queues(self) -> list[str]:
        """The queues of the tasks and of their schedules."""
        tasks = list(self._tasks.values())
        hooks = [task._merged.get("on_failure") for task in tasks]
        tasks += [hook for hook in hooks if hook and hook._registry is self]
        return sorted({one.queue for one in self._schedules.values()} | {t.queue for t in tasks})

    def get_client(self) -> Client:
        """Return the client of the tasks, or that of `bind`. It ignores the default connection."""
        return self._clients.sync

    def state(self) -> S:
        """Return the value of the lifespan. Raises InvalidState if that is not running."""
        from ._lifespan import value_of

        try:
            return cast("S", value_of(self))
        except InvalidState:
            if self._get_lifespan() is None:
                raise InvalidState("the tasks have no lifespan", hint=self._set_lifespan) from None
            raise

    def limit(self, name: str, amount: int, per: timedelta) -> Limit:
        """Declare a named limit, and return it for `queue`, the option `cost` and `PauseLimit`.

        See `Client.create_limit` for the arguments. Whatever creates the missing queues first
        creates the missing limits. Only `pgq migrate MODULE:TASKS` and Django's `migrate` change
        an existing one, and a worker warns at its start if the values differ. Raises
        InvalidArgument if the name is already declared with other values.
        """
        limit, origin = Limit(name, amount, per), origin_in(self._module)
        is_changed = self._limits.get(name, limit) != limit
        if is_changed and not origin.repeats(self._origins.get(("limit", name))):
            raise InvalidArgument(f"limit {name} is already declared with other values")
        self._limits[name], self._origins["limit", name] = limit, origin
        return limit

    def queue(self, name: str, **settings: Any) -> None:
        """Declare a queue and its settings, which are the keywords of `Client.create_queue`.

        A worker creates the queue if it is missing. `pgq migrate MODULE:TASKS` also applies the
        settings to an existing queue: None restores a default, and an omitted setting keeps its
        value. A worker warns at its start if the settings differ and its role can see that.

        `limits` holds `Limit` objects, or the names of limits that are declared or exist.

        A worker does not serve a queue that lacks a declared `rate_limit`, `group_rate_limit` or
        named limit. It logs an error, is not ready, and checks again every `poll_interval`. With
        `until_idle` it raises InvalidState before it runs any job. Other values than the declared
        ones are no obstacle, and a queue that has passed is not checked again.
        """
        if unknown := settings.keys() - QUEUE_KEYWORDS:
            raise TypeError(f"unknown queue setting {min(unknown)}")
        if (limits := settings.get("limits")) is not None:
            limits = list(limits) if isinstance(limits, Iterator) else limits
            settings["limits"] = limit_names(limits)
            for one in limits:
                if isinstance(one, Limit):  # it may come from another Tasks object
                    self.limit(one.name, one.amount, one.per)
        origin = origin_in(self._module)
        is_changed = self._queue_settings.get(name, settings) != settings
        if is_changed and not origin.repeats(self._origins.get(("queue", name))):
            raise InvalidArgument(f"queue {name} is already declared with other settings")
        self._queue_settings[name], self._origins["queue", name] = settings, origin

    def create_queues(self, *, conn: Joinable | None = None) -> list[str]:
        """Create the missing queues, and return their names. Existing queues are not changed.

        These are `queues`, the queues passed to `queue`, and their dead-letter queues. The missing
        named limits are created first. Raises NotAllowed if the role lacks the admin capability.
        """
        for one in self._declared_limits():
            try:
                self._clients.sync.create_limit(one.name, one.amount, one.per, conn=conn)
            except NotAllowed as error:
                raise may_not_create(one.name, "limit") from error
        created = []
        for name, settings in self._creation_order().items():
            try:
                if self._clients.sync.create_queue(name, **settings, conn=conn):
                    created.append(name)
            except NotAllowed as error:
                raise may_not_create(name) from error
        return created

    async def async_create_queues(self, *, conn: AsyncJoinable | None = None) -> list[str]:
        """The asyncio version of `create_queues`."""
        for one in self._declared_limits():
            try:
                await self._clients.async_.create_limit(one.name, one.amount, one.per, conn=conn)
            except NotAllowed as error:
                raise may_not_create(one.name, "limit") from error
        created = []
        for name, settings in self._creation_order().items():
            try:
                if await self._clients.async_.create_queue(name, **settings, conn=conn):
                    created.append(name)
            except NotAllowed as error:
                raise may_not_create(name) from error
        return created

    @overload
    def task(
        self, function: Callable[P, Coroutine[Any, Any, T]], /
    ) -> Task[P, Coroutine[Any, Any, T], T]: ...
    @overload
    def task(self, function: Callable[P, T], /) -> Task[P, T, T]: ...
    @overload
    def task(
        self,
        name: str | None = None,
        *,
        transactional: Literal[False] = False,
        timeout: timedelta | None = None,
        dead_letter_on: tuple[type[BaseException], ...] = (),
        on_failure: Task[..., Any, Any] | None = None,
        **defaults: Unpack[JobOptions],
    ) -> Decorator: ...
    @overload
    def task(
        self,
        name: str | None = None,
        *,
        transactional: Literal[True],
        timeout: timedelta | None = None,
        dead_letter_on: tuple[type[BaseException], ...] = (),
        on_failure: Task[..., Any, Any] | None = None,
        **defaults: Unpack[JobOptions],
    ) -> TransactionalDecorator: ...
    def task(
        self,
        name: str | Callable[..., Any] | None = None,
        *,
        transactional: bool = False,
        timeout: timedelta | None = None,
        dead_letter_on: tuple[type[BaseException], ...] = (),
        on_failure: Task[..., Any, Any] | None = None,
        **defaults: Unpack[JobOptions],
    ) -> Any:
        """Register a function or a coroutine function, as `@tasks.task` or `@tasks.task(...)`.

        `name` defaults to the function's name, and `queue` to 'default'. The worker applies
        `timeout` and `dead_letter_on`; see `Consumer`. The other options apply at enqueue.
        `on_failure` is a task that is enqueued when a job dies, with a `Failure` as `failure`.

        A job that lacks `max_attempts`, a `retry_` option or `on_failure`, as one from `publish`
        does, gets the task's when the worker reports its failure. `on_failure` then needs the
        capability `producer`. Until then, an expired lease uses the queue's settings, and
        `job.max_attempts` may be the queue's, although it tells whether the attempt is the last.

        With `transactional=True`, the worker runs the task in `job.transaction()`, and passes the
        connection as the first argument, which an enqueue omits. A coroutine gets an
        `AsyncConnection`. The writes on it, the result and the ack commit together, and any
        exception rolls them back. It is also the default connection of these tasks during the call,
        unless the worker connects elsewhere, as behind a router. The task cannot have steps or
        waits. A direct call passes its own connection. Django has `atomic_ack` instead.

        A name must be unique. Reloading a module or running a notebook's cell again replaces the
        task of the same function, and lets its schedules be declared again.

        Annotations are evaluated at the first enqueue and when a worker is created. A call may
        override a keyword that a partial binds, if its type converts to JSON. A parameter with a
        default may have any annotation if no call passes it. A positional-only one, a default of
        FastAPI's `Depends` and an unbound method raise TypeError. A bound method uses the worker's
        own instance.

        The values of the enqueue options are checked at each enqueue.
        """
        bare, chosen = (name, None) if callable(name) else (None, name)
        if not isinstance(chosen, str | None):
            raise TypeError(f"name must be str or a function, not {type(name).__name__}")
        if not isinstance(transactional, bool):
            raise TypeError(f"transactional must be bool, not {type(transactional).__name__}")
        task_class = self._transactional_class() if transactional else Task
        if defaults.get("queue") is None:
            defaults["queue"] = "default"

        def register(function: Callable[..., Any]) -> Any:
            if not (key := chosen or getattr(function, "__name__", "")):
                raise TypeError(f"a {type(function).__name__} has no name; pass name=")
            origin = origin_in(*qualified_name(function))
            known = self._tasks.get(key)
            if known and not origin.repeats(self._origins.get(("task", key))):
                first, second = qualified_name(known._consumer.handler)[0], origin.module
                raise InvalidArgument(
                    f"task {key} is already registered: the first is in module {first}, and the"
                    f" second in module {second}",
                    hint="Pass name= to give one of them another name.",
                )
            consumer = Consumer(function, timeout=timeout, dead_letter_on=dead_letter_on)
            self._tasks[key] = task_class(self, key, consumer, defaults, on_failure)
            self._origins["task", key] = origin
            return self._tasks[key]

        return register if bare is None else register(bare)

    def schedule(
        self,
        call: Call,
        *,
        cron: str | None = None,
        every: timedelta | None = None,
        name: str | None = None,
        timezone: str | ZoneInfo | None = None,
        misfire: Misfire | None = None,
        misfire_window: timedelta | None = None,
        overlap: Overlap | None = None,
    ) -> None:
        """Run a call periodically. Workers create or update the schedule when they start.

        `name` defaults to the task's name. See `Schedule` for the other options. This warns if the
        process already has a worker of these tasks. Use `Client.schedule` at run time.
        """
        if not isinstance(call, Call) or call.task._registry is not self:
            raise TypeError(f"call must come from prepare() of one of these tasks; {self._prepare}")
        if (cron is None) == (every is None):
            raise InvalidArgument("a schedule requires exactly one of cron and every")
        name = name or call.task.name
        origin = origin_in(qualified_name(call.task._consumer.handler)[0], call.task.name)
        if name in self._schedules and not origin.repeats(self._origins.get(("schedule", name))):
            raise InvalidArgument(f"schedule {name} is already registered", hint="Pass name=.")
        self._schedules[name] = Schedule(
            name,
            cron=cron,
            every=every,
            timezone=timezone,
            misfire=misfire,
            misfire_window=misfire_window,
            overlap=overlap,
            **call._scheduled({}),
        )
        self._origins["schedule", name] = origin
        workers = (reference() for reference in self._workers.keyrefs())
        if any(worker is not None and not worker._ended for worker in workers):
            message = (
                f"schedule {name} has no effect on the worker that already exists. Declare it"
                " before creating the worker, or call client.schedule(name, call, ...)"
            )
            warn(UserWarning(message))

    def signal(
        self, job_id: int, name: str, value: object = None, *, conn: Joinable | None = None
    ) -> Signalled:
        """Call `Client.signal` in the transaction of `conn` or of the default connection."""
        return self._clients.joined(self._clients.sync).signal(job_id, name, value, conn=conn)

    async def async_signal(
        self, job_id: int, name: str, value: object = None, *, conn: AsyncJoinable | None = None
    ) -> Signalled:
        """The asyncio version of `signal`."""
        client = self._clients.joined(self._clients.async_)
        return await client.signal(job_id, name, value, conn=conn)

    def signal_by_external_id(
        self,
        queue: str,
        external_id: str | int | UUID,
        name: str,
        value: object = None,
        *,
        conn: Joinable | None = None,
    ) -> SentSignal:
        """Like `signal`, for the job that has this external id."""
        client = self._clients.joined(self._clients.sync)
        return client.signal_by_external_id(queue, external_id, name, value, conn=conn)

    async def async_signal_by_external_id(
        self,
        queue: str,
        external_id: str | int | UUID,
        name: str,
        value: object = None,
        *,
        conn: AsyncJoinable | None = None,
    ) -> SentSignal:
        """The asyncio version of `signal_by_external_id`."""
        client = self._clients.joined(self._clients.async_)
        return await client.signal_by_external_id(queue, external_id, name, value, conn=conn)

    def worker(
        self, queues: Iterable[str] | None = None, **options: Unpack[WorkerOptions]
    ) -> pgq_sql.Worker:
        """Return a `Worker` with these options for `queues`, by default those of all tasks.

        `queues` holds names and patterns. If it maps one to a `Consumer`, as in
        `{"gpu": Consumer(render, limit=1), "default": None}`, the consumer's `limit` and `weight`
        apply to all jobs of that queue, or of each matching queue separately. Each job still runs
        the task that it names, with the task's `timeout` and `dead_letter_on`. The worker logs a
        warning if the consumer sets those, is a `BatchConsumer`, or has a handler that is not one
        of the tasks. Other values are ignored.

        At its start, the worker creates the missing queues that `create_queues` would create, and
        those of its schedules. If its role lacks `admin`, it logs an error, and takes up each
        queue and its schedules once the queue exists. On a shard it creates queues only with
        `find_shard`, and only those that the router places there.
        """
        from ..worker import Worker

        handlers = self._handlers(False, queues)
        return self._declaring(Worker(self._clients.sync, handlers, **options), queues)

    def async_worker(
        self, queues: Iterable[str] | None = None, **options: Unpack[WorkerOptions]
    ) -> pgq_sql.AsyncWorker:
        """Like `worker`, but return an `AsyncWorker`."""
        from ..worker import AsyncWorker

        handlers = self._handlers(True, queues)
        return self._declaring(AsyncWorker(self._clients.async_, handlers, **options), queues)

    @contextmanager
    def bind(
        self, client: Client | AsyncClient, async_client: AsyncClient | None = None
    ) -> Iterator[None]:
        """Use other clients in every thread until the block ends, for example in a test.

        The clients that this object was created with also use the database and schema of the new
        ones, and keep their own `dumps` and `loads`. If one is of a kind that the new clients
        cannot serve, its calls raise InvalidState. Enqueues still run on the default connection, if
        the tasks have one. A worker's child processes import the tasks again, without the binding.
        """
        previous, bound = self._clients, Clients(client, async_client)
        # The test helpers bind a client that already runs in the test's transaction.
        bound.current = None if database_of(client).current else previous.current
        self._clients = bound
        try:
            with bound.replacing(self._own_clients):
                yield
        finally:
            self._clients = previous

    def _transactional_class(self) -> type[AnyTask]:
        return TransactionalTask

    def _get_lifespan(self) -> Callable[..., object] | None:
        return self._lifespan_function

    def _get_headers_function(self) -> HeadersFunction | None:
        return self._headers_function

    def _framework_headers(self) -> Headers:
        """Return the headers with which a framework passes the caller's state to a job."""
        return {}

    async def _async_framework_headers(self) -> Headers:
        return {}

    def _around_call(self, _job: Any, call: Callable[[], object], /) -> Callable[[], object]:
        """Wrap the call of a task. Unlike middleware, the result runs in the task's own thread."""
        return call

    def _get_middleware(self) -> tuple[Callable[[Any], Any], ...]:
        return self._middleware

    def _enqueue_hints(self) -> AbstractContextManager[None]:
        """Return a context that says how to correct the errors of an enqueue."""
        return with_create_hint(
            f"Name the queue in a task or in Tasks.queue(). Then run `{self._migrate_command()}`,"
            f" start a worker, or call Tasks.create_queues(). {SERVE_HINT}"
        )

    def _get_application(self) -> str | None:
        return self._application

    def _migrate_command(self) -> str:
        """Return the command that creates and updates the declared queues."""
        return f"pgq migrate {self._reference}"

    def _declared_settings(self) -> dict[str, dict[str, Any]]:
        return dict(self._queue_settings)

    def _declared_limits(self) -> list[Limit]:
        return [self._limits[name] for name in sorted(self._limits)]

    def _creation_order(self) -> dict[str, dict[str, Any]]:
        return creation_order(self.queues, self._declared_settings())

    def _uses(self, client: Client | AsyncClient) -> bool:
        return client in self._clients._given

    def _default_worker(self, queues: Iterable[str] | None) -> pgq_sql.Worker | pgq_sql.AsyncWorker:
        return self.async_worker(queues) if self._clients.has_async else self.worker(queues)

    def _declaring(self, worker: W, queues: Iterable[str] | None) -> W:
        """Make the worker declare the schedules and the queues, and apply the queues' limits."""
        from ..worker._internal import TaskDeclarations
        from ._queue_options import apply_consumers

        tasks = TaskDeclarations(
            self._get_application(),
            list(self._schedules),
            self._declared_settings(),
            has_chosen_queues=queues is not None,
            named_queues=self.queues,
            migrate_command=self._migrate_command(),
            limits=self._declared_limits(),
        )
        schedules = (*self._schedules.values(), *worker._options.schedules)
        worker._options = replace(worker._options, schedules=schedules, tasks=tasks)
        apply_consumers(worker, queues, self._tasks.values())
        self._workers[worker] = None
        return worker

    def _handlers(self, is_async: bool, queues: Iterable[str] | None = None) -> dict[str, Any]:
        from ._handlers import task_consumer

        if isinstance(queues, str):
            raise TypeError("queues must be a list of names, not str")
        if not self._tasks:
            raise InvalidArgument(
                "no task is registered", hint="Import the modules that define the tasks."
            )
        for task in self._tasks.values():
            task._codec()  # an unsupported annotation must fail before a job is claimed
        consumer = task_consumer(self._tasks, self._get_middleware(), is_async)
        return dict.fromkeys(self.queues if queues is None else queues, consumer)
