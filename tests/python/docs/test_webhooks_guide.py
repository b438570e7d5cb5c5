"""The recipe for webhooks keeps the order, limits each tenant and disables a failing endpoint."""

import importlib
import json
import logging
import shlex
import sys

import httpx2
import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql.testing import drain
from support.install.install_methods import pgq
from support.pages import code, queue_is_empty, set_clock, write_files

PAGE = "docs/howto/webhooks.md"
QUEUES = ["default", "webhooks.*"]


class Receivers:
    """The endpoints. `failures` has the number of requests that each of them still rejects."""

    def __init__(self):
        self.requests = []
        self.failures = {}
        self.on_request = lambda _: None

    def answer(self, request):
        endpoint = int(request.url.path[1:])
        self.requests.append((endpoint, json.loads(request.content)["n"]))
        self.on_request(request)
        if self.failures.get(endpoint):
            self.failures[endpoint] -= 1
            return httpx2.Response(503)
        return httpx2.Response(200)

    def events_of(self, endpoint):
        return [event for receiver, event in self.requests if receiver == endpoint]


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture
def receivers(monkeypatch):
    receivers = Receivers()
    with httpx2.Client(transport=httpx2.MockTransport(receivers.answer)) as http:
        monkeypatch.setattr(httpx2, "post", http.post)
        yield receivers


@pytest.fixture
def app(conn, database, tmp_path, monkeypatch):
    """The guide's module, with the tenants 1 and 2 and the endpoints 1 to 3."""
    conn.execute(code(PAGE, "sql"))
    conn.execute(
        "insert into endpoints select n, 'https://example.com/' || n from generate_series(1, 3) n"
    )
    write_files(PAGE, tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PGQ_DSN", database)
    module = importlib.import_module("webhooks")
    with module.tasks.get_client():
        module.tasks.create_queues()
        module.add_tenant(1)
        module.add_tenant(2)
        yield module
    del sys.modules["webhooks"]


def send(app, conn, *, tenant, endpoint, events):
    for event in range(events):
        app.send(conn, tenant, endpoint, {"n": event})


def states(conn, *, endpoint):
    """Return "dead", "done" or "waiting" for each event of the endpoint."""
    query = "select state from pgq_sql.all_jobs where group_key = %s order by job_id"
    rows = conn.execute(query, [str(endpoint)])
    return [state if state in ("dead", "done") else "waiting" for (state,) in rows]


def run_ready_jobs(app):
    app.tasks.worker(QUEUES).run(until_idle=True)


def test_a_failing_event_holds_only_the_later_ones_of_its_endpoint(app, conn, receivers):
    set_clock(conn, "timestamptz '2040-01-01Z'", 0)
    receivers.failures[1] = 1
    send(app, conn, tenant=1, endpoint=1, events=10)
    send(app, conn, tenant=1, endpoint=2, events=10)

    drain(app.tasks.get_client(), app.tasks, queues=QUEUES)
    assert (receivers.events_of(1), receivers.events_of(2)) == ([0], [*range(10)])

    set_clock(conn, "timestamptz '2040-01-01Z'", 10)
    run_ready_jobs(app)
    assert receivers.events_of(1) == [0, *range(10)]


def test_the_endpoints_of_a_tenant_share_its_rate(app, conn, receivers):
    set_clock(conn, "timestamptz '2040-01-01Z'", 0)
    send(app, conn, tenant=1, endpoint=1, events=51)
    send(app, conn, tenant=1, endpoint=2, events=51)
    send(app, conn, tenant=2, endpoint=3, events=5)

    for seconds, of_first_tenant in (0, 100), (59, 100), (61, 102):
        set_clock(conn, "timestamptz '2040-01-01Z'", seconds)
        drain(app.tasks.get_client(), app.tasks, queues=QUEUES)

        assert len(receivers.events_of(1) + receivers.events_of(2)) == of_first_tenant
        assert receivers.events_of(3) == [*range(5)]


def test_events_wait_after_the_final_failure_until_the_endpoint_is_enabled(app, conn, receivers):
    receivers.failures[1] = 25
    send(app, conn, tenant=1, endpoint=1, events=3)
    send(app, conn, tenant=1, endpoint=2, events=1)

    # Without the queue `default`, the follow-up job is late.
    drain(app.tasks.get_client(), app.tasks, queues=["webhooks.*"], with_scheduled=True)
    run_ready_jobs(app)

    assert (receivers.events_of(1), receivers.events_of(2)) == ([0] * 25, [0])
    assert conn.execute("select id from endpoints where not enabled").fetchall() == [(1,)]
    assert states(conn, endpoint=1) == ["dead", "waiting", "waiting"]

    app.enable(conn, 1, 1)
    run_ready_jobs(app)

    assert receivers.events_of(1)[25:] == [0, 1, 2]
    assert queue_is_empty(conn)


def test_events_wait_while_an_operator_has_disabled_the_endpoint(app, conn, receivers):
    conn.execute("update endpoints set enabled = false")
    send(app, conn, tenant=1, endpoint=1, events=3)
    send(app, conn, tenant=1, endpoint=2, events=1)
    run_ready_jobs(app)
    assert (receivers.requests, states(conn, endpoint=1)) == ([], ["dead", "waiting", "waiting"])

    app.enable(conn, 1, 1)
    run_ready_jobs(app)

    assert receivers.requests == [(1, 0), (1, 1), (1, 2)]
    assert states(conn, endpoint=2) == ["dead"]


@pytest.mark.parametrize("status", ["503", "ConnectError"])
def test_errors_and_logs_omit_the_url(app, conn, receivers, caplog, status):
    def refuse(request):
        raise httpx2.ConnectError(f"cannot reach {request.url}")

    caplog.set_level(logging.INFO)
    conn.execute("update endpoints set url = 'https://ada:hidden@example.com/1?token=hidden'")
    receivers.failures[1] = 1
    if status == "ConnectError":
        receivers.on_request = refuse
    send(app, conn, tenant=1, endpoint=1, events=1)

    drain(app.client, app.tasks, queues=QUEUES, limit=1)

    (error,) = conn.execute("select last_error from pgq_sql.jobs").fetchone()
    assert error.startswith(f"RuntimeError: endpoint 1: {status}\n")
    assert "hidden" not in error + caplog.text


def test_no_transaction_is_open_during_a_request(app, conn, receivers):
    query = """select count(*) from pg_stat_activity
        where datname = current_database() and state = 'idle in transaction'"""
    found = []
    receivers.on_request = lambda _: found.append(conn.execute(query).fetchone())
    send(app, conn, tenant=1, endpoint=1, events=1)

    drain(app.client, app.tasks, queues=QUEUES, reraise=True)

    assert found == [(0,)]


def test_the_commands_work_with_the_capabilities_that_the_page_names(
    app, conn, database, role, tmp_path
):
    migrate, worker = (shlex.split(line)[1:] for line in code(PAGE, "sh").splitlines())
    # A URL without a scheme fails before any request.
    conn.execute("update endpoints set url = ''; grant select, update on endpoints to public")
    app.tasks.get_client().alter_queue("webhooks.1", max_attempts=1)
    send(app, conn, tenant=1, endpoint=1, events=2)

    pgq(database, *migrate, cwd=tmp_path)
    dsn = role()
    grant = "select pgq_sql.grant_access(%s, %s)"
    conn.execute(grant, [conninfo_to_dict(dsn)["user"], "worker"])
    pgq(dsn, *worker, "--until-idle", cwd=tmp_path)

    assert conn.execute("select id from endpoints where not enabled").fetchall() == [(1,)]
    assert states(conn, endpoint=1) == ["dead", "waiting"]

    for capability in "observer", "control":
        conn.execute(grant, [conninfo_to_dict(dsn)["user"], capability])
    with psycopg.connect(dsn) as operator:
        app.enable(operator, 1, 1)
    assert states(conn, endpoint=1) == ["waiting", "waiting"]
