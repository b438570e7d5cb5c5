"""Serves the Prometheus metrics of `pgq worker`."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import typer

from ...client import AsyncClient, Client
from ...client._internal import database_of, joining
from ...worker import AsyncWorker, Worker
from ...worker._internal import client_of, log, options_of
from .._output.messages import FAILED, fail

_MAX_PORT = 65535


@contextmanager
def exporting_metrics(
    worker: Worker | AsyncWorker, host: str, port: int | None, with_queues: bool
) -> Iterator[None]:
    """Serve the default registry and the worker's metrics during a block, if there is a port."""
    if port is None:
        yield
        return
    if port > _MAX_PORT:
        raise typer.BadParameter(f"the metrics port must be between 0 and {_MAX_PORT}, not {port}")
    if not host:
        raise typer.BadParameter("the metrics host must not be empty")
    try:
        from prometheus_client import REGISTRY, start_http_server
    except ModuleNotFoundError:
        fail("--metrics-port needs prometheus-client: pip install 'pgq_sql[metrics]'", FAILED)
    from ...metrics import QueueMetrics, WorkerMetrics
    from .child_metrics import registry_with_children

    with ExitStack() as stack:
        collectors: list[WorkerMetrics | QueueMetrics] = [WorkerMetrics(worker)]
        if with_queues:
            collectors.append(QueueMetrics(_scraping_client(client_of(worker), stack)))
        for collector in collectors:
            try:
                REGISTRY.register(collector)
            except ValueError:
                fail(f"the application has already registered {type(collector).__name__}", FAILED)
            stack.callback(REGISTRY.unregister, collector)
        registry = REGISTRY
        if options_of(worker).processes:
            registry = stack.enter_context(registry_with_children())
        try:
            server, _ = start_http_server(port, host, registry)
        except OSError as error:
            fail(f"cannot serve metrics on {host} port {port}: {error.strerror}", FAILED)
        stack.callback(server.server_close)
        stack.callback(server.shutdown)
        log.info("serving /metrics on %s port %d", host, server.server_port)
        yield


def _scraping_client(client: Client | AsyncClient, stack: ExitStack) -> Client:
    """Return a client for the threads of the scrapes, which have no default connection."""
    if isinstance(client, Client):
        return joining(client, None)
    database = database_of(client)
    if not isinstance(database.conninfo, str):
        raise typer.BadParameter(
            "needs a Client, or an AsyncClient that was created from a connection string",
            param_hint="--queue-metrics",
        )
    return stack.enter_context(Client(database.resolved_target, schema=client.schema))
