"""Uses the package in stages, and prints as JSON what each stage has changed in the process."""

import asyncio  # noqa: F401
import atexit
import gc
import json
import logging
import os
import signal
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor

import psycopg
import sqlalchemy
from sqlalchemy import event, orm

registered, changes = set(), {}


def record_calls(module, name, describe):
    """Record the registrations that the package makes through this function."""
    original = getattr(module, name)

    def recording(*args, **kwargs):
        if "pgq_sql" in (caller := sys._getframe(1).f_globals["__name__"]):
            registered.add(describe(caller, *args))
        return original(*args, **kwargs)

    setattr(module, name, recording)


def describe_listener(_caller, target, name, *_):
    owner = target.__name__ if isinstance(target, type) else f"one {type(target).__name__}"
    return f"listener {name} on {owner}"


def state():
    loggers = {"root": logging.root, **logging.root.manager.loggerDict}
    found = {
        f"logger {name}: {attribute}": repr(value)
        for name, logger in loggers.items()
        if isinstance(logger, logging.Logger)
        for attribute, value in {
            "level": logger.level,
            "handlers": [one for one in logger.handlers if type(one) is not logging.NullHandler],
            "filters": logger.filters,
            "disabled": logger.disabled or not logger.propagate,
            "methods": [key for key, one in vars(logger).items() if callable(one)],
        }.items()
        if value
    }
    hooks = {
        "sys.excepthook": sys.excepthook,
        "sys.unraisablehook": sys.unraisablehook,
        "sys.meta_path": sys.meta_path,
        "sys.path": sys.path,
        "tracing": (sys.gettrace(), sys.getprofile()),
        "threading.excepthook": threading.excepthook,
        "warnings": (warnings.showwarning, warnings.filters),
        "gc": (gc.callbacks, gc.get_threshold(), gc.isenabled()),
        "os.environ": os.environ,
        "logging": (logging.getLoggerClass(), logging.getLogRecordFactory(), logging.Logger.handle),
        "ThreadPoolExecutor.submit": ThreadPoolExecutor.submit,
    }
    found |= {name: repr(value) for name, value in hooks.items()}
    found |= {f"signal {one.name}": repr(signal.getsignal(one)) for one in signal.Signals}
    found |= {f"thread {one.name}": "" for one in threading.enumerate()}
    return set((found | dict.fromkeys(registered, "")).items())


def end_of(stage):
    now = state()
    changes[stage] = sorted(name for name, _ in now - seen)
    seen.update(now)


record_calls(event, "listen", describe_listener)
record_calls(atexit, "register", lambda caller, *_: f"exit handler of {caller}")
record_calls(os, "register_at_fork", lambda caller: f"fork handler of {caller}")
engine = sqlalchemy.create_engine(
    "postgresql+psycopg://", creator=lambda: psycopg.connect(os.environ["PGQ_DSN"])
)
seen = state()


def main():
    from alembic.runtime.migration import MigrationContext

    with engine.connect() as connection:
        MigrationContext.configure(connection).get_current_revision()
    assert "pgq_sql" not in sys.modules
    end_of("Alembic, without an import")

    from pgq_sql import Client
    from pgq_sql.tasks import Tasks

    end_of("import")

    tasks = Tasks(Client())
    send = tasks.task("send", queue="q")(lambda: None)
    send.enqueue()
    end_of("enqueue")

    with orm.Session(engine) as session, session.begin():
        send.using(conn=session).enqueue()
    end_of("enqueue in a session")

    tasks.worker().run(until_idle=True)
    for thread in set(threading.enumerate()) - {threading.current_thread()}:
        thread.join(30)
    end_of("a worker that has ended")
    print(json.dumps(changes))


main()
