"""Continuous traffic for `pgq demo --web`: the jobs of a simulated shop."""

import logging
import math
import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from datetime import timedelta
from functools import partial
from itertools import count
from typing import Any

import psycopg

from _pgq_sql_demo import call_webhook, render, send_mail

from ....client import Client
from ....errors import JobNotFound, PgqError
from ....trees import Tree
from ....worker import RunningJob, Worker

SECOND, HOUR = timedelta(seconds=1), timedelta(hours=1)
MAILS, WEBHOOKS, IMAGES, REPORTS = "demo-mails", "demo-webhooks", "demo-images", "demo-reports"
QUEUES: dict[str, dict[str, Any]] = {
    MAILS: {"rate_limit": 8, "rate_interval": SECOND},
    WEBHOOKS: {"max_attempts": 2, "retry_delay": 2 * SECOND},
    IMAGES: {"max_running": 2},
    REPORTS: {},
}
SCHEDULES: dict[str, dict[str, Any]] = {
    "demo-digest": {
        "queue": MAILS,
        "every": 30 * SECOND,
        "payload": {"template": "digest"},
        "headers": {"task": "shop.send_digest"},
    },
    "demo-nightly": {
        "queue": REPORTS,
        "cron": "30 2 * * *",
        "timezone": "Europe/Berlin",
        "headers": {"task": "shop.report_sales"},
    },
}
PLACEMENT = {WEBHOOKS: 1, IMAGES: 2}
"""With --cluster. Mails depend on reports, so both stay on shard 0."""
CUSTOMERS = ("ada", "alan", "barbara", "donald", "edsger", "grace")
FIRST_ORDER = 1000

_random = random.SystemRandom()


@contextmanager
def traffic(client: Client, concurrency: int, *, keep: bool) -> Iterator[None]:
    """Run a producer and its workers. Afterwards, drop their queues unless `keep` is set."""
    # The dashboard shows the simulated failures, so the terminal does not.
    logging.getLogger("pgq_sql.worker").addHandler(logging.NullHandler())
    with ExitStack() as created, ExitStack() as running:
        for queue, settings in QUEUES.items():
            if not client.create_queue(queue, keep_done=HOUR, keep_dead=HOUR, **settings):
                raise PgqError(f'queue "{queue}" already exists: run the demo in another database')
            created.callback(client.drop_queue, queue, force=True)
        for name, schedule in SCHEDULES.items():
            client.schedule(name, **schedule)
            created.callback(client.unschedule, name)
        client.pause_queue(REPORTS)
        if keep:
            created.pop_all()

        executor = running.enter_context(ThreadPoolExecutor(1 + len(QUEUES), "pgq-demo"))
        workers: dict[str, dict[str, Callable[[RunningJob], object]]] = {
            "demo-delivery": {
                MAILS: send_mail,
                WEBHOOKS: partial(call_webhook, _payment(FIRST_ORDER)),
            },
            "demo-rendering": {
                queue: partial(render, running.enter_context(client.shard_client(queue)))
                for queue in (IMAGES, REPORTS)
            },
        }
        if client.is_router():
            workers = {name: {name: one} for each in workers.values() for name, one in each.items()}
        for label, handlers in workers.items():
            worker = Worker(
                client, handlers, concurrency=concurrency, worker=label, find_shard=True
            )
            running.callback(executor.submit(worker.run).result)
            running.callback(worker.stop)
        stopped = threading.Event()
        running.callback(executor.submit(_produce, client, stopped).result)
        running.callback(stopped.set)
        yield


def _produce(client: Client, stopped: threading.Event) -> None:
    for order in count(FIRST_ORDER):
        with suppress(psycopg.OperationalError):  # the dashboard reports an outage
            _place_order(client, order)
        # The peaks exceed the rate limit of the mails, so a backlog forms and drains.
        if stopped.wait(1 / (6 + 4 * math.sin(time.monotonic() / 45))):
            return


def _place_order(client: Client, order: int) -> None:
    customer = _random.choice(CUSTOMERS)
    mail = {"to": f"{customer}@example.com", "order": order}
    client.enqueue(MAILS, mail, headers=_task("send_receipt"))
    if order % 4 == 0:
        client.enqueue(WEBHOOKS, _payment(order), headers=_task("call_webhook"), group_key=customer)
    if order % 40 == 0:
        client.enqueue(MAILS, mail, headers=_task("request_review"), delay=600 * SECOND)
        client.enqueue_tree(_album(order))
    if order % 200 == 0:
        invoice = client.enqueue(REPORTS, {"invoice": order}, headers=_task("render_invoice"))
        with suppress(JobNotFound):  # the invoice is already done
            client.enqueue(MAILS, mail, headers=_task("send_invoice"), depends_on=[invoice.job_id])


def _payment(order: int) -> dict[str, object]:
    return {"event": "order.paid", "order": order}


def _album(order: int) -> Tree:
    return {
        "queue": IMAGES,
        "payload": {"album": order},
        "headers": _task("build_album"),
        "children": [
            {"queue": IMAGES, "payload": {"width": width}, "headers": _task("resize_image")}
            for width in (160, 640, 1280)
        ],
    }


def _task(name: str) -> dict[str, str]:
    """Return the header from which the dashboard takes a job's task name."""
    return {"task": f"shop.{name}"}
