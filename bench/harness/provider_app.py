"""The application of bench/limits.py: three queues that call one provider under named limits."""

from __future__ import annotations

import os
from datetime import timedelta
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

from pgq_sql import Client, PauseLimit
from pgq_sql.tasks import Tasks

tasks = Tasks(Client())
requests = tasks.limit("requests", 20, timedelta(seconds=1))
tokens = tasks.limit("tokens", int(os.environ["BENCH_TOKENS"]), timedelta(seconds=6))
tasks.queue("plain", limits=[requests, tokens])
tasks.queue("grouped", limits=[requests, tokens])
tasks.queue("round_robin", limits=[requests, tokens], group_order="round_robin", group_limit=3)
_opener = build_opener(ProxyHandler({}))


@tasks.task(name="call", queue="plain")
def call(queue: str, cost: int) -> None:
    """Send one request to the provider."""
    try:
        _opener.open(f"{os.environ['BENCH_PROVIDER']}/{queue}/{cost}").close()
    except HTTPError as error:
        raise PauseLimit(requests, timedelta(seconds=int(error.headers["Retry-After"]))) from error
