"""Imports the application's objects that `pgq worker` and `pgq migrate` are given."""

import os
import sys
import traceback
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NoReturn

import typer

from ..._addon_support._task_registry import TaskRegistry, set_reference
from ..._db._dsn_errors import has_password
from ...client import AsyncClient, Client
from ...worker import AsyncWorker, BatchConsumer, Consumer, Schedule, Worker
from ...worker._internal import import_application
from ...worker._job._consumers import is_coroutine_function
from .._output.messages import FAILED, STRAY_DSN, fail
from .._output.values import single_line

HANDLERS, SCHEDULES, CLIENT = "MODULE:HANDLERS", "MODULE:SCHEDULES", "MODULE:CLIENT"
TASKS = "MODULE:TASKS"


def load_handlers(reference: str) -> Mapping[str, Any] | Worker | AsyncWorker | TaskRegistry:
    """Import and validate the handlers, tasks or worker that `module:name` refers to."""
    loaded = _import_object(reference, HANDLERS)
    if isinstance(loaded, Worker | AsyncWorker | TaskRegistry):
        return loaded
    if not isinstance(loaded, Mapping) or not loaded:
        raise _usage_error(
            reference,
            "must be a non-empty mapping of queue names to handlers,"
            " a Worker or an AsyncWorker, or Tasks",
        )
    for queue, handler in loaded.items():
        if not isinstance(queue, str) or not callable(_unwrap(handler)):
            raise _usage_error(reference, f"entry {queue!r} must map a queue name to a callable")
    if len(set(map(is_async, loaded.values()))) > 1:
        raise _usage_error(reference, "mixes sync and async handlers; run a worker for each kind")
    return loaded


def load_tasks(reference: str) -> TaskRegistry:
    """Import the tasks that `module:name` refers to."""
    loaded = _import_object(reference, TASKS)
    if not isinstance(loaded, TaskRegistry):
        raise _usage_error(reference, f"must be Tasks, not {type(loaded).__name__}", TASKS)
    return loaded


def load_client(reference: str, kind: type[Client | AsyncClient]) -> Client | AsyncClient:
    """Import the client that `module:name` refers to, which must be of the handlers' kind."""
    loaded = _import_object(reference, CLIENT)
    if not isinstance(loaded, kind):
        reason = f"these handlers require {kind.__name__}, not {type(loaded).__name__}"
        raise _usage_error(reference, reason, CLIENT)
    return loaded


def load_schedules(reference: str) -> list[Schedule]:
    """Import and validate the schedules that `module:name` refers to."""
    loaded = _import_object(reference, SCHEDULES)
    if not isinstance(loaded, Iterable) or not all(isinstance(item, Schedule) for item in loaded):
        raise _usage_error(reference, "must be a list of Schedule", SCHEDULES)
    return list(loaded)


def _import_object(reference: str, metavar: str) -> Any:
    """Import `module:name`, searching the current directory too."""
    if has_password(reference):  # the errors below quote the reference
        raise typer.BadParameter(STRAY_DSN)
    module_name, _, path = reference.partition(":")
    if not module_name or not path:
        example = f"app.jobs:{metavar.partition(':')[2]}"
        raise _usage_error(reference, f"expected {metavar}, for example {example}", metavar)
    if os.getcwd() not in sys.path:
        sys.path.insert(0, os.getcwd())
    failed = f"importing {module_name} failed"
    loaded: Any = None
    try:
        loaded = import_application(module_name)
    except ModuleNotFoundError as error:
        # If one of the module's own imports is missing, this is not a usage error.
        if error.name is None or not f"{module_name}.".startswith(f"{error.name}."):
            _report(failed, error)
        raise _usage_error(reference, f"module {error.name} was not found", metavar) from error
    except BaseException as error:
        _report(failed, error)
    for name in path.split("."):
        try:
            loaded = getattr(loaded, name)
        except AttributeError as error:
            raise _usage_error(
                reference, f"attribute {name} was not found in {module_name}", metavar
            ) from error
        except BaseException as error:
            _report(failed, error)
    if isinstance(loaded, TaskRegistry):
        set_reference(loaded, reference)
    return loaded


def _unwrap(handler: Any) -> Any:
    return handler.handler if isinstance(handler, Consumer | BatchConsumer) else handler


def is_async(handler: Any) -> bool:
    """Return whether a handler, or the handler of a consumer, is a coroutine function."""
    return is_coroutine_function(_unwrap(handler))


@contextmanager
def reporting_exits(summary: str) -> Iterator[None]:
    """Report `SystemExit` and the like from the application, which could look like a success."""
    try:
        yield
    except Exception:
        raise
    except BaseException as error:
        _report(summary, error)


def _report(summary: str, error: BaseException) -> NoReturn:
    if isinstance(error, KeyboardInterrupt):
        raise error
    location = ""
    if not isinstance(error, SyntaxError):  # its message already includes the location
        frame = traceback.extract_tb(error.__traceback__)[-1]
        location = f" ({frame.filename}, line {frame.lineno})"
    message = single_line(f"{type(error).__name__}: {error}{location}")
    fail(f"{summary}: {message}", FAILED)


def _usage_error(reference: str, reason: str, metavar: str = HANDLERS) -> typer.BadParameter:
    return typer.BadParameter(f"{reference}: {reason}", param_hint=metavar)
