"""Incidents of a worker in a web server's lifespan. Each returns whether the manual holds."""

import re
import secrets
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlencode

from psycopg.conninfo import conninfo_to_dict

from lab.week.incidents import PATIENCE, SHORT_TIMEOUT, attempts_of_done_jobs, begin
from support.postgres.tls_server import tls_dsn

GRACE_SECONDS = 30
PROBE_SECONDS = 10
MAX_ABANDONED = 32


def open_response(stage):
    server = begin(stage, "long")
    with _connect(stage) as browser:
        browser.request("GET", "/events")
        assert browser.getresponse().status == 200
        _restart(stage, server)
    return stage.until(stage.is_empty) and attempts_of_done_jobs(stage) == [1]


def start_during_outage(stage):
    stage.deploy()
    assert stage.enqueue("first"), stage.output()
    with stage.database_down():
        stage.worker()
        assert (_status(stage, "/healthz"), _status(stage, "/livez")) == (503, 200), stage.output()
    return stage.until(stage.is_empty) and _status(stage, "/healthz") == 200


def stalled_worker(stage, kind, jobs):
    server = begin(stage, *[kind] * jobs, timeout=SHORT_TIMEOUT)
    _wait_until_not_live(stage)
    stage.deploy()
    _restart(stage, server)
    return stage.until(stage.is_empty) and len(stage.sql("select from pgq_sql.done_jobs")) == jobs


def changed_password(stage):
    def configure(password):
        dsn = tls_dsn(stage.server, stage.database, user=user, password=password)
        stage.environment["PGQ_DSN"] = f"postgresql://?{urlencode(conninfo_to_dict(dsn))}"

    user, password = stage.server.create_role()
    for capability in ("worker", "producer"):
        stage.execute("select pgq_sql.grant_access(%s, %s)", [user, capability])
    configure(password)
    server = begin(stage, "long")
    assert _status(stage, "/healthz") == 200, stage.output()

    password = secrets.token_hex()
    stage.server.execute(f"alter role {user} password '{password}'")
    stage.server.execute(
        f"select pg_terminate_backend(pid, 10000) from pg_stat_activity where usename = '{user}'"
    )
    assert _status(stage, "/healthz") == 503, stage.output()
    configure(password)
    _restart(stage, server)
    return stage.until(stage.is_empty) and stage.count("done_long") == 1


def _restart(stage, server):
    server.terminate()
    server.join(GRACE_SECONDS)
    server.kill()
    server.join()
    stage.expire_leases()
    stage.repair()
    stage.worker()


def _wait_until_not_live(stage):
    has_failed = stage.wait(lambda: _status(stage, "/livez") in (503, None), 4 * PATIENCE)
    assert has_failed, "no probe asks for a restart"


def _status(stage, path):
    """Return the status of the response, or None if the request times out."""
    with _connect(stage) as connection:
        connection.request("GET", path)
        try:
            return connection.getresponse().status
        except TimeoutError:
            return None


def _connect(stage):
    def ports():
        return re.findall(r"Uvicorn running on \S+:(\d+)", stage.output())

    assert stage.wait(ports), stage.output()
    (port,) = ports()
    return closing(HTTPConnection("127.0.0.1", int(port), timeout=PROBE_SECONDS))


EMBEDDED = {
    "open response": open_response,
    "start during an outage": start_during_outage,
    "blocked loop": lambda stage: stalled_worker(stage, "block_loop", 1),
    "ignored timeouts": lambda stage: stalled_worker(stage, "ignore_timeout", MAX_ABANDONED + 1),
    "changed password": changed_password,
}
