"""A consumer of the queue "receipts" that uses only `Client`. A database error ends the process."""

import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any

import psycopg
from psycopg import sql

from pgq_sql import Client, InvalidArgument, Job, PayloadTooLarge, PgqError

DSN, QUEUE = os.environ["PGQ_DSN"], "receipts"
LABEL = f"{socket.gethostname()}:{os.getpid()}"
CONCURRENCY = int(os.environ.get("CONCURRENCY", "4"))
POLL_MS = int(os.environ.get("POLL_MS", "1000"))
DRAIN_MS = int(os.environ.get("DRAIN_MS", "20000"))

client = Client(DSN)
events: SimpleQueue[str] = SimpleQueue()  # a signal handler may call its `put`
running: dict[threading.Event, threading.Thread] = {}
held: dict[threading.Event, Job] = {}
channels: list[str] = []  # the last one is current
stopping = threading.Event()
notified = threading.Event()  # since the last call of wait_advice


def send_receipt(payload: Any, cancelled: threading.Event) -> object:
    """Replace this with your work. It must raise an exception soon after `cancelled` is set."""
    print(f"sending receipt {payload['order_id']}\n", end="", flush=True)
    if cancelled.wait(payload.get("seconds", 0)):
        raise InterruptedError
    return {"sent": payload["order_id"]}


def run(job: Job, cancelled: threading.Event) -> None:
    """Call the handler, renew the lease while it runs, and settle the job."""
    lease = (job.lease_until - job.observed_at).total_seconds()
    call = ThreadPoolExecutor(1).submit(send_receipt, job.payload, cancelled)
    while wait([call], lease / 3).not_done:
        if client.heartbeat(job.job_id, job.token).outcome != "extended":
            cancelled.set()
    if (error := call.exception()) is None:
        try:
            client.ack(job.job_id, job.token, call.result())
        except (InvalidArgument, PayloadTooLarge):  # the work is done, so drop only the result
            client.ack(job.job_id, job.token)
    elif cancelled.is_set():
        client.release(job.job_id, job.token)
    else:
        client.retry(job.job_id, job.token, repr(error))
    del running[cancelled], held[cancelled]
    events.put("job ended")


def listen(conn: psycopg.Connection[Any], channel: str) -> None:
    """Wake the main loop at each notification, until the queue has another channel."""
    with conn:
        while channel == channels[-1]:
            for _ in conn.notifies(timeout=10):
                notified.set()
                events.put("notified")


def wait_begin(session: psycopg.Connection[Any]) -> None:
    """Ask producers to notify. A queue that was dropped and created again has a new channel."""
    channel = client.wait_begin(QUEUE, conn=session)
    if channel not in channels:
        channels.append(channel)
        listener = psycopg.connect(DSN, autocommit=True)  # `notifies` locks the earlier connection
        listener.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))
        thread(listen, listener, channel).start()


def sweep() -> None:
    """Take turns with the other consumers to sweep. A sweep truncates expired history."""
    while not stopping.is_set():
        if pause := client.reserve_sweep():
            stopping.wait(pause.total_seconds())
        else:
            client.sweep()


def thread(function: Callable[..., None], *arguments: object) -> threading.Thread:
    """Return a thread that does not keep the process alive."""
    return threading.Thread(target=function, args=arguments, daemon=True)


def consume(session: psycopg.Connection[Any]) -> None:
    """Claim until a stop signal. Producers notify only between `wait_begin` and `wait_end`."""
    wait_begin(session)
    idle = True
    advised_ms, advice_ends = None, 0.0
    while True:
        if (notified.is_set() or advised_ms) and time.monotonic() >= advice_ends:
            notified.clear()
            advised_ms, valid_ms = client.wait_advice(conn=session)
            advice_ends = time.monotonic() + valid_ms / 1000
        free, delay_ms = CONCURRENCY - len(running), 0
        if not free:
            delay_ms = POLL_MS
        elif jobs := client.claim(QUEUE, LABEL, free, conn=session):
            for job in jobs:
                cancelled = threading.Event()
                held[cancelled] = job
                running[cancelled] = thread(run, job, cancelled)
                running[cancelled].start()
            if idle:
                client.wait_end(QUEUE, conn=session)
            idle = False
        elif advised_ms:  # notifications are slowing down the producers' commits, so poll
            if idle:
                client.wait_end(QUEUE, conn=session)
            idle, delay_ms = False, client.claim_delay_ms(QUEUE, advised_ms, conn=session)
        elif not idle:
            wait_begin(session)
            idle = True  # claim again: a job committed before wait_begin sent no notification
        else:
            delay_ms = client.claim_delay_ms(QUEUE, POLL_MS, conn=session)
        with suppress(Empty):
            event = events.get(timeout=delay_ms / 1000)
            while event != "stop":
                event = events.get_nowait()
            return


def fail(failure: threading.ExceptHookArgs) -> None:
    """End the process after an error in a thread. The jobs return when their leases expire."""
    threading.__excepthook__(failure)
    os._exit(1)


if __name__ == "__main__":
    threading.excepthook = fail
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: events.put("stop"))
    with client, psycopg.connect(DSN, autocommit=True) as session:
        sweeper = thread(sweep)
        sweeper.start()
        consume(session)
        stopping.set()
        jobs = held.copy().values()  # a SIGKILL from now on is no crash of these jobs
        try:
            client.announce_stop([job.job_id for job in jobs], [job.token for job in jobs])
        except (PgqError, psycopg.Error) as error:  # the jobs can finish without the announcement
            print(f"could not announce the stop: {error}", file=sys.stderr)
        deadline = time.monotonic() + DRAIN_MS / 1000
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # a second Ctrl-C ends the process
        unfinished = running.copy()
        for job_thread in unfinished.values():
            job_thread.join(deadline - time.monotonic())
        for cancelled in unfinished:
            cancelled.set()
        for job_thread in unfinished.values():
            job_thread.join()
        sweeper.join()
