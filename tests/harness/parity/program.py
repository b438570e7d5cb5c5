"""The application and its worker. It reads `settings` and writes `events` in its directory."""

import asyncio
import inspect
import json
import logging
import os
from contextlib import contextmanager, nullcontext
from contextvars import ContextVar
from dataclasses import asdict
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

from psycopg import IsolationLevel
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from harness.parity.scenario import PATIENCE, TIMEOUT, blocking, record, resolved
from harness.parity.scenarios import SCENARIOS
from harness.parity.setups import Kind, Setup
from pgq_sql import AsyncClient, AsyncWorker, BatchConsumer, Client, Consumer, Worker
from pgq_sql.tasks import Tasks, async_current_job, current_job

settings = json.loads(Path("settings").read_text())
kind, setup = Kind(*settings["kind"]), Setup(*settings["setup"])
scenarios = [SCENARIOS[name] for name in settings["scenarios"]]


class JsonFormatter(logging.Formatter):
    def format(self, record):
        fields = {key: vars(record).get(key) for key in ("job_id", "queue", "attempt", "task")}
        text = f"{record.levelname} {super().format(record)}"
        return json.dumps(fields | {"logger": record.name, "text": text})


log_file = logging.FileHandler("log")
log_file.setFormatter(JsonFormatter())
logging.basicConfig(level=logging.INFO, handlers=[log_file])
logging.getLogger("psycopg.pool").setLevel(logging.WARNING)


async def set_level(conn):
    await resolved(conn.set_isolation_level(IsolationLevel[setup.level.upper().replace(" ", "_")]))


dsn, pool = os.environ["PGQ_DSN"], None
if setup.level_source == "pool" and kind.is_async:
    pool = AsyncConnectionPool(dsn, min_size=2, configure=set_level, open=False)
elif setup.level_source == "pool":
    pool = ConnectionPool(dsn, min_size=2, configure=partial(blocking, set_level), open=False)
client = (AsyncClient if kind.is_async else Client)(pool or dsn)


async def async_handler(work):
    job = work[0] if isinstance(work, tuple) else work
    return await SCENARIOS[job.payload["scenario"]].function(work)


def consumer_options(timed):
    return {"timeout": TIMEOUT if timed else None, "dead_letter_on": (PermissionError,)}


def consumer(scenario):
    handler = async_handler if kind.is_async else partial(blocking, async_handler)
    return (BatchConsumer if scenario.batch else Consumer)(
        handler, **consumer_options(scenario.timed)
    )


current_case = ContextVar("current_case", default=None)


def middleware(handler):
    async def wrapper(job):
        assert current_case.get() is None, "the context of an earlier call is still set"
        current_case.set(job.payload["case"])
        outcome = "returned"
        try:
            return await resolved(handler(job))
        except BaseException as error:
            outcome = type(error).__name__
            raise
        finally:
            if not job.lost:  # `hang` records how a stopped handler ends
                record("middleware", current_case.get(), outcome)

    return wrapper if inspect.iscoroutinefunction(handler) else partial(blocking, wrapper)


@contextmanager
def lifespan():
    record("lifespan", None, ["start", os.getpid()])
    yield os.getpid()
    record("lifespan", None, ["end", os.getpid()])


tasks = Tasks(client, middleware=[middleware], lifespan=lifespan)


async def run_task(job, scenario, case, part):
    assert (tasks.state(), current_case.get(), part) == (os.getpid(), case, job.payload["part"])
    return await SCENARIOS[scenario].function(job)


def sync_task(scenario: str, case: str, part: int) -> Any:
    return blocking(run_task, current_job(), scenario, case, part)


async def async_task(scenario: str, case: str, part: int) -> Any:
    return await run_task(async_current_job(), scenario, case, part)


for queue in ("plain", "timed"):
    for form, function in (("sync task", sync_task), ("async task", async_task)):
        tasks.task(f"{queue} {form}", queue=queue, **consumer_options(queue == "timed"))(function)


def create_worker():
    stops = any(one.stops_worker for one in scenarios)
    options = {
        # With one slot and no prefetch, the number of claims does not depend on timing.
        "processes" if kind.has_children else "concurrency": 1,
        "prefetch": 0,
        "poll_interval": timedelta(seconds=0.5),
        "drain_timeout": TIMEOUT if stops else timedelta(seconds=PATIENCE),
        "sweep_interval": None,
    }
    if setup.typed:
        return (tasks.async_worker if kind.is_async else tasks.worker)(**options)
    handlers = {one.queue: consumer(one) for one in scenarios}
    return (AsyncWorker if kind.is_async else Worker)(client, handlers, **options)


def run():
    with pool or nullcontext(), client:
        return create_worker().run(signals=True)


async def async_run():
    async with pool or nullcontext(), client:
        return await create_worker().run(signals=True)


def main():
    os.environ["PARITY_WORKER"] = str(os.getpid())
    report = asyncio.run(async_run()) if kind.is_async else run()
    record("report", None, {name: count for name, count in asdict(report).items() if count})
