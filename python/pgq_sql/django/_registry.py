"""The project's registry of typed tasks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NoReturn, Protocol

from django.apps import apps
from django.conf import settings
from django.utils.module_loading import import_string

from ..client._limit import Limit
from ..errors import InvalidArgument
from ..tasks import Tasks
from ..tasks._context_headers import Headers, HeadersFunction
from ..tasks._definition import check_lifespan
from . import _admins, _setting_functions, _settings, _tenants
from ._connections import async_client, client
from ._discovery import discover, import_views, skipped

if TYPE_CHECKING:
    from ..worker import Worker


class Backends(Protocol):
    """What the backends for `django.tasks` add to the registry."""

    def queues(self) -> set[str]:
        """Return the queues that they accept."""

    def register(self) -> None:
        """Register the tasks that did not register themselves."""


class DjangoTasks(Tasks):
    """Tasks that run in a `Worker` by default, because the ORM is synchronous."""

    _backends: Backends | None = None
    _prepare = (
        "write task.prepare(...), or pgq_sql.django.backend.prepare(task, ...) for a Django task"
    )
    _set_lifespan = 'Set PGQ["LIFESPAN"] to its dotted path.'
    _commit_with_result = "the decorator pgq_sql.django.atomic_ack"

    def __init__(self) -> None:
        super().__init__(client, async_client)
        self._middleware = (_admins.reporting_failures,)
        self._reported: set[str] = set()
        # The clients have the default codec. Asking them would read the settings in `prepare`.
        self._clients.custom_round_trips = []

    @property
    def queues(self) -> list[str]:
        """The queues of the tasks, of their schedules and of the backends in `TASKS`."""
        return sorted({*super().queues, *(self._backends.queues() if self._backends else ())})

    def _discover(self) -> None:
        super()._discover()
        if apps.ready:
            discover()
            import_views()

    def _get_application(self) -> str | None:
        return _settings.current().application

    def _migrate_command(self) -> str:
        return _settings.migrate_command()

    def _handlers(self, is_async: bool, queues: Iterable[str] | None = None) -> dict[str, Any]:
        from ..worker._internal import log

        self._discover()
        silenced = skipped and "pgq_sql.W003" in settings.SILENCED_SYSTEM_CHECKS
        for module in () if silenced else sorted(skipped.keys() - self._reported):
            log.warning("%s is ignored, because it cannot be imported: %s", module, skipped[module])
            self._reported.add(module)
        if self._backends:
            self._backends.register()
        if not self._tasks:
            raise InvalidArgument(
                "no task is registered", hint="Define tasks in the tasks.py of an installed app."
            )
        return super()._handlers(is_async, queues)

    @contextmanager
    def _undoing_on_error(self) -> Iterator[None]:
        """Forget what a failed import registered, so that the next import fails in the same way."""
        registries: list[dict[str, Any]] = [
            self._tasks,
            self._schedules,
            self._queue_settings,
            self._limits,
        ]
        known = [set(registry) for registry in registries]
        try:
            yield
        except Exception:
            for registry, names in zip(registries, known, strict=True):
                for name in registry.keys() - names:
                    del registry[name]
            raise

    def _transactional_class(self) -> NoReturn:
        raise TypeError(
            "the transaction of transactional=True would not include the ORM's writes; use"
            f" {self._commit_with_result} below the task's decorator"
        )

    def _get_lifespan(self) -> Callable[..., object] | None:
        if (path := _settings.current().lifespan) is None:
            return None
        lifespan: Callable[..., object] = import_string(path) if isinstance(path, str) else path
        check_lifespan(lifespan)
        return lifespan

    def _get_headers_function(self) -> HeadersFunction | None:
        return _setting_functions.headers()

    def _framework_headers(self) -> Headers:
        return _tenants.headers()

    async def _async_framework_headers(self) -> Headers:
        return await _tenants.async_headers()

    def _around_call(self, job: Any, call: Callable[[], object], /) -> Callable[[], object]:
        job._state.django_alias = _settings.alias()
        return _tenants.in_tenant(job.headers, call)

    def _get_middleware(self) -> tuple[Callable[[Any], Any], ...]:
        # Ours is the outermost, so that it also reports a failure of the project's middleware.
        return (*super()._get_middleware(), *_setting_functions.middleware())

    def _declared_settings(self) -> dict[str, dict[str, Any]]:
        """Add `PGQ["QUEUES"]`, whose keys take precedence."""
        declared = super()._declared_settings()
        for name, keywords in _settings.current().queues.items():
            declared[name] = {**declared.get(name, {}), **keywords}
        return declared

    def _declared_limits(self) -> list[Limit]:
        """Add `PGQ["LIMITS"]`, whose entries take precedence."""
        given = {name: Limit(name, **one) for name, one in _settings.current().limits.items()}
        return [one for _, one in sorted((self._limits | given).items())]

    def _default_worker(self, queues: Iterable[str] | None) -> Worker:
        return self.worker(queues)


tasks = DjangoTasks()
